import { parseArgs } from 'node:util';
import { Prng } from '../kit/prng.js';
import { allMutations } from './data/index.js';
import type { Mutation } from './mutation.js';
import { listing, resultLine, summary } from './report.js';
import { isKilled, runMutations } from './runner.js';

// Injects bugs, one at a time, and expects the tests to detect each. See docs/internals/verification.md.

const usage = `usage: npm run check -- mutations [--list] [--only ID,...] [--sample N [--seed N]] [--jobs N]
  --list    list the mutations with their sources, and run none
  --only    these mutations (default: all)
  --sample  this many of them, picked at random with --seed (default: 1)
  --jobs    how many run at the same time (default: 1)
`;

if (process.argv.some((word) => word === '--help' || word === '-h')) {
  process.stdout.write(usage);
  process.exit(0);
}

process.once('uncaughtException', (error) => {
  const isUsage = 'code' in error && String(error.code).startsWith('ERR_PARSE_ARGS');
  process.stderr.write(isUsage ? `${error.message}\n${usage}` : `${error.stack ?? error.message}\n`);
  process.exit(isUsage ? 2 : 1);
});

const { values } = parseArgs({
  options: {
    list: { type: 'boolean' },
    only: { type: 'string' },
    sample: { type: 'string' },
    seed: { type: 'string', default: '1' },
    jobs: { type: 'string', default: '1' },
  },
});

for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.once(signal, () => process.exit(130));

if (values.list === true) console.log(listing(chosen()));
else await run(chosen());

async function run(mutations: readonly Mutation[]): Promise<void> {
  if (mutations.length === 0) throw new Error('--sample takes a number above 0');
  const startedAt = performance.now();
  if (values.sample !== undefined)
    console.error(`the sample of seed ${values.seed}: --only ${mutations.map(({ id }) => id).join(',')}`);
  console.error(`${mutations.length} mutations`);
  const results = await runMutations({
    mutations,
    jobs: Math.max(1, wholeNumber('jobs', values.jobs)),
    onResult: (result) => console.error(resultLine(result)),
  });
  console.log(`${summary(results)} (${((performance.now() - startedAt) / 1000).toFixed(0)} s)`);
  process.exitCode = results.every(isKilled) ? 0 : 1;
}

function chosen(): readonly Mutation[] {
  const { only, sample } = values;
  const named = only === undefined ? allMutations : only.split(',').map(byId);
  if (sample === undefined) return named;
  const random = new Prng(wholeNumber('seed', values.seed));
  const rest = [...named];
  const count = Math.min(wholeNumber('sample', sample), rest.length);
  return Array.from({ length: count }, () => rest.splice(random.between(0, rest.length - 1), 1)).flat();
}

function byId(id: string): Mutation {
  const mutation = allMutations.find((candidate) => candidate.id === id);
  if (mutation === undefined) throw new Error(`there is no mutation ${id}`);
  return mutation;
}

function wholeNumber(name: string, text: string): number {
  const number = Number(text);
  if (!Number.isSafeInteger(number) || number < 0) throw new Error(`--${name} takes a whole number`);
  return number;
}
