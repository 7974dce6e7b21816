import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { assignments } from '../../chaos/grade/assertions/assignments.js';
import { scenarios } from '../../chaos/scenarios/index.js';
import { errorTable, leaderHint } from '../../src/protocol/errors.js';
import { encodeHistory } from '../../lab/kit/linearizability/index.js';
import { FAULT_CODES } from '../../src/wire/xmlrpc/index.js';
import { root } from '../../lab/cluster/program.js';

const read = (file: string): string => readFileSync(join(root, file), 'utf8');

export function faultLines(): string[] {
  return [
    ...Object.values(errorTable).map(
      ({ code, word, outcome }) =>
        `fault ${code} begins with ${word}; the operation ${outcome === 'unknown' ? 'may have had an effect' : 'was not done'}`,
    ),
    `fault notLeader names a known leader as "${leaderHint({ id: 2, host: 'HOST', port: 9003 })}"`,
    ...Object.entries(FAULT_CODES).map(
      ([name, code]) => `fault ${code}: ${name.toLowerCase().replaceAll('_', ' ')}`,
    ),
  ];
}

/** The programs whose exit codes are in a table of their source. */
const exits = [
  ['surfstore', 'src/cli/shared/command.ts', 'EXIT'],
  ['surfstore sync', 'src/cli/data/syncCommand.ts', 'SYNC_EXIT'],
  ['surfstore check-history', 'chaos/history/main.ts', 'EXIT'],
  ['chaos', 'chaos/main.ts', 'EXIT'],
  ['grade', 'chaos/grade/main.ts', 'EXIT'],
] as const;

export function exitLines(): string[] {
  return exits.flatMap(([program, file, name]) =>
    [...constantIn(file, name).matchAll(/(\w+): (\d+)/g)].map(
      ([, meaning = '', code = '']) => `${program} ends with ${code}: ${meaning}`,
    ),
  );
}

/** The names that flags take, and the scripts beside the README. */
export function wordLines(): string[] {
  return [
    ...scenarios.map(({ name }) => `chaos --scenario "${name}"`),
    ...Object.values(assignments).flatMap(({ name, parts, assertions }) => [
      ...parts.map(({ id }) => `grade --assignment ${name} has in its rubric the points of ${id}`),
      ...assertions.map(({ id }) => `grade --assignment ${name} --only ${id}`),
    ]),
    ...['run-server.sh', 'run-client.sh', 'run-tester.sh'].map((file) => {
      const usage = /^usage='usage: (.*)$/m.exec(read(file))?.[1];
      if (usage === undefined) throw new Error(`${file} has no line of usage`);
      return `./${usage}`;
    }),
  ];
}

/** Variables of the environment that a user sets, with the source that reads each. */
const variables = [
  ['NO_COLOR', 'src/cli/shared/table.ts'],
  ['AWS_ACCESS_KEY_ID', 'src/config/bucketLocation.ts'],
  ['AWS_SECRET_ACCESS_KEY', 'src/config/bucketLocation.ts'],
  ['AWS_REGION', 'src/config/bucketLocation.ts'],
] as const;

/** Those that stand for a flag are beside it. */
export function environmentLines(): string[] {
  return variables.filter(([name, file]) => read(file).includes(name)).map(([name]) => `${name} is read`);
}

export function formatLines(): string[] {
  const links = [
    constantIn('src/protocol/pageLinks.ts', 'PREFIX'),
    constantIn('lab/playground/model/permalink.ts', 'MOMENT_PREFIX'),
    constantIn('lab/sim/runLink.ts', 'RUN_PREFIX'),
    constantIn('lab/explore/traceLink.ts', 'TRACE_PREFIX'),
  ];
  return [
    `history.jsonl of chaos begins with ${encodeHistory([]).trim()}`,
    ...links.map((text) => `raft.html opens links that begin with ${text}`),
  ];
}

/** The text of a constant in a source that cannot be imported, since it runs or does not export it. */
function constantIn(file: string, name: string): string {
  const text = new RegExp(`^(?:export )?const ${name} = ([^;]*);`, 'm').exec(read(file))?.[1];
  if (text === undefined)
    throw new Error(`${file} has no constant ${name}: say in ${import.meta.filename} where it is now`);
  return text;
}
