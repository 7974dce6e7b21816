import { expect } from 'chai';
import { ClientError, type ServerStatus } from '../../src/client/index.js';
import {
  canServe,
  clusterTable,
  leaderOf,
  viewCluster,
  waitForLeader,
  type ServerAnswer,
} from '../../src/cli/operate/statusCommand.js';
import { XmlRpcFault, type XmlRpcValue } from '../../src/wire/xmlrpc/index.js';
import { ScriptedCluster, type Reply } from '../client/cluster.js';

const healthy: ServerStatus = {
  id: 0,
  address: 'localhost:9000',
  role: 'follower',
  crashed: false,
  lifecycle: 'running',
  term: 1,
  leader: -1,
  hasQuorum: false,
  votedFor: -1,
  commitIndex: 5,
  lastApplied: 5,
  lastIndex: 5,
  snapshotIndex: 0,
  logLength: 5,
  waitingCalls: 0,
  unreachableFrom: [],
  estranged: [],
  files: 1,
  uptimeSeconds: 1,
  version: '1.2.3',
  peers: [],
  programLevel: 6,
  clusterLevel: 6,
  levelHeldBackBy: [],
  levelRisesInSeconds: -1,
  resultSums: [],
  memoryMiB: 50,
  heapMiB: 1024,
  heapNeededMiB: 500,
};

/** A view of servers with these statuses; undefined stands for one that does not answer. */
function viewOf(...statuses: (Partial<ServerStatus> | undefined)[]): ServerAnswer[] {
  return statuses.map((status, id) => ({
    server: { id, label: `metadata${id}`, host: 'localhost', port: 9000 + id },
    status: status === undefined ? undefined : { ...healthy, id, ...status },
    answers: status !== undefined,
  }));
}

/** The cells of the table, row by row. */
function cells(views: readonly ServerAnswer[]): string[][] {
  return clusterTable(views)
    .split('\n')
    .filter((line) => line.startsWith('│'))
    .map((line) =>
      line
        .split('│')
        .slice(1, -1)
        .map((cell) => cell.trim()),
    );
}

describe('command line: the leader of a cluster', () => {
  it('is the server that says that it leads', () => {
    expect(leaderOf(viewOf({}, { role: 'leader' }, {}))?.id).to.equal(1);
  });

  it('is the one with the highest term among several that claim it, in any order', () => {
    const old = { role: 'leader', term: 3 } as const;
    const recent = { role: 'leader', term: 10 } as const;
    expect(leaderOf(viewOf(old, recent, {}))?.id).to.equal(1);
    expect(leaderOf(viewOf(recent, old, {}))?.id).to.equal(0);
    expect(leaderOf(viewOf({ role: 'leader', term: 9 }, old, recent))?.id).to.equal(2);
  });

  it('is not a server that is crashed, whatever it says', () => {
    expect(leaderOf(viewOf({ role: 'leader', term: 9, crashed: true }, {}, {}))).to.equal(undefined);
    expect(leaderOf(viewOf({ role: 'leader', term: 9, crashed: true }, { role: 'leader' }))?.id).to.equal(1);
  });

  it('is not a candidate, nor whom a follower believes to lead', () => {
    expect(leaderOf(viewOf({ role: 'candidate', term: 9 }, { leader: 2 }))).to.equal(undefined);
  });

  it('is nobody when nobody answers', () => {
    expect(leaderOf(viewOf(undefined, undefined))).to.equal(undefined);
    expect(leaderOf([])).to.equal(undefined);
  });

  it('serves only with a majority', () => {
    expect(canServe(viewOf({ role: 'leader', hasQuorum: true }, {}))).to.equal(true);
    expect(canServe(viewOf({ role: 'leader', hasQuorum: false }, {}))).to.equal(false);
    expect(canServe(viewOf({}, undefined))).to.equal(false);
  });

  it('leaves the views in their order', () => {
    const views = viewOf({ role: 'leader', term: 1 }, { role: 'leader', term: 2 });
    leaderOf(views);
    expect(views.map(({ server }) => server.id)).to.deep.equal([0, 1]);
  });
});

describe('command line: the table of a cluster', () => {
  it('shows who leads, how far each has got, and when the leader heard from it', () => {
    const peer = { address: '', matchIndex: 5, nextIndex: 6 };
    const views = viewOf(
      { term: 2, lastApplied: 3, commitIndex: 4 },
      {
        role: 'leader',
        hasQuorum: true,
        term: 2,
        peers: [
          { id: 0, ...peer, lastContactMs: 40 },
          { id: 2, ...peer, lastContactMs: 12_345 },
          { id: 3, ...peer, lastContactMs: -1 },
        ],
      },
      { term: 2, crashed: true },
      undefined,
    );
    expect(cells(views)).to.deep.equal([
      ['ID', 'ADDRESS', 'ROLE', 'TERM', 'COMMIT', 'APPLIED', 'LAG', 'CRASHED', 'LAST CONTACT'],
      ['0', 'localhost:9000', 'follower', '2', '4', '3', '2', 'no', '40 ms ago'],
      ['1', 'localhost:9001', 'leader', '2', '5', '5', '0', 'no', ''],
      ['2', 'localhost:9002', '-', '2', '5', '5', '0', 'yes', '12 s ago'],
      ['3', 'localhost:9003', 'unreachable', '', '', '', '', '', 'never'],
    ]);
  });

  it('is followed by who refuses whom, and why', () => {
    const reason = 'server 1 was started with another list of servers';
    const text = clusterTable(viewOf({ estranged: [{ id: 1, reason }] }, {}, undefined));
    expect(text.split('\n').filter((line) => !/^[┌│└]/.test(line))).to.deep.equal([`server 0: ${reason}`]);
  });

  it('is followed by who is cut off on purpose', () => {
    expect(
      clusterTable(viewOf({ unreachableFrom: [1] }, {}))
        .split('\n')
        .at(-1),
    ).to.equal('server 0: cut off on purpose from server 1: makeUnreachableFrom([]) ends it');
  });

  it('says that the leader is silent, not that there is none, when the others name it', () => {
    const views = viewOf({ leader: 2 }, { leader: 2 }, undefined).map((view) => ({
      ...view,
      reason: 'no answer',
    }));
    expect(clusterTable(views).split('\n').at(-1)).to.equal(
      'server 2: it leads, say servers 0, 1, but gives no status: no answer',
    );
  });

  it('says which server waits for its cluster', () => {
    expect(
      clusterTable(viewOf({}, { isJoining: true }))
        .split('\n')
        .at(-1),
    ).to.equal('server 1: it waits for its cluster (--join): surfstore health says what to do');
  });

  it('says that a leader has no majority', () => {
    const [, first = []] = cells(viewOf({ role: 'leader', hasQuorum: false }, {}));
    expect(first[2]).to.equal('leader, no majority');
  });

  it('knows no lag and no contacts without a leader', () => {
    expect(cells(viewOf({}, undefined)).slice(1)).to.deep.equal([
      ['0', 'localhost:9000', 'follower', '1', '5', '5', '', 'no', ''],
      ['1', 'localhost:9001', 'unreachable', '', '', '', '', '', ''],
    ]);
  });

  it('shows no negative lag for a server that is ahead of the leader it does not know yet', () => {
    const [, first = []] = cells(viewOf({ lastApplied: 9 }, { role: 'leader' }));
    expect(first[6]).to.equal('0');
  });
});

describe('command line: the view of a cluster', () => {
  it('asks all servers at the same time, and leaves out what does not answer or is none of ours', async () => {
    const refused = { id: 2, reason: 'server 2 belongs to another cluster' };
    const status: Reply = {
      value: new Map<string, XmlRpcValue>(
        Object.entries({
          ...healthy,
          id: 1,
          peers: [],
          learners: [],
          levelHeldBackBy: [],
          resultSums: [],
          estranged: [new Map(Object.entries(refused))],
        }),
      ),
    };
    const cluster = await ScriptedCluster.of('absent', status, { value: 'hello' }, 'hang up');
    try {
      const servers = cluster.servers.map((server) => ({ ...server, label: `metadata${server.id}` }));
      const views = await viewCluster({ servers }, cluster.client());
      expect(views.map(({ server }) => server.id)).to.deep.equal([0, 1, 2, 3]);
      expect(views.map((view) => view.status?.id)).to.deep.equal([undefined, 1, undefined, undefined]);
      expect(views[1]?.status?.estranged).to.deep.equal([refused]);
    } finally {
      await cluster.close();
    }
  });

  it('says why a server gives no status: it is not there, or has no free connection', async () => {
    const cluster = await ScriptedCluster.of('absent', {
      error: new XmlRpcFault(6, 'overloaded: no connection is free'),
    });
    try {
      const servers = cluster.servers.map((server) => ({ ...server, label: `metadata${server.id}` }));
      const views = await viewCluster({ servers }, cluster.client());
      expect(cells(views).map((row) => row[2])).to.deep.equal(['ROLE', 'unreachable', 'overloaded']);
      expect(clusterTable(views).split('\n').slice(-2)).to.deep.equal([
        'server 0: connection refused: it does not run, or not on this port',
        'server 1: overloaded: no connection is free',
      ]);
    } finally {
      await cluster.close();
    }
  });

  it('says that servers deny access, and does not wait for a leader among them', async () => {
    const reason = 'notAllowed: surfstore.status needs a token of level read';
    const cluster = await ScriptedCluster.of({ error: new XmlRpcFault(25, reason) });
    try {
      const servers = cluster.servers.map((server) => ({ ...server, label: `metadata${server.id}` }));
      expect(cells(await viewCluster({ servers }, cluster.client()))[1]?.[2]).to.equal('denied');
      const client = cluster.client();
      const ended = await waitForLeader(() => viewCluster({ servers }, client), 60_000).catch(
        (error: unknown) => error,
      );
      expect(ended).to.include({ message: reason, exitCode: 1 });
    } finally {
      await cluster.close();
    }
  });

  it('says that the name of a server cannot be found', async () => {
    const cause = new Error('lcoalhost:9000: getaddrinfo ENOTFOUND lcoalhost');
    const client = {
      status: () => Promise.reject(new ClientError('unreachable', 'no answer', 'notDone', cause)),
    };
    const [view] = await viewCluster(
      { servers: [{ id: 0, label: '', host: 'lcoalhost', port: 9000 }] },
      client,
    );
    expect(view?.reason).to.equal(
      'the name lcoalhost cannot be found (ENOTFOUND): correct the cluster file, or the name service',
    );
  });

  it('tells a server that answers, but knows no status, from one that does not answer', () => {
    const views = viewOf({ role: 'leader' }, undefined, undefined).map((view) =>
      view.server.id === 1 ? { ...view, answers: true } : view,
    );
    expect(cells(views).map((row) => row[2])).to.include.members(['answers, knows no status', 'unreachable']);
  });
});
