/** A sentence may end with a quotation, such as the text of a fault, that has a full stop of its own. */
export function withSingleStops(text: string): string {
  return text.replace(/(?<!\.)(\.\.\.|[.!])\.(?= |$)/g, '$1');
}

/** A clause as a sentence. */
export function sentence(clause: string): string {
  return `${clause.charAt(0).toUpperCase()}${clause.slice(1)}.`;
}

/** As in "812 ms", "5.31 s". */
export function duration(ms: number): string {
  return ms < 1_000 ? `${Math.round(ms)} ms` : `${(ms / 1_000).toFixed(2)} s`;
}

/** The value below which this share of the sorted values lies, by nearest rank; 0 of none. */
export function percentile(values: readonly number[], share: number): number {
  const sorted = values.toSorted((a, b) => a - b);
  return sorted[Math.max(0, Math.ceil(share * sorted.length) - 1)] ?? 0;
}
