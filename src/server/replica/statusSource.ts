import type { RaftNode } from '../../driver/raftNode.js';
import type { LeaderAddress } from '../../protocol/errors.js';
import { addressOf } from '../../wire/net/connections.js';
import type { Members } from '../peers/members.js';
import type { StateChecksum } from '../stateMachine/stateChecksums.js';
import type { BackupRecord } from './backupRecord.js';
import type { MemoryLimit } from '../admission/memoryLimit.js';
import type { SlowDisks } from './slowDisks.js';

/** How much the state machine holds. */
export interface StateCounts {
  readonly files: number;
  readonly keys: number;
  /** Clients whose last request is remembered. */
  readonly sessions: number;
  /** Approximate memory used by files and keys, and the limit that this server enforces as leader, in bytes. */
  readonly stateBytes: number;
  readonly stateBytesMax: number;
}

/** The feature levels of a server and its cluster, and the checksums used to compare its state with other servers'. */
interface LevelStatus {
  readonly programLevel: number;
  readonly clusterLevel: number;
  /** Only a leader reports these two, while the level has yet to rise. Otherwise they are empty and -1. */
  readonly levelHeldBackBy: readonly number[];
  readonly levelRisesInSeconds: number;
  readonly resultSums: readonly StateChecksum[];
}

/** The source of a status. */
export interface StatusSource {
  readonly id: number;
  readonly members: Members;
  readonly node: Pick<RaftNode<unknown>, 'status' | 'isCrashed'>;
  /** The ids claimed by servers that have another cluster file and send messages to this one. */
  readonly misconfiguredPeers: ReadonlySet<number>;
  /** The peers that this server cannot call because of a certificate or a token, with the reason. */
  readonly deniedCalls?: ReadonlyMap<number, string>;
  /** See `BootstrapGuard.reason`. */
  readonly whyNoBootstrap?: () => string | undefined;
  readonly slowDisks?: SlowDisks;
  readonly backup?: BackupRecord;
  readonly memory: Pick<
    MemoryLimit,
    'sample' | 'isFull' | 'historyBytesMax' | 'hasCompacted' | 'watchBackup'
  >;
  /** See `PeerReports.silentMs`. A new leader has no other record of its predecessor. */
  readonly silentMs?: (peer: number) => number | undefined;
  readonly tickMs: number;
  readonly bodyBytesMax: number;
  readonly version: string;
  counts(): StateCounts;
  levels(): LevelStatus;
  /** Seconds since the process started. */
  uptimeSeconds(): number;
}

/** The address of a server, empty for an unknown one. */
export function addressOrNothing(server: LeaderAddress | undefined): string {
  return server === undefined ? '' : addressOf(server);
}
