import type { HttpCall } from '../../wire/http/httpCall.js';

/** Limit on concurrent streams. */
const VIEWERS_MAX = 32;
/** A viewer that reads nothing for this long is dropped. */
const UNREAD_MS = 20_000;

interface ViewersOptions {
  /** Called whenever the number of viewers changes. */
  readonly changed: (viewers: number) => void;
  readonly viewersMax?: number;
  readonly unreadMs?: number;
  /** @default `performance.now` */
  readonly clockMs?: () => number;
}

interface Viewer {
  readonly call: HttpCall;
  /** Since when the viewer has had unread output; null if it has none. */
  blockedSince: number | null;
  /** An event that precedes the viewer's next one. */
  queued?: string | undefined;
}

/**
 * The open streams of samples (server-sent events). Each sample is complete, so a slow viewer simply skips some, and at
 * most one sample is buffered for it.
 */
export class Viewers {
  private readonly viewers = new Set<Viewer>();
  private readonly viewersMax: number;
  private readonly unreadMs: number;
  private readonly clockMs: () => number;

  constructor(private readonly options: ViewersOptions) {
    this.viewersMax = options.viewersMax ?? VIEWERS_MAX;
    this.unreadMs = options.unreadMs ?? UNREAD_MS;
    this.clockMs = options.clockMs ?? performance.now.bind(performance);
  }

  get size(): number {
    return this.viewers.size;
  }

  /** Opens a stream that begins with this event; refuses when there are too many. */
  add(call: HttpCall, name: string, data: unknown): void {
    if (this.viewers.size >= this.viewersMax) {
      call.text(503, `overloaded: ${this.viewersMax} dashboard streams are already open on this server`, {
        'Retry-After': '5',
      });
      return;
    }
    if (call.isGone) return;
    const { reply } = call;
    call.answered('200');
    call.beginReply(200, {
      'Content-Type': 'text/event-stream',
      // Otherwise nginx holds the events back in its buffer.
      'X-Accel-Buffering': 'no',
    });
    const viewer: Viewer = { call, blockedSince: null };
    this.viewers.add(viewer);
    reply.on('drain', () => (viewer.blockedSince = null));
    reply.on('close', () => this.remove(viewer));
    this.write(viewer, eventText(name, data));
    this.options.changed(this.viewers.size);
  }

  /** Sends an event to every viewer that has read the previous one. */
  send(name: string, data: unknown): void {
    if (this.viewers.size === 0) return;
    // Encoded once for all of them.
    const event = Buffer.from(eventText(name, data));
    for (const viewer of this.viewers) {
      const { blockedSince, call } = viewer;
      if (blockedSince === null) this.write(viewer, event);
      else if (this.clockMs() - blockedSince >= this.unreadMs) call.connection.destroy();
    }
  }

  /** Queues an event that no viewer may skip. It replaces a queued event that has not been sent yet. */
  queue(name: string, data: unknown): void {
    const event = eventText(name, data);
    for (const viewer of this.viewers) viewer.queued = event;
  }

  /** Ends all streams. */
  close(): void {
    for (const { call } of this.viewers) call.reply.end();
    this.viewers.clear();
    this.options.changed(0);
  }

  private write(viewer: Viewer, event: string | Buffer): void {
    if (viewer.queued !== undefined) viewer.call.reply.write(viewer.queued);
    viewer.queued = undefined;
    if (!viewer.call.reply.write(event)) viewer.blockedSince ??= this.clockMs();
  }

  private remove(viewer: Viewer): void {
    if (this.viewers.delete(viewer)) this.options.changed(this.viewers.size);
  }
}

function eventText(name: string, data: unknown): string {
  return `event: ${name}\ndata: ${JSON.stringify(data)}\n\n`;
}
