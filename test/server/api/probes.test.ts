import { expect } from 'chai';
import type { Page } from '../../../src/server/api/apis.js';
import { probePages } from '../../../src/server/api/http/pages.js';
import { Members } from '../../../src/server/peers/members.js';
import type { Entry } from '../../../src/raft/types.js';
import type { StatusSource } from '../../../src/server/replica/statusSource.js';
import { entriesOf } from '../../support/coreMessages.js';
import { levelStatus, eventually, servers as ours, Service, unlimitedMemory } from './service.js';

function pagesOf(
  service: Pick<StatusSource, 'node'>,
  servers: typeof ours = ours,
  whyUnreachable?: Parameters<typeof probePages>[3],
): (path: string) => Page {
  const source: StatusSource = {
    id: 0,
    members: new Members(0, servers),
    node: service.node,
    misconfiguredPeers: new Set(),
    tickMs: 10,
    memory: unlimitedMemory,
    version: '1.2.3',
    counts: () => ({ files: 0, keys: 0, sessions: 0, stateBytes: 0, stateBytesMax: 1 }),
    levels: levelStatus,
    uptimeSeconds: () => 0,
  };
  const pages = probePages(source, ['surfstore.ping', 'surfstore.updatefile'], 'http', whyUnreachable);
  return (path) => {
    const page = pages.get(path);
    if (page === undefined) throw new Error(`there is no ${path}`);
    return page() as Page;
  };
}

describe('api: probes', () => {
  it('/livez is ok whatever the server does', async () => {
    const service = new Service();
    expect(pagesOf(service)('/livez')).to.include({ status: 200, body: 'ok\n' });
    const leading = await Service.leading();
    await leading.call('crash');
    expect(pagesOf(leading)('/livez')).to.include({ status: 200, body: 'ok\n' });
  });

  it('/readyz is ok on a server that knows a leader', async () => {
    expect(pagesOf(await Service.leading())('/readyz')).to.include({ status: 200, body: 'ok\n' });
  });

  it('/readyz is 503, with the reason, without a leader, crashed, and stopped', async () => {
    const ready = pagesOf(new Service());
    expect(ready('/readyz').status).to.equal(503);
    expect(ready('/readyz').body).to.match(/^no leader: /);
    const leading = await Service.leading();
    await leading.call('crash');
    expect(pagesOf(leading)('/readyz').status).to.equal(503);
    expect(pagesOf(leading)('/readyz').body).to.match(/^crashed: /);
    await leading.call('restore');
    leading.node.stop();
    expect(pagesOf(leading)('/readyz').body).to.match(/^stopped: /);
  });

  it('/readyz is 503 on a leader that hears from no majority', async () => {
    const service = await Service.leading();
    const ready = pagesOf(service);
    service.peers.reachable = false;
    await eventually(
      () => ready('/readyz').status === 503,
      () => service.ticker.tick(),
    );
    expect(service.node.isLeader).to.equal(true);
    expect(ready('/readyz').body).to.match(/^no majority: /);
  });

  it('/readyz says of a server without a leader that it was cut off on purpose', async () => {
    const service = new Service();
    await service.call('makeUnreachableFrom', [1, 2]);
    expect(pagesOf(service)('/readyz')).to.include({
      status: 503,
      body: 'no leader: this server knows of none; it is cut off on purpose from servers 1, 2: makeUnreachableFrom([]) ends it\n',
    });
  });

  it('/readyz is 503 until a server has what was committed when it met the leader', () => {
    const service = new Service();
    const ready = pagesOf(service);
    const append = (prevLogIndex: number, entries: readonly Entry[]): void =>
      service.node.receive(
        {
          ...{ type: 'appendEntries', from: 1, to: 0, term: 1, prevLogTerm: 0, prevLogIndex, entries },
          ...{ leaderCommit: 2, sequence: 1, readRound: 0, hasQuorum: true },
        },
        () => undefined,
      );
    append(0, entriesOf([1]));
    expect(ready('/readyz')).to.deep.include({
      status: 503,
      body: 'catching up: 1 of 2 entries are applied here\n',
    });
    append(0, entriesOf([1, 1]));
    expect(ready('/readyz').status).to.equal(200);
  });

  it('/readyz is 503 on a server whose directory is new to its cluster', async () => {
    const { node } = await Service.leading();
    const core = { ...node.status.core, role: 'follower', standing: 'learner' } as const;
    const ready = pagesOf({ node: { isCrashed: false, status: { ...node.status, core } } });
    expect(ready('/readyz').status).to.equal(503);
    expect(ready('/readyz').body).to.match(/^learner: .* new to its cluster/);
  });

  it('/readyz is 503 on a follower that gets heartbeats, but cannot call the leader', async () => {
    const service = new Service();
    service.node.receive(
      {
        ...{ type: 'appendEntries', from: 1, to: 0, term: 1, prevLogTerm: 0, prevLogIndex: 0 },
        ...{ entries: entriesOf([1]), leaderCommit: 1, sequence: 1, readRound: 0, hasQuorum: true },
      },
      () => undefined,
    );
    const ready = (reason?: string) =>
      Promise.resolve(pagesOf(service, ours, () => Promise.resolve(reason))('/readyz'));
    expect(await ready()).to.include({ status: 200 });
    const { status, body } = await ready('connection refused');
    expect(`${status} ${body}`).to.match(/^503 .*cannot call server 1.*connection refused/);
  });

  it('/readyz tells whoever runs a replaced process to stop it', async () => {
    const { node } = await Service.leading();
    const ready = pagesOf({ node: { isCrashed: false, status: { ...node.status, lifecycle: 'replaced' } } });
    expect(ready('/readyz')).to.include({
      status: 503,
      body: 'replaced: this data directory was replaced, or its server was removed from the cluster; stop this process, and remove everything in the directory except the folder blocks before you use it again\n',
    });
  });

  for (const [reason, words] of [
    ['roster', 'server 1 was started with another list of servers'],
    ['cluster', 'server 1 belongs to another cluster'],
  ] as const)
    it(`/readyz is 503 when ${words}`, async () => {
      const service = new Service();
      service.peers.refusal = reason;
      service.node.campaign();
      await eventually(() => service.node.status.core.mismatches.size > 0);
      expect(pagesOf(service)('/readyz').status).to.equal(503);
      expect(pagesOf(service)('/readyz').body).to.include(`estranged: ${words}`);
    });

  it('/version names the program, its version and that of Node.js', () => {
    const { contentType, body } = pagesOf(new Service())('/version');
    expect(contentType).to.equal('application/json; charset=utf-8');
    expect(JSON.parse(body)).to.deep.equal({ name: 'surfstore', version: '1.2.3', node: process.version });
  });

  it('/ says which server this is, who leads, what can be called, and where the others are', async () => {
    const { status, contentType, body } = pagesOf(await Service.leading())('/');
    expect([status, contentType]).to.deep.equal([200, 'text/html; charset=utf-8']);
    for (const text of [
      'SurfStore server 0 of 3',
      '<strong>leader</strong> in term 1; server 0 leads',
      '<li>surfstore.updatefile</li>',
      '<a href="/readyz">/readyz</a>',
      '(this one)',
    ])
      expect(body).to.include(text);
  });

  it('/ links to what a person or a monitor reads, and says where keys and messages go', async () => {
    const { body } = pagesOf(await Service.leading())('/');
    const links = [...body.matchAll(/<a href="(\/[^"]*)">([^<]*)<\/a>/g)].map(([, target, text]) => [
      target,
      text,
    ]);
    const paths = ['/livez', '/readyz', '/leader', '/version', '/metrics', '/admin/status'];
    expect(links).to.deep.equal([['/ui/', 'The dashboard'], ...paths.map((path) => [path, path])]);
    for (const text of ['/keys/KEY', '/messages', 'JSON lines on the same port', 'nc localhost 9000'])
      expect(body).to.include(text);
  });

  it('/ lets no host of the cluster file become markup', () => {
    const hosts = ['a', '<b>"x', 'c'].map((host, id) => ({ id, host, port: 9001 + id }));
    const { body } = pagesOf(new Service(), hosts)('/');
    expect(body).not.to.include('<b>');
    expect(body).to.include('href="http://%3Cb%3E%22x:9002/"');
  });
});
