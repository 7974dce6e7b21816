// What a reply holds until its client has read it. The design is in src/server/admission/DESIGN.md.
import { type Holder, type Piece, type Share, SMALL_SHARE } from '../util/budget.js';
import { errorOf } from '../util/errors.js';
import { inSlices } from '../util/slices/inSlices.js';
import type { Sliced } from '../util/slices/sliced.js';
import { sliceQueue } from '../util/slices/sliceQueue.js';
import type { Budgets, FindReplaced } from './budgets.js';

/** A reply up to this size is bounded by the limits on calls, and never waits. */
export const FREE_REPLY_BYTES = 16 * 1024;
/** What a reply holds while it is encoded as its client reads: the piece that is being written, and the next one. */
const SLICE_BYTES = 128 * 1024;
/** Replies may be held whole, which saves encoding them twice, as long as they leave the rest of the budget to slices. */
export const WHOLE_REPLIES_SHARE = 1 / 2;
/** By default, one such reply may take this part of the budget. */
const WHOLE_REPLY_SHARE = 1 / 16;

const TOO_MUCH_UNREAD =
  'the server holds too many replies that their clients have not read yet; try again later';
const TOO_MANY_ANSWERS =
  "the server's heap holds too many large answers that their clients have not read yet; try again later";

/** Nothing, or a wait that rejects with the refusal of the call. */
export type Wait = Promise<void> | undefined;

/** A piece of a reply, or the end of a slice of work that has completed none. Pieces must not change. */
type Step = string | Uint8Array | undefined;

/** The call whose reply this is. */
interface Owner {
  readonly isPeer: boolean;
  /** Whether the reply has been sent, or the client is gone. */
  readonly isReleased: boolean;
  /** Called before the reply first takes memory. */
  holdReply(): Holder;
  refusal(reason: string): Error;
}

interface Shares {
  readonly holder: Holder;
  /** Of `answers`. */
  readonly objects: Share;
  /** Of `replies`: the bytes from which the reply is made, such as blocks, and the encoded pieces. */
  readonly kept: Share;
  readonly encoded: Share;
}

type Kind = Exclude<keyof Shares, 'holder'>;

/** A reply that may be sent. Unless the pieces are an array, they are encoded on demand. */
export interface MeasuredReply<Part> {
  readonly pieces: Part[] | Iterable<Part>;
  readonly length: number;
}

/** The encoded beginning of a reply. Without `rest`, it is the whole reply. */
interface Collected<Part> {
  readonly parts: NonNullable<Part>[];
  readonly bytes: number;
  readonly rest?: Iterator<Part>;
}

/** A reply that is being encoded. */
class Draft<Part extends Step> {
  readonly parts: NonNullable<Part>[] = [];
  /** The length of `parts`. */
  bytes = 0;
  /** The memory that was requested for one slice; 0 while the reply is short enough to need none. */
  reservedBytes = 0;
  /** The part of `bytes` that this reservation covers. Later parts are counted one by one. */
  coveredBytes = 0;
  private started: Iterator<Part> | undefined;

  constructor(private readonly produce: () => Iterable<Part>) {}

  get iterator(): Iterator<Part> {
    this.started ??= this.produce()[Symbol.iterator]();
    return this.started;
  }

  /** Drops the parts, so that the next use of `iterator` starts from the beginning. The reservation stays. */
  rewind(): void {
    this.started?.return?.();
    this.started = undefined;
    this.parts.length = 0;
    this.bytes = 0;
  }
}

/** The shares of one reply: the objects that it is built from, the stored values that it refers to, and its bytes. */
export class ReplyMemory {
  private shares: Shares | undefined;
  /** The part of `shares.kept` that was reserved, and that no piece has used yet. */
  private prepaidBytes = 0;
  private referred: FindReplaced[] = [];
  private unpin: (() => void) | undefined;

  constructor(
    private readonly budgets: Budgets,
    private readonly owner: Owner,
  ) {}

  /** Reserves more of the heap for the objects of the answer, if that needs no wait. */
  tryReserve(item: number | Piece): boolean {
    return this.tryAdd('objects', item);
  }

  /** As {@link tryReserve}, but waits for the memory. */
  reserve(item: number | Piece): Wait {
    return this.add('objects', item);
  }

  unreserve(bytes: number): void {
    this.shares?.objects.force(-bytes);
  }

  /** Says which stored values the answer shares with the state. They cost nothing unless they are replaced meanwhile. */
  refer(find: FindReplaced): void {
    this.referred.push(find);
  }

  /** Counts bytes that exist already, such as a block, if that needs no wait. */
  tryKeep(piece: Piece): boolean {
    if (this.prepaidBytes < piece.length) return this.tryAdd('kept', piece);
    this.prepaidBytes -= piece.length;
    this.shares?.kept.force(piece);
    this.shares?.kept.force(-piece.length);
    return true;
  }

  /** Waits until the next {@link tryKeep} of this length will succeed. */
  async awaitRoom(bytes: number): Promise<void> {
    await this.add('kept', bytes);
    this.prepaidBytes += bytes;
  }

  /** Counts a reply that is encoded already. */
  async keep(parts: readonly (string | Uint8Array)[]): Promise<void> {
    for (const piece of parts.map(pieceOf)) if (!this.tryKeep(piece)) await this.add('kept', piece);
    this.dropAnswer();
  }

  /** Counts the results of a call that makes several calls, in place of the objects that those have reserved. */
  keepResults(bytes: number): Wait {
    this.shares?.objects.release();
    return this.add('kept', bytes);
  }

  /** Counts bytes that could also be encoded again, unless the reply is too long for that, or memory is scarce. */
  tryCache(piece: Piece): boolean {
    return this.holdWhole(
      'kept',
      piece,
      (this.shares?.kept.amount() ?? 0) + piece.length <= this.wholeBytesMax,
    );
  }

  /**
   * For a transport that needs no length in advance. A short reply is encoded at once. Of a long one only the beginning
   * is, and the iterator encodes the rest; it ends the call instead of throwing.
   */
  async begin<Part extends Step>(
    produce: () => Iterable<Part>,
  ): Promise<NonNullable<Part>[] | Iterable<Part>> {
    const { parts, rest } = await this.collect(produce, 2 * SLICE_BYTES);
    return rest === undefined ? parts : this.stream<Part>(parts, rest);
  }

  /**
   * For a transport that sends the length first. A reply that is not held whole is encoded once to measure it, and again
   * as the client reads it.
   *
   * @param produce must give the same bytes each time
   * @param wholeBytesMax the longest reply that is worth holding whole
   */
  async measure<Part extends NonNullable<Step>>(
    produce: () => Iterable<Part>,
    wholeBytesMax = this.wholeBytesMax,
  ): Promise<MeasuredReply<Part>> {
    const { parts, bytes, rest } = await this.collect(produce, wholeBytesMax);
    if (rest === undefined) return { pieces: parts, length: bytes };
    parts.length = 0;
    this.holdSlice(0);
    const length = bytes + (await inSlices(this.lengthOf(rest)));
    // An answer that names no stored values may consist of objects of its own.
    const uncountedBytes = length - (this.shares?.objects.amount() ?? 0);
    if (this.referred.length === 0 && this.shares?.kept.amount() === 0 && uncountedBytes > 0) {
      // Others wait for a slice while they hold objects.
      this.shares.encoded.release();
      await this.reserve(uncountedBytes);
      await this.add('encoded', this.sliceBytes);
    }
    return { pieces: this.stream([], produce()[Symbol.iterator]()), length };
  }

  /** Releases the memory of the reply so far. A call that sends its reply in parts may take more afterwards. */
  release(): void {
    this.prepaidBytes = 0;
    this.shares?.kept.release();
    this.shares?.encoded.release();
    this.dropAnswer();
  }

  private get wholeBytesMax(): number {
    return WHOLE_REPLY_SHARE * this.budgets.replies.capacity;
  }

  private holdWhole(of: Kind, piece: Piece, isShortEnough: boolean): boolean {
    const { used, capacity } = this.budgets.replies;
    const isFree = isShortEnough && used + piece.length <= WHOLE_REPLIES_SHARE * capacity;
    if (isFree) this.open()?.[of].force(piece);
    return isFree;
  }

  private dropAnswer(): void {
    this.shares?.objects.release();
    this.unpin?.();
    this.unpin = undefined;
    this.referred = [];
  }

  /**
   * Encodes in slices, until the reply is complete or too long to be held. It waits only for the memory of one slice, and
   * then starts again, so that a crowd of waiting replies holds no pieces.
   */
  private collect<Part extends Step>(
    produce: () => Iterable<Part>,
    wholeBytesMax: number,
  ): Promise<Collected<Part>> {
    const draft = new Draft(produce);
    return new Promise((resolve, reject) => {
      const fail = (error: unknown): void => {
        draft.rewind();
        this.release();
        reject(errorOf(error));
      };
      const slice = (): boolean => {
        try {
          const outcome = this.encodePart(draft, wholeBytesMax);
          if (outcome === undefined) return true;
          if (outcome instanceof Promise) {
            draft.rewind();
            outcome.then(() => sliceQueue.add(slice), fail);
          } else resolve(outcome);
        } catch (error) {
          fail(error);
        }
        return false;
      };
      sliceQueue.begin(slice);
    });
  }

  /** Adds one part to the draft. Returns the result if the collection has ended, or else the wait for memory, if any. */
  private encodePart<Part extends Step>(draft: Draft<Part>, wholeBytesMax: number): Collected<Part> | Wait {
    this.beginStep();
    const { iterator, parts, reservedBytes } = draft;
    const next = iterator.next();
    if (next.done === true) {
      // Returns the unused part of the reservation.
      if (reservedBytes > 0) this.shares?.encoded.force(draft.coveredBytes - reservedBytes);
      this.dropAnswer();
      return { parts, bytes: draft.bytes };
    }
    const part = next.value;
    if (part === undefined || part.length === 0) {
      this.pin();
      return undefined;
    }
    parts.push(part);
    const piece = pieceOf(part);
    draft.bytes += piece.length;
    const { bytes } = draft;
    const isCovered = reservedBytes === 0 || bytes <= Math.max(SLICE_BYTES, reservedBytes);
    if (isCovered) draft.coveredBytes = bytes;
    else if (!this.holdWhole('encoded', piece, bytes <= wholeBytesMax))
      return { parts, bytes, rest: iterator };
    if (bytes <= FREE_REPLY_BYTES || reservedBytes > 0) return undefined;
    this.pin();
    draft.reservedBytes = Math.max(bytes, this.sliceBytes);
    return this.add('encoded', draft.reservedBytes);
  }

  private *lengthOf(iterator: Iterator<NonNullable<Step>>): Sliced<number> {
    let length = 0;
    for (const part of { [Symbol.iterator]: () => iterator }) {
      this.beginStep();
      length += Buffer.byteLength(part);
      yield;
    }
    return length;
  }

  private *stream<Part extends Step>(begun: Part[], rest: Iterator<Part>): Generator<Part, void, undefined> {
    for (let part = begun.shift(); part !== undefined; part = begun.shift()) yield part;
    try {
      for (const part of { [Symbol.iterator]: () => rest }) {
        if (part !== undefined) this.holdSlice(part.length);
        yield part;
      }
    } catch {
      // A reply that has begun cannot be ended with an error.
      this.shares?.holder.evict?.();
    }
  }

  /** A slice of a small budget is still small, so that it can use the reserve. */
  private get sliceBytes(): number {
    return Math.min(SLICE_BYTES, Math.floor(SMALL_SHARE * this.budgets.replies.capacity));
  }

  private holdSlice(pieceBytes: number): void {
    this.open()?.encoded.setTo(Math.max(this.sliceBytes, pieceBytes));
  }

  private pin(): void {
    if (this.referred.length === 0 || this.unpin !== undefined) return;
    const holder = this.open()?.holder;
    if (holder !== undefined) this.unpin = this.budgets.pinned.watch(this.referred, () => holder.evict?.());
  }

  /** Ends the encoding if the client is gone. */
  private beginStep(): void {
    if (this.owner.isReleased) throw this.owner.refusal(TOO_MUCH_UNREAD);
    if (this.shares === undefined) return;
    if (this.shares.objects.amount() > 0) this.budgets.answers.noteProgress();
    if (this.shares.encoded.amount() > 0) this.budgets.replies.noteProgress();
  }

  private tryAdd(of: Kind, item: number | Piece): boolean {
    const share = this.open()?.[of];
    if (share === undefined) return false;
    if (share.tryAdd(item)) return true;
    if (this.owner.isPeer) share.force(item);
    return this.owner.isPeer;
  }

  private add(of: Kind, item: number | Piece): Wait {
    if (this.tryAdd(of, item)) return undefined;
    return Promise.resolve(this.open()?.[of].add(item)).then((isAdmitted) => {
      if (isAdmitted !== true)
        throw this.owner.refusal(of === 'objects' ? TOO_MANY_ANSWERS : TOO_MUCH_UNREAD);
    });
  }

  /** Undefined if nothing would release the shares. */
  private open(): Shares | undefined {
    const { owner, budgets } = this;
    if (this.shares === undefined && !owner.isReleased) {
      const holder = owner.holdReply();
      const { answers, replies } = budgets;
      this.shares = {
        holder,
        objects: answers.open(holder),
        kept: replies.open(holder),
        encoded: replies.open(holder),
      };
    }
    return owner.isReleased ? undefined : this.shares;
  }
}

function pieceOf(part: string | Uint8Array): Piece {
  return typeof part === 'string' ? { length: Buffer.byteLength(part) } : part;
}
