import { type Measured, median, type Round } from './rounds.js';

/** A column has one figure for all rounds of a row. */
export interface Column<Figures> {
  readonly head: string;
  readonly digits: number;
  readonly pick: (round: Round<Figures>) => number | undefined;
  /** @default the median */
  readonly merge?: (values: readonly number[]) => number;
}

export interface Rate {
  readonly perSecond: number;
}

type Row<Figures> = Measured<{ readonly name: string }, Figures>;

/** Our figure divided by that of another contender, within each round. */
export function ratioColumn<Figures>(
  head: string,
  other: 'counterpart' | 'otherBuild',
  pick: (figures: Figures) => number,
): Column<Figures> {
  return {
    head,
    digits: 2,
    pick: (round) => {
      const theirs = round[other];
      return theirs === undefined ? undefined : pick(round.ours) / pick(theirs);
    },
  };
}

function valueOf<Figures>({ rounds }: Row<Figures>, { pick, merge = median }: Column<Figures>): number {
  return merge(rounds.map((round) => pick(round) ?? Number.NaN));
}

/** A column without any figure is left out, such as that of an absent contender. */
export function roundsTable<Figures>(
  head: string,
  rows: readonly Row<Figures>[],
  columns: readonly Column<Figures>[],
): string {
  const shown = columns.filter((column) => rows.some((row) => Number.isFinite(valueOf(row, column))));
  return labelledTable(
    [head, ...shown.map((column) => column.head)],
    rows.map((row) => [row.name, ...shown.map((column) => figure(valueOf(row, column), column.digits))]),
  );
}

/** Rates from the worst ratio to the best, and the median of those ratios. */
export function rankingTable<Figures extends Rate>(
  rows: readonly Row<Figures>[],
  counterpartName: string,
  details: readonly Column<Figures>[] = [],
): string {
  const rate = ({ perSecond }: Figures): number => perSecond;
  const ratio = ratioColumn(`of ${counterpartName}`, 'counterpart', rate);
  const rank = (row: Row<Figures>): number => valueOf(row, ratio) || Number.MAX_VALUE;
  const table = roundsTable(
    'call',
    rows.toSorted((one, other) => rank(one) - rank(other)),
    [
      { head: 'per second', digits: 0, pick: ({ ours }) => ours.perSecond },
      ratio,
      ratioColumn('of the other build', 'otherBuild', rate),
      ...details,
    ],
  );
  const ratios = rows.map((row) => valueOf(row, ratio)).filter(Number.isFinite);
  return `${table}\n\nThe median of the cells is ${figure(median(ratios), 2)} of ${counterpartName}.`;
}

/** A Markdown table of figures whose first column names the rows. */
export function labelledTable(heads: readonly string[], rows: readonly (readonly string[])[]): string {
  const rule = `|${heads.map((_head, at) => (at === 0 ? '---|' : '---:|')).join('')}`;
  return [tableRow(heads), rule, ...rows.map(tableRow)].join('\n');
}

/** One more row, for a table that is printed while it is measured. */
export function tableRow(cells: readonly string[]): string {
  return `| ${cells.join(' | ')} |`;
}

/** A dash for an unknown value. */
export function figure(value: number, digits: number): string {
  return Number.isFinite(value) ? value.toFixed(digits) : '-';
}
