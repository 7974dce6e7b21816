// The forms that a command has in the log. Each begins with the type, and may end with an author.
//
//   plain      its JSON
//   packed     {"type":"kvPut","packed":"..."}, for a command with many escapes; from feature level 5 on
//   attached   {"type":"kvPut","attached":"..."}, a short head with the long values beside it; from feature level 6 on
import { isRequestId } from '../../../protocol/command.js';
import { OPENING_CHARS_MAX, withoutOpening } from './opening.js';
import { LEVEL_OF } from '../features.js';
import {
  attach,
  type Attachment,
  detach,
  hasAttachments,
  sumAttachments,
  writeTable,
} from '../../../util/bytes/attachments.js';
import { computeChecksum, encodeUtf8 } from '../../../util/bytes/byteStrings.js';
import { packJson, unpackJson } from '../../../util/slices/packedJson.js';
import { parseJson } from '../../../util/slices/parseJson.js';
import { completed, partsOfText, SLICE_CHARS, type Sliced } from '../../../util/slices/sliced.js';
import { isShort } from '../../../util/slices/values.js';
import { jsonPieces } from '../../../util/slices/writeJson.js';
import { bodyOf, withoutAuthor } from './author.js';
import { type Command, commandTable, definitionOf } from '../commandTable.js';
import { FIRST_CHECKSUM_PRINT, fingerprint, fingerprintInSlices, isChecksumPrint } from './fingerprint.js';
import { fromAttachment, isLongValue, toAttachment, type ValueHolder } from '../longValues.js';

const PACKED = /^\{"type":"\w+","packed":"/;

/** Everything that applying a command needs from its text. */
export interface DecodedCommand {
  /** Undefined for a text that is not a command. */
  readonly command: Command | undefined;
  /** The fingerprint of a command with a request id. */
  readonly print: number;
}

const NO_COMMAND: DecodedCommand = { command: undefined, print: 0 };

export function isPacked(text: string): boolean {
  return PACKED.test(text);
}

/** The feature level that the form of this text needs. */
export function levelOfForm(text: string): number {
  if (hasAttachments(text)) return LEVEL_OF.attachments;
  return isPacked(text) ? LEVEL_OF.packing : 0;
}

/** Whether decoding the text in one step would delay heartbeats. Attachments are only copied. */
export function isSlowToDecode(text: string): boolean {
  return text.length > SLICE_CHARS && !hasAttachments(text);
}

export function* packCommand(command: { readonly type: string }): Sliced<string> {
  return `{"type":"${command.type}","packed":"${yield* packJson(command)}"}`;
}

/** The attached form; undefined for a command that has no long value, or that is long without its long values. */
export function attachValues(command: Command): string | undefined {
  if (!listHolders(command).some(({ value }) => isLongValue(value))) return undefined;
  const { head, attachments } = splitValues(command);
  if (attachments.length === 0 || !isShort(head)) return undefined;
  return attach(head.type, JSON.stringify(Object.assign(head, { request: command.request })), attachments);
}

/** The command, or undefined for a text that is not one. */
export function decodeCommand(text: string): Command | undefined {
  if (hasAttachments(text)) return decodeAttached(text).command;
  try {
    return commandIn(isPacked(text) ? completed(unpackCommand(text)) : JSON.parse(text));
  } catch {
    return undefined;
  }
}

/** {@link decodeCommand} in slices. */
export function* decodeLongCommand(text: string): Sliced<Command | undefined> {
  if (hasAttachments(text)) return decodeAttached(text).command;
  try {
    return commandIn(yield* isPacked(text) ? unpackCommand(text) : parseJson(text));
  } catch {
    return undefined;
  }
}

export function decodeWithPrint(text: string): DecodedCommand {
  if (hasAttachments(text)) return decodeAttached(text);
  const plain = withoutAuthor(text);
  const command = decodeCommand(plain);
  if (command?.request === undefined) return { command, print: 0 };
  if (isPacked(plain)) return { command, print: completed(fingerprintAsPlain(command)) };
  return { command, print: fingerprint(comparable(plain, command)) };
}

/** {@link decodeWithPrint} for a text that {@link isSlowToDecode}. */
export function* decodeLongWithPrint(text: string, parsed?: Command): Sliced<DecodedCommand> {
  const command = parsed ?? (yield* decodeLongCommand(text));
  if (command?.request === undefined) return { command, print: 0 };
  if (isPacked(text)) return { command, print: yield* fingerprintAsPlain(command) };
  const body = bodyOf(text);
  const before = yield* fingerprintInSlices(partsOfText(body.slice(0, -OPENING_CHARS_MAX)));
  return { command, print: fingerprint(comparable(`${body.slice(-OPENING_CHARS_MAX)}}`, command), before) };
}

/** The command's fingerprint of the same kind as `known`, for a retry that has another form than the first attempt. */
export function* fingerprintLike(known: number, command: Command): Sliced<number> {
  if (!isChecksumPrint(known)) return yield* fingerprintAsPlain(command);
  const { head, attachments } = splitValues(command);
  return fingerprintAsAttached(head, attachments, sumAttachments(attachments));
}

function decodeAttached(text: string): DecodedCommand {
  try {
    const { head, attachments, checksum } = detach(bodyOf(text));
    const command = text.endsWith('}') ? commandIn(JSON.parse(head)) : undefined;
    if (command === undefined) return NO_COMMAND;
    const print =
      command.request === undefined
        ? 0
        : fingerprintAsAttached(definitionOf(command).write(command), attachments, checksum);
    const holders = listHolders(command);
    for (const { position, bytes } of attachments) {
      const holder = holders[position];
      if (holder?.value !== '') return NO_COMMAND;
      holder.value = fromAttachment(bytes, holder.encoding);
    }
    return { command, print };
  } catch {
    return NO_COMMAND;
  }
}

/** The head is a copy without the request id, in which the attached values are empty. */
function splitValues(command: Command): { readonly head: Command; readonly attachments: Attachment[] } {
  const head = definitionOf(command).write(command);
  const attachments: Attachment[] = [];
  listHolders(head).forEach((holder, position) => {
    const bytes = toAttachment(holder.value, holder.encoding);
    if (bytes === undefined) return;
    attachments.push({ position, bytes });
    holder.value = '';
  });
  return { head, attachments };
}

function listHolders(command: Command): readonly ValueHolder[] {
  return definitionOf(command).valueHolders?.(command) ?? [];
}

/** The members of a packed command, which are not validated yet. @throws SyntaxError */
function unpackCommand(text: string): Sliced<unknown> {
  return unpackJson(bodyOf(text).slice(PACKED.exec(text)?.[0].length, -1));
}

function commandIn(value: unknown): Command | undefined {
  const fields = value as Readonly<Record<string, unknown>> | null;
  if (fields === null || commandTable.get(fields['type'])?.isValid(fields) !== true) return undefined;
  const { request } = fields;
  return request === undefined || isRequestId(request) ? (value as Command) : undefined;
}

function fingerprintAsAttached(head: Command, attachments: readonly Attachment[], checksum: number): number {
  const rest = encodeUtf8(writeTable(attachments) + JSON.stringify(head));
  return FIRST_CHECKSUM_PRINT + computeChecksum(rest, checksum);
}

/** A packed command has the fingerprint of its plain text, because the level may rise between two attempts. */
function fingerprintAsPlain(command: Command): Sliced<number> {
  const { clientId, sequence } = command.request ?? {};
  return fingerprintInSlices(jsonPieces({ ...command, request: { clientId, sequence } }));
}

/** The normalized text by which a retry is recognized, whichever version wrote the first attempt to the log. */
function comparable(text: string, { request }: Command): string {
  return request?.opens === undefined ? text : withoutOpening(text);
}
