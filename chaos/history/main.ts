#!/usr/bin/env node
// The program behind `surfstore check-history`.
import { Command, CommanderError } from 'commander';
import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import { DEFAULT_BUDGET_STEPS } from '../../lab/kit/linearizability/wgl.js';
import type { CheckResult } from '../../lab/kit/runRecord.js';
import { expandHomePaths } from '../../src/config/homePaths.js';
import { messageOf } from '../../src/util/errors.js';
import { UsageError, whole } from '../flags.js';
import { disableDebuggerSignal } from '../../src/process/signals.js';
import { watchOutput } from '../../src/process/stdio.js';
import { readHistoryFile } from './historyFile.js';
import { printable, resultText } from './resultText.js';
import type { Job, Reply } from './worker.js';

/** The monkey's exit codes, for its one check of linearizability. */
const EXIT = { pass: 0, fail: 1, usage: 2, unknown: 3 } as const;

const HELP = `
The history is JSON Lines: a header, then one operation per line. The chaos
monkey writes such a file as history.jsonl. docs/reference/chaos.md defines the format.

Exit codes:
  0  linearizable
  1  not linearizable
  2  wrong usage, or the file is not a valid history
  3  undecided: nothing was answered, or the check ran out of steps or memory

Examples:
  surfstore chaos --managed --duration 10 --out run
  surfstore check-history run/history.jsonl
  gunzip -c history.jsonl.gz | surfstore check-history - --json`;

const program = new Command('surfstore check-history')
  .description('Check whether a recorded history of operations on files and keys is linearizable.')
  .argument('<history>', 'the file with the history; - is stdin')
  .option('--json', "print the result as JSON, like a check in the monkey's result.json")
  .option('--budget <steps>', 'maximum steps of the search on each key', whole(1, 1e11), DEFAULT_BUDGET_STEPS)
  .configureHelp({ helpWidth: 80 })
  .addHelpText('after', HELP)
  .configureOutput({
    outputError: (text, write) =>
      write(`check-history: ${text.trim().replace(/^error: /, '')} (see --help)\n`),
  })
  .exitOverride();

async function perform(file: string, flags: { json?: boolean; budget: number }): Promise<void> {
  const name = file === '-' ? 'standard input' : file;
  const reply = await checkInWorker({ text: await readHistoryFile(file, name), budgetSteps: flags.budget });
  if ('problem' in reply) throw new UsageError(`${name}, ${reply.problem}`);
  process.stdout.write(`${flags.json === true ? JSON.stringify(reply, null, 2) : resultText(reply)}\n`);
  process.exitCode = EXIT[reply.verdict];
}

/** The search can exhaust the heap. In a worker thread that ends only the thread, so the result can still be reported. */
async function checkInWorker(job: Job): Promise<Reply> {
  try {
    const worker = new Worker(new URL('worker.js', import.meta.url), { workerData: job });
    return ((await once(worker, 'message')) as [Reply])[0];
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ERR_WORKER_OUT_OF_MEMORY') throw error;
    return {
      name: 'linearizable',
      verdict: 'unknown',
      summary: 'Not decided: the check ran out of memory.',
      details: ['Record fewer operations per key, or set NODE_OPTIONS=--max-old-space-size=MEGABYTES.'],
    } satisfies CheckResult;
  }
}

watchOutput(EXIT.unknown);
disableDebuggerSignal();

try {
  await expandHomePaths(program).action(perform).parseAsync();
} catch (error) {
  if (error instanceof CommanderError) process.exitCode = error.exitCode === 0 ? EXIT.pass : EXIT.usage;
  else {
    process.stderr.write(`check-history: ${printable(messageOf(error))}\n`);
    process.exitCode = error instanceof UsageError ? EXIT.usage : EXIT.unknown;
  }
}
