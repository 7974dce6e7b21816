import { SLICE_CHARS, type Sliced } from './sliced.js';

const QUOTE = 0x22;
const COMMA = 0x2c;
const OPENING_BRACKET = 0x5b;
const BACKSLASH = 0x5c;
const CLOSING_BRACKET = 0x5d;
const SMALL_U = 0x75;
const OPENING_BRACE = 0x7b;
const CLOSING_BRACE = 0x7d;

const SPACE = /[ \t\n\r]*/y;
const SCALAR = /[^,\]}]*/y;
const QUOTE_OR_ESCAPE = /["\\]/;

/** A search is faster than a loop only over long runs of plain characters, so it begins after this many. */
const CHARS_BEFORE_SEARCH = 128;

/** Limits the recursion on nested long values, which would otherwise overflow the stack. */
const DEPTH_MAX = 256;

/**
 * `JSON.parse` in slices: the same value, or the same error.
 *
 * @param prepare rewrites each part, which is JSON itself, just before it is parsed
 * @throws SyntaxError
 */
export function* parseJson(text: string, prepare = unchanged): Sliced<unknown> {
  if (text.length > SLICE_CHARS) {
    try {
      return yield* new LongJson(text, prepare).read();
    } catch {
      // Only parsing the whole text gives the position of the error.
      yield;
    }
  }
  return JSON.parse(prepare(text)) as unknown;
}

function unchanged(part: string): string {
  return part;
}

/**
 * Splits a text between items, between members and inside strings, and has `JSON.parse` read and check the parts. It
 * throws for a text that is not JSON, and for one that is nested too deeply.
 */
export class LongJson {
  private at = 0;

  constructor(
    protected readonly text: string,
    private readonly prepare = unchanged,
  ) {}

  *read(): Sliced<unknown> {
    const value = yield* this.value(0);
    if (this.take() !== undefined) throw new SyntaxError('something follows the value');
    return value;
  }

  protected parse(part: string): unknown {
    return JSON.parse(this.prepare(part));
  }

  private *value(depth: number): Sliced<unknown> {
    if (depth > DEPTH_MAX) throw new RangeError('nested too deeply');
    const first = this.take();
    if (first === '"') return yield* this.string();
    if (first === '[') return yield* this.list(depth + 1);
    if (first === '{') return yield* this.object(depth + 1);
    this.at -= 1;
    return JSON.parse(this.prepare(this.skip(SCALAR))) as unknown;
  }

  /** After the opening quote. */
  private *string(): Sliced<string> {
    const parts: string[] = [];
    for (;;) {
      const from = this.at;
      this.at = this.endOfCharacters(from, Math.min(from + SLICE_CHARS, this.text.length));
      parts.push(this.parse(`"${this.text.slice(from, this.at)}"`) as string);
      if (this.text.charCodeAt(this.at) === QUOTE) break;
      if (this.at >= this.text.length) throw new SyntaxError('a string has no end');
      yield;
    }
    this.at += 1;
    return parts.join('');
  }

  private *list(depth: number): Sliced<unknown[]> {
    const items: unknown[] = [];
    for (let isFirst = true; this.hasMore(']', isFirst); isFirst = false) {
      const run = this.run();
      if (run === undefined) items.push(yield* this.value(depth));
      else for (const item of this.parse(`[${run}]`) as unknown[]) items.push(item);
      yield;
    }
    return items;
  }

  private *object(depth: number): Sliced<object> {
    const object: Record<string, unknown> = {};
    for (let isFirst = true; this.hasMore('}', isFirst); isFirst = false) {
      const run = this.run();
      const members =
        run === undefined ? [yield* this.member(depth)] : Object.entries(this.parse(`{${run}}`) as object);
      for (const [name, value] of members) define(object, name, value);
      yield;
    }
    return object;
  }

  private *member(depth: number): Sliced<[string, unknown]> {
    if (this.take() !== '"') throw new SyntaxError('a member has no name');
    const name = yield* this.string();
    if (this.take() !== ':') throw new SyntaxError('a member has no value');
    return [name, yield* this.value(depth)];
  }

  /** Moves to the next item or member, or past the end of their list or object. */
  private hasMore(closing: ']' | '}', isFirst: boolean): boolean {
    const next = this.take();
    if (next === closing) return false;
    if (isFirst) this.at -= 1;
    else if (next !== ',') throw new SyntaxError('a comma is missing');
    this.skip(SPACE);
    return true;
  }

  /** Takes as many whole items or members as fit in a slice; undefined when the first does not. */
  private run(): string | undefined {
    const { text, at: from } = this;
    const limit = Math.min(from + SLICE_CHARS, text.length);
    let end = from;
    for (let at = from, depth = 0; at < limit && depth >= 0; at += 1) {
      const code = text.charCodeAt(at);
      if (code === QUOTE) at = this.endOfCharacters(at + 1, limit);
      else if (code === OPENING_BRACKET || code === OPENING_BRACE) depth += 1;
      else if (code === CLOSING_BRACKET || code === CLOSING_BRACE) depth -= 1;
      if (depth < 0 || (depth === 0 && code === COMMA)) end = at;
    }
    this.at = end;
    return end === from ? undefined : text.slice(from, end);
  }

  /**
   * Inside a string: the index of its closing quote, or else the first index from `limit` on that is outside an escape.
   */
  protected endOfCharacters(from: number, limit: number): number {
    const { text } = this;
    let at = from;
    let plainFrom = from;
    while (at < limit) {
      const code = text.charCodeAt(at);
      if (code === QUOTE) break;
      if (code === BACKSLASH) plainFrom = at += text.charCodeAt(at + 1) === SMALL_U ? 6 : 2;
      else if (at - plainFrom < CHARS_BEFORE_SEARCH) at += 1;
      else {
        const found = text.slice(at, limit).search(QUOTE_OR_ESCAPE);
        at = found < 0 ? limit : at + found;
      }
    }
    return at;
  }

  /** The next character that is not white space; undefined at the end. */
  private take(): string | undefined {
    this.skip(SPACE);
    this.at += 1;
    return this.text[this.at - 1];
  }

  private skip(sticky: RegExp): string {
    sticky.lastIndex = this.at;
    const skipped = sticky.exec(this.text)?.[0] ?? '';
    this.at += skipped.length;
    return skipped;
  }
}

/** An assignment to `__proto__` would not create a member. */
function define(object: Record<string, unknown>, name: string, value: unknown): void {
  if (name !== '__proto__') object[name] = value;
  else Object.defineProperty(object, name, { value, enumerable: true, writable: true, configurable: true });
}
