import { parse, stringify } from 'yaml';
import { shown } from '../../src/config/savedText.js';
import { UsageError } from '../flags.js';
import type { Assignment, Cap } from './assertions/assertion.js';
import { readInputFile } from './inputFile.js';

/** The points and weights. An instructor's file may change any of them; the rest stays as in the assignment. */
export interface Rubric {
  readonly assignment: Assignment;
  /** Points of each part. */
  readonly points: Readonly<Record<string, number>>;
  /** By assertion: its share of the points of its part. With 0 it is only a remark. */
  readonly weights: Readonly<Record<string, number>>;
  readonly caps: readonly Cap[];
  /** `limit`: a cap cuts off its part. `scale`: it shrinks the points of its part by the ratio of the cap to the part. */
  readonly capMode: 'limit' | 'scale';
  /** The assertions that Gradescope hides until the due date. A file may also name whole parts. */
  readonly afterDueDate: readonly string[];
}

const VERSION = 2;

export function defaultRubric(assignment: Assignment): Rubric {
  const { parts, assertions, caps } = assignment;
  return {
    assignment,
    points: Object.fromEntries(parts.map(({ id, points }) => [id, points])),
    weights: Object.fromEntries(assertions.map(({ id, weight }) => [id, weight])),
    caps,
    capMode: 'limit',
    afterDueDate: [],
  };
}

/**
 * Reads an instructor's rubric.
 *
 * @throws UsageError that names the place in the file
 */
export function readRubric(file: string, assignment: Assignment): Rubric {
  return parseRubric(readInputFile(file, 'the rubric'), file, assignment);
}

/** @throws UsageError */
export function parseRubric(text: string, file: string, assignment: Assignment): Rubric {
  let value: unknown;
  try {
    value = parse(text) as unknown;
  } catch (error) {
    throw new UsageError(
      `${file}: ${error instanceof Error ? (error.message.split('\n')[0] ?? '') : String(error)}`,
    );
  }
  const fail = (why: string): never => {
    throw new UsageError(`${file}: ${why}`);
  };
  const top = structOf(value ?? {}, 'the rubric', fail);
  for (const name of Object.keys(top))
    if (!['version', 'points', 'weights', 'caps', 'capMode', 'afterDueDate'].includes(name))
      fail(
        `there is no ${shown(name)} in a rubric: it has version, points, weights, caps, capMode and afterDueDate`,
      );
  const { version = 1, capMode = 'limit' } = top;
  // A file without a version was written for other defaults, and would silently give other scores.
  if (version === 1)
    fail(
      'a rubric needs the line "version: 2"; add it, and check the default weights and caps with --print-rubric',
    );
  if (version !== VERSION) fail(`version must be ${VERSION}, not ${valueText(version)}`);
  if (capMode !== 'limit' && capMode !== 'scale')
    return fail(`capMode must be limit or scale, not ${valueText(capMode)}`);
  const usual = defaultRubric(assignment);
  const points = numbersOf(top['points'] ?? {}, 'points', Object.keys(usual.points), fail);
  const weights = numbersOf(top['weights'] ?? {}, 'weights', Object.keys(usual.weights), fail);
  return {
    assignment,
    points: { ...usual.points, ...points },
    weights: { ...usual.weights, ...weights },
    caps: top['caps'] === undefined ? usual.caps : capsOf(top['caps'], assignment, fail),
    capMode,
    afterDueDate: [top['afterDueDate'] ?? []].flat().flatMap((name) => idsNamedBy(name, assignment, fail)),
  };
}

function idsNamedBy(name: unknown, { assertions }: Assignment, fail: Fail): string[] {
  const ids = assertions.filter(({ id, part }) => id === name || part === name).map(({ id }) => id);
  return ids.length > 0 ? ids : fail(`afterDueDate must list assertions or parts, not ${valueText(name)}`);
}

/** A warning for each default cap that the rubric's own list of caps leaves out. */
export function omittedCapsText({ assignment, caps }: Rubric): string {
  const warningOf = (usual: Cap): string => {
    const kept = caps.filter(({ part }) => part === usual.part).flatMap(assertionIdsOf);
    const omitted = assertionIdsOf(usual).filter((id) => !kept.includes(id));
    if (omitted.length === 0) return '';
    return (
      `Warning: the rubric's caps replace the default caps, so ${usual.part} is not capped when ${omitted.join(' or ')} fails. ` +
      `To keep that cap, add to caps: ${stringify(usual, { collectionStyle: 'flow', lineWidth: 0 })}`
    );
  };
  return assignment.caps.map(warningOf).join('');
}

function assertionIdsOf(cap: Cap): readonly string[] {
  return 'unless' in cap ? [cap.unless] : cap.ifFails;
}

/** The rubric as a file that an instructor can start from. */
export function rubricText({ points, weights, caps, capMode, afterDueDate }: Rubric): string {
  const head =
    '# What each assertion is worth: its weight, relative to the other weights of its part.\n' +
    '# A weight of 0 makes it a remark. Omitted values keep their defaults. docs/reference/grader.md describes each assertion.\n' +
    '# A list of caps replaces all default caps. With capMode: scale, a cap scales its part instead of limiting it.\n' +
    '# afterDueDate lists the assertions or parts that Gradescope hides until the due date.\n';
  return head + stringify({ version: VERSION, points, weights, caps, capMode, afterDueDate });
}

type Fail = (why: string) => never;

function structOf(value: unknown, what: string, fail: Fail): Readonly<Record<string, unknown>> {
  if (typeof value !== 'object' || value === null || Array.isArray(value))
    return fail(`${what} must be a map`);
  return value as Readonly<Record<string, unknown>>;
}

function numbersOf(
  value: unknown,
  what: string,
  names: readonly string[],
  fail: Fail,
): Readonly<Record<string, number>> {
  const struct = structOf(value, what, fail);
  return Object.fromEntries(
    Object.entries(struct).map(([name, number]) => {
      // In braces a comma is a separator: {election: 7,5} has a member named 5.
      if (/^\d+$/.test(name))
        fail(`${what} has a comma before ${name}: write numbers with a point, as in 7.5`);
      if (!names.includes(name)) fail(`${what} has no ${shown(name)}; valid names are ${names.join(', ')}`);
      return [name, numberOf(number, `${what}.${name}`, fail)];
    }),
  );
}

function numberOf(value: unknown, what: string, fail: Fail): number {
  if (typeof value !== 'number' || !Number.isFinite(value) || value < 0)
    return fail(`${what} must be a number of 0 or more, not ${valueText(value)}`);
  return value;
}

function valueText(value: unknown): string {
  if (value === undefined || value === null) return 'an empty value';
  if (typeof value !== 'string') return typeof value === 'number' ? String(value) : JSON.stringify(value);
  return /^\d+,\d+$/.test(value) ? `${shown(value)}: write ${value.replace(',', '.')}` : shown(value);
}

function capsOf(value: unknown, assignment: Assignment, fail: Fail): Cap[] {
  if (!Array.isArray(value)) return fail('caps must be a list');
  return value.map((each: unknown, place) => capOf(each, `caps[${place}]`, assignment, fail));
}

function capOf(value: unknown, what: string, { parts, assertions }: Assignment, fail: Fail): Cap {
  const { unless, ifFails, part, atMost, share } = structOf(value, what, fail);
  if (unless !== undefined && ifFails !== undefined) fail(`${what} cannot have both unless and ifFails`);
  if (atMost !== undefined && share !== undefined) fail(`${what} cannot have both atMost and share`);
  const idOf = (given: unknown, name: string): string =>
    assertions.find(({ id }) => id === given)?.id ??
    fail(`${what}.${name} must be the id of an assertion, not ${valueText(given)}`);
  const condition =
    ifFails === undefined
      ? { unless: idOf(unless, 'unless') }
      : { ifFails: [ifFails].flat().map((id) => idOf(id, 'ifFails')) };
  const known = parts.find(({ id }) => id === part);
  if (known === undefined)
    return fail(`${what}.part must be ${parts.map(({ id }) => id).join(' or ')}, not ${valueText(part)}`);
  if (share === undefined)
    return { ...condition, part: known.id, atMost: numberOf(atMost, `${what}.atMost`, fail) };
  const fraction = numberOf(share, `${what}.share`, fail);
  if (fraction > 1) fail(`${what}.share must be between 0 and 1, not ${fraction}`);
  return { ...condition, part: known.id, share: fraction };
}
