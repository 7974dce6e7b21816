import type { JSX } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import type { FileRecord } from '../../protocol/records.js';
import type { FileBlocks } from '../../server/service/browseTypes.js';
import { messageOf } from '../../util/errors.js';
import { counted, listed } from '../../util/format.js';
import { call } from './calls.js';
import { listHashes } from './fileContent.js';
import { Problem } from './parts.js';

/** The number of hash characters that are shown, which is enough to tell blocks apart. */
const HASH_SHOWN = 16;

/** The blocks of a file, one line each, with a mark below each server that has the block. */
export function BlockLocations({ record }: { readonly record: FileRecord }): JSX.Element | null {
  const [count] = useState(() => listHashes(record.hashlist)?.length ?? 0);
  const [{ found, problem }, setResult] = useState<{
    readonly found?: FileBlocks;
    readonly problem?: string;
  }>({});
  useEffect(() => {
    if (count > 0)
      call(`blocks?name=${encodeURIComponent(record.name)}`)
        .then(async (reply) => setResult({ found: (await reply.json()) as FileBlocks }))
        .catch((error: unknown) => setResult({ problem: messageOf(error) }));
  }, []);
  if (count === 0) return null;
  return (
    <>
      <h3>Blocks</h3>
      <Problem text={problem && `Cannot locate the blocks: ${problem}`} />
      {problem === undefined && (
        <p class="muted">{found === undefined ? 'Loading…' : summaryOf(found, count)}</p>
      )}
      {found !== undefined && <BlockTable file={found} />}
    </>
  );
}

function BlockTable({ file }: { readonly file: FileBlocks }): JSX.Element {
  const columns = file.isShared ? [] : file.asked;
  return (
    <div class="block-table" tabIndex={0} role="region" aria-label="Where each block is stored">
      <table>
        <thead>
          <tr>
            <th scope="col">Block</th>
            {file.isShared && <th scope="col">In the object store</th>}
            {columns.map((id) => (
              <th key={id} scope="col">{`Server ${id}`}</th>
            ))}
          </tr>
        </thead>
        <tbody>
          {file.blocks.map(({ hash, servers: holders }, at) => (
            <tr key={at}>
              <td title={hash}>{hash.slice(0, HASH_SHOWN)}</td>
              {file.isShared && <td>{holders.length > 0 ? 'yes' : 'no'}</td>}
              {columns.map((id) => (
                <td key={id}>{markOf(file, holders, id)}</td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

function markOf({ silent }: FileBlocks, holders: readonly number[], server: number): JSX.Element | string {
  if (silent.includes(server)) return '?';
  return holders.includes(server) ? <span class="copy" role="img" aria-label="stored" /> : '';
}

function summaryOf({ blocks, silent }: FileBlocks, count: number): string {
  const missing = blocks.filter(({ servers: holders }) => holders.length === 0).length;
  const parts = [counted(count, 'block')];
  if (blocks.length < count) parts.push(`the first ${blocks.length} are shown`);
  if (missing > 0) parts.push(`${missing} not found on any server that answers`);
  if (silent.length > 0)
    parts.push(`no answer from ${silent.length === 1 ? 'server' : 'servers'} ${listed(silent)}`);
  return `${parts.join('; ')}.`;
}
