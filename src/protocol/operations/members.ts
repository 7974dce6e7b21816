// The kinds of members that the argument of an operation can have.
import {
  checkBound,
  checkLeaseId,
  checkMoment,
  checkRange,
  checkRevision,
  checkWord,
} from '../argumentChecks.js';
import type { Moment } from '../history.js';
import { InputError } from '../inputError.js';
import { isBinaryKey } from '../keyInput.js';

/** A client sends a `Given`, and the service gets a `Checked`. */
export interface Member<Given = unknown, Checked = Given> {
  /** Its JSON Schema, for the OpenAPI document. */
  readonly schema: object;
  /** @throws InputError */
  readonly check: (given: unknown, name: string) => Checked;
  /** Never set; it only carries the type. */
  readonly given?: Given;
}

type Optional<Given, Checked> = Member<Given, Checked> & { readonly isOptional: true };

export type Members = Readonly<Record<string, Member & { readonly isOptional?: true }>>;

export const text: Member<string> = {
  schema: { type: 'string' },
  check: (given, name) => checkBound(name, given),
};

/** The name of one file or key, which may be binary. */
export const anyName: Member<string> = {
  schema: text.schema,
  check: (given, name) => (isBinaryKey(given) ? given : checkBound(name, given)),
};

export const flag = satisfying<boolean>(
  { type: 'boolean' },
  (given) => typeof given === 'boolean',
  'must be true or false',
);

export const leaseId: Member<string> = { schema: text.schema, check: checkLeaseId };

export const moment: Member<Moment> = {
  schema: {
    description: 'A revision, or a time in ISO 8601 with its zone.',
    oneOf: [{ type: 'integer' }, text.schema],
  },
  check: checkMoment,
};

/** @param problem the message for any other value */
export function revision(problem: string): Member<number> {
  return {
    schema: { type: 'integer', format: 'int64', minimum: 0 },
    check: (given) => checkRevision(given, problem),
  };
}

export function integer(minimum: number, maximum = Number.MAX_SAFE_INTEGER): Member<number> {
  const schema = { type: 'integer', ...(maximum >= 2 ** 31 && { format: 'int64' }), minimum, maximum };
  return { schema, check: (given, name) => checkRange(name, given, minimum, maximum) };
}

export function oneOf<const Word extends string>(words: readonly Word[]): Member<Word> {
  return { schema: { type: 'string', enum: words }, check: (given, name) => checkWord(name, given, words) };
}

/** @param rule follows the member's name in the message for any other value */
export function satisfying<Value>(
  schema: object,
  holds: (given: unknown) => boolean,
  rule: string,
): Member<Value> {
  const check = (given: unknown, name: string): Value => {
    if (!holds(given)) throw new InputError(`${name} ${rule}`);
    return given as Value;
  };
  return { schema, check };
}

/** A list of strings. Its length is checked before its items. */
export function listOf(
  checkItem: (given: unknown) => string,
  maxItems: number,
  noun: string,
): Member<readonly string[]> {
  const isList = (given: unknown): boolean => Array.isArray(given) && given.length <= maxItems;
  const schema = { type: 'array', maxItems, items: text.schema };
  const list = satisfying<readonly unknown[]>(
    schema,
    isList,
    `must be a list of at most ${maxItems} ${noun}`,
  );
  return { schema, check: (given, name) => list.check(given, name).map((item) => checkItem(item)) };
}

/** A member that the service checks, because that takes long or depends on other members. */
export function unchecked<Given>(schema: object): Member<Given, unknown> {
  return { schema, check: (given) => given };
}

/** Null counts as omitted. */
export function optional<Given, Checked>(
  member: Member<Given, Checked>,
): Optional<Given, Checked | undefined>;
export function optional<Given, Checked>(
  member: Member<Given, Checked>,
  byDefault: Checked,
): Optional<Given, Checked>;
export function optional({ schema, check }: Member, byDefault?: unknown): Optional<unknown, unknown> {
  return {
    schema: {
      ...schema,
      ...('type' in schema && !('enum' in schema) && { nullable: true }),
      default: byDefault,
    },
    check: (given, name) => (given === undefined || given === null ? byDefault : check(given, name)),
    isOptional: true,
  };
}

/** Like {@link optional}, for a member whose absence widens the effect of the call, so null is refused. */
export function omissible<Given, Checked>({
  schema,
  check,
}: Member<Given, Checked>): Optional<Given, Checked | undefined> {
  return {
    schema,
    check: (given, name) => (given === undefined ? undefined : check(given, name)),
    isOptional: true,
  };
}

export type CheckedMembers<Declared extends Members> = {
  readonly [Name in keyof Declared]: ReturnType<Declared[Name]['check']>;
};

/** Ignores the members that are not declared. @throws InputError */
export function checkMembers<Declared extends Members>(
  declared: Declared,
  given: Readonly<Record<string, unknown>>,
): CheckedMembers<Declared> {
  const checked: Record<string, unknown> = {};
  for (const name in declared) checked[name] = declared[name]?.check(given[name], name);
  return checked as CheckedMembers<Declared>;
}
