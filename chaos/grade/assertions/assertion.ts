/** A required behaviour of a server, and the points that it is worth. */
export interface Assertion {
  readonly id: string;
  /** The part of the assignment's rubric that it belongs to. */
  readonly part: string;
  /** As a sentence about the servers. */
  readonly title: string;
  /** Its share of its part's points, relative to the other weights. */
  readonly weight: number;
  /** The words of the assignment that it comes from. */
  readonly source: string;
}

/** A part of an assignment's rubric. */
export interface RubricPart {
  readonly id: string;
  readonly title: string;
  readonly points: number;
}

/**
 * A limit on a part, in points (`atMost`) or as a `share` of its points. With `unless`, it applies until that assertion
 * passes. With `ifFails`, it applies only if one of those assertions saw a wrong answer.
 */
export type Cap = { readonly part: string } & (
  { readonly unless: string } | { readonly ifFails: readonly string[] }
) &
  ({ readonly atMost: number } | { readonly share: number });

/** The levels of consistency that an assignment may ask for. */
export const consistencyLevels = ['linearizable', 'eventual'] as const;
export type Consistency = (typeof consistencyLevels)[number];

export const assignmentNames = ['surfstore', 'keys', 'messages'] as const;
export type AssignmentName = (typeof assignmentNames)[number];

/** An assignment that servers were written for. */
export interface Assignment {
  readonly name: AssignmentName;
  readonly parts: readonly RubricPart[];
  /** All of them, in the order in which they are shown. */
  readonly assertions: readonly Assertion[];
  readonly caps: readonly Cap[];
  /** The level that its text asks for. */
  readonly consistency: Consistency;
}

/** The assertions of one part, each without the name of the part. */
export function assertionsOf(
  part: string,
  rows: readonly (readonly [id: string, weight: number, title: string, source: string])[],
): Assertion[] {
  return rows.map(([id, weight, title, source]) => ({ id, part, title, weight, source }));
}
