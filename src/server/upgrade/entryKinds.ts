// On the wire, an entry that raises the feature level has a kind of its own. An older release rejects an append with a
// kind that it does not know, so its log ends before that entry, and it cannot be elected once the entry is committed.
import { LEVEL } from '../../protocol/levels.js';
import { levelIn } from '../stateMachine/entry/head.js';
import type { Entry } from '../../raft/types.js';

function kindOfLevel(level: number): string {
  return level === 1 ? 'level' : `level${level}`;
}

const LEVEL_KINDS: readonly unknown[] = Array.from({ length: LEVEL }, (_, below) => kindOfLevel(below + 1));

export function kindOnTheWire({ kind, command }: Entry): string {
  const level = levelIn(command);
  return level === 0 ? kind : kindOfLevel(level);
}

/** The kind under which a received entry is stored. The caller validates it. */
export function receivedKind(kind: unknown): unknown {
  return LEVEL_KINDS.includes(kind) ? 'command' : kind;
}
