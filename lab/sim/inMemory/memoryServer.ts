import { atOnce, GridTicker } from '../../../src/driver/clock.js';
import { RaftNode } from '../../../src/driver/raftNode.js';
import type { CommandResult } from '../../../src/protocol/command.js';
import { defaultRaftConfig, type RaftConfig } from '../../../src/raft/config.js';
import type { NodeId } from '../../../src/raft/types.js';
import { encodeCommand } from '../../../src/server/stateMachine/entry/encode.js';
import { firstRevisionIn } from '../../../src/server/stateMachine/entry/head.js';
import { ServiceState } from '../../../src/server/stateMachine/serviceState.js';
import { MemoryStorage } from '../../../src/server/storage/storage.js';
import { Levels } from '../../../src/server/upgrade/levels.js';
import type { Prng } from '../../kit/prng.js';
import { SimHost, type VirtualTime } from '../simHost.js';
import type { SimNetwork } from '../simNetwork.js';

/** What the servers of one run share; see `MemoryWorld`. */
interface Surroundings {
  readonly all: readonly MemoryServer[];
  readonly time: VirtualTime;
  readonly network: SimNetwork;
  readonly random: Prng;
  readonly snapshotEntries: number;
  note(text: string): void;
  dropping(server: MemoryServer): void;
  broken(error: Error): void;
}

const TICK_MS = 10;
const RPC_TIMEOUT_MS = 500;
const HOUR_MS = 3_600_000;

/** A server without `--data-dir`: the production driver, core, storage and state machine, which a kill destroys. */
export class MemoryServer {
  process:
    | { readonly host: SimHost; readonly node: RaftNode<CommandResult>; readonly state: ServiceState }
    | undefined;
  readonly place: number;
  /** How far its time of day is off. */
  private readonly clockErrorMs: number;

  constructor(
    readonly id: NodeId,
    private readonly world: Surroundings,
  ) {
    this.place = id;
    this.clockErrorMs = world.random.pick([0, 0, 120_000, -120_000]);
  }

  /** Whether it has a process that is neither crashed nor paused. */
  get isUp(): boolean {
    return this.process?.node.isCrashed === false && !this.process.host.isPaused;
  }

  /** The keys that it has applied. */
  get keys(): string[] {
    return [...(this.process?.state.keys.names() ?? [])];
  }

  /** Has no effect unless this server leads. Servers that apply the key count, so the answer does not matter. */
  write(key: string): void {
    if (!this.isUp || this.process?.node.isLeader !== true) return;
    this.process.node.propose(encodeCommand({ type: 'kvPut', key, value: 1 })).promise.catch(() => undefined);
  }

  start(): void {
    const { id, world } = this;
    const { time, network, random } = world;
    const host = new SimHost(time, 1);
    const state = new ServiceState();
    const raft: RaftConfig = {
      ...defaultRaftConfig,
      id,
      servers: world.all.map((server) => server.id),
      isForgetful: true,
      originIn: firstRevisionIn,
      voteDelayTicks: world.all.length > 1 ? defaultRaftConfig.electionMaxTicks : 0,
      tailEntriesMax: Math.floor(world.snapshotEntries / 4),
    };
    const nowMs = (): number => Math.floor(HOUR_MS + time.nowMs + this.clockErrorMs);
    const firstRevision = (): number => 100 * nowMs() + id;
    const levels = new Levels({
      raft,
      level: state.level,
      afterMs: 0,
      silenceMs: HOUR_MS,
      nowMs,
      firstRevision,
    });
    const node = new RaftNode<CommandResult>({
      raft: { ...raft, openingCommands: levels.openingCommands },
      storage: new MemoryStorage(),
      transport: network.transportFor(this, host, { timeoutMs: RPC_TIMEOUT_MS }),
      stateMachine: state,
      ticker: new GridTicker(TICK_MS, host.clock),
      defer: (run) => host.after(random.next(), run),
      endOfTurn: atOnce,
      snapshots: { entriesMax: world.snapshotEntries, bytesMax: Infinity, chunkChars: 300 },
      generateId: () => `${id}.${random.between(0, 1e9)}`,
      randomElectionTicks: () => random.between(raft.electionMinTicks, raft.electionMaxTicks),
      replyAfter: 'majority',
      waitingCallsMax: 1_000,
      listener: {
        roleChanged: ({ role, term, leader }) =>
          world.note(`${id} is ${role} in term ${term}, leader ${leader}`),
        startedOver: () => world.dropping(this),
        failed: (error) => world.broken(error),
        snapshotUnusable: (error) => world.broken(error),
      },
    });
    this.process = { host, node, state };
    const refuse = (): never => {
      throw new Error('no call is forwarded');
    };
    network.connect(id, {
      server: this,
      host,
      handler: node,
      calls: { propose: refuse, readIndex: refuse },
      node,
    });
    node.start();
  }

  kill(): void {
    this.world.network.connect(this.id, undefined);
    this.process?.host.kill();
    this.process = undefined;
    this.world.network.closeConnections(this);
  }
}
