// Parses YAML within limits, which the package `yaml` does not have. Its `parseDocument` collects all errors and open
// brackets, so a few MiB of them take gigabytes.
import {
  Composer,
  type CST,
  isScalar,
  Lexer,
  LineCounter,
  type ParsedNode,
  Parser,
  type ErrorCode,
} from 'yaml';
import { LineError, type RequireHeap } from './setting.js';

/** The package composes a document by recursion. */
export const DEPTH_MAX = 100;
export const TOO_DEEP = `the file is nested more than ${DEPTH_MAX} levels deep`;
export const JSON_COMMENT =
  'YAML has no comments with // or /*; read JSON with --format json, begin a comment with #, or put the name in quotes';
/** A blank that is not ASCII, at a place where a blank would be part of the syntax. */
const FOREIGN_BLANK = /(?<=^|[:\n]|(?:^|\s)-)(?! )[\p{Zs}\u200b\ufeff]|(?! )[\p{Zs}\u200b\ufeff](?=#|$)/u;
export const UNKNOWN_TAG =
  'this value has an unknown tag; if the word that begins with ! is text, put the value in quotes';
/** The stack of the parser also holds the document and a scalar. */
const STACK_MAX = DEPTH_MAX + 2;
/** Names, values and punctuation. A key on a line of its own has about six. */
const TOKENS_MAX = 4_000_000;
const TOKENS_PER_HEAP_CHECK = 10_000;
/** Upper bounds for the heap that composing takes. Quoted text is joined one character at a time. */
const BYTES_PER_TOKEN = 150;
const BYTES_PER_QUOTED_CHAR = 32;

const OPTIONS = {
  // Every scalar is text.
  schema: 'failsafe',
  resolveKnownTags: false,
  merge: false,
  // The package compares each name with all earlier ones.
  uniqueKeys: false,
} as const;

type ErrorSource = number | readonly [number, ...number[]] | { readonly offset: number };

interface YamlDocument {
  /** Undefined if the text has no content. */
  readonly root: ParsedNode | undefined;
  readonly lineOf: (node: Pick<ParsedNode, 'range'>) => number;
}

/** The only document that has any content. Its tags and aliases are not checked yet. @throws LineError */
export function parseYaml(text: string, requireHeap: RequireHeap): YamlDocument {
  const lines = new LineCounter();
  const lineAt = (offset: number): number => lines.linePos(offset).line;
  let first: LineError | undefined;
  // The composer would collect millions of errors. It catches this one at each level, and reports another.
  const onError = (source: ErrorSource, code: ErrorCode, message: string, isWarning = false): void => {
    if (isWarning) return;
    const at = typeof source === 'number' ? source : 'offset' in source ? source.offset : source[0];
    throw (first ??= new LineError(
      lineAt(at),
      explain(code, message, text.slice(at, text.indexOf('\n', at) >>> 0)),
    ));
  };
  const composer: Composer = Object.assign(new Composer(OPTIONS), { onError } as object);
  let root: ParsedNode | undefined;
  for (const { contents, range } of composer.compose(readTokens(text, lines, requireHeap))) {
    if (contents === null || (isScalar(contents) && contents.source === '')) continue;
    if (root !== undefined)
      throw new LineError(
        lineAt(range[0]),
        'a second YAML document begins here; put each document into a file of its own',
      );
    root = contents;
  }
  return { root, lineOf: ({ range }) => lineAt(range[0]) };
}

/** Names the first character that looks like a blank of the syntax, but is text. */
export function explainForeignBlank(text: string): string | undefined {
  const code = FOREIGN_BLANK.exec(text)?.[0].charCodeAt(0);
  if (code === undefined) return undefined;
  const name = `U+${code.toString(16).toUpperCase().padStart(4, '0')}`;
  return `${code === 0xa0 ? `a no-break space (${name})` : `the character ${name}`} is no blank in YAML; replace it by an ordinary space, or put the text in quotes`;
}

/** The messages of the package may quote the text. @param rest the line from the error on */
function explain(code: ErrorCode, message: string, rest: string): string {
  const blank = explainForeignBlank(rest);
  if (blank !== undefined) return blank;
  if (code === 'BAD_SCALAR_START') return 'a value that begins with this character needs quotes';
  if (code === 'TAG_RESOLVE_FAILED') return UNKNOWN_TAG;
  if (code === 'BAD_DQ_ESCAPE')
    return 'this escape is not valid; write \\\\ for a backslash, or use single quotes';
  if (message.startsWith('Missing closing'))
    return 'a quoted value before this point does not end; close it, and indent its further lines more than its name';
  return `this is not valid YAML: ${message.replace(/: .*/s, '')}`;
}

function readTokens(text: string, lines: LineCounter, requireHeap: RequireHeap): CST.Token[] {
  const parser = new Parser(lines.addNewLine);
  const refusal = (reason: string): LineError => new LineError(lines.linePos(parser.offset).line, reason);
  const tokens: CST.Token[] = [];
  const keep = (token: CST.Token): void => {
    if (token.type === 'error')
      throw new LineError(lines.linePos(token.offset).line, explain('UNEXPECTED_TOKEN', token.message, ''));
    tokens.push(token);
  };
  let count = 0;
  let bytes = 0;
  lines.addNewLine(0);
  try {
    for (const lexeme of new Lexer().lex(text)) {
      for (const token of parser.next(lexeme)) keep(token);
      if (parser.stack.length > STACK_MAX) throw refusal(TOO_DEEP);
      if ((count += 1) > TOKENS_MAX) throw refusal(`the file has more than ${TOKENS_MAX} tokens; split it`);
      bytes += BYTES_PER_TOKEN + (lexeme.startsWith('"') ? BYTES_PER_QUOTED_CHAR * lexeme.length : 0);
      if (count % TOKENS_PER_HEAP_CHECK === 0) requireHeap(bytes);
    }
  } catch (error) {
    // The lexer reads a series of anchors or tags by recursion.
    throw error instanceof RangeError ? refusal(TOO_DEEP) : error;
  }
  requireHeap(bytes);
  for (const token of parser.end()) keep(token);
  return tokens;
}
