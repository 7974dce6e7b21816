import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import { writeQuery } from '../../protocol/binaryNames.js';
import type { KeyRecord, NamedRecord } from '../../protocol/records.js';
import type { VersionEntry, VersionList } from '../../server/service/browseTypes.js';
import { readRecord } from './calls.js';
import { Comparison } from './comparison.js';
import { listHashes, exists, readContent, saveAs } from './fileContent.js';
import { useAction, useLive } from './hooks.js';
import { AuthorCell, Problem, Table } from './parts.js';
import { goTo, type Place } from './place.js';
import { restoreName } from './reverts.js';
import { withCluster } from '../store.js';

interface Props {
  readonly place: Place;
  readonly record: NamedRecord;
  readonly mayWrite: boolean;
}

/** The versions of a file or key, newest first, each of which can be downloaded, restored, and compared with another. */
export function Versions({ place, record, mayWrite }: Props): JSX.Element | null {
  const { of, path: name } = place;
  const [before, setBefore] = useState<number>();
  const [compared, setCompared] = useState<readonly number[]>([]);
  const toggle = (revision: number): void =>
    setCompared(
      compared.includes(revision)
        ? compared.filter((each) => each !== revision)
        : [...compared.slice(-1), revision],
    );
  const query = writeQuery({ of, name, before: before?.toString() });
  const { value: list } = useLive<VersionList>(`versions?${query}`);
  const { isRunning, problem, run } = useAction();
  if (list === undefined) return null;
  if (!list.isKept)
    return (
      <p class="muted">
        {withCluster(
          `This cluster keeps no earlier versions of ${of}. To turn that on, run: surfstore history keep --${of} 16MiB`,
        )}
      </p>
    );
  if (list.versions.length === 0 && before === undefined) return null;
  // The list is read apart from the record, and may not have the deletion yet.
  const isGone = before === undefined && !exists(record) && list.versions[0]?.isDeleted === true;
  const lastLive = isGone ? list.versions.find(({ isDeleted }) => !isDeleted) : undefined;
  // The record of a deleted key has no revision, but its last version has.
  const current = record.revision || (before === undefined ? (list.versions[0]?.revision ?? 0) : 0);
  const button = (verb: string, { revision }: VersionEntry, work: typeof restore): JSX.Element => (
    <button
      type="button"
      aria-label={`${verb} revision ${revision}`}
      aria-disabled={isRunning}
      onClick={() => run(`Cannot ${verb.toLowerCase()}`, () => work(place, revision, current))}
    >
      {verb}
    </button>
  );
  return (
    <>
      <h3>Versions</h3>
      <Problem text={problem} />
      <Table
        label="Versions"
        columns={['Revision', 'Time', 'Author', of === 'files' ? 'Hash list' : 'Value', 'Compare', 'Actions']}
        empty={undefined}
      >
        {list.versions.map((version) => (
          <tr key={version.revision}>
            <th scope="row" class="revision">
              {version.revision}
            </th>
            <td class="time">{version.time === undefined ? '–' : new Date(version.time).toLocaleString()}</td>
            <AuthorCell {...version} />
            <td class={of === 'keys' ? 'summary value' : 'summary'}>{version.summary}</td>
            <td data-label={version.isDeleted ? undefined : 'Compare'}>
              {!version.isDeleted && (
                <input
                  type="checkbox"
                  aria-label={`Compare revision ${version.revision}`}
                  checked={compared.includes(version.revision)}
                  onChange={() => toggle(version.revision)}
                />
              )}
            </td>
            <td class="actions">
              {!version.isDeleted && button('Download', version, download)}
              {mayWrite &&
                !version.isDeleted &&
                version.revision !== current &&
                (version.isExpiring === true ? (
                  <span class="muted">Cannot be restored: it had a lease or a time to live</span>
                ) : (
                  button(version === lastLive ? 'Undelete' : 'Restore', version, restore)
                ))}
            </td>
          </tr>
        ))}
      </Table>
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
      {compared.length === 1 && <p class="muted">Select a second version to compare.</p>}
      {compared.length === 2 && (
        <Comparison
          key={compared.join()}
          place={place}
          older={Math.min(...compared)}
          newer={Math.max(...compared)}
        />
      )}
    </>
  );
}

async function restore(place: Place, revision: number, current: number): Promise<void> {
  await restoreName(place, revision, current);
  goTo(place, `Restored revision ${revision}.`);
}

async function download({ of, path: name }: Place, revision: number): Promise<void> {
  const old = await readRecord(of, name, revision);
  const hashes = 'hashlist' in old ? listHashes(old.hashlist) : null;
  if ('value' in old) saveAs(name, new Blob([bytesOf(old)]));
  else if (hashes === null) throw new Error('this hash list names no blocks');
  else saveAs(name, await readContent(hashes, () => undefined));
}

function bytesOf({ value, encoding }: KeyRecord): BlobPart {
  if (typeof value !== 'string') return JSON.stringify(value);
  return encoding === undefined ? value : Uint8Array.from(atob(value), (byte) => byte.charCodeAt(0));
}
