import { expect } from 'chai';
import { systemDefer } from '../../../src/driver/clock.js';
import type { Transport } from '../../../src/driver/transport.js';
import { LEVEL } from '../../../src/protocol/levels.js';
import { HISTORY_BYTES } from '../../../src/protocol/history.js';
import { defaultRaftConfig } from '../../../src/raft/config.js';
import type { RequestedChange } from '../../../src/raft/membership/configuration.js';
import type { Sender } from '../../../src/raft/types.js';
import { authorIn, withAuthor } from '../../../src/server/stateMachine/entry/author.js';
import { encodeCommand } from '../../../src/server/stateMachine/entry/encode.js';
import { encodePut } from '../../../lab/sim/commandTexts.js';
import { entryLabel } from '../../../src/server/stateMachine/entry/label.js';
import { historyOf } from '../../../src/server/stateMachine/history.js';
import { generateId } from '../../../src/server/storage/dataDirectory.js';
import { attachValues, packCommand } from '../../../src/server/stateMachine/entry/forms.js';
import { ServiceState } from '../../../src/server/stateMachine/serviceState.js';
import { MemoryStorage } from '../../../src/server/storage/storage.js';
import { LevelGate } from '../../../src/server/upgrade/levelGate.js';
import { Levels } from '../../../src/server/upgrade/levels.js';
import { messageOf } from '../../../src/util/errors.js';
import { completed } from '../../../src/util/slices/sliced.js';
import { ManualTicker } from '../../support/manualParts.js';
import { eventually, PuppetPeers } from '../api/service.js';

const transaction = encodeCommand({ type: 'transact', steps: [{ key: 'k', value: 1 }] });
const grant = encodeCommand({ type: 'grantLease', id: '7', ttlMs: 5_000 });

interface Setting {
  /** The levels of the versions that servers 1 and 2 run; a missing server is down. */
  readonly peers: readonly number[];
  readonly servers?: readonly number[];
  readonly hasDirectory?: boolean;
  readonly supported?: number;
  readonly afterMs?: number;
  readonly storage?: MemoryStorage;
  /** Whether its process ends before it can propose the first level. */
  readonly failsEarly?: boolean;
  /** The peers answer no append before this, so nothing is committed. */
  readonly appendsWaitFor?: Promise<void>;
}

/** Server 0 of three, whose peers accept everything. */
class Leader {
  readonly state = new ServiceState();
  readonly storage: MemoryStorage;
  readonly gate: LevelGate;
  readonly node: LevelGate['node'];

  private constructor({
    peers,
    hasDirectory = false,
    supported = LEVEL,
    afterMs = 10_000,
    storage,
    failsEarly,
    appendsWaitFor,
    servers = [0, 1, 2],
  }: Setting) {
    const { state } = this;
    const raft = {
      ...defaultRaftConfig,
      id: 0,
      servers,
      hasDirectory,
      isLegacyRelease: supported < 2,
    };
    const puppets = new PuppetPeers();
    const send: Transport['send'] = (request, done) =>
      puppets.send(request, (sent) => {
        const level = peers[request.to - 1];
        if (level === undefined || !('response' in sent)) {
          done({ failure: 'down' });
          return;
        }
        const sender: Sender = {
          roster: '',
          cluster: null,
          directory: '',
          standing: 'voter',
          starts: 0,
          run: '',
          level,
          // With a directory, a puppet belongs to whichever cluster the leader is in.
          ...(hasDirectory && {
            directory: `d${request.to}`,
            cluster: request.sender?.cluster ?? null,
            standing: request.sender?.standing === 'founder' ? 'founder' : 'voter',
            ...(level >= 2 && { configuration: 0 }),
          }),
        };
        const answer = (): void => done({ response: { ...sent.response, sender } });
        if (request.type === 'appendEntries' && appendsWaitFor !== undefined)
          void appendsWaitFor.then(answer);
        else answer();
      });
    this.storage = storage ?? new MemoryStorage();
    this.gate = new LevelGate(
      {
        ...{ raft, storage: this.storage, stateMachine: state, ticker: new ManualTicker(), generateId },
        transport: { send, disconnect: () => undefined, close: () => undefined },
        snapshots: { entriesMax: 1_000, bytesMax: 1_000_000, chunkChars: 1_000 },
        ...{ defer: systemDefer, randomElectionTicks: () => 60, replyAfter: 'commit', waitingCallsMax: 10 },
        listener: { roleChanged: () => failsEarly === true || this.gate.raiseIfBootstrapping() },
      },
      new Levels({ raft, level: state.level, supported, afterMs, silenceMs: 2_000, nowMs: () => 0 }),
      undefined,
      state,
    );
    this.node = this.gate.node;
  }

  static async elected(setting: Setting): Promise<Leader> {
    const leader = new Leader(setting);
    const { node } = leader;
    node.start();
    await eventually(() => {
      if (!node.isLeader && node.status.core.role === 'follower') node.campaign();
      return node.isLeader;
    });
    return leader;
  }

  /** The disk that a leader with this setting leaves behind. */
  static async diskOf(setting: Omit<Setting, 'hasDirectory'>): Promise<MemoryStorage> {
    const { node, storage } = await Leader.elected({ ...setting, hasDirectory: true });
    await node.read().promise;
    node.stop();
    return storage;
  }

  get budgets(): number[] {
    return [this.state.files, this.state.keys].map(({ history }) => history.retention.bytesMax);
  }

  /** The result or error of the command, and the log afterwards. Stops the server. */
  async outcomeOf(command: string): Promise<[result: string, log: string[]]> {
    const result = await this.gate.propose(command).promise.catch(messageOf);
    this.node.stop();
    return [result, this.node.logTail.entries.map(entryLabel)];
  }
}

async function outcomeOf(command: string, setting: Setting): Promise<[result: string, log: string[]]> {
  return (await Leader.elected(setting)).outcomeOf(command);
}

/** A durable cluster at level 0. */
async function upgraded(peers: readonly number[]): Promise<Setting> {
  return { peers, hasDirectory: true, storage: await Leader.diskOf({ peers: [1, 1], supported: 1 }) };
}

describe('a new durable cluster', () => {
  for (const [title, peers] of [
    ['with all servers', [3, 3]],
    ['with one server down', [3]],
  ] as const)
    it(`begins at level 3 beside release 0.5, ${title}`, async () => {
      expect(await outcomeOf(encodePut('k', 1), { peers, hasDirectory: true })).to.deep.equal([
        'applied',
        ['members', 'level 3', 'k=1'],
      ]);
    });

  it('keeps history', async () => {
    const leader = await Leader.elected({ peers: [3, 3], hasDirectory: true });
    await leader.outcomeOf(grant);
    expect(leader.budgets).to.deep.equal([HISTORY_BYTES, HISTORY_BYTES]);
  });

  it('begins at level 2 beside release 0.4', async () => {
    const [result, log] = await outcomeOf(grant, { peers: [2, 3], hasDirectory: true });
    expect(result).to.include('needs feature level 3, and the cluster is at level 2; it waits for server 1');
    expect(log).to.deep.equal(['members', 'level 2']);
  });

  it('stays at level 0 beside an older version, even after that server has gone', async () => {
    const storage = await Leader.diskOf({ peers: [1, 2] });
    const [result, log] = await outcomeOf(transaction, { peers: [3, 3], hasDirectory: true, storage });
    expect(result).to.include('needs feature level 2');
    expect(log).to.deep.equal(['found', 'no-op']);
  });

  it('is raised by the next leader if the first one fails', async () => {
    const storage = await Leader.diskOf({ peers: [3, 3], failsEarly: true });
    const next = await Leader.elected({ peers: [3], hasDirectory: true, storage });
    next.gate.raiseIfDue();
    await eventually(() => next.state.files.history.isKept);
    expect((await next.outcomeOf(encodePut('k', 1)))[1]).to.deep.equal([
      'members',
      'no-op',
      'level 3',
      'k=1',
    ]);
  });

  it('is never confused with an empty cluster that an older version has bootstrapped', async () => {
    const leader = await Leader.elected(await upgraded([3, 3]));
    leader.gate.raiseIfDue();
    const [result, log] = await leader.outcomeOf(transaction);
    expect(result).to.include('needs feature level 2, and the cluster is at level 0; it rises in 10 s');
    expect(log).to.deep.equal(['found', 'no-op']);
  });
});

describe('a cluster that release 0.4 has bootstrapped', () => {
  let setting: Setting;
  beforeEach(async () => {
    setting = {
      peers: [3, 3],
      hasDirectory: true,
      storage: await Leader.diskOf({ peers: [2, 2], supported: 2 }),
    };
  });

  it('stays at level 2 under a restarted leader that has not applied its log yet', async () => {
    let release = (): void => undefined;
    const appendsWaitFor = new Promise<void>((resolve) => (release = resolve));
    const leader = await Leader.elected({ ...setting, appendsWaitFor });
    expect(leader.state.level.current).to.equal(0);
    leader.gate.raiseIfDue();
    setImmediate(release);
    const [result, log] = await leader.outcomeOf(grant);
    expect(result).to.include('needs feature level 3, and the cluster is at level 2; it rises in 10 s');
    expect(log).to.deep.equal(['members', 'level 2', 'no-op']);
  });

  it('rises to level 3 after the wait, and keeps no history', async () => {
    const leader = await Leader.elected({ ...setting, afterMs: 0 });
    leader.gate.raiseIfDue();
    await eventually(() => leader.state.level.current === 3);
    leader.node.stop();
    expect(leader.budgets).to.deep.equal([0, 0]);
  });
});

describe('a command that needs level 3', () => {
  it('raises the level of a cluster in memory, which keeps no history', async () => {
    const leader = await Leader.elected({ peers: [3] });
    expect(await leader.outcomeOf(grant)).to.deep.equal(['applied', ['no-op', 'level 3', 'lease']]);
    expect(leader.budgets).to.deep.equal([0, 0]);
  });

  it('works in memory beside release 0.5, unlike a command of level 4', async () => {
    const setting = { peers: [3, LEVEL] };
    const [kept] = await outcomeOf(encodeCommand({ type: 'keepHistory', keys_bytes: 1 }), setting);
    const [retained] = await outcomeOf(encodeCommand({ type: 'retainHistory', keys_for_ms: 1 }), setting);
    expect(kept).to.equal('applied');
    expect(retained).to.include('needs feature level 4');
  });

  it('is rejected in memory beside release 0.4, and writes nothing', async () => {
    const [result, log] = await outcomeOf(grant, { peers: [2, 3] });
    expect(result).to.match(/^levelTooLow: .* level 3, .* waits for server 1/);
    expect(log).to.deep.equal(['no-op']);
  });
});

describe('a command with attachments', () => {
  const attached = attachValues({ type: 'kvPut', key: 'k', value: 'x'.repeat(1_024) });

  it('enters the log behind level 6, and never beside release 0.7', async () => {
    const [result, log] = await outcomeOf(attached, { peers: [6, 6] });
    expect([result, log[1]]).to.deep.equal(['applied', 'level 6']);
    expect((await outcomeOf(attached, { peers: [5, 6] }))[1]).to.deep.equal(['no-op']);
  });
});

describe('a packed command', () => {
  const put = { type: 'kvPut', key: 'k', value: 1 };
  const packed = completed(packCommand(put));

  it('raises a cluster in memory to level 5', async () => {
    expect(await outcomeOf(packed, { peers: [5, 5] })).to.deep.equal([
      'applied',
      ['no-op', 'level 5', 'k=1'],
    ]);
  });

  it('never enters the log beside release 0.6', async () => {
    const [result, log] = await outcomeOf(packed, { peers: [4, 5] });
    expect(result).to.match(/^levelTooLow: .* level 5, .* waits for server 1/);
    expect(log).to.deep.equal(['no-op']);
  });
});

describe('a membership change in a cluster that an older version has bootstrapped', () => {
  async function outcomeOfChange(
    change: RequestedChange,
    peers: readonly number[],
  ): Promise<[string, string[]]> {
    const { gate, node } = await Leader.elected(await upgraded(peers));
    const result = await gate.changeMembers(change, 0).promise.then(() => 'changed', messageOf);
    node.stop();
    return [result, node.logTail.entries.map(entryLabel).slice(2)];
  }

  it('raises the level at once, and first gives the cluster a configuration', async () => {
    expect(await outcomeOfChange({ kind: 'add', id: 3, address: 'host:1' }, [3, 3])).to.deep.equal([
      'changed',
      ['level 2', 'members', 'members'],
    ]);
  });

  it('is refused while a server runs an older version, unless that server is being removed', async () => {
    const [result, log] = await outcomeOfChange({ kind: 'remove', id: 1 }, [2, 1]);
    expect([result, log]).to.deep.equal([
      'levelTooLow: a membership change needs feature level 2, and the cluster is at level 0; it waits for server 2: start this version there',
      [],
    ]);
    expect((await outcomeOfChange({ kind: 'remove', id: 2 }, [2, 1]))[0]).to.equal('changed');
  });

  it('is refused if the level could not be committed without the older server that is being removed', async () => {
    const { gate, node } = await Leader.elected({ ...(await upgraded([1])), servers: [0, 1] });
    const result = await gate.changeMembers({ kind: 'remove', id: 1 }, 0).promise.catch(messageOf);
    node.stop();
    expect([result, node.logTail.entries.length]).to.deep.equal([
      'levelTooLow: a membership change needs feature level 2, and the cluster is at level 0; it waits for server 1: start this version there',
      2,
    ]);
  });
});

describe('a command that needs revisions', () => {
  for (const [title, peers] of [
    ['with all servers', [3, 3]],
    ['with one server down', [3]],
  ] as const)
    it(`raises the level of a cluster in memory ${title}`, async () => {
      expect(await outcomeOf(transaction, { peers })).to.deep.equal([
        'applied:3',
        ['no-op', 'level 2', 'transact 1'],
      ]);
    });

  for (const older of [0, 1])
    it(`is rejected in memory beside a version of level ${older}, and writes nothing`, async () => {
      const [result, log] = await outcomeOf(transaction, { peers: [older, 2] });
      expect(result).to.include(
        'needs feature level 2, and the cluster is at level 0; it waits for server 1',
      );
      expect(log).to.deep.equal(['no-op']);
    });

  it('waits until a new leader has applied the level in its log', async () => {
    const first = await Leader.elected(await upgraded([3, 3]));
    await first.outcomeOf(encodeCommand({ type: 'raiseLevel', level: 2 }));
    let release = (): void => undefined;
    const appendsWaitFor = new Promise<void>((resolve) => (release = resolve));
    const next = await Leader.elected({
      peers: [3, 3],
      hasDirectory: true,
      storage: first.storage,
      appendsWaitFor,
    });
    expect(next.state.level.current).to.equal(0);
    setImmediate(release);
    expect(await next.outcomeOf(transaction)).to.deep.equal([
      'applied:5',
      ['found', 'no-op', 'level 2', 'no-op', 'transact 1'],
    ]);
  });
});

describe('a request that opens its own session', () => {
  const byServer = encodePut('k', 1, { clientId: '0123456789012', sequence: 1, opens: 0 });
  const byClient = encodePut('k', 1, { clientId: 'laptop', sequence: 1 });

  it('is applied in a new cluster in memory, which stays at level 0', async () => {
    for (const command of [byServer, byClient])
      expect(await outcomeOf(command, { peers: [LEVEL, LEVEL] })).to.deep.equal([
        'applied',
        ['no-op', 'k=1'],
      ]);
  });

  it('is refused beside a version of level 0, which would refuse it too', async () => {
    for (const command of [byServer, byClient])
      expect(await outcomeOf(command, { peers: [0, 0] })).to.deep.equal(['sessionExpired', ['no-op', 'k=1']]);
  });

  it("is refused in a directory that may go back, if it is a server's", async () => {
    expect(await outcomeOf(byServer, await upgraded([3, 3]))).to.deep.equal([
      'sessionExpired',
      ['found', 'no-op', 'k=1'],
    ]);
  });

  for (const level of [1, 2])
    it(`raises the level there to 1 only if it is a client's, beside versions of level ${level}`, async () => {
      expect(await outcomeOf(byClient, await upgraded([level, level]))).to.deep.equal([
        'applied',
        ['found', 'no-op', 'level 1', 'k=1'],
      ]);
    });
});

describe('the author of a command', () => {
  const CI = '["token","ci"]';
  const put = withAuthor(encodePut('k', 1), CI);
  const keep = encodeCommand({ type: 'keepHistory', keys_bytes: 10_000 });
  /** The author in the log's last entry and in the history, and the level. Stops the server. */
  const outcome = ({ node, state }: Leader) => {
    node.stop();
    const [change] = historyOf(state.keys).changesOf('k');
    return [authorIn(node.logTail.entries.at(-1)?.command ?? ''), change?.by?.text, state.level.current];
  };

  it('stays out of the log, and raises no level, while no history is kept', async () => {
    const leader = await Leader.elected({ peers: [LEVEL, LEVEL] });
    await leader.gate.propose(put).promise;
    expect(outcome(leader)).to.deep.equal([undefined, undefined, 0]);
  });

  it('stays out of the log beside an older version, where history keep raises the level only to 3', async () => {
    const leader = await Leader.elected({ peers: [LEVEL, 4] });
    await leader.gate.propose(keep).promise;
    await leader.gate.propose(put).promise;
    expect(outcome(leader)).to.deep.equal([undefined, undefined, 3]);
  });

  it('is recorded after history keep in memory', async () => {
    const leader = await Leader.elected({ peers: [LEVEL, LEVEL] });
    await leader.gate.propose(keep).promise;
    await leader.gate.propose(put).promise;
    expect(outcome(leader)).to.deep.equal([CI, CI, 5]);
  });

  it('is recorded directly behind the entry that turns the history on, even if its caller has gone', async () => {
    const leader = await Leader.elected({ peers: [LEVEL, LEVEL] });
    await leader.gate.propose(encodeCommand({ type: 'keepHistory', keys_bytes: 0 })).promise;
    leader.gate.propose(keep).cancel();
    await leader.gate.propose(put).promise;
    expect(outcome(leader)).to.deep.equal([CI, CI, 5]);
  });

  for (const isRestart of [false, true])
    it(`is recorded before the leader has applied ${isRestart ? 'its log after a restart' : 'the first level'}`, async () => {
      const peers = [LEVEL, LEVEL];
      const storage = isRestart ? await Leader.diskOf({ peers }) : new MemoryStorage();
      let commit = (): void => undefined;
      const appendsWaitFor = new Promise<void>((resolve) => (commit = resolve));
      const leader = await Leader.elected({ peers, hasDirectory: true, storage, appendsWaitFor });
      const { promise } = leader.gate.propose(put);
      expect(leader.state.recordsAuthors).to.equal(false);
      commit();
      await promise;
      expect(outcome(leader)).to.deep.equal([CI, CI, LEVEL]);
    });
});
