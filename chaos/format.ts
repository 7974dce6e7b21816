// Formatting that the monkey and the grader share. Plurals and lists are in src/util/format.ts.

/** Removes a full stop that follows a quotation, such as the text of a fault, that ends in a full stop of its own. */
export function withSingleStops(text: string): string {
  return text.replace(/(?<!\.)(\.\.\.|[.!])\.(?= |$)/g, '$1');
}

/** Capitalizes a clause, and ends it with a full stop. */
export function sentence(clause: string): string {
  return `${clause.charAt(0).toUpperCase()}${clause.slice(1)}.`;
}

/** Milliseconds as seconds, as in `2.5 s`. Without `decimals` the number is not rounded. */
export function seconds(ms: number, decimals?: number): string {
  return `${decimals === undefined ? ms / 1_000 : (ms / 1_000).toFixed(decimals)} s`;
}

/** A duration or a time in a check result, and so in `result.json` and `junit.xml`: `812 ms`, `5.00 s`, `125.31 s`. */
export function duration(ms: number): string {
  return ms < 1_000 ? `${Math.round(ms)} ms` : seconds(ms, 2);
}

/** A duration in the HTML report, whose charts range from microseconds to hours: `0.42 ms`, `5 s`, `2 min 5 s`. */
export function scaledDuration(ms: number): string {
  if (ms < 1_000) return `${rounded(ms)} ms`;
  if (ms < 120_000) return seconds(ms, 2).replace(/\.?0+ /, ' ');
  const whole = Math.round(ms / 1_000);
  if (whole < 7_200) return `${Math.floor(whole / 60)} min ${whole % 60} s`;
  return `${Math.floor(whole / 3_600)} h ${Math.floor((whole % 3_600) / 60)} min`;
}

/** A number with about three significant digits. */
export function rounded(value: number): string {
  if (value >= 100) return count(value);
  return value.toFixed(value >= 10 ? 1 : 2).replace(/\.?0+$/, '');
}

/** A whole number, as in `12,345`. */
export function count(value: number): string {
  return withSeparators(String(Math.round(value)));
}

/** Adds thousands separators to the whole numbers in a text, regardless of the locale: `12,345 operations`. */
export function withSeparators(text: string): string {
  return text.replace(/\B(?=(?:\d{3})+\b)/g, ',');
}

/** A date and time for the name of a folder, as in `20261121-094512`. */
export function dateText(date: Date): string {
  return date.toISOString().slice(0, 19).replaceAll(/[-:]/g, '').replace('T', '-');
}

/** An ISO 8601 time for a report, as in `2026-11-21 09:45:12 UTC`. */
export function utcText(isoTime: string): string {
  return isoTime.replace('T', ' ').replace(/(?:\.\d+)?Z$/, ' UTC');
}

export interface Quantiles {
  readonly p50: number;
  readonly p95: number;
  readonly max: number;
}

/** The median, the 95th percentile and the maximum, by nearest rank; undefined if there are no values. */
export function quantiles(values: readonly number[]): Quantiles | undefined {
  const sorted = values.toSorted((a, b) => a - b);
  const at = (share: number): number => sorted[Math.ceil(share * sorted.length) - 1] ?? 0;
  return sorted.length === 0 ? undefined : { p50: at(0.5), p95: at(0.95), max: at(1) };
}
