// `npm run bench`: runs cases of benchmarks.ts. Figures go to stdout as Markdown, and progress goes to stderr.
// Exits with 1 if a case fails, with 2 after bad usage, and otherwise with 77 if a program is missing.
import { CommanderError } from 'commander';
import { runAndCleanUp } from '../cluster/interrupts.js';
import { timed } from '../cluster/waiting.js';
import { provide } from '../etcd/installation.js';
import { exitOnBadUsage } from '../kit/flagValues.js';
import { parseRuns, type Run } from './commandLine.js';

async function execute({ name, benchmark, settings }: Run): Promise<void> {
  const needs = benchmark.needs?.(settings) ?? [];
  if (needs.length > 0 && !provide(name, needs)) return;
  try {
    const { tookMs } = await timed(() => benchmark.run(settings));
    console.error(`${name}: ended after ${Math.round(tookMs / 1_000)} s\n`);
  } catch (error) {
    console.error(`${name}: FAILED:`, error);
    process.exitCode = 1;
  }
}

try {
  for (const run of parseRuns(process.argv.slice(2))) await runAndCleanUp(() => execute(run));
} catch (error) {
  if (error instanceof CommanderError) exitOnBadUsage(error);
  throw error;
}
// The clients of a failed case may still be waiting for their servers.
process.stdout.write('', () => process.stderr.write('', () => process.exit()));
