import type { JSX } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { writeQuery, stepOnKey, escapedName } from '../../protocol/binaryNames.js';
import { itemsOf } from '../../protocol/hashLists.js';
import { type NamedRecord, NOUNS } from '../../protocol/records.js';
import { folderOf } from '../../protocol/treeNames.js';
import type { StoredRecord } from '../../server/service/browseTypes.js';
import { whole, hexLease } from '../format.js';
import { duration } from '../../util/format.js';
import { BlockLocations } from './blockLocations.js';
import { readRecord, transact } from './calls.js';
import { Content } from './content.js';
import { draftOf, setDraft } from './drafts.js';
import { listHashes, exists, readContent, saveAs } from './fileContent.js';
import { useAction, useLive } from './hooks.js';
import { Countdown, focusOnMount, focusTitle, Problem } from './parts.js';
import { goTo, notice, type Place, leaseHref } from './place.js';
import { revertStore } from './reverts.js';
import { Versions } from './versions.js';

/** One file or key, with the buttons that act on it. */
export function RecordView({
  place,
  mayWrite,
}: {
  readonly place: Place;
  readonly mayWrite: boolean;
}): JSX.Element {
  const { of, path: name } = place;
  const { value: stored, atMs, problem } = useLive<StoredRecord>(`record?${writeQuery({ of, name })}`);
  const revision = stored?.record.revision;
  useEffect(() => {
    if (revision !== undefined && (notice.value?.saved ?? revision) !== revision) notice.value = null;
  }, [revision]);
  if (stored === undefined)
    return problem === undefined ? (
      <p class="empty">Loading…</p>
    ) : (
      <Problem text={`Cannot read the ${NOUNS[of]}: ${problem}`} />
    );
  const { record } = stored;
  return (
    <>
      <Problem text={problem && `Cannot update this page: ${problem}`} />
      <Facts stored={stored} atMs={atMs} />
      <Actions place={place} record={record} mayWrite={mayWrite} />
      <Content of={of} record={record} />
      <Versions place={place} record={record} mayWrite={mayWrite} />
      {'hashlist' in record && <BlockLocations key={record.version} record={record} />}
    </>
  );
}

function Facts({
  stored: { record, expiresInMs },
  atMs,
}: {
  readonly stored: StoredRecord;
  readonly atMs: number | undefined;
}): JSX.Element {
  const facts: [string, JSX.Element | string | number][] = [];
  if (record.revision > 0) facts.push(['Revision', record.revision]);
  if ('version' in record) facts.push(['Version', record.version]);
  if ('hashlist' in record && exists(record)) facts.push(['Hashes', whole(itemsOf(record.hashlist).length)]);
  if ('ttl_ms' in record) facts.push(['Time to live', duration(record.ttl_ms)]);
  if ('lease' in record)
    facts.push(
      ['Lease', <a href={leaseHref(record.lease)}>{record.lease}</a>],
      ['Lease in etcdctl', hexLease(record.lease)],
    );
  if (expiresInMs !== undefined) facts.push(['Expires', <Countdown expiresInMs={expiresInMs} atMs={atMs} />]);
  return (
    <dl class="facts">
      {facts.map(([term, value]) => (
        <div key={term}>
          <dt>{term}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  );
}

function Actions({
  place,
  record,
  mayWrite,
}: {
  readonly place: Place;
  readonly record: NamedRecord;
  readonly mayWrite: boolean;
}): JSX.Element {
  const { of, path: name } = place;
  const { isRunning, problem, run } = useAction();
  /** The revision whose deletion the user is asked to confirm. */
  const [confirming, setConfirming] = useState<number | null>(null);
  const [progress, setProgress] = useState<number | null>(null);
  const hashes = 'hashlist' in record ? listHashes(record.hashlist) : null;

  const edit = async (): Promise<void> => {
    setDraft(place, await draftOf(of, await readRecord(of, name)));
    notice.value = null;
  };
  const askToDelete = async (): Promise<void> => {
    setConfirming(record.revision > 0 ? record.revision : (await readRecord(of, name)).revision);
  };
  const stopAsking = (): void => {
    setConfirming(null);
    focusTitle();
  };
  const remove = async (ifRevision: number): Promise<void> => {
    const named = of === 'files' ? { file: name } : stepOnKey(name);
    const outcome = await transact([{ ...named, ifRevision, delete: true }]).finally(stopAsking);
    if (!outcome.applied)
      throw new Error(`another client has changed this ${NOUNS[of]}. Review it before you delete it`);
    const { client } = revertStore();
    const history = await client.getHistory().catch(() => undefined);
    const canUndo = history?.[of].bytes_max !== 0 && !('lease' in record || 'ttl_ms' in record);
    goTo(
      { of, view: 'folder', path: folderOf(name) },
      `Deleted ${escapedName(name)}.`,
      canUndo ? { deleted: { place, revision: outcome.revision } } : undefined,
    );
  };
  const download = async (blocks: readonly string[]): Promise<void> => {
    saveAs(name, await readContent(blocks, setProgress).finally(() => setProgress(null)));
  };

  if (confirming !== null)
    return (
      <div
        class="toolbar confirm"
        role="group"
        aria-labelledby="confirm"
        onKeyDown={({ key }) => key === 'Escape' && stopAsking()}
      >
        <span id="confirm">{`Delete this ${NOUNS[of]}? Only the history, if it is kept, can undo this.`}</span>
        <button
          type="button"
          class="asking"
          aria-disabled={isRunning}
          onClick={() => run('Cannot delete', () => remove(confirming))}
        >
          {`Delete ${NOUNS[of]}`}
        </button>
        <button type="button" ref={focusOnMount} onClick={stopAsking}>
          Cancel
        </button>
      </div>
    );
  return (
    <>
      <div class="toolbar">
        {hashes !== null && (
          <button
            type="button"
            aria-disabled={isRunning}
            onClick={() => run('Cannot download', () => download(hashes))}
          >
            Download
          </button>
        )}
        {mayWrite && (
          <button type="button" aria-disabled={isRunning} onClick={() => run('Cannot edit', edit)}>
            {exists(record) ? 'Edit' : 'Create'}
          </button>
        )}
        {mayWrite && exists(record) && (
          <button
            type="button"
            class="harm"
            aria-disabled={isRunning}
            onClick={() => run('Cannot delete', askToDelete)}
          >
            Delete
          </button>
        )}
        {progress !== null && <progress value={progress} aria-label="Download" />}
      </div>
      <Problem text={problem} />
    </>
  );
}
