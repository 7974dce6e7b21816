import {
  asEntries,
  MISSING_VERSION,
  readTruth,
  readVersion,
  wholeNumber,
  type MapEntry,
} from '../../calls/answers.js';

/** The outcome of one call as it was observed: nothing is interpreted yet. */
export type Reply =
  | { readonly kind: 'value'; readonly value: unknown; readonly ms: number }
  | { readonly kind: 'fault'; readonly text: string; readonly ms: number }
  /** The connection was refused or broke, or the time was up. */
  | { readonly kind: 'silent'; readonly text: string; readonly ms: number };

/** The meaning of an answer to `updatefile`; `unclear`: neither yes nor no. */
type UpdateSays = 'applied' | 'refused' | 'unclear';

// Tolerances. An answer of the right form is what the table of the assignment asks for. Some other forms are still
// understood by the other assertions, so that one formal mistake does not hide the rest.

/** `true` and `false`; 1 and 0 are understood, too. */
export function asTruth(reply: Reply): boolean | undefined {
  return reply.kind === 'value' ? readTruth(reply.value) : undefined;
}

export function updateSays(reply: Reply): UpdateSays {
  const truth = asTruth(reply);
  if (truth === undefined) return 'unclear';
  return truth ? 'applied' : 'refused';
}

/** An answer that is neither True nor False is left to `update-form`. */
export function isTaken(reply: Reply | undefined): boolean {
  return reply?.kind === 'value' && updateSays(reply) !== 'refused';
}

/** A whole number; for a file that was never written `None` and a fault are understood as 0. */
export function asVersion(reply: Reply): number | undefined {
  if (reply.kind === 'fault') return MISSING_VERSION;
  return reply.kind === 'value' ? readVersion(reply.value) : undefined;
}

/** The history looks up every file in every map, so each map is parsed only once. */
const parsedMaps = new WeakMap<Reply, ReadonlyMap<string, MapEntry>>();

/** The files of a map of the right form; undefined when the answer is no such map. */
export function entriesOf(reply: Reply): ReadonlyMap<string, MapEntry> | undefined {
  if (!parsedMaps.has(reply) && reply.kind === 'value' && mapProblem(reply.value) === undefined)
    parsedMaps.set(reply, asEntries(reply.value));
  return parsedMaps.get(reply);
}

export function entryOf(reply: Reply, file: string): MapEntry | undefined {
  return entriesOf(reply)?.get(file);
}

/** How an answer differs from a map of name to [version, hash list]; undefined when it does not. */
export function mapProblem(value: unknown): string | undefined {
  if (typeof value !== 'object' || value === null || Array.isArray(value))
    return `is ${inWords(value)}, not a map of name to [version, hash list]`;
  for (const [name, entry] of Object.entries(value)) {
    if (!Array.isArray(entry) || entry.length !== 2)
      return `has ${inWords(entry)} under "${name}", not [version, hash list]`;
    const [version, hashList] = entry as readonly unknown[];
    if (wholeNumber(version) === undefined)
      return `has version ${inWords(version)} under "${name}", not a whole number`;
    if (!Array.isArray(hashList)) return `has ${inWords(hashList)} as the hash list of "${name}", not a list`;
  }
  return undefined;
}

/** For example `True`, `[{}, {}]`, `a fault: notLeader`, `no answer: within 2 s`. */
export function replyText(reply: Reply): string {
  if (reply.kind === 'value') return inWords(reply.value);
  return reply.kind === 'fault' ? `a fault: ${reply.text}` : `no answer: ${reply.text}`;
}

const TEXT_MAX = 160;

/** In Python's notation, which students know. */
export function inWords(value: unknown): string {
  const text = pythonText(value);
  return text.length > TEXT_MAX ? `${text.slice(0, TEXT_MAX)}...` : text;
}

/** A Python expression of any length. */
export function pythonText(value: unknown): string {
  if (value === null || value === undefined) return 'None';
  if (value === true) return 'True';
  if (value === false) return 'False';
  if (typeof value === 'string') return JSON.stringify(value);
  if (Array.isArray(value)) return `[${value.map(pythonText).join(', ')}]`;
  if (typeof value === 'object') {
    const members = Object.entries(value).map(
      ([name, member]) => `${JSON.stringify(name)}: ${pythonText(member)}`,
    );
    return `{${members.join(', ')}}`;
  }
  return typeof value === 'number' ? String(value) : typeof value;
}
