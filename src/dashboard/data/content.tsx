import type { JSX } from 'preact';
import { useEffect, useMemo, useState } from 'preact/hooks';
import { type FileRecord, type NamedRecord, type NameSpace, NOUNS } from '../../protocol/records.js';
import { sizeText } from '../../revert/previews.js';
import { messageOf } from '../../util/errors.js';
import { bytes } from '../../util/format.js';
import { listHashes, exists, readText, TEXT_BYTES_MAX, readBlock } from './fileContent.js';
import { Problem, TextBox } from './parts.js';

/** The whole value of a key, or the text of a file. */
export function Content({
  of,
  record,
}: {
  readonly of: NameSpace;
  readonly record: NamedRecord;
}): JSX.Element {
  const json = useMemo(() => 'value' in record && JSON.stringify(record.value, null, 2), [record]);
  if ('removed' in record) return <p class="empty">{`There is no ${NOUNS[of]} with this name.`}</p>;
  if ('hashlist' in record) return <FileContent key={record.version} record={record} />;
  const isText = typeof record.value === 'string';
  return (
    <>
      <h3>{`Value (${record.encoding === undefined ? (isText ? 'text' : 'JSON') : 'binary, in Base64'})`}</h3>
      <TextBox label="Value" text={String(isText ? record.value : json)} />
    </>
  );
}

function FileContent({ record }: { readonly record: FileRecord }): JSX.Element {
  const [hashes] = useState(() => listHashes(record.hashlist));
  const [read, setRead] = useState<{ readonly text?: string | null; readonly problem?: string }>({});
  const [size, setSize] = useState<string>();
  useEffect(() => {
    const sizeAt = async (at: number): Promise<number> => (await readBlock(hashes ?? [], at)).length;
    if (hashes !== null) sizeText(hashes.length, sizeAt).then(setSize, () => undefined);
    if (hashes !== null)
      readText(hashes).then(
        (text) => setRead({ text }),
        (error: unknown) => setRead({ problem: messageOf(error) }),
      );
  }, []);
  if (!exists(record)) return <p class="empty">This file is deleted.</p>;
  if (hashes === null)
    return (
      <>
        <h3>Hash list</h3>
        <p class="muted">
          This hash list has items that are not SHA-256 hashes. They name no blocks, so there is no content to
          show or download.
        </p>
        <TextBox label="Hash list" text={JSON.stringify(record.hashlist, null, 2)} />
      </>
    );
  const { text, problem } = read;
  return (
    <>
      <h3>{size === undefined ? 'Content' : `Content (${size})`}</h3>
      <Problem text={problem && `Cannot show the content: ${problem}`} />
      {text === undefined && problem === undefined && <p class="muted">Loading…</p>}
      {text === null && (
        <p class="muted">{`No preview: the file is not UTF-8 text of at most ${bytes(TEXT_BYTES_MAX)}.`}</p>
      )}
      {text === '' && <p class="muted">This file is empty.</p>}
      {typeof text === 'string' && text !== '' && <TextBox label="Content" text={text} />}
    </>
  );
}
