// From feature level 5 on, any command may be in the log as `{"type":"kvPut","packed":"..."}`, with the packed JSON of
// the whole command. The type stays readable, for the limits that look only at the beginning of a command.
import { packJson, unpackJson } from '../../util/slices/packedJson.js';
import type { Sliced } from '../../util/slices/sliced.js';
import { bodyOf } from './authorText.js';

const HEAD = /^\{"type":"\w+","packed":"/;

export function isPacked(text: string): boolean {
  return HEAD.test(text);
}

export function* packCommand(command: { readonly type: string }): Sliced<string> {
  return `{"type":"${command.type}","packed":"${yield* packJson(command)}"}`;
}

/** The members of a packed command, which are not validated yet. @throws SyntaxError */
export function unpackCommand(text: string): Sliced<unknown> {
  return unpackJson(bodyOf(text).slice(HEAD.exec(text)?.[0].length, -1));
}
