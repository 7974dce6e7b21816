import { expect } from 'chai';
import { describeFencing } from '../../src/protocol/levels.js';
import { serversToHeal, healthOfCluster, healthOfServer } from '../../src/health/healthStatus.js';
import {
  NO_SAMPLE,
  type ClusterElection,
  type AlertConditions,
  type ServerView,
  type HealthStatus,
} from '../../src/protocol/sample.js';
import { crashed, emptyHeap, fiveServers, gone, noConcerns, viewOf } from '../server/dashboard/samples.js';

function verdict(servers: readonly ServerView[], leaderlessMs: number | null = null): HealthStatus {
  return healthOfCluster({ servers, elections: [], leaderlessMs });
}

const waiting = (calls: number) => ({ calls, oldestMs: 1_000, oldestIsWrite: true });

const OR_LOG = '; if a server does not start, its log says why';

const DAY_MS = 86_400_000;
/** The time of all samples. */
const NOW_MS = 1_000_000;

function concerned(id: number, concerns: Partial<AlertConditions>): ServerView {
  return viewOf(id, { concerns: { ...noConcerns, ...concerns } });
}

/** Server 2, which leads, and last heard from server 0 this long ago. */
function leaderThatHeard(contactMs: number | null, electionTimeoutMs = 900): ServerView {
  const peers = [{ id: 0, matchIndex: 100, contactMs }];
  return viewOf(2, { role: 'leader', hasQuorum: true, peers, electionTimeoutMs });
}

describe('the health status', () => {
  it('is healthy when all servers answer and follow one leader', () => {
    expect(verdict(fiveServers())).to.deep.equal({
      level: 'healthy',
      headline: 'healthy: server 2 leads in term 7, 5 of 5 answer, tolerates two failures',
      next: null,
      notes: [],
      warnings: [],
      memory: [0, 1, 2, 3, 4].map((id) => ({ id, ...emptyHeap })),
    });
  });

  for (const [size, spare] of [
    [1, 'and it is alone: it must not fail'],
    [2, 'tolerates no further failure'],
    [3, 'tolerates one failure'],
    [4, 'tolerates one failure'],
    [7, 'tolerates three failures'],
    [10, 'tolerates four failures'],
  ] as const)
    it(`says of ${size}: ${spare}`, () => {
      const servers = Array.from({ length: size }, (_, id) =>
        id === 0 ? viewOf(0, { role: 'leader', hasQuorum: true }) : viewOf(id),
      );
      const count = size === 1 ? '1 of 1 answers' : `${size} of ${size} answer`;
      expect(verdict(servers).headline).to.equal(`healthy: server 0 leads in term 7, ${count}, ${spare}`);
    });

  it('says which servers to restore and which to start', () => {
    const told = verdict(fiveServers({ 0: crashed(0), 4: gone(4) }));
    expect(told.level).to.equal('degraded');
    expect(told.headline).to.equal(
      'degraded: server 2 leads in term 7, 3 of 5 answer, tolerates no further failure',
    );
    expect(told.next).to.equal(`restore server 0; start server 4${OR_LOG}`);
    expect(told.notes).to.deep.equal([
      'server 0 was crashed by its crash hook',
      'server 4 does not answer: connection refused',
    ]);
  });

  it('without a majority says how many calls wait and how many servers would do', () => {
    const told = verdict([
      crashed(0),
      viewOf(1, { waiting: waiting(3) }),
      viewOf(2, { waiting: waiting(1) }),
      crashed(3),
      crashed(4),
    ]);
    expect(told.level).to.equal('down');
    expect(told.headline).to.equal('no majority: 4 calls wait');
    expect(told.next).to.equal('restore one of 0, 3, 4 (3 of 5 are needed, two are there)');
    const worse = verdict([crashed(0), viewOf(1), gone(2), crashed(3), crashed(4)]);
    expect(worse.headline).to.equal('no majority: nothing can be written or read');
    expect(worse.next).to.equal(
      `restore or start two of 0, 2, 3, 4 (3 of 5 are needed, one is there)${OR_LOG}`,
    );
  });

  it('names all of those that are needed when all of them are', () => {
    const told = verdict([crashed(0), gone(1)]);
    expect(told.next).to.equal(
      `restore server 0; start server 1 (2 of 2 are needed, none are there)${OR_LOG}`,
    );
  });

  it('waits for an election, and says when it takes too long', () => {
    const servers = fiveServers({ 2: crashed(2) });
    expect(verdict(servers, 800).headline).to.equal('no leader for 0.8 s: 4 of 5 answer, no call waits');
    expect(verdict(servers, 800).next).to.match(/^wait: /);
    expect(verdict(servers, 12_000).next).to.equal('restore server 2');
    const whole = fiveServers({ 2: viewOf(2) });
    expect(verdict(whole, 12_000).next).to.match(/^look at the logs/);
  });

  it('does not wait for an election that empty directories refuse to hold', () => {
    const disk = { directory: '/data', freeBytes: 2 ** 40, totalBytes: 2 ** 41 };
    const empty = [0, 1].map((id) => viewOf(id, { disk, leader: null, whyNoBootstrap: 'a reason' }));
    expect(verdict([...empty, gone(2)]).next).to.equal(`start server 2${OR_LOG}`);
    expect(verdict([...empty, viewOf(2, { disk: null })]).next).to.equal('restart server 2 with --data-dir');
    expect(verdict([...empty, viewOf(2, { disk })]).next).to.match(/^do what the notes say/);
  });

  it('does not wait for an election that new directories cannot decide', () => {
    const learner = viewOf(1, { isLearner: true });
    const joining = viewOf(2, { isJoining: true });
    const told = verdict([viewOf(0), learner, joining]);
    expect(told.next).to.match(/^a majority of the directories is lost .*; if that is done, wait; /);
    expect(told.notes).to.include('server 2 waits for its cluster (--join)');
    expect(verdict([viewOf(0), learner, gone(2)]).next).to.equal(`start server 2${OR_LOG}`);
  });

  it('advises a restore, and no start, when the absent servers would make no majority', () => {
    const learner = (id: number): ServerView => viewOf(id, { isLearner: true });
    const lost =
      'a majority of the directories is lost (new on servers 1 and 2): use surfstore backup restore, or surfstore recover';
    for (const first of [viewOf(0), crashed(0)])
      for (const leaderlessMs of [null, 60_000])
        expect(verdict([first, learner(1), learner(2)], leaderlessMs).next).to.equal(lost);
    expect(verdict([crashed(0), learner(1), learner(2), crashed(3)]).next).to.equal(lost);
    expect(verdict([viewOf(0), learner(1), crashed(2), crashed(3), crashed(4)]).next).to.equal(
      'restore two of 2, 3, 4 (3 of 5 are needed, one is there)',
    );
  });

  it('allows for a restored server, and for a new cluster, when servers wait with --join', () => {
    const joining = (id: number): ServerView => viewOf(id, { isJoining: true });
    expect(verdict([gone(0), joining(1), joining(2)]).next).to.include('; if that is done, start server 0; ');
    expect(verdict([0, 1, 2].map(joining)).next).to.match(
      /^all servers wait with --join: for a new cluster, run surfstore init; .*backup restore$/,
    );
  });

  it('claims nothing about a server that denies access, and reports the advice', () => {
    const failure = 'it does not speak TLS; unset SURFSTORE_CA';
    const denied = (id: number): ServerView => viewOf(id, {}, { sample: null, failure, isDenied: true });
    const servers = [viewOf(0, { leader: 2 }), viewOf(1, { leader: 2 }), denied(2)];
    expect(healthOfServer({ servers, elections: [], leaderlessMs: 60_000 }, 1)).to.deep.include({
      level: 'unknown',
      headline: 'not judged: server 2 is said to lead, but cannot be asked',
      next: `get access to server 2: ${failure}`,
      notes: ['server 2 cannot be judged: this command has no access to it'],
    });
    expect(verdict([viewOf(0, { leader: null }), gone(1), denied(2)]).headline).to.equal(
      'not judged: the leader may be server 2, which cannot be asked',
    );
    expect(verdict(fiveServers({ 0: denied(0) }))).to.include({
      headline: 'degraded: server 2 leads in term 7, 4 of 5 answer, one cannot be judged',
      next: `get access to server 0: ${failure}`,
    });
  });

  it('does not call a cluster down whose other servers may serve with an older release', () => {
    const older = (id: number): ServerView => viewOf(id, {}, { sample: null, failure: NO_SAMPLE });
    expect(verdict([viewOf(0, { leader: null }), older(1), older(2)])).to.include({
      level: 'unknown',
      headline: 'not judged: the leader may be servers 1 and 2, which cannot be asked',
      next: 'check the release of servers 1 and 2, and see "Upgrading" in the manual',
    });
    expect(verdict([gone(0), gone(1), older(2)]).level).to.equal('down');
  });

  it('does not take a leader that no majority answers for one', () => {
    const told = verdict(fiveServers({ 2: viewOf(2, { role: 'leader', hasQuorum: false }) }), 100);
    expect(told.headline).to.match(/^no leader/);
  });

  it('sees a server that is cut off, in both directions, and does not count it', () => {
    const others = [0, 1, 2, 3];
    const servers = [
      ...others.map((id) =>
        viewOf(id, { unreachableFrom: [4], ...(id === 2 ? { role: 'leader', hasQuorum: true } : {}) }),
      ),
      viewOf(4, { unreachableFrom: others, role: 'leader', term: 6 }),
    ];
    const told = verdict(servers);
    expect(serversToHeal(servers), 'the rows that offer to heal').to.deep.equal([4]);
    expect(told.headline).to.equal(
      'degraded: server 2 leads in term 7, 4 of 5 in touch, tolerates one failure',
    );
    expect(told.next).to.equal('heal server 4');
    expect(told.notes).to.deep.equal([
      'server 4 is cut off: fault injection isolates it from all other servers',
      'server 4 still considers itself the leader of term 6; it reaches no majority',
    ]);
  });

  it('tells a process that is gone from one that is silent', () => {
    const silent = viewOf(1, {}, { failure: 'no answer within 1000 ms' });
    expect(verdict(fiveServers({ 0: gone(0), 1: silent })).next).to.equal(
      `start server 0; see why server 1 is silent${OR_LOG}`,
    );
  });

  it('does not advise starting a majority that is only silent', () => {
    const silent = [0, 1, 2].map((id) => viewOf(id, {}, { failure: 'no answer within 1000 ms' }));
    expect(verdict(silent).next).to.match(/^see why servers 0.* are silent /);
  });

  it('names single links that are cut', () => {
    const told = verdict(fiveServers({ 3: viewOf(3, { unreachableFrom: [0] }) }));
    expect(told.next).to.equal('heal server 3');
    expect(told.notes).to.deep.equal(['server 3 ignores 0: fault injection has cut the link']);
  });

  it('notes who lags, whose disk or memory is full, whose event loop stalls, and different versions', () => {
    const disk = { directory: '/data', freeBytes: 100 * 1024 * 1024, totalBytes: 1e12 };
    const told = verdict(
      fiveServers({
        0: viewOf(0, {}, { lag: { entries: 12_345, seconds: 6.2 } }),
        1: viewOf(1, { disk }),
        3: viewOf(3, { eventLoopMs: 812 }),
        4: viewOf(4, { stateBytes: 950_000, version: '0.9.0' }),
      }),
    );
    expect(told.level).to.equal('degraded');
    expect(told.next).to.equal('make room in /data for server 1');
    expect(told.notes).to.deep.equal([
      'server 0 is 12,345 entries behind (6 s)',
      'server 1 has 100 MiB left in /data',
      'server 3 stalls: its event-loop lag was 812 ms',
      'server 4 is nearly full: files and keys take 95 % of --state-bytes-max',
    ]);
    expect(told.warnings).to.deep.equal(['the servers run different versions: 1.0.0, 0.9.0']);
  });

  describe('with a full disk', () => {
    const disk = { directory: '/data/4', freeBytes: 0, totalBytes: 1e12 };
    const ended = viewOf(4, { disk }, { failure: 'connection refused' });

    it('does not count on the server while it still runs', () => {
      expect(verdict(fiveServers({ 4: viewOf(4, { disk }) }))).to.deep.equal({
        level: 'degraded',
        headline:
          'degraded: server 2 leads in term 7, 5 of 5 answer, one with a full disk, tolerates one failure',
        next: 'make room in /data/4 for server 4',
        notes: ['server 4 has a full disk, and will exit when a write fails: 0 MiB left in /data/4'],
        warnings: [],
        memory: [0, 1, 2, 3, 4].map((id) => ({ id, ...emptyHeap })),
      });
    });

    it('says to make room before the server is started again, also without a majority', () => {
      const told = verdict(fiveServers({ 4: ended }));
      expect(told.next).to.equal('make room in /data/4, then start server 4');
      expect(told.notes).to.include('server 4 had a full disk when it last answered: 0 MiB left in /data/4');
      expect(verdict(fiveServers({ 2: gone(2), 3: gone(3), 4: ended })).next).to.equal(
        `make room in /data/4, then start server 4; start servers 2 and 3 (3 of 5 are needed, two are there)${OR_LOG}`,
      );
    });

    it('does not take a small disk that is half empty for a full one', () => {
      const small = { ...disk, freeBytes: 4e6, totalBytes: 8e6 };
      expect(verdict(fiveServers({ 4: viewOf(4, { disk: small }) })).headline).to.match(
        /tolerates two failures$/,
      );
    });
  });

  describe('before a restart', () => {
    for (const [note, spare, changes] of [
      ['server 0 has a new directory and is not a voter yet', 'one', { 0: viewOf(0, { isLearner: true }) }],
      ['server 0 runs, but the leader does not hear from it', 'one', { 2: leaderThatHeard(null) }],
      ['server 0 runs, but the leader does not hear from it', 'one', { 2: leaderThatHeard(1_500) }],
      ['server 0 knows no leader yet', 'two', { 0: viewOf(0, { leader: null }) }],
      [
        'server 0 has not finished fetching the blocks that it lacks',
        'two',
        { 0: concerned(0, { isFetchingBlocks: true, blocksMissing: 5 }) },
      ],
      [
        'the certificate of server 0 has expired, so restart no server: renew it, and copy the files to every server: surfstore certs --renew',
        'two',
        { 0: concerned(0, { certificateEndsAtMs: NOW_MS }) },
      ],
    ] as const)
      it(`is degraded while ${note}`, () => {
        const told = verdict(fiveServers(changes));
        expect(told).to.deep.include({ level: 'degraded', notes: [note], warnings: [] });
        expect(told.headline).to.include(`tolerates ${spare}`);
      });

    it('gives the reason why the leader ignores a server of an older version', () => {
      const { sample } = leaderThatHeard(null);
      const concerns = { ...noConcerns, fencedPeers: [0], clusterLevel: 6 };
      expect(verdict(fiveServers({ 2: viewOf(2, { ...sample, concerns }) })).notes).to.deep.equal([
        `server 0 ${describeFencing(6)}`,
      ]);
    });

    it('warns once of a token in use that expires, however many servers have seen it', () => {
      const { atMs } = concerned(0, {}).sample ?? { atMs: 0 };
      const concerns = { expiringTokens: [{ name: 'laptop', atMs: atMs + 2.5 * 24 * 3_600_000 }] };
      const told = verdict(fiveServers({ 0: concerned(0, concerns), 1: concerned(1, concerns) }));
      expect([told.level, told.warnings.length]).to.deep.equal(['healthy', 1]);
      expect(told.warnings[0]).to.include('tokens that are in use expire (laptop within 3 days)');
    });

    it('warns of open writes, of tokens at risk, and of lost leaders that no server has seen itself', () => {
      const told = verdict(
        fiveServers({
          0: concerned(0, { isOpenToWrites: true, recentLeadersLost: 4 }),
          1: concerned(1, { acceptsPlainTokens: true, guessableTokenLines: [2] }),
        }),
      );
      expect(told.level).to.equal('healthy');
      expect(told.warnings.map((warning) => warning.split(':')[0])).to.deep.equal([
        'anybody on the network can write to server 0',
        'tokens may cross the network in plain text to server 1',
        'a token of server 1 can be guessed',
        '4 elections without a leadership transfer within 10 minutes',
      ]);
    });

    it('warns once if the budget ends the history of files before the retention time', () => {
      const unmet = { isRetentionUnmet: true };
      const told = verdict(fiveServers({ 0: concerned(0, unmet), 1: concerned(1, unmet) }));
      expect(told.level).to.equal('healthy');
      expect(told.warnings.map((warning) => warning.split(':')[0])).to.deep.equal([
        'the history of files is full, and discards versions before their retention time',
      ]);
    });

    it('advises only a budget that fits into every heap, and names the heap that a larger one needs', () => {
      const MIB = 2 ** 20;
      const warningsWith = (spareMiB: number, neededMiB: number): readonly string[] => {
        const memory = {
          ...emptyHeap,
          heapBytesMax: 750 * MIB,
          heapBytesNeeded: neededMiB * MIB,
          spareBytes: spareMiB * MIB,
        };
        const servers = { 0: concerned(0, { isRetentionUnmet: true }), 1: viewOf(1, { memory }) };
        return verdict(fiveServers(servers)).warnings;
      };
      expect(warningsWith(110, 500).join()).to.match(/--files SIZE \(the heap has room for 110 MiB more\)$/);
      const [heap, retention] = warningsWith(-80, 1078);
      expect(heap).to.include('the heap of server 1 is too small').and.include('--max-old-space-size=1078,');
      expect(retention).to.include('give the servers a larger heap').and.not.include('history keep');
    });

    it('allows for slow timers', () => {
      expect(verdict(fiveServers({ 2: leaderThatHeard(4_000, 10_000) })).level).to.equal('healthy');
    });

    it('stays healthy, and warns of each exhausted budget, even of one that only a newer release knows', () => {
      const told = verdict(
        fiveServers({
          0: concerned(0, { exhaustedBudgets: ['replies'] }),
          1: concerned(1, { exhaustedBudgets: ['future', 'replies'] }),
          3: concerned(3, {}),
        }),
      );
      expect(told).to.deep.include({ level: 'healthy', notes: [] });
      expect(told.warnings).to.deep.equal([
        'the memory for unread replies (budget "replies") is exhausted on servers 0 and 1, so large reads wait or are ' +
          'refused: look for clients that read large replies slowly, or use a larger heap',
        'the budget "future" is exhausted on server 1: its log says what to do',
      ]);
    });

    it('advises a new authority if a renewal would not help', () => {
      const endsAtMs = NOW_MS + 59 * DAY_MS;
      const told = verdict(
        fiveServers({ 0: concerned(0, { certificateEndsAtMs: endsAtMs, authorityEndsAtMs: endsAtMs }) }),
      );
      expect(told.warnings.join()).to.match(
        /within 59 days: its authority ends too.*surfstore certs --new-ca$/,
      );
    });

    it('stays healthy with warnings, which a restart may be needed to clear', () => {
      const told = verdict(
        fiveServers({
          0: concerned(0, { certificateEndsAtMs: NOW_MS + 60 * DAY_MS, hasOpenHooks: true }),
          1: concerned(1, { certificateEndsAtMs: NOW_MS + 2.5 * DAY_MS, blocksMissing: 2 }),
          3: concerned(3, { certificateEndsAtMs: NOW_MS + 60 * DAY_MS + 1 }),
          4: viewOf(4, { version: '0.9.0' }),
        }),
      );
      expect(told).to.deep.include({ level: 'healthy', notes: [] });
      expect(told.warnings).to.deep.equal([
        'a certificate of servers 0 and 1 expires within 3 days: renew it, and copy the files to every server: surfstore certs --renew',
        'anybody on the network can crash server 0: use --no-chaos-hooks or --tokens',
        'blocks that files need are missing on server 1: run surfstore blocks verify',
        'the servers run different versions: 1.0.0, 0.9.0',
      ]);
    });
  });

  it('names the servers whose results differ, and compares only checksums of the same entry', () => {
    const having = (id: number, ...crcs: (string | null)[]): ServerView =>
      concerned(id, {
        checksums: crcs.flatMap((crc, at) => (crc === null ? [] : { index: 1_000 * (at + 1), crc })),
      });
    const agreeing = { 0: having(0, 'a', 'b', 'c'), 1: having(1, null, 'b', 'c', 'd'), 4: having(4) };
    expect(verdict(fiveServers(agreeing)).level).to.equal('healthy');
    expect(verdict(fiveServers({ ...agreeing, 3: having(3, 'a', 'x', 'y') }))).to.deep.include({
      level: 'degraded',
      notes: [
        'results differ by entry 2,000, server 3 against servers 0 and 1: save a backup, then replace the directories of the minority',
      ],
    });
  });

  it('warns of more than 3 lost leaders in 10 minutes, ignoring leadership transfers and leaders that a starting server discovered', () => {
    const warnings = (last: Partial<ClusterElection>): readonly string[] => {
      const lost = { leader: 2, atMs: NOW_MS, leaderlessMs: 100, previous: 1, reason: '', seenBy: 5 };
      const elections = [{}, {}, {}, last].map((changes, term) => ({ ...lost, term, ...changes }));
      return healthOfCluster({ servers: fiveServers(), elections, leaderlessMs: null }).warnings;
    };
    expect(warnings({ atMs: NOW_MS - 600_000 })).to.deep.equal([
      '4 elections without a leadership transfer within 10 minutes: surfstore status --trace 2 says why',
    ]);
    expect(warnings({ atMs: NOW_MS - 600_001 })).to.deep.equal([]);
    expect(warnings({ isHandedOver: true })).to.deep.equal([]);
    expect(warnings({ previous: null })).to.deep.equal([]);
  });

  it('on one server leaves out the troubles of the others, unless the cluster is down', () => {
    const on = (id: number, servers: ServerView[]): HealthStatus =>
      healthOfServer({ servers, elections: [], leaderlessMs: null }, id);
    const servers = fiveServers({ 0: gone(0), 1: viewOf(1, { isLearner: true }) });
    expect(on(2, servers).headline).to.equal('healthy: server 2 leads in term 7');
    expect(on(3, servers)).to.deep.include({ level: 'healthy', next: null, notes: [] });
    expect(on(0, servers)).to.include({ level: 'degraded', next: `start server 0${OR_LOG}` });
    expect(on(1, servers)).to.deep.include({
      level: 'degraded',
      notes: ['server 1 has a new directory and is not a voter yet'],
    });
    expect(on(3, fiveServers({ 0: gone(0), 1: gone(1), 2: gone(2) })).level).to.equal('down');
  });

  it('is not known before the others were asked', () => {
    const unasked = (id: number): ServerView => ({ ...viewOf(id), sample: null, lag: null });
    expect(verdict([viewOf(0), unasked(1), unasked(2)])).to.include({
      level: 'unknown',
      headline: 'asking servers 1 and 2 ...',
    });
    expect(verdict([viewOf(0, { role: 'leader', hasQuorum: true }), viewOf(1), unasked(2)])).to.include({
      level: 'unknown',
      headline: 'server 0 leads in term 7; asking server 2 ...',
    });
  });
});
