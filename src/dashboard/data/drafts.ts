// The unsaved edits of this tab, and how they are written.
import { signal } from '@preact/signals';
import { stepOnKey } from '../../protocol/binaryNames.js';
import {
  TTL_MS_MAX,
  TTL_MS_MIN,
  type FileRecord,
  type KeyRecord,
  type NamedRecord,
  type NameSpace,
  type TransactionOutcome,
} from '../../protocol/records.js';
import { messageOf } from '../../util/errors.js';
import { bytes } from '../../util/format.js';
import { transact } from './calls.js';
import { type EditedText, editedText, storedJson, storedText } from './editedText.js';
import { listHashes, exists, readText, storeContent, TEXT_BYTES_MAX } from './fileContent.js';
import { hrefOf, type Place } from './place.js';

export interface Draft extends EditedText {
  readonly name: string;
  /** The revision that the edit is based on; 0 for a name that must not exist. */
  readonly revision: number;
  /** Keys use `json` or `text`, and files `text` or `upload`. */
  readonly format: 'json' | 'text' | 'upload';
  /** Why the file cannot be edited as text, and can only be replaced. */
  readonly whyNotText?: string;
  readonly upload?: File | undefined;
  /** The time to live in seconds, as typed; empty for a key that does not expire. */
  readonly ttl: string;
  /** The key's lease, which an edit keeps. */
  readonly lease?: string | undefined;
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
  return { name, revision: 0, format: of === 'keys' ? 'text' : 'upload', text: '', ttl: '' };
}

/** @throws Error if the editor cannot show the value of a key */
export async function draftOf(of: NameSpace, record: NamedRecord): Promise<Draft> {
  const draft = { ...emptyDraft(of, record.name), revision: record.revision };
  if ('removed' in record || !exists(record)) return draft;
  try {
    return { ...draft, ...('value' in record ? keyFields(record) : await fileFields(record)) };
  } catch (error) {
    if (of === 'files') return { ...draft, whyNotText: messageOf(error) };
    throw new Error(`${messageOf(error)}. To replace the value, use surfstore kv set with --file`, {
      cause: error,
    });
  }
}

function keyFields({ value, encoding, lease, ttl_ms: ttlMs }: KeyRecord): Partial<Draft> {
  if (encoding !== undefined) throw new Error('the value is not UTF-8 text');
  const expiry = { lease, ttl: ttlMs === undefined ? '' : String(ttlMs / 1000) };
  return typeof value === 'string'
    ? { ...expiry, ...editedText(value) }
    : { ...expiry, format: 'json', text: JSON.stringify(value, null, 2) };
}

async function fileFields({ hashlist }: FileRecord): Promise<Partial<Draft>> {
  const hashes = listHashes(hashlist);
  const text = hashes && (await readText(hashes));
  if (text === null) throw new Error(`it is not UTF-8 text of at most ${bytes(TEXT_BYTES_MAX)}`);
  return { format: 'text', ...editedText(text) };
}

/** Writes the draft if its name still has the draft's revision. */
export async function writeDraft(
  of: NameSpace,
  draft: Draft,
  progress: (share: number) => void,
): Promise<TransactionOutcome> {
  const { name, revision: ifRevision, format, text, lease, upload } = draft;
  if (of === 'keys')
    return transact([
      {
        ...stepOnKey(name),
        ifRevision,
        value: format === 'json' ? storedJson(text) : storedText(draft),
        ...(lease === undefined ? ttlIn(draft.ttl) : { lease }),
      },
    ]);
  const content = format === 'upload' ? upload : new Blob([storedText(draft)]);
  if (content === undefined) throw new Error('choose a file to upload');
  const { hashlist, epoch } = await storeContent(content, progress);
  return transact([{ file: name, ifRevision, hashlist }], epoch);
}

function ttlIn(seconds: string): { readonly ttl_ms?: number } {
  if (seconds.trim() === '') return {};
  const ttlMs = Math.round(1000 * Number(seconds));
  if (ttlMs >= TTL_MS_MIN && ttlMs <= TTL_MS_MAX) return { ttl_ms: ttlMs };
  throw new Error(`the time to live must be empty, or ${TTL_MS_MIN / 1000} to ${TTL_MS_MAX / 1000} seconds`);
}
