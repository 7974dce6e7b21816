import { partsOfText, type Sliced } from './sliced.js';
import { isShort, membersOf, runsOf } from './values.js';

type Pieces = Generator<string, void, undefined>;

/** `JSON.stringify` in slices, for a value that contains only JSON types. */
export function* writeJson(value: unknown): Sliced<string> {
  if (isShort(value)) return JSON.stringify(value);
  // Concatenation copies nothing: the string is flattened once, when it is first read.
  let text = '';
  for (const piece of longPieces(value)) {
    text += piece;
    yield;
  }
  return text;
}

/** The text of {@link writeJson} in pieces, produced lazily, each ending with a whole character. */
export function* jsonPieces(value: unknown): Pieces {
  if (isShort(value)) yield JSON.stringify(value);
  else yield* longPieces(value);
}

/** For a value that is known to be long, because measuring it again would cost as much as writing a slice of it. */
function longPieces(value: unknown): Pieces {
  if (typeof value === 'string') return textPieces(value);
  if (writesOwnPieces(value)) return value.jsonPieces();
  return Array.isArray(value) ? listPieces(value) : objectPieces(value as Readonly<Record<string, unknown>>);
}

/** Whether the value is an object with its own `toJSON`, such as a `BinaryValue`. Parsed JSON holds no functions. */
export function writesOwnPieces(value: unknown): value is { jsonPieces(): Pieces } {
  return typeof (value as { readonly jsonPieces?: unknown } | null)?.jsonPieces === 'function';
}

function* textPieces(text: string): Pieces {
  yield '"';
  for (const part of partsOfText(text)) yield JSON.stringify(part).slice(1, -1);
  yield '"';
}

function* listPieces(items: readonly unknown[]): Pieces {
  let before = '[';
  for (const run of runsOf(items)) {
    if ('short' in run) yield before + JSON.stringify(run.short).slice(1, -1);
    else {
      yield before;
      yield* longPieces(run.long);
    }
    before = ',';
  }
  yield ']';
}

function* objectPieces(object: Readonly<Record<string, unknown>>): Pieces {
  let before = '{';
  for (const run of runsOf(membersOf(object))) {
    if ('short' in run)
      yield (
        before +
        run.short.map(([name, member]) => `${JSON.stringify(name)}:${JSON.stringify(member)}`).join(',')
      );
    else {
      const [name, member] = run.long;
      yield `${before}${JSON.stringify(name)}:`;
      yield* jsonPieces(member);
    }
    before = ',';
  }
  yield '}';
}
