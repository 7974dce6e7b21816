import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import type { AssignmentName } from '../../../chaos/grade/assertions/assertion.js';
import type { GradeResult } from '../../../chaos/grade/result.js';

/** Each broken server, and the assertions of which at least one must fail. */
type Expectations = Readonly<Record<string, readonly string[]>>;

const surfstore: Expectations = {
  'no-version-check': ['versions-checked'],
  'check-at-receipt': ['one-of-concurrent'],
  'acknowledges-before-commit': ['update-waits'],
  'answers-on-followers': ['followers-refuse'],
  'empty-map-on-followers': ['followers-refuse'],
  'stores-refused-hashes': ['versions-checked'],
  'answers-without-majority': ['update-waits', 'map-waits'],
  'fault-without-majority': ['update-waits'],
  'false-after-15-s': ['update-waits'],
  'later-leaders-commit-nothing': ['survives-leader'],
  'never-lowers-next-index': ['catches-up'],
  'crashed-leader-reads': ['crashed-refuses'],
  'crashed-leader-claims-to-lead': ['crash-state'],
  'candidate-reads': ['followers-refuse'],
  'deposed-leader-reads': ['followers-refuse'],
  'follower-shows-uncommitted': ['others-served'],
  'commits-old-terms': ['old-terms'],
  'applies-twice': ['versions-count'],
  'even-majority': ['even-number'],
  'leads-on-after-restore': ['restored-follows'],
  'term-grows-while-crashed': ['restored-is-quiet'],
  'loses-log-at-restore': ['keeps-all'],
  'deadlock-on-crash': ['crash-state'],
  'hangs-after-restore': ['restored-answers'],
  'forgets-timer': ['stable'],
  'skips-heartbeats': ['stable'],
  'all-lead': ['alone'],
  'timer-dies': ['third-elects'],
  'equal-timeouts': ['next-leader', 'third-elects'],
  'never-re-randomises': ['next-leader', 'third-elects'],
  'busy-loops': ['little-cpu'],
  'one-lock': ['others-served'],
  'floods-log': ['little-log'],
  'many-rpcs': ['few-rpcs'],
  'dies-on-unknown-method': ['unknown-method'],
  'returns-none': ['update-form'],
  'map-as-two-dicts': ['map-form'],
  'hash-list-as-string': ['hashes-returned'],
  'no-version-of-missing-file': ['version-of-missing'],
  // Servers that hardly work at all.
  'refuses-everything': ['alone', 'third-elects'],
  nonsense: ['alone', 'third-elects'],
  'exception-after-write': ['calls-answered', 'one-of-concurrent'],
  'exception-in-vote': ['third-elects'],
  hangs: ['alone', 'third-elects'],
  'does-not-start': ['starts'],
};

/** Servers that lose acknowledged updates, or answer without a majority. */
const hurried: Expectations = {
  'no-log': ['update-waits'],
  'sends-once': ['update-waits'],
  'election-only': ['survives-leader'],
  'reads-from-memory': ['map-waits'],
  'forgets-at-crash': ['keeps-all'],
};

/** Servers whose mistake shows in their calls to each other. */
const network: Expectations = {
  'shared-file-with-pings': ['cut-stands-still', 'cut-update-waits'],
  'calls-without-arguments': ['update-travels'],
  'asks-who-is-crashed': ['nothing-lost'],
  'needs-every-process': ['killed-follower'],
  'listens-on-localhost': ['other-address'],
  'at-most-nine': ['ten-servers'],
  'reads-unless-crashed': ['cut-off-read'],
  'ignores-term-of-answers': ['higher-term'],
  'leader-ignores-appends': ['higher-term'],
  'accepts-old-appends': ['higher-term'],
  'counts-late-votes': ['late-votes'],
  'always-truncates': ['repeated-append'],
  'match-is-length-at-answer': ['late-answer'],
  'counts-old-answers': ['old-answer'],
};

/** The names of the servers in a script of `servers`. */
export function listServers(file: string): string[] {
  const script = join(import.meta.dirname, 'servers', file);
  return execFileSync('python3', ['-B', script, '--list'], { encoding: 'utf8' }).trim().split('\n');
}

/** Breaches of the safety rules of Raft, as DESIGN/MISTAKE. Each must be proved by a wrong answer. */
export const mistakes = listServers('mistakes.py');
const wrongAnswers = ['nothing-lost', 'linearizable', 'old-terms', 'replicas-equal'];

/** Servers whose only fault endangers no data. */
const minor: readonly string[] = [
  'term-grows-while-crashed',
  'busy-loops',
  'floods-log',
  'many-rpcs',
  'dies-on-unknown-method',
  'returns-none',
  'map-as-two-dicts',
  'hash-list-as-string',
  'no-version-of-missing-file',
  'fault-without-majority',
];

/** Answers of a wrong form that the grader still understands, and all the assertions that they may cost. */
export const ownCosts: Expectations = {
  'no-version-of-missing-file': ['version-of-missing'],
  'hash-list-as-string': ['hashes-returned'],
  'map-as-two-dicts': ['map-form', 'hashes-returned'],
};

const keys: Expectations = {
  'keeps-to-itself': ['put-reaches-all'],
  'followers-refuse-writes': ['any-server'],
  'acknowledges-at-once': ['minority-no-writes'],
  'computes-appends-at-receipt': ['concurrent-appends'],
  'never-catches-up': ['catches-up'],
  'leads-alone': ['minority-no-leader'],
  'status-in-other-words': ['status-form'],
};

/** Servers to be graded: the correct one of each assignment, ours, and those that break a rule. */
interface Subject {
  readonly assignment: AssignmentName;
  /** A line for --start, run at the root of the tree. */
  readonly start: string;
  /** The assertions of which at least one must fail; empty: the score must be full. */
  readonly expected: readonly string[];
}

const broken = (assignment: AssignmentName, file: string, variants: Expectations): [string, Subject][] =>
  Object.entries(variants).map(([name, expected]) => [
    assignment === 'surfstore' ? name : `${assignment}:${name}`,
    { assignment, expected, start: `python3 test/chaos/grade/servers/${file} ${name} {config} {id}` },
  ]);

const right = (assignment: AssignmentName, start: string): Subject => ({ assignment, start, expected: [] });

/** Not by `run-server.sh`, which rebuilds when a source file is newer. */
const ours = 'node dist/src/cli/main.js server {config} {id}';

/** By name. */
export const subjects: Readonly<Record<string, Subject>> = {
  honest: right('surfstore', 'python3 test/chaos/grade/servers/honest.py {config} {id}'),
  ...Object.fromEntries(
    [
      'without-empty-entry',
      'small-batches',
      'paused-timer',
      'long-timeouts',
      'batches-of-eight',
      'numbers-and-none',
      'faults-and-int64',
      'addresses-as-names',
      'no-timeouts',
      'one-call-at-a-time',
      'hands-over',
      'compressed-whole-log',
      'pulls-entries',
    ].map((name) => [
      name,
      right('surfstore', `python3 test/chaos/grade/servers/designs.py ${name} {config} {id}`),
    ]),
  ),
  ...Object.fromEntries(
    ['json_messages', 'unusual_asyncio_prevote', 'unusual_pulling_followers'].map((name) => [
      name,
      right('surfstore', `python3 test/chaos/grade/servers/${name}.py {config} {id}`),
    ]),
  ),
  // The others are reached through counting proxies, so that each server has another config file.
  ours: right('surfstore', ours),
  'keys:honest': right('keys', 'python3 test/chaos/grade/servers/keys.py {config} {id}'),
  'keys:ours': right('keys', ours),
  'messages:ours': right('messages', ours),
  ...Object.fromEntries([
    ...broken('surfstore', 'variants.py', surfstore),
    ...broken('surfstore', 'hurried.py', hurried),
    ...broken('surfstore', 'network.py', network),
    ...broken('surfstore', 'mistakes.py', Object.fromEntries(mistakes.map((name) => [name, wrongAnswers]))),
    ...broken('keys', 'keys_variants.py', keys),
  ]),
};

/**
 * What is wrong with the scores of these full runs. A hurried server must get all points for its election, at most a
 * quarter of those for replication, and fewer in total than every server with a minor fault.
 */
export function rankingProblems(results: readonly GradeResult[]): string[] {
  return results
    .filter(({ name }) => name in hurried)
    .flatMap(({ name, points, parts }) => [
      ...parts
        .filter((part) =>
          part.id === 'election' ? part.points < part.pointsMax : part.points > part.pointsMax / 4,
        )
        .map((part) => `${name} has ${part.points} of ${part.pointsMax} for ${part.id}`),
      ...results
        .filter((other) => minor.includes(other.name) && other.points <= points)
        .map((other) => `${name} has ${points} points, and ${other.name} only ${other.points}`),
    ]);
}
