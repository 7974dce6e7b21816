import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import { writeQuery, stepOnKey } from '../../protocol/binaryNames.js';
import type { KeyRecord, NamedRecord } from '../../protocol/records.js';
import type { VersionEntry, VersionList } from '../../server/service/browseTypes.js';
import { readRecord, transact } from './calls.js';
import { blocksOf, exists, readContent, saveAs } from './fileContent.js';
import { useAction, useLive } from './hooks.js';
import { Problem } from './parts.js';
import { goTo, nouns, type Place } from './place.js';

interface Props {
  readonly place: Place;
  readonly record: NamedRecord;
  readonly mayWrite: boolean;
}

/** The versions of a file or key, newest first, each of which can be downloaded and restored. */
export function Versions({ place, record, mayWrite }: Props): JSX.Element | null {
  const { of, path: name } = place;
  const [before, setBefore] = useState<number>();
  const query = writeQuery({ of, name, before: before?.toString() });
  const { value: list } = useLive<VersionList>(`versions?${query}`);
  const { isRunning, problem, run } = useAction();
  if (list === undefined) return null;
  if (!list.isKept)
    return (
      <p class="muted">{`This cluster keeps no earlier versions of ${of}. To turn that on, run: surfstore history keep`}</p>
    );
  if (list.versions.length === 0 && before === undefined) return null;
  const lastLive =
    before === undefined && !exists(record) ? list.versions.find(({ isDeleted }) => !isDeleted) : undefined;
  const button = (verb: string, { revision }: VersionEntry, work: typeof restore): JSX.Element => (
    <button
      type="button"
      aria-label={`${verb} revision ${revision}`}
      aria-disabled={isRunning}
      onClick={() => run(`Cannot ${verb.toLowerCase()}`, () => work(place, revision, record))}
    >
      {verb}
    </button>
  );
  return (
    <>
      <h3 id="versions-title">Versions</h3>
      <Problem text={problem} />
      <div class="scroll">
        <table class="versions" aria-labelledby="versions-title">
          <thead>
            <tr>
              {['Revision', 'Time', of === 'files' ? 'Hash list' : 'Value', 'Actions'].map((title) => (
                <th key={title} scope="col">
                  {title}
                </th>
              ))}
            </tr>
          </thead>
          <tbody>
            {list.versions.map((version) => (
              <tr key={version.revision}>
                <th scope="row">{version.revision}</th>
                <td>{version.time === undefined ? '–' : new Date(version.time).toLocaleString()}</td>
                <td class="summary">{version.summary}</td>
                <td>
                  {!version.isDeleted && button('Download', version, download)}
                  {mayWrite &&
                    !version.isDeleted &&
                    version.revision !== record.revision &&
                    button(version === lastLive ? 'Undelete' : 'Restore', version, restore)}
                </td>
              </tr>
            ))}
          </tbody>
        </table>
      </div>
      <div class="toolbar">
        {before !== undefined && (
          <button type="button" onClick={() => setBefore(undefined)}>
            Newest versions
          </button>
        )}
        {list.more && (
          <button type="button" onClick={() => setBefore(list.versions.at(-1)?.revision)}>
            Older versions
          </button>
        )}
      </div>
    </>
  );
}

async function restore(place: Place, revision: number, current: NamedRecord): Promise<void> {
  const { of, path: name } = place;
  const old = await readRecord(of, name, revision);
  if ([old, current].some((each) => 'lease' in each || 'ttl_ms' in each))
    throw new Error('this key has or had a lease or a time to live, so restoring it could break a lock');
  const step =
    'value' in old
      ? { ...stepOnKey(name), value: old.value, ...(old.encoding && { encoding: old.encoding }) }
      : { file: name, restore: revision };
  const outcome = await transact({ ...step, ifRevision: current.revision });
  if (!outcome.applied)
    throw new Error(`another client has changed this ${nouns[of]}. Review it, and try again`);
  goTo(place, `Restored revision ${revision} as revision ${outcome.revision}.`);
}

async function download({ of, path: name }: Place, revision: number): Promise<void> {
  const old = await readRecord(of, name, revision);
  const hashes = 'hashlist' in old ? blocksOf(old.hashlist) : null;
  if ('value' in old) saveAs(name, new Blob([bytesOf(old)]));
  else if (hashes === null) throw new Error('this hash list names no blocks');
  else saveAs(name, await readContent(hashes, () => undefined));
}

function bytesOf({ value, encoding }: KeyRecord): BlobPart {
  if (typeof value !== 'string') return JSON.stringify(value);
  return encoding === undefined ? value : Uint8Array.from(atob(value), (byte) => byte.charCodeAt(0));
}
