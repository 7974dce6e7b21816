// Reads the initial state that the dashboard has put into a link.
import {
  conditions,
  kinds,
  LEADS,
  LEARNS,
  type Row,
  type Start,
  type StartServer,
} from '../../../src/protocol/pageLinks.js';
import type { Entry } from '../../../src/raft/types.js';

/** More entries than any server exposes; a link with more is invalid. */
const ENTRIES_MAX = 100;
const LABEL_CHARS_MAX = 40;

export function isIntegerIn(value: unknown, least = 0, most = Number.MAX_SAFE_INTEGER): value is number {
  return Number.isInteger(value) && (value as number) >= least && (value as number) <= most;
}

/** Returns undefined unless the value is a valid initial state for `size` servers. */
export function unpackStart(value: unknown, size: number): Start | undefined {
  if (!Array.isArray(value)) return undefined;
  const [atMs, offset, rows, packed] = value as unknown[];
  if (!isIntegerIn(atMs) || !isIntegerIn(offset) || !Array.isArray(rows) || !Array.isArray(packed))
    return undefined;
  if (!rows.every(isRow) || packed.length !== size) return undefined;
  const servers = packed.map((server: unknown) => serverIn(server, rows, size));
  if (!servers.every((server) => server !== undefined)) return undefined;
  return { atMs, offset, servers };
}

function serverIn(value: unknown, rows: readonly Row[], size: number): StartServer | undefined {
  if (!Array.isArray(value)) return undefined;
  const [flags, term, vote, commitIndex, deafTo, shared, ...others] = value as unknown[];
  const condition = isIntegerIn(flags) ? conditions[flags % LEADS] : undefined;
  if (condition === undefined || !isIntegerIn(flags) || !isIntegerIn(term) || !isIntegerIn(commitIndex))
    return undefined;
  if (!Array.isArray(deafTo) || !deafTo.every((id) => isId(id, size))) return undefined;
  if (!isIntegerIn(shared) || shared > rows.length || !others.every((value) => isIntegerIn(value)))
    return undefined;
  const logPlaces = [...rows.keys()].slice(0, shared).concat(others);
  const log = logPlaces.flatMap((place, before): Entry[] => {
    const row = rows[place];
    return row === undefined ? [] : [entryOf(row, before + 1)];
  });
  const terms = [...log.map((entry) => entry.term), term];
  const isInOrder = terms.every((each, place) => each >= (terms[place - 1] ?? 0));
  if (log.length !== logPlaces.length || log.length > ENTRIES_MAX || commitIndex > log.length || !isInOrder)
    return undefined;
  if (vote !== -1 && !isId(vote, size)) return undefined;
  return {
    condition,
    leads: (flags & LEADS) > 0,
    isLearner: (flags & LEARNS) > 0,
    term,
    votedFor: vote === -1 ? null : vote,
    commitIndex,
    deafTo,
    log,
  };
}

function entryOf([term, kind, command]: Row, index: number): Entry {
  return { term, index, kind: kinds[kind] ?? 'command', command };
}

function isRow(value: unknown): value is Row {
  if (!Array.isArray(value)) return false;
  const [term, kind, label] = value as unknown[];
  if (!isIntegerIn(term) || !isIntegerIn(kind) || kind >= kinds.length) return false;
  return typeof label === 'string' && label.length <= LABEL_CHARS_MAX;
}

function isId(value: unknown, size: number): value is number {
  return isIntegerIn(value) && value < size;
}
