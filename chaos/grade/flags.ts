import { InvalidArgumentError, Option, type Command } from 'commander';
import { millisecondsOf } from '../../src/cli/shared/duration.js';
import {
  assignmentNames,
  consistencyLevels,
  type Assignment,
  type AssignmentName,
  type Consistency,
} from './assertions/assertion.js';
import { shown } from '../../src/config/savedText.js';
import { UsageError, whole } from '../flags.js';
import type { Wire } from './keyValue/messagesServer.js';

export interface GradeFlags {
  readonly start?: string;
  readonly startLines?: string;
  readonly build?: string;
  readonly buildLimit?: number;
  readonly cwd?: string;
  readonly submissions?: string;
  readonly assignment: AssignmentName;
  readonly rubric?: string;
  readonly budget: number;
  readonly gradescope?: string;
  readonly out?: string;
  readonly only?: readonly string[];
  readonly part?: string;
  readonly seed?: number;
  readonly idleRpcsMax: number;
  readonly consistency?: Consistency;
  readonly wire?: Wire;
  readonly ports?: readonly number[];
  readonly bestOf: number;
  readonly untilFailure?: boolean;
  readonly confine?: boolean;
  readonly memoryMb?: number;
  readonly again?: boolean;
  readonly printRubric?: boolean;
}

/** "O(10) RPC calls per second": more than twice as many counts as well above that. */
const IDLE_RPCS_MAX = 24;
const BUDGET_MS = 270_000;
export const BUILD_LIMIT_MS = 120_000;

export function addGradeFlags(command: Command): Command {
  return command
    .option('--start <line>', "the command that starts one server, as in 'python3 server.py {config} {id}'")
    .option(
      '--start-lines <file>',
      'with --submissions: start lines that override --start for individual submissions, as NAME: LINE or as CSV',
    )
    .option(
      '--build <command>',
      "the command that compiles a submission before it is started, as in 'make -B'",
      buildCommand,
    )
    .option('--build-limit <time>', 'time limit for --build, in addition to --budget (default: 2m)', time)
    .option('--cwd <dir>', 'folder in which the start line runs (default: the current folder)')
    .option(
      '--submissions <dir>',
      'grade each subfolder of DIR in turn, running the start line in it; resumes an interrupted run',
    )
    .addOption(
      new Option('--assignment <name>', 'the assignment to grade')
        .choices([...assignmentNames])
        .default('surfstore'),
    )
    .option('--rubric <file>', 'YAML: points, weights and caps (see --print-rubric)')
    .option('--print-rubric', 'print the rubric in use, as a template for --rubric')
    .addOption(
      new Option('--budget <time>', 'time limit for grading one submission, as in 4m or 90s')
        .argParser(time)
        .default(BUDGET_MS, '4m30s, plus up to 8m if the machine is slow or stalls'),
    )
    .option('--gradescope <file>', "also write Gradescope's results.json to FILE")
    .option('--out <dir>', 'where the results go (default: grade-results/DATE)')
    .option('--only <ids>', 'check only these assertions, as in update-waits,map-waits', (text: string) =>
      text.split(',').map((id) => id.trim()),
    )
    .option('--part <name>', 'check only one part of the assignment, as in election; --only overrides it')
    .option('--seed <n>', "seed of the clients' operations (default: random)", whole(0, 2 ** 32 - 1))
    .option(
      '--idle-rpcs-max <n>',
      'calls per second that a server may receive from the others while no client is active',
      whole(1, 10_000),
      IDLE_RPCS_MAX,
    )
    .addOption(
      new Option(
        '--consistency <level>',
        'linearizable: all answers fit one order of the operations; eventual: all servers are equal in the end',
      )
        .choices([...consistencyLevels])
        .default(undefined, 'what the assignment asks for'),
    )
    .option(
      '--best-of <n>',
      'grade up to N times, with different seeds, until the score is full; the best run counts (within one budget)',
      whole(1, 20),
      1,
    )
    .addOption(
      new Option(
        '--until-failure',
        'repeat with new seeds, each run with its own budget, until a run fails or you press Ctrl-C; keeps the last run',
      ).conflicts(['bestOf', 'submissions', 'gradescope']),
    )
    .option(
      '--ports <list>',
      'with --assignment keys or messages: the ports of servers with hard-coded addresses, as in 8080,8081,8082',
      ports,
    )
    .option(
      '--wire <wire>',
      'with --assignment messages: the transport, either "lines" (JSON over TCP) or the path of a POST, as in /messages (default: detected)',
      wire,
    )
    .option(
      '--confine',
      'run servers as a separate user, in a copy of their folder, without a network and with resource limits, as far as the system allows ' +
        '(default with --submissions, unless --no-confine)',
    )
    .option(
      '--no-confine',
      "run servers as the grader's user, with its environment and network: for trusted code only",
    )
    .option(
      '--memory-mb <n>',
      'kill a server that uses more memory than this (default: no limit, or 2048 if confined)',
      whole(16, 1_000_000),
    )
    .option('--again', 'with --submissions: regrade submissions that already have a result');
}

/** @throws UsageError when one of them is not an assertion of the assignment */
export function checkIds(ids: readonly string[] | undefined, { assertions, name }: Assignment): void {
  const unknown = ids?.find((id) => assertions.every((assertion) => assertion.id !== id));
  if (unknown === undefined) return;
  const known = assertions.map(({ id }) => id).join(', ');
  throw new UsageError(
    `--only: There is no assertion ${/^[\w-]+$/.test(unknown) ? unknown : shown(unknown)} for --assignment ${name}; the assertions are ${known}`,
  );
}

/**
 * The assertions that `--part` asks for; undefined: all.
 *
 * @throws UsageError when the assignment has no such part
 */
export function idsOfPart(
  part: string | undefined,
  { assertions, parts, name }: Assignment,
): readonly string[] | undefined {
  if (part === undefined) return undefined;
  const known = parts.map(({ id }) => id);
  if (!known.includes(part))
    throw new UsageError(
      `--part: There is no part ${shown(part)} for --assignment ${name}; the parts are ${known.join(', ')}`,
    );
  return assertions.filter((assertion) => assertion.part === part).map(({ id }) => id);
}

function buildCommand(text: string): string {
  if (text.trim() !== '' && !/(?<!\$)\{(?:config|id)\}/.test(text)) return text;
  throw new InvalidArgumentError(
    "Give one command for all servers, without {config} or {id}, as in 'make -B'.",
  );
}

function ports(text: string): readonly number[] {
  const list = text.split(',').map((word) => (/^\d{1,5}$/.test(word) ? Number(word) : NaN));
  if (list.every((port) => port >= 1 && port <= 65_535) && new Set(list).size === list.length) return list;
  throw new InvalidArgumentError('Give different ports from 1 to 65535, as in 8080,8081,8082.');
}

function wire(text: string): Wire {
  if (text === 'lines') return { kind: 'lines' };
  if (text.startsWith('/')) return { kind: 'http', path: text };
  throw new InvalidArgumentError('Give lines, or a path such as /messages.');
}

const BUDGET_MS_MIN = 5_000;

/** Milliseconds. */
function time(text: string): number {
  const ms = Math.round(millisecondsOf(text));
  if (ms >= BUDGET_MS_MIN) return ms;
  throw new InvalidArgumentError('Give a time of at least 5 s, as in 4m or 90s.');
}
