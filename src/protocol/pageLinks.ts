// The links of the Raft page, as far as the dashboard creates them.
import type { Entry, NodeId } from '../raft/types.js';

/** Encodes a value for a link: JSON, deflated, in URL-safe base64. */
export async function pack(value: unknown): Promise<string> {
  const bytes = new TextEncoder().encode(JSON.stringify(value));
  return toBase64Url(await through(new CompressionStream('deflate-raw'), bytes));
}

export async function through(
  stream: { readonly readable: ReadableStream; readonly writable: WritableStream },
  bytes: Uint8Array,
): Promise<Uint8Array> {
  const read = new Response(stream.readable).arrayBuffer();
  const writer = stream.writable.getWriter();
  // A corrupt stream fails on both sides; the reading side reports it.
  const written = writer.write(bytes).then(() => writer.close());
  const [result] = await Promise.all([read, written]);
  return new Uint8Array(result);
}

function toBase64Url(bytes: Uint8Array): string {
  const text = Array.from(bytes, (byte) => String.fromCharCode(byte)).join('');
  return btoa(text).replaceAll('+', '-').replaceAll('/', '_').replaceAll('=', '');
}

/** The initial state of a server in a simulation. */
export interface StartServer {
  /** `stopped` has no process. */
  readonly condition: 'running' | 'crashed' | 'stopped';
  readonly leads: boolean;
  readonly term: number;
  readonly votedFor: NodeId | null;
  readonly commitIndex: number;
  /** Whether the server is a learner, which neither votes nor counts towards a quorum. */
  readonly isLearner: boolean;
  /** The servers whose messages do not reach it. */
  readonly deafTo: readonly NodeId[];
  /** Each entry's command is only a label; its effect on files and keys is not included. */
  readonly log: readonly Entry[];
}

/** The initial state of a simulation, captured from a running cluster. */
export interface Start {
  /** In milliseconds since 1970. */
  readonly atMs: number;
  /** Entry 1 here is entry `offset` + 1 of the real cluster. Older entries are omitted, as if all servers had them. */
  readonly offset: number;
  readonly servers: readonly StartServer[];
}

export const PREFIX = '#v1.';

export const conditions = [
  'running',
  'crashed',
  'stopped',
] as const satisfies readonly StartServer['condition'][];
export const kinds = ['command', 'noop', 'cluster', 'admit'] as const satisfies readonly Entry['kind'][];
export const LEADS = 4;
export const LEARNS = 8;

/** Each entry once: `[term, kind, label]`. */
export type Row = readonly [number, number, string];

/**
 * Encodes an initial state for a link: `[atMs, offset, entries, servers]`. A server is `[flags, term, vote, commit
 * index, deafTo, shared, ...others]`: its log consists of the first `shared` items of `entries`, followed by the items
 * at the positions in `others`.
 */
export function packStart({ atMs, offset, servers }: Start): unknown[] {
  const [longest] = [...servers].sort((a, b) => b.commitIndex - a.commitIndex || b.log.length - a.log.length);
  const rows = (longest?.log ?? []).map(rowOf);
  const places = new Map(rows.map((row, place) => [JSON.stringify([place, row]), place]));
  const placeOf = (entry: Entry): number => {
    const name = JSON.stringify([entry.index - 1, rowOf(entry)]);
    const place = places.get(name) ?? rows.push(rowOf(entry)) - 1;
    places.set(name, place);
    return place;
  };
  const packed = servers.map(({ condition, leads, isLearner, term, votedFor, commitIndex, deafTo, log }) => {
    const flags = conditions.indexOf(condition) + (leads ? LEADS : 0) + (isLearner ? LEARNS : 0);
    const logPlaces = log.map(placeOf);
    const other = logPlaces.findIndex((place, index) => place !== index);
    const shared = other < 0 ? logPlaces.length : other;
    return [flags, term, votedFor ?? -1, commitIndex, deafTo, shared, ...logPlaces.slice(shared)];
  });
  return [atMs, offset, rows, packed];
}

/** A configuration becomes a command with a label, because the servers of the page must not act on it. */
function rowOf({ term, kind, command }: Entry): Row {
  if (kind === 'configuration') return [term, kinds.indexOf('command'), 'members'];
  return [term, kinds.indexOf(kind), command];
}

/** The URL fragment that opens the Raft page in this state, with the default rules. */
export async function linkToStart(start: Start, seed: number): Promise<string> {
  const mode = 0;
  const position = 0;
  const actions: unknown[] = [];
  return (
    PREFIX + (await pack([seed, start.servers.length, mode, position, actions, { start: packStart(start) }]))
  );
}
