// What the recorded calls say about files. An answer of the wrong form says nothing: other assertions judge it.
import { entriesOf, entryOf, updateSays, wholeNumber } from '../subject/reply.js';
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

/** The version of a file in the answer to a call; undefined if the answer does not tell. */
export function versionIn(call: Call, file: string): number | undefined {
  const { method, params, reply } = call;
  if (reply?.kind !== 'value') return undefined;
  if (isAnsweredMap(call)) return entryOf(reply, file)?.version ?? 0;
  return method === 'tester_getversion' && params[0] === file ? wholeNumber(reply.value ?? 0) : undefined;
}

/** The hash list of a file in an answered map, as JSON. */
export function contentIn({ reply }: Call, file: string): string | undefined {
  const entry = reply && entryOf(reply, file);
  return entry && JSON.stringify(entry.hashList);
}
