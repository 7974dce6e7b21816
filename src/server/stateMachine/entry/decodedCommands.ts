import { peekHead } from '../../../util/bytes/attachments.js';
import { completed, type Sliced } from '../../../util/slices/sliced.js';
import { bodyOf } from './author.js';
import {
  decodeCommand,
  type DecodedCommand,
  decodeLongWithPrint,
  decodeWithPrint,
  fingerprintLike,
  isSlowToDecode,
} from './forms.js';
import { definitionOf, type Command } from '../commandTable.js';
import { isChecksumPrint } from './fingerprint.js';
import type { Sessions } from '../sessions.js';
import { measure } from '../../../protocol/sizes.js';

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
  /** Keyed by {@link bodyOf} the text, because a command may be decoded before it gets its author. Oldest first. */
  private readonly kept = new Map<string, DecodedCommand & { readonly keptUntil: number }>();
  private keptChars = 0;
  /** The most recently applied long command. It stays cached, because a retry may have put it into the log twice. */
  private lastUsed: string | undefined;
  /** The result of {@link fingerprintAhead}, until its entry is applied. */
  private plainPrint: { readonly body: string; readonly print: number } | undefined;

  /** @param lastApplied the index of the last entry that is applied */
  *decodeAhead(text: string, lastApplied: number, parsed?: Command): Sliced<void> {
    if (!isSlowToDecode(text)) return;
    const body = bodyOf(text);
    const decoded = this.kept.get(body) ?? (yield* decodeInSlices(text, parsed));
    this.forget(body);
    this.kept.set(body, { ...decoded, keptUntil: lastApplied + KEPT_ENTRIES });
    this.keptChars += body.length;
    for (const oldest of this.kept.keys())
      if (this.keptChars > KEPT_CHARS_MAX && this.kept.size > 1) this.forget(oldest);
  }

  /** For a command with attachments whose request id was used in another form, whose fingerprint is slow to compute. */
  *fingerprintAhead(text: string, sessions: Pick<Sessions, 'findPrint'>): Sliced<void> {
    const request = decodeCommand(peekHead(text))?.request;
    const known = request && sessions.findPrint(request);
    if (known === undefined || isChecksumPrint(known)) return;
    const command = decodeCommand(text);
    if (command !== undefined)
      this.plainPrint = { body: bodyOf(text), print: yield* fingerprintLike(known, command) };
  }

  /** As `fingerprintLike`, for the entry that is being applied. */
  takePrintLike(known: number, command: Command, text: string): number {
    const { plainPrint } = this;
    this.plainPrint = undefined;
    return plainPrint?.body === bodyOf(text) ? plainPrint.print : completed(fingerprintLike(known, command));
  }

  /** Decodes a command that is not being applied yet. */
  peek(text: string): Command | undefined {
    return (isSlowToDecode(text) ? this.kept.get(bodyOf(text))?.command : undefined) ?? decodeCommand(text);
  }

  /** Decodes the command of the entry at this index, which is being applied. */
  take(text: string, index: number): DecodedCommand {
    const known = this.kept.size === 0 ? undefined : this.takeKept(text, index);
    return known ?? decodeWithPrint(text);
  }

  private takeKept(text: string, index: number): DecodedCommand | undefined {
    const body = isSlowToDecode(text) ? bodyOf(text) : '';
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

function* decodeInSlices(text: string, parsed: Command | undefined): Sliced<DecodedCommand> {
  const decoded = yield* decodeLongWithPrint(text, parsed);
  const { command } = decoded;
  if (command !== undefined) yield* measure(definitionOf(command).longValue?.(command) ?? null);
  return decoded;
}
