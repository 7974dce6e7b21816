// The unsaved edits of this tab, and how they are written.
import { signal } from '@preact/signals';
import { stepOnKey } from '../../protocol/binaryNames.js';
import type { JsonValue } from '../../protocol/command.js';
import {
  TTL_MS_MAX,
  TTL_MS_MIN,
  type NamedRecord,
  type NameSpace,
  type TransactionOutcome,
  type KeyStep,
} from '../../protocol/records.js';
import { messageOf } from '../../util/errors.js';
import { transact } from './calls.js';
import { listHashes, exists, readText, storeContent } from './fileContent.js';
import { hrefOf, type Place } from './place.js';

export interface Draft {
  readonly name: string;
  /** The revision that the edit is based on; 0 for a name that must not exist. */
  readonly revision: number;
  /** Keys use `json` or `text`, and files `text` or `upload`. */
  readonly format: 'json' | 'text' | 'upload';
  readonly text: string;
  /** A text area turns CRLF into LF, so saving a file restores it. */
  readonly hasCrlf?: boolean;
  readonly upload?: File | undefined;
  /** The time to live in seconds, as typed; empty for a key that does not expire. */
  readonly ttl: string;
  /** The key's lease and encoding, which an edit keeps. */
  readonly kept?: Pick<KeyStep, 'lease' | 'encoding'>;
  /** The record that made the last save fail. */
  readonly conflict?: NamedRecord | undefined;
  readonly isChanged?: boolean;
}

/** By the link of their place. A draft remains while the user looks at other places. */
const drafts = signal<ReadonlyMap<string, Draft>>(new Map());

addEventListener('beforeunload', (event) => {
  if ([...drafts.value.values()].some(({ isChanged }) => isChanged)) event.preventDefault();
});

export function draftAt(place: Place): Draft | undefined {
  return drafts.value.get(hrefOf(place));
}

/** @param draft undefined discards the draft */
export function setDraft(place: Place, draft: Draft | undefined): void {
  const others = [...drafts.value].filter(([href]) => href !== hrefOf(place));
  drafts.value = new Map(draft === undefined ? others : [...others, [hrefOf(place), draft]]);
}

export function emptyDraft(of: NameSpace, name: string): Draft {
  return { name, revision: 0, format: of === 'keys' ? 'json' : 'upload', text: '', ttl: '' };
}

export async function draftOf(of: NameSpace, record: NamedRecord): Promise<Draft> {
  const draft = { ...emptyDraft(of, record.name), revision: record.revision };
  if ('value' in record) {
    const { value, ttl_ms: ttlMs, lease, encoding } = record;
    const kept = { ...(lease !== undefined && { lease }), ...(encoding && { encoding }) };
    const ttl = ttlMs === undefined ? '' : String(ttlMs / 1000);
    return typeof value === 'string' && !value.includes('\r')
      ? { ...draft, ttl, kept, format: 'text', text: value }
      : { ...draft, ttl, kept, text: JSON.stringify(value, null, 2) };
  }
  const hashes = 'hashlist' in record && exists(record) ? listHashes(record.hashlist) : null;
  // A file whose blocks are lost can still be replaced.
  const text = hashes && (await readText(hashes).catch(() => null));
  if (text === null) return draft;
  const hasCrlf = text.includes('\r');
  const hasMixedLineEnds = hasCrlf && /[\r\n]/.test(text.replaceAll('\r\n', ''));
  return hasMixedLineEnds ? draft : { ...draft, format: 'text', text: text.replaceAll('\r', ''), hasCrlf };
}

/** Writes the draft if its name still has the draft's revision. */
export async function writeDraft(
  of: NameSpace,
  draft: Draft,
  progress: (share: number) => void,
): Promise<TransactionOutcome> {
  const { name, revision: ifRevision, format, text, hasCrlf, upload } = draft;
  if (name === '' || (ifRevision === 0 && of === 'files' && name.endsWith('/')))
    throw new Error('enter a name, such as folder/name');
  if (of === 'keys')
    return transact({
      ...stepOnKey(name),
      ifRevision,
      value: format === 'json' ? valueIn(text) : text,
      ...draft.kept,
      ...ttlIn(draft.ttl),
    });
  const content =
    format === 'upload' ? upload : new Blob([hasCrlf === true ? text.replaceAll('\n', '\r\n') : text]);
  if (content === undefined) throw new Error('choose a file to upload');
  const { hashlist, epoch } = await storeContent(content, progress);
  return transact({ file: name, ifRevision, hashlist }, epoch);
}

function valueIn(text: string): JsonValue {
  try {
    return JSON.parse(text, (_name, value: unknown) => {
      // `JSON.stringify` would send it as null.
      if (value === Infinity || value === -Infinity) throw new Error('a number is too large');
      return value;
    }) as JsonValue;
  } catch (error) {
    throw new Error(
      `the value is not valid JSON (${messageOf(error)}). Correct it, or choose Text to store a string`,
      {
        cause: error,
      },
    );
  }
}

function ttlIn(seconds: string): { readonly ttl_ms?: number } {
  if (seconds.trim() === '') return {};
  const ttlMs = Math.round(1000 * Number(seconds));
  if (ttlMs >= TTL_MS_MIN && ttlMs <= TTL_MS_MAX) return { ttl_ms: ttlMs };
  throw new Error(`the time to live must be empty, or ${TTL_MS_MIN / 1000} to ${TTL_MS_MAX / 1000} seconds`);
}
