import { expect } from 'chai';
import type { LookupFunction } from 'node:net';
import { pino } from 'pino';
import { HealthLog } from '../../src/server/health/healthLog.js';
import { BudgetWatch } from '../../src/server/health/budgetWatch.js';
import type { NodeStatus } from '../../src/driver/nodeOptions.js';
import { initialStatus } from '../../src/raft/status.js';
import type { DiskReading } from '../../src/server/storage/diskSpace.js';

const MIB = 2 ** 20;

function statusWith(
  core: Partial<NodeStatus['core']>,
  lifecycle: NodeStatus['lifecycle'] = 'running',
): NodeStatus {
  return {
    ...{ lifecycle, lastApplied: 0, waitingCalls: 0, oldestCall: undefined },
    ...{ unreachableFrom: [], reachablePeers: [], core: { ...initialStatus(0, [0, 1, 2]), ...core } },
  };
}

function spaceWith(freeMib: number): DiskReading {
  return {
    totalBytes: 9_999 * MIB,
    freeBytes: freeMib * MIB,
    usedBytes: 0,
    stagedBytes: 0,
    segmentBytes: MIB,
  };
}

function idleBudget(): {
  longestWaitMs: number;
  counts: { waits: number; refusals: number; evictions: number };
} {
  return { longestWaitMs: 0, counts: { waits: 0, refusals: 0, evictions: 0 } };
}

/** A healthy follower, whose parts the test changes. */
class HealthBench {
  readonly node = { status: statusWith({ leader: 1 }) };
  readonly listener = { connectionCounts: { max: 234, refused: 0 } };
  readonly disk = { directory: 'data', space: spaceWith(5_000) as DiskReading | null, isGone: false };
  readonly diskLimit = { refusals: { count: 0, reason: '' } };
  readonly budgets = { bodies: idleBudget(), turn: idleBudget(), jobs: idleBudget(), caches: idleBudget() };
  private readonly budgetWatch = new BudgetWatch(new Map(Object.entries(this.budgets)));
  readonly unknownHosts = new Set<string>();
  readonly lookedUp: string[] = [];
  private readonly lines: string[] = [];
  private readonly health: HealthLog;

  constructor(electionMaxMs = 1_200, { listensOnLoopbackOnly = false, peerHost = 'lcoalhost' } = {}) {
    const write = (text: string): void => {
      const { level, msg } = JSON.parse(text) as { level: number; msg: string };
      this.lines.push(`${pino.levels.labels[level] ?? ''}: ${msg}`);
    };
    const lookup: LookupFunction = (host, _options, done) => {
      this.lookedUp.push(host);
      done(this.unknownHosts.has(host) ? new Error(`getaddrinfo ENOTFOUND ${host}`) : null, '', 4);
    };
    const servers = ['127.0.0.1', peerHost, 'localhost'].map((host, id) => ({
      id,
      host,
      port: 1,
      label: '',
    }));
    const { node, listener, disk, diskLimit } = this;
    const log = pino({}, { write });
    this.health = new HealthLog({
      log,
      node,
      servers,
      electionMaxMs,
      listensOnLoopbackOnly,
      lookup,
      listener,
      disk,
      diskLimit,
      budgets: this.budgetWatch,
    });
  }

  /** The lines of the next seconds. */
  after(seconds: number): string[] {
    for (let second = 0; second < seconds; second += 1) {
      this.budgetWatch.check();
      this.health.check();
    }
    return this.lines.splice(0);
  }
}

describe('server: the log of conditions', () => {
  it('is empty on a healthy server, which looks up each name but localhost, once', () => {
    const server = new HealthBench();
    expect(server.after(100)).to.deep.equal([]);
    expect(server.lookedUp).to.deep.equal(['lcoalhost']);
  });

  for (const { title, change } of [
    { title: 'a long wait', change: { longestWaitMs: 2_000 } },
    { title: 'a refusal', change: { counts: { waits: 1, refusals: 1, evictions: 0 } } },
    { title: 'an eviction', change: { counts: { waits: 0, refusals: 0, evictions: 1 } } },
  ])
    it(`names an exhausted budget once after ${title}, and says when it has been sufficient again`, () => {
      const server = new HealthBench();
      Object.assign(server.budgets.bodies, change);
      expect(server.after(1)).to.deep.equal([
        'warn: the memory for uploads (budget "bodies") is exhausted on this server, so large writes wait or are refused: ' +
          'look for slow or numerous uploads, or use a larger heap',
      ]);
      server.budgets.bodies.longestWaitMs = 0;
      expect(server.after(29)).to.deep.equal([]);
      expect(server.after(100)).to.deep.equal([
        'info: the memory for uploads (budget "bodies") has been sufficient for 30 s',
      ]);
    });

  it('is silent about short waits, the queues of a busy server, and evictions from caches', () => {
    const server = new HealthBench();
    const { bodies, turn, jobs, caches } = server.budgets;
    bodies.counts.waits = 1_000;
    bodies.longestWaitMs = 1_999;
    turn.longestWaitMs = jobs.longestWaitMs = 60_000;
    caches.counts.evictions = 1_000;
    expect(server.after(100)).to.deep.equal([]);
  });

  it('says once that a leader has no majority, and when writes go on', () => {
    const server = new HealthBench();
    server.node.status = statusWith({ role: 'leader', leader: 0, hasQuorum: false });
    expect(server.after(2)).to.deep.equal([]);
    expect(server.after(100)).to.deep.equal([
      'warn: no majority: writes wait; 2 of 3 servers must reach each other',
    ]);
    server.node.status = statusWith({ role: 'leader', leader: 0, hasQuorum: true });
    expect(server.after(100)).to.deep.equal(['info: writes go on: there is a leader with a majority']);
  });

  it('says once that there is no leader, but not during an election, nor of a crashed server', () => {
    const server = new HealthBench();
    for (const status of [statusWith({}), statusWith({ leader: 2 }), statusWith({})]) {
      server.node.status = status;
      expect(server.after(5)).to.deep.equal([]);
    }
    server.node.status = statusWith({}, 'crashed');
    expect(server.after(100)).to.deep.equal([]);
    server.node.status = statusWith({});
    expect(server.after(100)).to.deep.equal([
      'warn: no leader for 5 s: writes wait; 2 of 3 servers must reach each other',
    ]);
  });

  for (const { when, peerHost, reachablePeers, isNamed } of [
    { when: 'no peer answers', peerHost: 'localhost', reachablePeers: [], isNamed: true },
    { when: 'a peer is on another machine', peerHost: '192.0.2.1', reachablePeers: [1], isNamed: true },
    { when: 'all peers are local, and one answers', peerHost: '::1', reachablePeers: [1], isNamed: false },
  ])
    it(`${isNamed ? 'says' : 'does not say'} that it listens only on loopback when ${when}`, () => {
      const server = new HealthBench(1_200, { listensOnLoopbackOnly: true, peerHost });
      server.node.status = { ...statusWith({}), reachablePeers };
      const [line = ''] = server.after(100);
      expect(line).to.include('no leader for 5 s');
      expect(line.includes('this server listens only on loopback')).to.equal(isNamed);
    });

  it('says that reaching a server with a new directory is not enough', () => {
    const server = new HealthBench();
    server.node.status = statusWith({ standing: 'voter' });
    expect(server.after(100).join()).to.include(
      'one with a new directory does not count: see surfstore health',
    );
  });

  it('waits longer for a leader where elections are set to take long', () => {
    const server = new HealthBench(10_000);
    server.node.status = statusWith({});
    expect(server.after(20)).to.deep.equal([]);
    expect(server.after(1).join()).to.include('no leader for 20 s');
  });

  it('warns once of a disk with little room, however the space moves around the threshold', () => {
    const server = new HealthBench();
    const lines = [511, 600, 400, 700, 1_024].flatMap((mib) => {
      server.disk.space = spaceWith(mib);
      return server.after(3);
    });
    expect(lines).to.deep.equal([
      'warn: the disk of data has 511 MiB left: make room; when it is nearly full, writes are refused or this server exits',
      'info: there is room again: the disk of data has 1024 MiB left',
    ]);
  });

  it('warns of a data directory that was moved away', () => {
    const server = new HealthBench();
    Object.assign(server.disk, { isGone: true, space: null });
    expect(server.after(9).join('\n')).to.match(/^warn: the data directory data is gone: put it back.*$/);
    Object.assign(server.disk, { isGone: false, space: spaceWith(5_000) });
    expect(server.after(9)).to.deep.equal(['info: the data directory data is back']);
  });

  it('has one warning for each outage in which connections or writes are refused', () => {
    const server = new HealthBench();
    const refuse = (): string[] => {
      server.listener.connectionCounts.refused += 50;
      server.diskLimit.refusals = { count: server.diskLimit.refusals.count + 1, reason: 'no room' };
      return server.after(20);
    };
    const warnings = [
      'warn: clients are refused: the limit of 234 connections is reached; raise the limit of open files (ulimit -n)',
      'warn: writes are refused: no room',
    ];
    expect([...refuse(), ...refuse(), ...refuse()]).to.deep.equal(warnings);
    expect(server.after(100)).to.deep.equal([
      'info: nothing has been refused for lack of connections for 30 s',
      'info: nothing has been refused for lack of disk space for 30 s',
    ]);
    expect(refuse()).to.deep.equal(warnings);
  });

  it('warns once of a name that cannot be found, after a few seconds', () => {
    const server = new HealthBench();
    server.unknownHosts.add('lcoalhost');
    expect(server.after(2)).to.deep.equal([]);
    expect(server.after(100)).to.deep.equal([
      'warn: the name lcoalhost of server 1 cannot be found: correct the cluster file, or the name service',
    ]);
    server.unknownHosts.clear();
    expect(server.after(100)).to.deep.equal(['info: the name lcoalhost of server 1 is found now']);
  });
});
