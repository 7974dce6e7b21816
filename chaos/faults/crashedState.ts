import type { Server } from '../calls/server.js';
import type { RunMs, ServerId } from '../../lab/kit/runRecord.js';

/** The part of a server's state that must not change while it is crashed. */
export interface FrozenState {
  readonly versions: Readonly<Record<string, number>>;
  readonly term: number;
  readonly votedFor: number;
  readonly commitIndex: number;
  readonly lastApplied: number;
  readonly lastIndex: number;
}

/** A crashed server right after the crash and right before it was restored. */
export interface CrashObservation {
  readonly server: ServerId;
  readonly crashedAt: RunMs;
  readonly restoredAt: RunMs;
  readonly before: FrozenState;
  readonly after: FrozenState;
}

/** @throws the error of a call to the server */
export async function frozenStateOf(server: Server, files: readonly string[]): Promise<FrozenState> {
  const versions: Record<string, number> = {};
  for (const file of files) versions[file] = await server.version(file);
  const { term, votedFor, commitIndex, lastApplied, lastIndex } = await server.status();
  return { versions, term, votedFor, commitIndex, lastApplied, lastIndex };
}
