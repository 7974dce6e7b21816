import type { VirtualTime, SimHost } from './simHost.js';
import type { RequestMessage, ResponseMessage, Entry, Message } from '../../src/raft/types.js';
import { bytesOnTheWire } from '../../src/wire/xml/text.js';
import { LinkSpeed, type SendOutcome } from '../../src/driver/transport.js';

interface Upload {
  /** The service at which it has been sent completely; see {@link SimLink}. */
  readonly doneAt: number;
  readonly done: () => void;
}

/**
 * One direction between two servers: how often it is cut, how slow it is, and what is being uploaded over it. Uploads
 * share the bandwidth fairly, as the connections of requests that are in flight at the same time do.
 *
 * `service` counts the bytes that each upload has been given so far. An upload that begins at service `s` is complete
 * when the service is `s` plus its size, however many others come and go meanwhile.
 */
export class SimLink {
  private cuts = 0;
  private slownessMs = 0;
  private bytesPerMs = Number.POSITIVE_INFINITY;
  private uploads: Upload[] = [];
  private service = 0;
  private servedMs = 0;
  private cancelTimer: () => void = () => undefined;

  constructor(private readonly time: VirtualTime) {}

  get isCut(): boolean {
    return this.cuts > 0;
  }

  /** Added to the latency of every message. */
  get extraMs(): number {
    return this.slownessMs;
  }

  /** Cuts it once more; it works again when every cut is joined. */
  cut(): void {
    this.cuts += 1;
  }

  join(): void {
    this.cuts = Math.max(0, this.cuts - 1);
  }

  slow(extraMs: number): void {
    this.slownessMs = Math.max(0, this.slownessMs + extraMs);
  }

  heal(): void {
    this.cuts = 0;
    this.slownessMs = 0;
  }

  setBandwidth(bytesPerSecond: number): void {
    this.serve();
    this.bytesPerMs = bytesPerSecond / 1000;
    this.awaitNext();
  }

  /** Uploads `bytes` bytes, then calls `done`; the returned function aborts the upload. */
  upload(bytes: number, done: () => void): () => void {
    if (this.bytesPerMs === Number.POSITIVE_INFINITY) {
      done();
      return () => undefined;
    }
    this.serve();
    const upload: Upload = { doneAt: this.service + bytes, done };
    this.uploads.push(upload);
    this.awaitNext();
    return () => {
      this.serve();
      this.uploads = this.uploads.filter((each) => each !== upload);
      this.awaitNext();
    };
  }

  /** Accounts for the time since this was last done. */
  private serve(): void {
    const { nowMs } = this.time;
    if (this.uploads.length > 0)
      this.service += ((nowMs - this.servedMs) * this.bytesPerMs) / this.uploads.length;
    this.servedMs = nowMs;
  }

  private awaitNext(): void {
    this.cancelTimer();
    if (this.uploads.length === 0) return;
    const nextAt = this.uploads.reduce((least, { doneAt }) => Math.min(least, doneAt), Infinity);
    const waitMs = (Math.max(0, nextAt - this.service) * this.uploads.length) / this.bytesPerMs;
    this.cancelTimer = this.time.after(waitMs, () => {
      this.serve();
      // Whatever rounding says: the awaited upload is complete.
      this.service = Math.max(this.service, nextAt);
      const left = this.uploads.filter(({ doneAt }) => doneAt <= this.service);
      this.uploads = this.uploads.filter(({ doneAt }) => doneAt > this.service);
      this.awaitNext();
      for (const { done } of left) done();
    });
  }
}

/** How long after a timeout a response is still delivered, as in the production transport. */
const LATE_MS = 10_000;

/**
 * One request as its sender sees it. The request ends exactly once, with a response, a failure or a timeout. A response
 * may still arrive after the timeout.
 */
export class Exchange {
  private state: 'open' | 'late' | 'ended' = 'open';
  private cancelTimeout: () => void = () => undefined;
  private abort: () => void = () => undefined;

  constructor(
    private readonly host: SimHost,
    private readonly done: (outcome: SendOutcome) => void,
    private readonly late: (response: ResponseMessage) => void,
    private readonly limits: { readonly timeoutMs: number; readonly mayBeLate: boolean },
  ) {}

  start(carry: (answer: (outcome: SendOutcome) => void) => () => void): () => void {
    this.cancelTimeout = this.host.after(this.limits.timeoutMs, () => this.giveUpWaiting());
    this.abort = carry((outcome) => this.host.perform(() => this.end(outcome)));
    return () => {
      this.state = 'ended';
      this.cancelTimeout();
      this.abort();
    };
  }

  private giveUpWaiting(): void {
    if (this.limits.mayBeLate) {
      this.state = 'late';
      this.cancelTimeout = this.host.after(LATE_MS, () => (this.state = 'ended'));
    } else {
      this.state = 'ended';
      this.abort();
    }
    this.done({ failure: 'no answer in time' });
  }

  private end(outcome: SendOutcome): void {
    const { state } = this;
    if (state === 'ended') return;
    this.state = 'ended';
    this.cancelTimeout();
    if (state === 'open') this.done(outcome);
    else if ('response' in outcome) this.late(outcome.response);
  }
}

/**
 * As in the production transport: large requests are aborted, and late heartbeat and pre-vote responses are dropped.
 */
export function mayBeLate({ type }: RequestMessage, bytes: number): boolean {
  return type !== 'heartbeat' && type !== 'preVote' && !LinkSpeed.isLarge(bytes);
}

/** Head of the HTTP request, the XML around the message, and the fields that every message has. */
const FRAME_BYTES = 600;
/** The fields of an entry beside its command. */
const ENTRY_BYTES = 60;

/** Entries are shared by all messages that carry them, and never change. */
const sizes = new WeakMap<Entry, number>();

/** Bytes that a message takes on the wire: exact for what it carries, a round figure for what is around it. */
export function messageBytes(message: Message): number {
  switch (message.type) {
    case 'appendEntries':
      return message.entries.reduce((sum, entry) => sum + entryBytes(entry), FRAME_BYTES);
    case 'installSnapshot':
      return FRAME_BYTES + bytesOnTheWire(message.data);
    case 'heartbeat':
    case 'heartbeatResponse':
    case 'appendEntriesResponse':
    case 'installSnapshotResponse':
    case 'refusal':
    case 'preVote':
    case 'preVoteResponse':
    case 'requestVote':
    case 'requestVoteResponse':
      return FRAME_BYTES;
  }
}

/** Bytes that a call of one server on another takes when it carries a command. */
export function callBytes(command: string): number {
  return FRAME_BYTES + bytesOnTheWire(command);
}

function entryBytes(entry: Entry): number {
  const known = sizes.get(entry);
  if (known !== undefined) return known;
  const bytes = ENTRY_BYTES + bytesOnTheWire(entry.command);
  sizes.set(entry, bytes);
  return bytes;
}
