import type { JSX } from 'preact';
import { joined, lineText, pauseMs } from '../../protocol/activityLines.js';
import { attributionOf, authorText, isAttributed } from '../../protocol/authors.js';
import { AuthorLabel, Table } from '../data/parts.js';
import { periodOf } from '../format.js';
import type { Row } from './activityChart.js';

/** A longer pause separates an author's latest changes from that author's earlier work. */
const PAUSE_MS = 60_000;
const AUTHORS_MAX = 10;

/** The latest changes of each author as one row, so that they can be reverted together. */
export function AuthorTable({
  rows,
  onChoose,
}: {
  readonly rows: readonly Row[];
  readonly onChoose: (row: Row) => void;
}): JSX.Element | null {
  const latest = new Map<string, Row>();
  for (const row of rows.filter(isAttributed).sort((a, b) => a.before - b.before)) {
    const { of, author, note, ...line } = row;
    if (author === undefined || author.kind === 'expiry') continue;
    // Without a credential, only the note tells clients apart.
    const who = author.kind === 'anonymous' && note !== undefined ? { author, note } : { author };
    const key = JSON.stringify([of, who]);
    const known = latest.get(key);
    const continues = known !== undefined && pauseMs(known, row) <= PAUSE_MS;
    latest.set(key, { ...(continues ? row.parts.reduce(joined, known) : line), of, ...who });
  }
  const shown = [...latest].sort(([, a], [, b]) => b.revision - a.revision).slice(0, AUTHORS_MAX);
  return shown.length === 0 ? null : (
    <>
      <h3>Latest changes of each author</h3>
      <Table label="Authors" columns={['Author', 'Changes', 'Time', 'Action']} empty={undefined}>
        {shown.map(([key, row]) => (
          <tr key={key}>
            <th scope="row">
              <AuthorLabel {...attributionOf(row)} /> <span class="badge">{row.of}</span>
            </th>
            <td>
              <bdi>{lineText(row.of, row)}</bdi>
            </td>
            <td>{periodOf(row)}</td>
            <td>
              <button
                type="button"
                aria-label={`Plan a revert of the ${row.of} of ${authorText(row.author)} ${row.note ?? ''}`.trim()}
                onClick={() => onChoose(row)}
              >
                Plan a revert
              </button>
            </td>
          </tr>
        ))}
      </Table>
    </>
  );
}
