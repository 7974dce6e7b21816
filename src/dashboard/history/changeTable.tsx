import type { JSX } from 'preact';
import { joined, lineText, pauseMs } from '../../protocol/activityLines.js';
import { authorText, isAttributed } from '../../protocol/authors.js';
import { escapedName } from '../../protocol/binaryNames.js';
import { AuthorCell, Table } from '../data/parts.js';
import { clockTime } from '../format.js';
import { COLORED_KINDS, type Row } from './activityChart.js';

/** A longer pause separates an author's latest work from that author's earlier changes. */
const PAUSE_MS = 60_000;
const AUTHORS_MAX = 10;

interface Props {
  readonly label: string;
  readonly rows: readonly Row[];
  /** The prefix to which choosing this row narrows the list, if it does not plan a revert. */
  readonly narrowerOf: (row: Row) => string | undefined;
  readonly onChoose: (row: Row) => void;
}

export function ChangeTable({ label, rows, narrowerOf, onChoose }: Props): JSX.Element | null {
  const action =
    label === 'Changes' ? () => 'Plan a revert' : (row: Row) => `Plan a revert of ${authorText(row.author)}`;
  const buttonOf = (row: Row): JSX.Element => {
    const narrower = narrowerOf(row);
    const narrowing = narrower === undefined ? undefined : `Show only ${escapedName(narrower)}`;
    return (
      <button
        type="button"
        aria-label={`${narrowing ?? action(row)}: ${lineText(row.of, row)}`}
        onClick={() => onChoose(row)}
      >
        {narrowing ?? 'Plan a revert'}
      </button>
    );
  };
  return rows.length === 0 ? null : (
    <>
      <h3>{label}</h3>
      <Table
        label={label}
        columns={['Change', 'Author', 'Time', 'Revision before', 'Action']}
        empty={undefined}
      >
        {rows.map((row) => (
          <tr key={`${row.of} ${row.kind} ${row.before}`}>
            <th scope="row">
              {markedKinds(row).map((kind) => (
                <span key={kind} class={`kind ${kind}`} />
              ))}
              <bdi>{lineText(row.of, row)}</bdi> <span class="badge">{row.of}</span>
            </th>
            <AuthorCell {...row} />
            <td>{periodOf(row)}</td>
            <td data-label="Revision before">{row.before}</td>
            <td>{buttonOf(row)}</td>
          </tr>
        ))}
      </Table>
    </>
  );
}

/** One row for the latest changes of each author, so that they can be reverted together. */
export function latestWork(rows: readonly Row[]): Row[] {
  const latest = new Map<string, Row>();
  for (const row of rows.filter(isAttributed).sort((a, b) => a.before - b.before)) {
    const { of, author, note, ...line } = row;
    if (author === undefined || author.kind === 'expiry') continue;
    // Without a credential, only the note tells clients apart.
    const who = author.kind === 'anonymous' && note !== undefined ? { of, author, note } : { of, author };
    const known = latest.get(JSON.stringify(who));
    const continues = known !== undefined && pauseMs(known, row) <= PAUSE_MS;
    latest.set(JSON.stringify(who), { ...(continues ? row.parts.reduce(joined, known) : line), ...who });
  }
  const work = [...latest.values()].sort((a, b) => b.revision - a.revision);
  // A row that joins nothing is in the table of changes already.
  return work.filter(({ parts }) => !rows.some((row) => row.parts === parts)).slice(0, AUTHORS_MAX);
}

function markedKinds({ kind, parts }: Row): string[] {
  const kinds = COLORED_KINDS.filter((each) => parts.some((part) => part.kind === each));
  return kinds.length > 0 ? kinds : [kind];
}

function periodOf({ first_time: first, last_time: last }: Row): string {
  if (first === undefined) return 'now';
  const from = new Date(first);
  const to = last === undefined ? undefined : new Date(last);
  const dated = (date: Date): string => `${date.toLocaleDateString()} ${clockTime(date.getTime())}`;
  if (to === undefined) return `${dated(from)} to now`;
  if (last === first) return dated(from);
  return `${dated(from)} to ${to.toDateString() === from.toDateString() ? clockTime(to.getTime()) : dated(to)}`;
}
