import { join } from 'node:path';
import type { Mutation } from './mutation.js';
import { Program } from '../cluster/program.js';

/** How a suite ended. `broken`: it could not even be loaded, so nothing has been shown. */
export type SuiteResult =
  | { readonly kind: 'passed' }
  | { readonly kind: 'failed'; readonly by: string }
  | { readonly kind: 'timedOut'; readonly by: string }
  | { readonly kind: 'broken'; readonly by: string };

/** A group of tests that runs in one process. */
export interface Suite {
  readonly name: string;
  /** Files under these paths are tested by this suite above all. */
  readonly home?: string | readonly string[];
  /** @param mutationId left out for the unmutated sources; it may change the order of the tests, and nothing else */
  readonly run: (directory: string, mutationId?: string) => Promise<SuiteResult>;
}

const GROUP_LIMIT_MS = 180_000;
const TEST_LIMIT_MS = 15_000;

/** The core by itself, and the scripts. */
const core = mochaSuite('core', 'src/raft/', ['test/paper', 'test/raft', 'test/interaction']);

/** The parts around the core. */
const parts = mochaSuite('parts', 'src/', [
  'test/driver',
  'test/server/stateMachine',
  'test/server/peers',
  'test/server/replica',
  'test/client',
  'test/server/api/surfstoreMethods.test.ts',
  'test/server/api/peerProposals.test.ts',
  'test/server/api/keyValueService.test.ts',
  'test/server/api/jsonMessages.test.ts',
  'test/server/listener/misdirected.test.ts',
  'test/server/api/stateLimit.test.ts',
  'test/server/api/fileMapXml.test.ts',
  'test/server/api/hangUps.test.ts',
  'test/wire/xmlrpc/stringCall.test.ts',
  'test/wire/http',
  'test/server/listener/connectionBatch.test.ts',
  'test/server/listener/connectionLimit.test.ts',
  'test/server/listener/unreadableRequests.test.ts',
  'test/wire/differential/httpPaths.test.ts',
  'test/lab/sim/reference.test.ts',
  'test/lab/sim/settings.test.ts',
]);

/** The log and the snapshots on disk. Together with the other parts, they would come close to the time limit of a suite. */
const storage = mochaSuite('storage', 'src/server/storage/', ['test/server/storage']);

/** The stores of blocks, and their collection. */
const blocks = mochaSuite(
  'blocks',
  ['src/server/blocks/', 'src/protocol/placement'],
  [
    'test/server/blocks',
    'test/server/api/referencedBlocks.test.ts',
    'test/server/stateMachine/collectionEpoch.test.ts',
  ],
);

/** Authentication and authorization. */
const access = mochaSuite(
  'access',
  ['src/server/listener/', 'src/server/api/access', 'src/server/service/permissions'],
  ['test/server/listener/access'],
);

/** Backups, and their route. */
const backups = mochaSuite('backups', 'src/backup/', ['test/backup']);

/** The health status of a cluster. */
const health = mochaSuite('verdict', 'src/health/', [
  'test/health/healthStatus.test.ts',
  'test/health/healthCheck.test.ts',
  'test/health/electionLog.test.ts',
]);

/** TLS on clients and servers, and the issuing of certificates. */
const tls = mochaSuite(
  'tls',
  [
    'src/certs/',
    'src/config/tls',
    'src/server/listener/tls',
    'src/wire/net/tls',
    'src/client/cluster/denials',
  ],
  ['test/server/listener/tls'],
);

/** Feature levels and the purging of tombstones. They reach into many files, and take seconds. */
const levels = mochaSuite(
  'levels',
  [
    'src/server/upgrade/',
    'src/server/stateMachine/',
    'src/server/storage/writeAheadLog',
    'src/server/peers/messageXml',
    'src/sync/plan/purgedNames',
  ],
  ['test/server/upgrade'],
);

/** Revisions, change feeds, transactions and expiry. */
const revisions = mochaSuite(
  'revisions',
  [
    'src/server/revisions/',
    ...[
      'change',
      'cursor',
      'history',
      'keyRecords',
      'lease',
      'pastReads',
      'removedNames',
      'revisions',
      'transaction',
    ].map((name) => `src/server/stateMachine/${name}`),
  ],
  [
    ...['transaction', 'changeFeed', 'revisions', 'history', 'historyModel'].map(
      (name) => `test/server/stateMachine/${name}.test.ts`,
    ),
    'test/server/revisions',
    'test/lab/sim/revisions.test.ts',
  ],
);

/** Data of earlier versions. */
const migration = mochaSuite('migration', 'src/server/upgrade/leveldb/', ['test/server/upgrade/leveldb']);

/** The sync client. */
const sync = mochaSuite('sync', 'src/sync/', ['test/sync']);

/** Permissions by prefix, on real servers. */
const prefixes = afterBuild(
  mochaSuite(
    'prefixes',
    ['src/server/service/', 'src/server/api/access'],
    ['test/e2e/everyWayLimited.test.ts'],
  ),
);

/** The public interface. */
const contract = afterBuild(
  mochaSuite('contract', ['src/cli/', 'src/client/index.ts', 'src/config/flags.ts'], ['test/contract']),
);

/**
 * The searches of `lab/mutations/searches.ts`. They limit their own processor time, so on a loaded machine they may take
 * longer than other suites, and a time-out shows nothing.
 */
export const explorer: Suite = {
  name: 'explorer',
  async run(directory, mutationId = 'none') {
    const program = [process.execPath, '--import', 'tsx', 'lab/mutations/searchesMain.ts', mutationId];
    const ended = await runProgram(program, directory, 10 * GROUP_LIMIT_MS);
    const by = /^FOUND (.*)$/m.exec(ended.output)?.[1];
    if (by !== undefined) return { kind: 'failed', by };
    return ended.exitCode === 0 ? { kind: 'passed' } : { ...unfinished(ended, 'no test'), kind: 'broken' };
  },
};

/** The simulator with the conditions `revisions`, `history` and `etcd`. Like the explorer, it runs only on request. */
export function revisionSimulator(seeds: number): Suite {
  const args = [
    'lab/sim/main.ts',
    '--no-shrink',
    '--with',
    'revisions,history,etcd,levels',
    '--seeds',
    String(seeds),
  ];
  return simulator('revision simulator', args);
}

/** The suites in the order of their cost. @param seeds how many the simulator may spend */
export function allSuites(seeds: number): Suite[] {
  return [
    ...[core, parts, storage, access, tls, blocks, backups, health, levels, revisions, migration, sync],
    simulator('simulator', ['lab/sim/main.ts', '--no-shrink', '--seeds', String(seeds)]),
    simulator('sync simulator', ['lab/sim/sync/main.ts', '--seed', '1', '--seeds', String(seeds)]),
    prefixes,
    contract,
  ];
}

/** First the mutation's own suite, then those whose home contains its files, the most specific first; the rest by cost. */
export function inOrderFor({ edits, suite }: Mutation, suites: readonly Suite[]): Suite[] {
  const nearness = ({ name, home = [] }: Suite): number =>
    name === suite
      ? Number.MAX_SAFE_INTEGER
      : Math.max(
          0,
          ...[home].flat().map((path) => (edits.some(({ file }) => file.startsWith(path)) ? path.length : 0)),
        );
  return suites.toSorted((a, b) => nearness(b) - nearness(a));
}

/** A suite that looks at the build, which a copy of the sources lacks. */
function afterBuild(suite: Suite): Suite {
  return {
    ...suite,
    async run(directory) {
      const built = await runProgram(['bash', 'scripts/build.sh'], directory);
      return built.exitCode === 0 ? suite.run(directory) : unfinished(built, 'no test');
    },
  };
}

function mochaSuite(name: string, home: string | readonly string[], specs: readonly string[]): Suite {
  const args = ['--no-config', '--node-option', 'import=tsx', '--recursive', '--extension', 'test.ts'];
  const limits = ['--timeout', String(TEST_LIMIT_MS), '--bail', '--exit', '--reporter', 'json-stream'];
  return {
    name,
    home,
    async run(directory) {
      const mocha = join(directory, 'node_modules', 'mocha', 'bin', 'mocha.js');
      const ended = await runProgram([process.execPath, mocha, ...args, ...limits, ...specs], directory);
      const events = testEvents(ended.output);
      const failed = events.find(({ event }) => event === 'fail');
      if (failed !== undefined) {
        const isSlow = failed.error.startsWith(`Timeout of ${TEST_LIMIT_MS}ms exceeded`);
        return { kind: 'failed', by: `${failed.title}${isSlow ? ' (test timed out)' : ''}` };
      }
      if (ended.exitCode === 0) return { kind: 'passed' };
      const last = events.at(-1)?.title;
      return unfinished(ended, last === undefined ? 'no test' : `after "${last}"`);
    },
  };
}

interface TestEvent {
  readonly event: 'pass' | 'fail';
  readonly title: string;
  readonly error: string;
}

/** The reporter writes one JSON array per line; what the tests print is in between. */
function testEvents(output: string): TestEvent[] {
  return output.split('\n').flatMap((line) => {
    if (!/^\["(?:pass|fail)",\{/.test(line)) return [];
    const [event, test] = JSON.parse(line) as ['pass' | 'fail', { fullTitle: string; err?: string }];
    return [{ event, title: test.fullTitle, error: test.err ?? '' }];
  });
}

/** A simulator, one process for all seeds, stopped at the first violation. */
function simulator(name: string, args: readonly string[]): Suite {
  return {
    name,
    async run(directory) {
      const ended = await runProgram([process.execPath, '--import', 'tsx', ...args], directory);
      const rule = /^VIOLATION of "(.*?)": (.*)$/m.exec(ended.output);
      const seed = /^seed (\d+) failed/m.exec(ended.output)?.[1];
      if (rule !== null && seed !== undefined) {
        const [, broken = '', detail = ''] = rule;
        const isError = broken === 'InvariantViolation' || broken.endsWith('Error');
        const text = isError ? `${broken}: ${detail}` : broken;
        return { kind: 'failed', by: `${text}, seed ${seed}` };
      }
      if (ended.exitCode === 0) return { kind: 'passed' };
      return unfinished(ended, 'a seed');
    },
  };
}

interface ProcessResult {
  readonly exitCode: number | null;
  readonly output: string;
  readonly timedOut: boolean;
}

/** A process that crashed after its first test result counts as a kill; one that crashed earlier counts as broken. */
function unfinished(
  { timedOut, output, exitCode }: ProcessResult,
  where: string,
): SuiteResult & { by: string } {
  if (timedOut) return { kind: 'timedOut', by: `time-out of ${GROUP_LIMIT_MS / 1000} s, ${where}` };
  const error = /^\w*(?:Error|Violation)\b.*$/m.exec(output)?.[0] ?? output.trim().split('\n').at(-1) ?? '';
  const kind = where === 'no test' ? 'broken' : 'failed';
  return { kind, by: `exit code ${exitCode ?? 'none'}, ${where}: ${error}` };
}

async function runProgram(
  command: readonly string[],
  cwd: string,
  limitMs = GROUP_LIMIT_MS,
): Promise<ProcessResult> {
  const program = new Program(command, { cwd });
  let timedOut = false;
  // Mocha starts a process of its own for the loader: the whole group has to go.
  const limit = setTimeout(() => (timedOut = program.signalGroup('SIGKILL')), limitMs);
  const status = await program.closed.finally(() => clearTimeout(limit));
  const output = program.stdout + program.stderr;
  return { exitCode: typeof status === 'number' ? status : null, output, timedOut };
}
