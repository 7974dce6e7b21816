// JSON with comments and trailing commas, as in appsettings.json.
import { type JSONVisitor, printParseErrorCode, visit } from 'jsonc-parser';
import { LineError } from './setting.js';
import { DEPTH_MAX, JSON_COMMENT, TOO_DEEP } from './yamlDocument.js';

/**
 * The text without its comments, on the same lines. The reader of YAML takes over from here, because a parser of JSON
 * would round the numbers and drop the repeated names.
 *
 * @throws LineError if the text is not JSON
 */
export function stripJsonComments(text: string): string {
  const pieces: string[] = [];
  let from = 0;
  scan(text, {
    onComment: (offset, length) => {
      pieces.push(text.slice(from, offset), text.slice(offset, offset + length).replace(/[^\n]+/g, ' '));
      from = offset + length;
    },
    onError: (code, _offset, _length, line, column) => {
      const what = printParseErrorCode(code)
        .replace(/\B[A-Z]/g, ' $&')
        .toLowerCase();
      throw new LineError(line + 1, `the text is not JSON: ${what} at column ${column + 1}`);
    },
  });
  return pieces.join('') + text.slice(from);
}

/** YAML would read the comments of JSON as parts of names and values. @throws LineError */
export function refuseJsonComments(text: string): void {
  if (!/^\s*(?:\{\s*["/]|\/[/*])/.test(text)) return;
  scan(text, {
    onComment: (offset, _length, line) => {
      // The slashes of an unquoted URL.
      if (text[offset - 1] !== ':') throw new LineError(line + 1, JSON_COMMENT);
    },
  });
}

/** The package parses by recursion. */
function scan(text: string, visitor: JSONVisitor): void {
  let depth = 0;
  const enter = (_offset: number, _length: number, line: number): void => {
    if ((depth += 1) > DEPTH_MAX) throw new LineError(line + 1, TOO_DEEP);
  };
  const leave = (): void => void (depth -= 1);
  const nesting = { onObjectBegin: enter, onArrayBegin: enter, onObjectEnd: leave, onArrayEnd: leave };
  visit(text, { ...visitor, ...nesting }, { allowTrailingComma: true, allowEmptyContent: true });
}
