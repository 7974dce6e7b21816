import { BODY_BYTES_LIMIT } from '../../config/flags.js';
import type { ServerOptions } from '../../config/options.js';
import { expiredBeforeAsking } from '../../driver/leaderRouter.js';
import type { Urgency } from '../../driver/urgency.js';
import { checkClientId } from '../../protocol/argumentChecks.js';
import { checkFileName, checkHashList, refuseBeyondBmp } from '../../protocol/fileInput.js';
import { TooLargeError, InputError } from '../../protocol/inputError.js';
import { hasAttachments } from '../../util/bytes/attachments.js';
import { BinaryValue } from '../../util/bytes/binaryValue.js';
import { writeUnlessEscaped } from '../../util/slices/packedJson.js';
import { partsOfText, SLICE_CHARS, type Sliced } from '../../util/slices/sliced.js';
import { jsonPieces } from '../../util/slices/writeJson.js';
import { type AuthorText, bodyOf, withAuthor } from '../stateMachine/entry/author.js';
import { definitionOf, type Command } from '../stateMachine/commandTable.js';
import { attachValues, decodeLongCommand, isPacked, packCommand } from '../stateMachine/entry/forms.js';
import { urgencyOf } from '../stateMachine/entry/encode.js';
import { typeOf } from '../stateMachine/entry/head.js';
import type { ServiceState } from '../stateMachine/serviceState.js';
import { bytesOnTheWire } from '../../wire/xml/text.js';
import { checkKey, checkValue } from '../../protocol/keyInput.js';
import { type Caller, NEVER_HANGS_UP, runJob, type WaitContext } from './context.js';
import { checkSteps } from './stepInput.js';

/** Room for the envelope of a message that carries a single entry, and for the author of that entry. */
const ENVELOPE_BYTES = 4096;

/** No character takes more than this many bytes on the wire, so short text fits without being measured. */
const GROWTH_MAX = 8;

const BYTES_PER_BASE64_CHAR = 3 / 4;

/** Peers get attachments in Base64, and none accepts more than this, whatever its flags are. */
const ATTACHED_BYTES_MAX = (BODY_BYTES_LIMIT - ENVELOPE_BYTES) * BYTES_PER_BASE64_CHAR;

/** A packed command is at most this many times as long as the limit of a request, so peers must accept that much. */
export const PACKED_GROWTH_MAX = 2;

const QUOTES_BYTES = bytesOnTheWire('');

/** A command as the driver takes it. */
export interface Proposal {
  readonly text: string;
  readonly urgency: Urgency;
}

/**
 * Encodes commands for the log. A long command is encoded, measured and decoded for the state machine in slices before
 * it is proposed, because afterwards it is processed in driver steps, which cannot yield. Short commands are returned
 * synchronously.
 */
export class Proposals {
  /**
   * @param bodyBytesMax the largest request that may carry a command to a peer
   * @param names the characters that a command may store in files
   */
  constructor(
    private readonly state: Pick<ServiceState, 'decodeAhead'>,
    private readonly bodyBytesMax: number,
    private readonly names: ServerOptions['names'] = 'all',
  ) {}

  /**
   * @param author does not count towards the limit, so that it never fails a write
   * @throws TooLargeError for a command that could never be replicated, because no request to a peer could carry it
   * @throws ServiceError if the deadline passes before a long command is encoded
   */
  textOf(
    command: Command,
    author?: AuthorText,
    { caller, deadline }: WaitContext = { caller: NEVER_HANGS_UP },
  ): string | Promise<string> {
    return runJob(caller, this.encode(command, author), () => {
      if (deadline?.leftMs === 0) throw expiredBeforeAsking(deadline.timeoutMs);
    });
  }

  /**
   * Validates a command that another server has encoded and forwarded. It enters the log as it is.
   * @throws InputError
   */
  forwarded(text: string, caller: Caller = NEVER_HANGS_UP): Proposal | Promise<Proposal> {
    return runJob(caller, this.check(text));
  }

  private *encode(command: Command, author: AuthorText | undefined): Sliced<string> {
    yield* this.checkNames(command);
    let text = attachValues(command);
    // At the limit the other forms decide, because they may be a little shorter.
    if (text === undefined || !this.fitsAttached(text)) {
      const plain = yield* writeUnlessEscaped(command);
      const bytes = plain === undefined ? Infinity : yield* this.measurePlain(plain);
      text = plain !== undefined && bytes <= this.room ? plain : yield* packCommand(command);
      if (text !== plain) this.requireRoom(Math.min(bytes, measurePacked(text, command)), text);
    }
    text = withAuthor(text, author);
    if (text.length > SLICE_CHARS) yield* this.state.decodeAhead(text);
    return text;
  }

  private *check(text: string): Sliced<Proposal> {
    const command = yield* decodeLongCommand(text);
    const input = command && definitionOf(command).forwarded?.(command);
    // The level gate and the limits read the type from the beginning of the text.
    if (command === undefined || input === undefined || typeOf(text) !== command.type)
      throw new InputError('command is not a command of the key/value service');
    input.keys.forEach(checkKey);
    if (command.request !== undefined) checkClientId(command.request.clientId);
    input.values.forEach(checkValue);
    if (input.steps !== undefined) yield* checkSteps(input.steps, this.names);
    if (input.file !== undefined) {
      checkFileName('filename', input.file.name);
      yield* checkHashList(input.file.hashList);
    }
    yield* this.checkNames(command);
    const counted = bodyOf(text);
    if (hasAttachments(text)) this.requireRoom(counted.length + 1, text);
    else if (isPacked(text)) this.requireRoom(measurePacked(`${counted}}`, command), counted);
    else this.requireRoom((yield* this.measurePlain(counted)) + 1, counted);
    if (text.length > SLICE_CHARS) yield* this.state.decodeAhead(text, command);
    return { text, urgency: urgencyOf(command) };
  }

  private get room(): number {
    return this.bodyBytesMax - ENVELOPE_BYTES;
  }

  private fitsAttached({ length }: string): boolean {
    return length <= Math.min(this.room, ATTACHED_BYTES_MAX);
  }

  private requireRoom(measuredBytes: number, { length }: string): void {
    // No peer accepts more, whatever its flags are.
    const bytes = length > BODY_BYTES_LIMIT - ENVELOPE_BYTES ? length : measuredBytes;
    if (bytes > this.room)
      throw new TooLargeError(
        `the command takes ${bytes} bytes in the log; at most ${this.room} are allowed`,
      );
  }

  private *checkNames(command: Command): Sliced<void> {
    if (this.names !== 'bmp' || command.type !== 'updateFile') return;
    for (const part of jsonPieces(command)) {
      refuseBeyondBmp(part);
      if (part.length > SLICE_CHARS / 4) yield;
    }
  }

  /** Exact only for a text that may not fit. */
  private *measurePlain(text: string): Sliced<number> {
    if (text.length * GROWTH_MAX <= this.room) return text.length;
    let bytes = QUOTES_BYTES;
    for (const part of partsOfText(text)) {
      bytes += bytesOnTheWire(part) - QUOTES_BYTES;
      yield;
    }
    return bytes;
  }
}

/** Base64 does not count, so that the limit is the same whatever the bytes are. */
function measurePacked({ length }: string, command: Command): number {
  return Math.ceil(length * BYTES_PER_BASE64_CHAR) - countBase64Excess(command);
}

/** By how much the binary values of a transaction are longer than the bytes that they stand for. */
function countBase64Excess(command: Command): number {
  let chars = 0;
  if (command.type === 'transact')
    for (const step of command.steps)
      if ('encoding' in step)
        chars += step.value instanceof BinaryValue ? step.value.base64Length : (step.value as string).length;
  return Math.floor(chars * (1 - BYTES_PER_BASE64_CHAR));
}
