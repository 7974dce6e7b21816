import { through } from '../../src/protocol/pageLinks.js';

/** @throws Error if the text was not produced by `pack` */
export async function unpack(text: string): Promise<unknown> {
  try {
    const bytes = await through(new DecompressionStream('deflate-raw'), fromBase64Url(text));
    return JSON.parse(new TextDecoder().decode(bytes));
  } catch {
    throw new Error('this link is damaged: a part of it may be missing');
  }
}

function fromBase64Url(text: string): Uint8Array {
  return Uint8Array.from(atob(text.replaceAll('-', '+').replaceAll('_', '/')), (character) =>
    character.charCodeAt(0),
  );
}
