// Shows an XML-RPC message of which only the ends are known. No parser accepts that, so its tags are translated one by one.
import { counted } from '../../../src/util/format.js';

const TOKEN =
  /<(\/?)(array|struct)>|<name>([^<]*)<\/name>|<(int|i4|i8|double|boolean|string|value)>([^<]*)<\/\4>|<(?:\w+:)?(nil)\/>/g;

/** The two ends of a message's body. */
export interface Ends {
  readonly head: string;
  readonly tail: string;
}

/** For example `append(3, [[1, "a"], … 90000 bytes in all …, [3, "z"]], 7)`; undefined if it is not XML-RPC. */
export function cutXmlText(
  { head, tail }: Ends,
  size: number,
): { readonly method: string; readonly text: string } | undefined {
  const method = /<methodName>([^<]*)</.exec(head)?.[1] ?? '';
  if (method === '' && !head.includes('<methodResponse')) return undefined;
  const values = joined([...tokensOf(head), `… ${counted(size, 'byte')} in all …`, ...tokensOf(tail)]);
  return { method, text: method === '' ? values : `${method}(${values})` };
}

function tokensOf(xml: string): string[] {
  return [...xml.matchAll(TOKEN)].map(([, closes, container, name, type, text = '', nil]) => {
    if (container === 'array') return closes === '' ? '[' : ']';
    if (container === 'struct') return closes === '' ? '{' : '}';
    if (name !== undefined) return `${JSON.stringify(name)}: `;
    if (nil !== undefined) return 'None';
    if (type === 'boolean') return text.trim() === '1' ? 'True' : 'False';
    return type === 'string' || type === 'value' ? JSON.stringify(text) : text.trim();
  });
}

function joined(tokens: readonly string[]): string {
  const needsComma = (token: string, before: string | undefined): boolean =>
    before !== undefined && !/^[\]}]$/.test(token) && !/^[[{]$|: $/.test(before);
  return tokens.map((token, place) => (needsComma(token, tokens[place - 1]) ? `, ${token}` : token)).join('');
}
