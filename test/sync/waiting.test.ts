import { expect } from 'chai';
import { ClientError, type Client, connect } from '../../src/client/index.js';
import { errorTable } from '../../src/protocol/errors.js';
import { askWhyWaiting, reasonToWait, type ServerReport } from '../../src/sync/remote/waiting.js';
import { XmlRpcFault } from '../../src/wire/xmlrpc/index.js';
import { startServer } from '../support/xmlrpcServer.js';

function follower(id: number, leader: number): ServerReport {
  return { id, crashed: false, role: 'follower', leader, hasQuorum: false };
}

function leader(id: number, hasQuorum = true): ServerReport {
  return { id, crashed: false, role: 'leader', leader: id, hasQuorum };
}

describe('the reason for which a sync waits', () => {
  const crashed = { ...follower(2, -1), crashed: true };
  const cases: readonly (readonly [string | undefined, readonly (ServerReport | undefined)[]])[] = [
    ['server 2 leads, but does not answer', [follower(0, 2), follower(1, 2), undefined]],
    ['server 2 leads, but reaches no majority', [follower(0, -1), follower(1, -1), leader(2, false)]],
    ['no leader, 2 of 3 answer,', [follower(0, -1), follower(1, -1), undefined]],
    ['no leader, 2 of 3 answer,', [follower(0, 2), follower(1, 2), crashed]],
    ['no majority, 1 of 3 answer,', [follower(0, 2), undefined, undefined]],
    ['no server answers', [undefined, undefined, crashed]],
    [undefined, [leader(0), follower(1, 0), leader(2, false)]],
  ];
  for (const [at, [reason, reports]] of cases.entries())
    it(`is ${JSON.stringify(reason)} in case ${at + 1}`, () => {
      expect(reasonToWait(reports)).to.equal(reason);
    });

  /** @param fault of a leader without a status, to a call of a client */
  async function reasonAt(fault: XmlRpcFault): Promise<string | undefined> {
    const server = await startServer((method) => {
      if (method === 'surfstore.status') throw new XmlRpcFault(1, 'there is no such method');
      if (method === 'surfstore.hasblocks') throw fault;
      return method === 'surfstore.isLeader';
    });
    const servers = [{ id: 0, host: '127.0.0.1', port: server.port }];
    const client = connect({ servers });
    try {
      return await askWhyWaiting(client, servers, 30_000);
    } finally {
      client.close();
      await server.close();
    }
  }

  it('names the addresses that only the servers can use', async () => {
    const servers = [0, 1, 2].map((id) => ({ id, host: `container${id}`, port: 9001 }));
    const unresolved = new Error('getaddrinfo ENOTFOUND');
    const client = {
      status: (id: number) =>
        id === 0
          ? Promise.resolve(follower(0, 2))
          : Promise.reject(new ClientError('unreachable', unresolved.message, 'notDone', unresolved)),
    };
    expect(await askWhyWaiting({ cluster: client } as unknown as Client, servers, 30_000)).to.include(
      'server 2 leads, but this machine cannot resolve or reach container1:9001, container2:9001 ',
    );
  });

  it('is not that no server answers when a server of the course leads', async () => {
    expect(await reasonAt(new XmlRpcFault(-32601, 'there is no such method'))).to.equal(undefined);
  });

  it('is the refusal of a leader that says how it is, and takes no other call', async () => {
    const full = new XmlRpcFault(errorTable.overloaded.code, 'overloaded: no connection is free');
    expect(await reasonAt(full)).to.equal(
      'server 0 leads, but does not answer (overloaded: no connection is free)',
    );
  });
});
