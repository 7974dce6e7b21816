import type { Mutation } from './mutation.js';
import { isKilled, type Result } from './runner.js';

/** One line per mutation: its id, the bug, and where that was seen. */
export function listing(mutations: readonly Mutation[]): string {
  return mutations.map(({ id, title, source }) => `${id.padEnd(5)} ${title} (${source})`).join('\n');
}

/** One line of progress. */
export function resultLine(result: Result): string {
  const { mutation, seconds } = result;
  return `${mutation.id.padEnd(5)} ${seconds.toFixed(1).padStart(5)} s  ${outcome(result)}`;
}

/** The counts, and the mutations that were not killed. */
export function summary(results: readonly Result[]): string {
  const survivors = results.filter((result) => !isKilled(result)).map(({ mutation }) => mutation.id);
  const counts = `${results.length} mutations, ${results.length - survivors.length} killed`;
  return survivors.length === 0 ? counts : `${counts}; not killed: ${survivors.join(',')}`;
}

function outcome({ mutation, verdict }: Result): string {
  switch (verdict.kind) {
    case 'passed':
      return `SURVIVED ${mutation.killer.file}: ${mutation.title}`;
    case 'broken':
      return `BROKEN, proves nothing: ${verdict.by}`;
    case 'failed':
      return `killed by ${mutation.killer.file}: ${verdict.by}`;
  }
}
