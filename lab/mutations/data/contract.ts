import type { Mutation } from '../mutation.js';

const ours = 'ours';

/** Changes that break the programs of users. */
export const contractMutations: readonly Mutation[] = [
  {
    id: 'u01',
    title: 'a flag is gone',
    source: ours,
    edits: [
      {
        file: 'src/cli/run/serverCommand.ts',
        find: 'const option = optionOf(spellingOf(name), flag);',
        replace:
          "if (name === 'checkQuorum') continue;\n    const option = optionOf(spellingOf(name), flag);",
      },
    ],
  },
  {
    id: 'u02',
    title: 'a flag has another default',
    source: ours,
    edits: [{ file: 'src/config/flags.ts', find: 'default: 20_000', replace: 'default: 30_000' }],
  },
  {
    id: 'u03',
    title: 'a type has another name for those who import it',
    source: ours,
    edits: [{ file: 'src/client/index.ts', find: 'HashListInput', replace: 'HashListInput as HashList' }],
  },
  {
    id: 'u04',
    title: 'a fault has another code',
    source: ours,
    edits: [
      {
        file: 'src/protocol/errors.ts',
        find: "word: 'superseded', code: 5",
        replace: "word: 'superseded', code: 16",
      },
    ],
  },
  {
    id: 'u05',
    title: 'counters are gauges for Prometheus',
    source: ours,
    edits: [
      {
        file: 'src/server/metrics/tallies.ts',
        find: 'import { Counter, type',
        replace: 'import { Gauge, type',
      },
      { file: 'src/server/metrics/tallies.ts', find: 'new Counter({', replace: 'new Gauge({' },
    ],
  },
];
