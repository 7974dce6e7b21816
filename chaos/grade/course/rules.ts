import { isDeepStrictEqual } from 'node:util';
import { defaultRubric, type Rubric } from '../rubric.js';

/** The content of `course.json`: what a folder of results was graded with. */
interface CourseRules {
  readonly command: string;
  /** Releases up to 0.8 wrote no `capMode`. */
  readonly rubric: Pick<Rubric, 'points' | 'weights' | 'caps'> & Partial<Pick<Rubric, 'capMode'>>;
}

/**
 * Whether the user has chosen the same flags and rubric as before. The wording of the assertions, their number and the
 * default rubric belong to a release, and are not compared.
 *
 * @param rubric the rubric from the user's file, if there is one
 */
export function areSameRules(knownText: string, command: string, rubric: Rubric | undefined): boolean {
  try {
    const known = JSON.parse(knownText) as CourseRules;
    return (
      flagsIn(known.command) === flagsIn(command) &&
      (rubric === undefined || isSameRubric(known.rubric, rubric))
    );
  } catch {
    // A damaged file proves nothing about the results.
    return false;
  }
}

/** The same grader has several names, such as `surfstore grade` and `./run-tester.sh`. */
function flagsIn(command: string): string {
  return command.slice(command.search(/ '?--/));
}

function isSameRubric(
  { capMode = 'limit', points, weights, caps }: CourseRules['rubric'],
  rubric: Rubric,
): boolean {
  const defaults = defaultRubric(rubric.assignment).weights;
  // An assertion or a part that the stored results lack has counted nothing in them.
  const knownCaps = rubric.caps.map((cap) =>
    'ifFails' in cap ? { ...cap, ifFails: cap.ifFails.filter((id) => id in weights) } : cap,
  );
  return (
    isDeepStrictEqual([capMode, caps], [rubric.capMode, knownCaps]) &&
    Object.entries(rubric.points).every(([part, worth]) => worth === (points[part] ?? 0)) &&
    Object.entries(rubric.weights).every(([id, weight]) =>
      id in weights ? weight === weights[id] : weight === 0 || weight === defaults[id],
    )
  );
}
