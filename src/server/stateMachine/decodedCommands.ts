import { completed, partsOfText, SLICE_CHARS, type Sliced } from '../../util/slices/sliced.js';
import { jsonPieces } from '../../util/slices/writeJson.js';
import { OPENING_CHARS_MAX, withoutOpening, type RequestId } from '../../protocol/command.js';
import { bodyOf, withoutAuthor } from './authorText.js';
import { definitionOf, type Command } from './commandTable.js';
import { decodeCommand, decodeLongCommand } from './commandText.js';
import { isPacked } from './packedCommands.js';
import { measure } from './sizes.js';

/** Everything that applying a command needs from its text. */
interface DecodedCommand {
  /** Undefined for a text that is not a command. */
  readonly command: Command | undefined;
  /** The fingerprint of a command with a request id. */
  readonly print: number;
}

/** Capacity of the cache in UTF-16 code units: as much as may be uncommitted by default. */
const KEPT_CHARS_MAX = 64 * 1024 * 1024;
/** A cached command that is not applied within this many entries was rejected, or lost in a leader change. */
const KEPT_ENTRIES = 20_000;

/**
 * Decodes long commands in slices before they enter the log, and caches them until they are applied, because a driver
 * step cannot yield. This is only an optimization: an uncached command is decoded when it is applied, with the same
 * result.
 */
export class DecodedCommands {
  /** Keyed by {@link bodyOf} the text, because a leader may remove the author. Oldest first. */
  private readonly kept = new Map<string, DecodedCommand & { readonly keptUntil: number }>();
  private keptChars = 0;
  /** The most recently applied long command. It stays cached, because a retry may have put it into the log twice. */
  private lastUsed: string | undefined;

  /** @param lastApplied the index of the last entry that is applied */
  *decodeAhead(text: string, lastApplied: number): Sliced<void> {
    if (text.length <= SLICE_CHARS) return;
    const body = bodyOf(text);
    const decoded = this.kept.get(body) ?? (yield* decodeInSlices(text));
    this.forget(body);
    this.kept.set(body, { ...decoded, keptUntil: lastApplied + KEPT_ENTRIES });
    this.keptChars += body.length;
    for (const oldest of this.kept.keys())
      if (this.keptChars > KEPT_CHARS_MAX && this.kept.size > 1) this.forget(oldest);
  }

  /** Decodes a command that is not being applied yet. */
  peek(text: string): Command | undefined {
    return (
      (text.length > SLICE_CHARS ? this.kept.get(bodyOf(text))?.command : undefined) ?? decodeCommand(text)
    );
  }

  /** Decodes the command of the entry at this index, which is being applied. */
  take(text: string, index: number): DecodedCommand {
    const known = this.kept.size === 0 ? undefined : this.takeKept(text, index);
    if (known !== undefined) return known;
    const plain = withoutAuthor(text);
    const command = decodeCommand(plain);
    if (command?.request === undefined) return { command, print: 0 };
    if (isPacked(plain)) return { command, print: completed(fingerprintAsPlain(command, command.request)) };
    return { command, print: fingerprint(comparable(plain, command.request)) };
  }

  private takeKept(text: string, index: number): DecodedCommand | undefined {
    const body = text.length > SLICE_CHARS ? bodyOf(text) : '';
    const known = this.kept.get(body);
    if (known !== undefined) {
      if (this.lastUsed !== undefined && this.lastUsed !== body) this.forget(this.lastUsed);
      this.lastUsed = body;
    }
    for (const [oldest, { keptUntil }] of this.kept) {
      if (keptUntil >= index) break;
      this.forget(oldest);
    }
    return known;
  }

  private forget(body: string): void {
    if (this.kept.delete(body)) this.keptChars -= body.length;
    if (this.lastUsed === body) this.lastUsed = undefined;
  }
}

function* decodeInSlices(text: string): Sliced<DecodedCommand> {
  const command = yield* decodeLongCommand(text);
  if (command !== undefined) yield* measure(definitionOf(command).longValue?.(command) ?? null);
  if (command?.request === undefined) return { command, print: 0 };
  if (isPacked(text)) return { command, print: yield* fingerprintAsPlain(command, command.request) };
  const body = bodyOf(text);
  const ending = `${body.slice(-OPENING_CHARS_MAX)}}`;
  let print = OFFSET_BASIS;
  for (const part of partsOfText(body.slice(0, -OPENING_CHARS_MAX))) {
    print = fingerprint(part, print);
    yield;
  }
  return {
    command,
    print: fingerprint(comparable(ending, command.request), print),
  };
}

/** A packed command has the fingerprint of its plain text, because the level may rise between two attempts. */
function* fingerprintAsPlain(command: Command, { clientId, sequence }: RequestId): Sliced<number> {
  let print = OFFSET_BASIS;
  for (const piece of jsonPieces({ ...command, request: { clientId, sequence } })) {
    print = fingerprint(piece, print);
    yield;
  }
  return print;
}

/** The normalized text by which a retry is recognized, whichever version wrote the first attempt to the log. */
function comparable(text: string, request: RequestId): string {
  return request.opens === undefined ? text : withoutOpening(text);
}

const OFFSET_BASIS = 0x811c9dc5;
const PRIME = 0x01000193;

/**
 * A 32-bit non-cryptographic hash (FNV-1a over UTF-16 code units).
 * @param before the fingerprint of the preceding part of the text
 */
export function fingerprint(text: string, before = OFFSET_BASIS): number {
  let hash = before | 0;
  for (let at = 0; at < text.length; at += 1) hash = Math.imul(hash ^ text.charCodeAt(at), PRIME);
  return hash >>> 0;
}
