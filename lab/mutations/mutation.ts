/** One replacement in a source file; `find` must occur there exactly once. White space is ignored. */
export interface Edit {
  readonly file: string;
  readonly find: string;
  readonly replace: string;
}

/** The tests that must fail when a mutation is applied. */
export interface Killer {
  /** A file of `npm test`. */
  readonly file: string;
  /** A part of the title of a test or of its `describe`, for a file that is slow as a whole. */
  readonly grep?: string;
}

/** An injected bug: a short description, where it was seen, the tests that detect it, and the edits that introduce it. */
export interface Mutation {
  readonly id: string;
  readonly title: string;
  readonly source: string;
  readonly killer: Killer;
  readonly edits: readonly Edit[];
}

/** Thrown when a mutation no longer matches the source. It must be updated, or the run would prove nothing. */
export class OutdatedMutation extends Error {
  override readonly name = 'OutdatedMutation';
}

/**
 * The files that a mutation changes, with their new text. Edits of one file build on each other.
 *
 * @param read gives the text of a source file by its path from the root
 * @throws OutdatedMutation when an edit does not apply exactly once
 */
export function mutate({ id, edits }: Mutation, read: (file: string) => string): Map<string, string> {
  const changed = new Map<string, string>();
  for (const { file, find, replace } of edits) {
    const text = changed.get(file) ?? read(file);
    const parts = text.includes(find) ? text.split(find) : text.split(patternOf(find));
    const [before, after] = parts;
    if (before === undefined || after === undefined || parts.length !== 2 || find === replace) {
      const times = parts.length - 1;
      throw new OutdatedMutation(
        `mutation ${id} no longer applies: in ${file} its text occurs ${times} times, not once:\n${find}`,
      );
    }
    changed.set(file, before + replace + after);
  }
  return changed;
}

/** Matches the text however the formatter has wrapped it, which may also add or remove a trailing comma. */
function patternOf(find: string): RegExp {
  const tokens = find.replaceAll(/,(?=\s*[)\]}])/g, '').match(/\w+|\S/g) ?? [];
  const escaped = tokens.map((token) => token.replace(/\W/, '\\$&').replace(/^\\[)\]}]/, ',?\\s*$&'));
  return new RegExp(escaped.join('\\s*'));
}
