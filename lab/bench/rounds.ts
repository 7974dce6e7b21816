import { quantile } from '../../src/util/format.js';

/** What the contenders reached in one round. */
export interface Round<Figures> {
  readonly ours: Figures;
  /** The same on etcd, through another client, or without the feature. Some rows have none. */
  readonly counterpart?: Figures | undefined;
  readonly otherBuild?: Figures | undefined;
}

type Role = keyof Round<unknown>;

/** A row of a table, with all its rounds. */
export type Measured<Row, Figures> = Row & { readonly rounds: readonly Round<Figures>[] };

interface Plan<Row, Contender, Figures> {
  readonly rounds: number;
  readonly contenders: readonly Contender[];
  /** Resolves with undefined if the contender has no such row. */
  readonly measure: (contender: Contender, row: Row) => Promise<Figures | undefined>;
  readonly afterRound?: (round: number) => void;
}

/** Measures each row on each contender in turn, round after round, so that other load affects all of them alike. */
export async function interleave<Row extends object, Contender extends { readonly role: Role }, Figures>(
  rows: readonly Row[],
  { rounds, contenders, measure, afterRound }: Plan<Row, Contender, Figures>,
): Promise<Measured<Row, Figures>[]> {
  const measured = rows.map((row) => ({ ...row, rounds: [] as Round<Figures>[] }));
  for (let number = 1; number <= rounds; number += 1) {
    for (const row of measured) {
      const round: Partial<Record<Role, Figures | undefined>> = {};
      for (const contender of contenders) round[contender.role] = await measure(contender, row);
      if (round.ours !== undefined) row.rounds.push({ ...round, ours: round.ours });
    }
    afterRound?.(number);
  }
  return measured;
}

export function printProgress(round: number): void {
  console.error(`round ${round} has ended`);
}

export function median(values: readonly number[]): number {
  return quantile(
    values.toSorted((a, b) => a - b),
    0.5,
  );
}

export function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}

export function highest(values: readonly number[]): number {
  return Math.max(...values);
}
