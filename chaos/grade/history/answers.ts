// What the recorded calls say about files. An answer of the wrong form says nothing: other assertions judge it.
import { asVersion, entriesOf, entryOf, updateSays } from '../subject/reply.js';
import type { Call } from './callHistory.js';

/** A version of a file, and the call that mentions it. */
export interface FileVersion {
  readonly call: Call;
  readonly file: string;
  readonly version: number;
}

export interface Update extends FileVersion {
  /** The hash list as JSON. */
  readonly content: string;
  readonly outcome: ReturnType<typeof updateSays>;
}

export function updatesIn(calls: readonly Call[]): Update[] {
  return calls
    .filter(({ method }) => method === 'updatefile')
    .map((call) => ({
      call,
      file: String(call.params[0]),
      version: Number(call.params[1]),
      content: JSON.stringify(call.params[2]),
      outcome: call.reply === undefined ? 'unclear' : updateSays(call.reply),
    }));
}

export function isSameVersion(one: FileVersion, other: FileVersion): boolean {
  return one.file === other.file && one.version === other.version;
}

export function isAnsweredMap({ method, reply }: Call): boolean {
  return method === 'getfileinfomap' && reply !== undefined && entriesOf(reply) !== undefined;
}

export function isHook({ method }: Pick<Call, 'method'>): boolean {
  return method === 'crash' || method === 'restore';
}

/** Whether the servers have answered with a fault when they were asked for a file that no call has written. */
export function reportsMissingByFault(calls: readonly Call[]): boolean {
  const written = new Set<unknown>(updatesIn(calls).map(({ file }) => file));
  const replies = calls
    .filter(({ method, params }) => method === 'tester_getversion' && !written.has(params[0]))
    .map(({ reply }) => reply?.kind);
  return replies.includes('fault') && !replies.includes('value');
}

/**
 * The version of a file in the answer to a call; undefined if the answer does not tell.
 *
 * @param isFaultMissing whether a fault is known to mean that the file is missing
 */
export function versionIn(call: Call, file: string, isFaultMissing = false): number | undefined {
  const { method, params, reply } = call;
  if (reply === undefined || (reply.kind === 'fault' && !isFaultMissing)) return undefined;
  if (isAnsweredMap(call)) return entryOf(reply, file)?.version ?? 0;
  return method === 'tester_getversion' && params[0] === file ? asVersion(reply) : undefined;
}

/** The hash list of a file in an answered map, as JSON. */
export function contentIn({ reply }: Call, file: string): string | undefined {
  const entry = reply && entryOf(reply, file);
  return entry && JSON.stringify(entry.hashList);
}
