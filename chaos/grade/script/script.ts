// A Python script that repeats a failure. It is made from the failure's timeline, and never from a fixed text.
import { wrapped } from '../../output/wrapped.js';
import { checkStartOf, type Excerpt } from '../timeline/excerpt.js';
import { GRADER } from '../timeline/timeline.js';
import { endsWithoutLeader, expectedAnswers } from './evidence.js';
import { statementsOf } from './moves.js';
import { RUNTIME } from './runtime.js';

const COMMENT_WIDTH = 100;
/** An answer that takes more than this is nonsense, which a script would only bury its steps in. */
const ANSWER_CHARS_MAX = 2_000;

/** The statements of a script for a cluster of this size. */
interface Steps {
  readonly servers: number;
  readonly steps: readonly string[];
}

/** The steps that repeat a failure, or the reason why no script can. */
export type Script = Steps | { readonly obstacle: string };

/** Undefined if the calls are not XML-RPC, or if the failure is a measurement that no answer shows. */
export function scriptOf(excerpt: Excerpt): Script | undefined {
  const { timeline, marked, from, to } = excerpt;
  if (timeline.calls.some(({ request }) => request === undefined)) return undefined;
  if (timeline.faults.some(({ kind, at }) => kind === 'network' && at <= to))
    return {
      obstacle: 'This failure arose with a cut link or a late message, which a script cannot bring about.',
    };
  if (timeline.calls.some(({ client }) => client !== GRADER))
    return { obstacle: 'This failure depends on the timing of many clients, which a script cannot repeat.' };
  if (marked.size === 0 && !endsWithoutLeader(excerpt)) return undefined;
  const expected = expectedAnswers(excerpt);
  if ([...expected.values()].some(({ length }) => length > ANSWER_CHARS_MAX)) return undefined;
  const steps = [
    ...statementsOf(excerpt, { from: checkStartOf(timeline, from), to }, expected),
    ...(marked.size === 0 ? ['expect_no_leader()'] : []),
  ];
  return { servers: timeline.size, steps };
}

/** The name of an assertion's script, beside the report. */
export function scriptFileOf(id: string): string {
  return `reproduce-${id}.py`;
}

/** What to do about a failure that has no steps. */
export function obstacleText(obstacle: string, onlyFlag: string): string {
  return `${obstacle} To repeat it, run the grader with ${onlyFlag}.`;
}

/** The whole file. It exits with 1 if it has reproduced the failure, with 0 if not, and with 2 if it could not try. */
export function scriptText(
  script: Steps,
  { id, summary, start }: { readonly id: string; readonly summary: string; readonly start: string },
): string {
  const comment = (text: string): string[] =>
    wrapped(text.replace(/[\p{Cc}\p{Cs}]/gu, ' '), COMMENT_WIDTH).map((line) => `# ${line}`);
  // Python takes an encoding from the first two lines, so they must hold no text of a server.
  const head = [`# The failure of ${id}:`, '#', ...comment(summary), '#'];
  return [
    ...head,
    ...comment(
      'Run this script in the folder of your server. It starts the servers on free ports, repeats the calls and faults ' +
        "of the grader's run, and checks whether they give the same answers. An argument replaces the start line.",
    ),
    '',
    `START = ${JSON.stringify(start)}`,
    `SERVERS = ${script.servers}`,
    '',
    '',
    'def steps():',
    ...script.steps.map((step) => `    ${step}`),
    '',
    RUNTIME,
  ].join('\n');
}
