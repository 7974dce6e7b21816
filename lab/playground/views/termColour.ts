/** The number of term colours; later terms reuse them in rotation. */
const TERM_COLOURS = 8;

/** The CSS variable of a term's colour. */
export function termColour(term: number): string {
  return term === 0 ? 'var(--quiet)' : `var(--term-${(term - 1) % TERM_COLOURS})`;
}
