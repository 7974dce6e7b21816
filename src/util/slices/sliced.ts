/**
 * A potentially long computation, written as a generator that yields after each time slice and returns its result.
 * Short work never yields. The caller decides what runs between slices, so the work needs neither a clock nor a
 * promise.
 */
export type Sliced<Result> = Generator<undefined, Result, undefined>;

/** The length of the text that one slice handles, in UTF-16 units: about a millisecond of work. */
export const SLICE_CHARS = 64 * 1024;

/** Runs the work to completion synchronously. */
export function completed<Result>(work: Sliced<Result>): Result {
  for (;;) {
    const slice = work.next();
    if (slice.done === true) return slice.value;
  }
}

/** Calls `check` before each slice of the work. The check ends the work by throwing. */
export function* checkingEachSlice<Result>(work: Sliced<Result>, check: () => void): Sliced<Result> {
  for (;;) {
    check();
    const slice = work.next();
    if (slice.done === true) return slice.value;
    yield;
  }
}

/** A text in parts of about {@link SLICE_CHARS}. No character is cut in two, so each part can be encoded separately. */
export function* partsOfText(text: string): Generator<string, void, undefined> {
  for (let from = 0; from < text.length;) {
    const last = from + SLICE_CHARS - 1;
    const to = last + ((text.codePointAt(last) ?? 0) > 0xffff ? 2 : 1);
    yield text.slice(from, to);
    from = to;
  }
}
