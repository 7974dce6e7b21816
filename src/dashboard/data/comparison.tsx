import { structuredPatch } from 'diff';
import type { JSX } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { messageOf } from '../../util/errors.js';
import { bytes } from '../../util/format.js';
import { readRecord } from './calls.js';
import { listHashes, readText, TEXT_BYTES_MAX } from './fileContent.js';
import { focusOnMount, Problem } from './parts.js';
import type { Place } from './place.js';

/** The comparison blocks the page, and takes quadratic time for texts that have little in common. */
const DIFF_MS = 2_000;

/** The lines in which two versions of a text differ. */
export function Comparison({
  place,
  older,
  newer,
}: {
  readonly place: Place;
  readonly older: number;
  readonly newer: number;
}): JSX.Element {
  const [{ lines, problem }, setResult] = useState<{ readonly lines?: string[]; readonly problem?: string }>(
    {},
  );
  useEffect(() => {
    differences(place, older, newer).then(
      (found) => setResult({ lines: found }),
      (error: unknown) => setResult({ problem: `Cannot compare: ${messageOf(error)}` }),
    );
  }, []);
  return (
    <>
      <h3 tabIndex={-1} ref={focusOnMount}>{`Changes from revision ${older} to revision ${newer}`}</h3>
      <Problem text={problem} />
      {lines?.length === 0 && <p class="muted">The two versions have the same text.</p>}
      {lines !== undefined && lines.length > 0 && (
        <pre class="text-box diff" tabIndex={0} role="group" aria-label="Changes">
          {lines.map((line, at) => {
            const Line = line.startsWith('+') ? 'ins' : line.startsWith('-') ? 'del' : 'span';
            return <Line key={at}>{line}</Line>;
          })}
        </pre>
      )}
    </>
  );
}

async function differences(place: Place, older: number, newer: number): Promise<string[]> {
  const [before, after] = await Promise.all([textAt(place, older), textAt(place, newer)]);
  const patch = structuredPatch('', '', `${before}\n`, `${after}\n`, '', '', { timeout: DIFF_MS });
  if (patch === undefined) throw new Error('the versions have too many differences; download them instead');
  return patch.hunks.flatMap(({ newStart, lines }) => [`@@ line ${newStart}`, ...lines]);
}

async function textAt({ of, path }: Place, revision: number): Promise<string> {
  const record = await readRecord(of, path, revision);
  if ('value' in record && record.encoding === undefined)
    return typeof record.value === 'string' ? record.value : JSON.stringify(record.value, null, 2);
  const hashes = 'hashlist' in record ? listHashes(record.hashlist) : null;
  const text = hashes && (await readText(hashes));
  if (text === null)
    throw new Error(`revision ${revision} is not UTF-8 text of at most ${bytes(TEXT_BYTES_MAX)}`);
  return text;
}
