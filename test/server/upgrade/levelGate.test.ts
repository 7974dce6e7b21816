import { expect } from 'chai';
import { systemDefer } from '../../../src/driver/clock.js';
import { RaftNode } from '../../../src/driver/raftNode.js';
import type { Transport } from '../../../src/driver/transport.js';
import type { CommandResult } from '../../../src/protocol/command.js';
import { LEVEL, LEVEL_MIN } from '../../../src/protocol/levels.js';
import { FILES_FOR_MS, HISTORY_BYTES } from '../../../src/protocol/history.js';
import type { KeyRecord } from '../../../src/protocol/records.js';
import { defaultRaftConfig } from '../../../src/raft/config.js';
import type { Sender } from '../../../src/raft/types.js';
import { encodeCommand } from '../../../src/server/stateMachine/entry/encode.js';
import { encodePut } from '../../../lab/sim/commandTexts.js';
import { entryLabel } from '../../../src/server/stateMachine/entry/label.js';
import { generateId } from '../../../src/server/storage/dataDirectory.js';
import { versionAt } from '../../../src/server/stateMachine/pastReads.js';
import { ServiceState } from '../../../src/server/stateMachine/serviceState.js';
import { MemoryStorage } from '../../../src/server/storage/storage.js';
import { LevelGate } from '../../../src/server/upgrade/levelGate.js';
import { Levels } from '../../../src/server/upgrade/levels.js';
import { messageOf } from '../../../src/util/errors.js';
import { ManualTicker } from '../../support/manualParts.js';
import { eventually, PuppetPeers } from '../api/service.js';

const grant = encodeCommand({ type: 'grantLease', id: '7', ttlMs: 5_000 });

interface Setting {
  /** The levels of the releases that servers 1 and 2 run; a missing server is down. */
  readonly peers?: readonly number[];
  readonly hasDirectory?: boolean;
  /** The lowest level at which it serves. With a lower one than this release's, it stands for an older release. */
  readonly lowest?: number;
  readonly afterMs?: number;
  readonly storage?: MemoryStorage;
}

/** Server 0 of three, whose peers accept everything. */
class Leader {
  readonly state = new ServiceState();
  readonly storage: MemoryStorage;
  readonly gate: LevelGate;
  readonly node: RaftNode<CommandResult>;

  private constructor({ peers = [LEVEL], hasDirectory = false, lowest, afterMs = 10_000, storage }: Setting) {
    const { state } = this;
    const raft = { ...defaultRaftConfig, id: 0, servers: [0, 1, 2], hasDirectory };
    const levels = new Levels({
      raft,
      level: state.level,
      lowest,
      raisesNewCluster: lowest === undefined,
      afterMs,
      silenceMs: 2_000,
      nowMs: () => 0,
    });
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
            configuration: 0,
          }),
        };
        done({ response: { ...sent.response, sender } });
      });
    this.storage = storage ?? new MemoryStorage();
    this.node = new RaftNode({
      raft: { ...raft, openingCommands: levels.openingCommands },
      ...{ storage: this.storage, stateMachine: state, ticker: new ManualTicker(), generateId },
      transport: levels.watching({ send, disconnect: () => undefined, close: () => undefined }),
      snapshots: { entriesMax: 1_000, bytesMax: 1_000_000, chunkChars: 1_000 },
      ...{ defer: systemDefer, randomElectionTicks: () => 60, replyAfter: 'commit', waitingCallsMax: 10 },
    });
    this.gate = new LevelGate(this.node, levels);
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

  /** The disk that a leader with this setting leaves behind after these commands. */
  static async diskOf(setting: Setting, ...commands: readonly string[]): Promise<MemoryStorage> {
    const { node, storage } = await Leader.elected({ ...setting, hasDirectory: true });
    await node.read().promise;
    for (const command of commands) await node.propose(command).promise;
    node.stop();
    return storage;
  }

  get budgets(): number[] {
    return [this.state.files, this.state.keys].map(({ history }) => history.retention.bytesMax);
  }

  /** The result or error of the command, and the log afterwards. Stops the server. */
  async outcomeOf(command: string): Promise<[result: string, log: string[]]> {
    const result = await Promise.resolve()
      .then(() => this.gate.propose(command).promise)
      .catch(messageOf);
    this.node.stop();
    return [result, this.node.logTail.entries.map(entryLabel)];
  }
}

describe('the first entry of a term', () => {
  it('raises a new cluster in memory to the lowest level of this release, without a history', async () => {
    const leader = await Leader.elected({});
    expect(await leader.outcomeOf(grant)).to.deep.equal(['applied', ['level 6', 'lease']]);
    expect(leader.budgets).to.deep.equal([0, 0]);
  });

  it('gives a new durable cluster a history', async () => {
    const leader = await Leader.elected({ hasDirectory: true });
    expect((await leader.outcomeOf(grant))[1].slice(1)).to.deep.equal(['level 6', 'history', 'lease']);
    expect(leader.budgets).to.deep.equal([HISTORY_BYTES, HISTORY_BYTES]);
  });

  it('gives it one too if the first leader has stored only the configuration', async () => {
    const leader = await Leader.elected({ hasDirectory: true, storage: await Leader.diskOf({ lowest: 0 }) });
    expect((await leader.outcomeOf(grant))[1].slice(1)).to.deep.equal(['level 6', 'history', 'lease']);
    expect(leader.budgets).to.deep.equal([HISTORY_BYTES, HISTORY_BYTES]);
  });

  it('gives it its retention time if the first leader has stored only the configuration and the level', async () => {
    const storage = await Leader.diskOf({});
    const unchanged = { number: 0, hardState: null, identity: null, snapshot: null, compactTo: null };
    storage.persist(
      { ...unchanged, truncateFrom: 3, appended: [], last: { term: 1, index: 2 } },
      () => undefined,
    );
    const leader = await Leader.elected({ hasDirectory: true, storage });
    expect((await leader.outcomeOf(grant))[1].slice(1)).to.deep.equal(['level 6', 'history', 'lease']);
    expect(leader.state.files.history.retention.forMs).to.equal(FILES_FOR_MS);
  });

  it('follows the entries of a lower level, and gives an upgraded cluster no history', async () => {
    const storage = await Leader.diskOf({ lowest: 2 }, grant);
    const leader = await Leader.elected({ hasDirectory: true, storage });
    const [result, log] = await leader.outcomeOf(grant);
    // The first grant was refused at its level, or the second one would find the lease.
    expect([result, log.slice(1)]).to.deep.equal([
      'applied',
      ['level 2', 'history', 'lease', 'level 6', 'lease'],
    ]);
    expect(leader.budgets).to.deep.equal([0, 0]);
  });

  for (const lowest of [3, 4, 5, 6])
    it(`leaves a cluster at level ${lowest} its larger budget and its versions`, async () => {
      const bytes = 4 * HISTORY_BYTES;
      const keep = encodeCommand({ type: 'keepHistory', files_bytes: bytes, keys_bytes: bytes });
      const storage = await Leader.diskOf({ lowest }, keep, encodePut('k', 1), encodePut('k', 2));
      const leader = await Leader.elected({ hasDirectory: true, storage });
      await leader.outcomeOf(encodePut('k', 3));
      const { state, budgets } = leader;
      expect([state.level.current, ...budgets]).to.deep.equal([LEVEL_MIN, bytes, bytes]);
      const versions = [5, 6].map((revision) => versionAt(state, 'keys', 'k', revision).record());
      expect(versions.map((version) => (version as KeyRecord).value)).to.deep.equal([1, 2]);
    });

  it('is a no-op once the leader has applied the level', async () => {
    const { node } = await Leader.elected({});
    await node.read().promise;
    node.crash();
    node.restore();
    await eventually(
      () => node.isLeader,
      () => node.status.core.role === 'follower' && node.campaign(),
    );
    node.stop();
    expect(node.logTail.entries.map(({ kind }) => kind)).to.deep.equal(['command', 'noop']);
  });
});

describe('a release that adds a feature level', () => {
  const lowest = LEVEL - 1;
  const revoke = encodeCommand({ type: 'revokeTokens', digests: [] });

  it('keeps a command of that level out of the log beside an older server', async () => {
    const leader = await Leader.elected({ lowest, peers: [LEVEL, lowest], afterMs: 0 });
    await leader.node.read().promise;
    leader.gate.raiseIfDue();
    const [result, log] = await leader.outcomeOf(revoke);
    expect(result).to.include('needs feature level 7, and the cluster is at level 6; it waits for server 2');
    expect(log).to.deep.equal(['level 6']);
  });

  it('raises the level once all servers support it', async () => {
    const leader = await Leader.elected({ lowest, peers: [LEVEL, LEVEL], afterMs: 0 });
    await eventually(
      () => leader.state.level.current === LEVEL,
      () => leader.gate.raiseIfDue(),
    );
    const [result, log] = await leader.outcomeOf(revoke);
    expect([result, log.slice(0, 2)]).to.deep.equal(['applied', ['level 6', 'level 7']]);
  });

  for (const hasDirectory of [true, false]) {
    const kind = hasDirectory ? 'with directories' : 'in memory';

    it(`does not wait in a new cluster ${kind} whose servers all support it`, async () => {
      const leader = await Leader.elected({ hasDirectory, peers: [LEVEL, LEVEL] });
      await eventually(
        () => leader.state.level.current === LEVEL,
        () => leader.gate.raiseIfDue(),
      );
      expect((await leader.outcomeOf(revoke))[0]).to.equal('applied');
      expect(leader.budgets[0]).to.equal(hasDirectory ? HISTORY_BYTES : 0);
    });

    it(`waits in a new cluster ${kind} that has had an older server`, async () => {
      const peers = [lowest, LEVEL];
      const leader = await Leader.elected({ hasDirectory, peers });
      await leader.node.read().promise;
      peers.fill(LEVEL);
      for (let round = 0; round < 2; round += 1) await leader.node.read().promise;
      leader.gate.raiseIfDue();
      expect((await leader.outcomeOf(revoke))[0]).to.include('it rises in 10 s');
    });
  }

  it('lets a server that has missed the bootstrap run the last release', async () => {
    const leader = await Leader.elected({ hasDirectory: true, peers: [LEVEL] });
    await leader.node.read().promise;
    leader.gate.raiseIfDue();
    expect((await leader.outcomeOf(revoke))[0]).to.include('it waits for server 2');
  });

  it('waits in a cluster that another process has founded', async () => {
    const storage = await Leader.diskOf({ lowest }, grant);
    const leader = await Leader.elected({ hasDirectory: true, peers: [LEVEL, LEVEL], storage });
    await leader.node.read().promise;
    leader.gate.raiseIfDue();
    expect((await leader.outcomeOf(revoke))[0]).to.include('the cluster is at level 6');
  });
});
