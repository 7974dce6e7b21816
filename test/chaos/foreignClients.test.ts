import { expect } from 'chai';
import { once } from 'node:events';
import xmlrpc from 'xmlrpc';
import { Server } from '../../chaos/calls/server.js';
import { Client } from '../../chaos/clients/client.js';
import { ClientLog } from '../../chaos/clients/workload.js';
import { attachedCluster, findDialect } from '../../chaos/cluster/attached.js';
import { finalRead } from '../../chaos/finalState.js';
import { planFrom } from '../../chaos/runPlan.js';
import { UsageError } from '../../chaos/flags.js';
import type { ServerAddress } from '../../src/config/clusterFile.js';
import { atEnd, stopEverything } from '../../lab/cluster/cluster.js';
import { freePorts } from '../../lab/cluster/ports.js';

type Methods = Readonly<Record<string, () => unknown>>;

/** A server with these methods and no others; what a method throws is a fault, with the code of Python's exceptions. */
async function serverWith(methods: Methods): Promise<ServerAddress> {
  const [port = 0] = await freePorts(1);
  const server = xmlrpc.createServer({ host: '127.0.0.1', port });
  await once(server.httpServer, 'listening');
  atEnd(() => {
    server.httpServer.closeAllConnections();
    server.httpServer.close();
  });
  for (const [name, method] of Object.entries(methods)) {
    server.on(
      `surfstore.${name}`,
      (_error: unknown, _params: unknown, answer: (error: unknown, value?: unknown) => void) => {
        try {
          answer(null, method());
        } catch (error) {
          answer(Object.assign(new Error(String(error)), { faultCode: 1, faultString: String(error) }));
        }
      },
    );
  }
  return { id: 0, label: 'metadata0', host: '127.0.0.1', port };
}

function fail(text: string): never {
  // eslint-disable-next-line @typescript-eslint/only-throw-error -- the text must stand alone in the fault
  throw text;
}

describe('chaos: clients of other implementations', () => {
  after(stopEverything);

  it('read the final map at the leader, although a follower would answer first', async () => {
    const serverOf = async (id: number, map: object): Promise<ServerAddress> => {
      const methods = { isLeader: () => id === 1, isCrashed: () => false, tester_getversion: () => 3 };
      return { ...(await serverWith({ ...methods, getfileinfomap: () => map })), id };
    };
    const servers = [await serverOf(0, {}), await serverOf(1, { a: [3, ['h']] })];
    const log = new ClientLog(() => performance.now());
    const map = await finalRead(attachedCluster(servers, 'assignment'), log, ['a'], () => Promise.resolve(1));
    expect(map).to.deep.equal({ a: { version: 3, content: '["h"]' } });
  });

  it('read 1 and 0 as True and False, and None or a fault as the version of a missing file', async () => {
    for (const tester_getversion of [() => null, () => fail('KeyError')]) {
      const methods = { isLeader: () => 1, isCrashed: () => 0, updatefile: () => 1, tester_getversion };
      const server = new Server(await serverWith(methods), 'assignment');
      expect(await server.status()).to.include({ role: 'leader', crashed: false });
      expect(await server.updateFile('a', 1, [], 30_000)).to.equal(true);
      expect(await server.version('b')).to.equal(0);
    }
  });

  async function outcomeOf(methods: Methods): Promise<string | undefined> {
    const address = await serverWith(methods);
    const log = new ClientLog(() => performance.now());
    const client = new Client('c1', { servers: [address], dialect: 'assignment' }, log, {
      ...{ timeoutMs: 1_000, retryMs: 0 },
    });
    await client.update('a');
    client.hangUp();
    return log.operations()[0]?.outcome.status;
  }

  const follows = { isLeader: () => false, isCrashed: () => false };

  it('record a call as failed when a follower refuses it immediately', async () => {
    expect(await outcomeOf({ ...follows, updatefile: () => fail('ask another') })).to.equal('failed');
  });

  it("record a leader's fault as an unknown outcome, even if it looks like one of our own faults", async () => {
    const leads = { isLeader: () => true, isCrashed: () => false };
    expect(await outcomeOf({ ...leads, updatefile: () => fail('notLeader: not me') })).to.equal('unknown');
    let crashed = false;
    const crashes = {
      isLeader: () => false,
      isCrashed: () => crashed,
      updatefile: () => {
        crashed = true;
        return fail('isCrashed');
      },
    };
    expect(await outcomeOf(crashes), 'crashed while it was asked').to.equal('unknown');
  });

  it('record an unknown outcome when the server does not say whether it is the leader', async () => {
    const silent = { isLeader: () => fail('no'), isCrashed: () => fail('no') };
    expect(await outcomeOf({ ...silent, updatefile: () => fail('no') })).to.equal('unknown');
  });

  it('run no scenarios or faults that cut links, since such servers lack the hook', () => {
    const flags = { duration: 10, clients: 1, files: 1 };
    expect(() => planFrom({ ...flags, scenario: 'one-way' }, 3, 1, 'assignment')).to.throw(
      UsageError,
      'the servers have no surfstore.makeUnreachableFrom',
    );
    expect(() => planFrom({ ...flags, faults: 'partition' }, 3, 1, 'assignment')).to.throw(UsageError);
    const { shows } = planFrom(flags, 3, 1, 'assignment');
    expect(shows).to.contain('crash').and.not.contain('partition');
  });

  it('detect the dialect of a server from its methods', async () => {
    expect(await findDialect([await serverWith({ ...follows, status: () => fail('KeyError') })])).to.equal(
      'assignment',
    );
    const none = await serverWith({ status: () => fail('no'), isLeader: () => fail('no') });
    const error = await findDialect([none]).catch((thrown: unknown) => thrown);
    expect(String(error)).to.contain('neither surfstore.status nor surfstore.isLeader');
  });
});
