import { median } from './results.js';
import { figure, labelledTable } from './tables.js';

/** One kind of call, and what each contender reached in each round. */
export interface Cell<Figures extends Rate = Rate> {
  readonly name: string;
  readonly rounds: Round<Figures>[];
}

export interface Round<Figures extends Rate = Rate> {
  readonly ours: Figures;
  /** The same call on etcd, or through another client. Some features have none. */
  readonly counterpart?: Figures | undefined;
  readonly otherBuild?: Figures | undefined;
}

export interface Rate {
  readonly perSecond: number;
}

/** A further column, which has the median over the rounds. */
export interface Detail<Figures extends Rate> {
  readonly head: string;
  readonly digits: number;
  readonly pick: (round: Round<Figures>) => number | undefined;
}

/** The cells from the worst ratio to the best. Each ratio is taken within its round. */
export function ratioTable<Figures extends Rate>(
  cells: readonly Cell<Figures>[],
  counterpartName: string,
  details: readonly Detail<Figures>[] = [],
): string {
  const ratioTo = (other: 'counterpart' | 'otherBuild', name: string): Detail<Figures> => ({
    head: `of ${name}`,
    digits: 2,
    pick: (round) => round.ours.perSecond / (round[other]?.perSecond ?? Number.NaN),
  });
  const valueOf = ({ rounds }: Cell<Figures>, { pick }: Detail<Figures>): number =>
    median(rounds.map((round) => pick(round) ?? Number.NaN));
  const ratio = ratioTo('counterpart', counterpartName);
  const columns = [
    { head: 'per second', digits: 0, pick: ({ ours }: Round<Figures>) => ours.perSecond },
    ratio,
    ratioTo('otherBuild', 'the other build'),
    ...details,
  ].filter((column) => cells.some((cell) => Number.isFinite(valueOf(cell, column))));
  const rank = (cell: Cell<Figures>): number => valueOf(cell, ratio) || Number.MAX_VALUE;
  const table = labelledTable(
    ['call', ...columns.map(({ head }) => head)],
    cells
      .toSorted((one, other) => rank(one) - rank(other))
      .map((cell) => [cell.name, ...columns.map((column) => figure(valueOf(cell, column), column.digits))]),
  );
  const ratios = cells.map((cell) => valueOf(cell, ratio)).filter(Number.isFinite);
  return `${table}\n\nThe median of the cells is ${figure(median(ratios), 2)} of ${counterpartName}.\n`;
}
