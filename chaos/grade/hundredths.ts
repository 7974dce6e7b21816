/** Points as a whole number of hundredths, in which sums and comparisons are exact. */
export function hundredthsOf(points: number): number {
  return Math.round(points * 100);
}

/** A share of so many hundredths, rounded down. The small addend absorbs errors such as 100 * 0.29 < 29. */
export function shareOf(hundredths: number, share: number): number {
  return Math.floor(hundredths * share + 1e-6);
}

/** Whole numbers in proportion to the weights that add up to `total`, by the largest remainder method. */
export function apportion(total: number, weights: readonly number[]): number[] {
  const sum = weights.reduce((all, weight) => all + weight, 0);
  if (sum === 0) return weights.map(() => 0);
  const exact = weights.map((weight) => (total * weight) / sum);
  const spare = total - exact.reduce((all, share) => all + Math.floor(share), 0);
  const byRemainder = exact
    .map((share, place) => ({ place, rest: share % 1 }))
    .sort((a, b) => b.rest - a.rest);
  const raised = new Set(byRemainder.slice(0, spare).map(({ place }) => place));
  return exact.map((share, place) => Math.floor(share) + (raised.has(place) ? 1 : 0));
}
