import { POINTS_MAX, type ClusterSample, type Hello, type Point } from '../protocol/sample.js';

/** How the page is connected to its server. */
export type StreamState =
  | { readonly kind: 'connecting' }
  | { readonly kind: 'open' }
  /** No page is visible, so the stream is closed. */
  | { readonly kind: 'resting' }
  | { readonly kind: 'lost'; readonly reason: string };

/** A complete view of the stream's data. Each view replaces the previous one, so a page may skip views. */
export interface FeedView {
  readonly state: StreamState;
  /** The latest sample, or null before the first one arrives. */
  readonly sample: ClusterSample | null;
  readonly points: readonly Point[];
}

/** The part of an `EventSource` that is used. */
interface Source {
  addEventListener(type: string, listener: (event: { readonly data: string }) => void): void;
  close(): void;
}

/** A running server sends two samples a second. */
export const SILENT_MS = 4_000;
export const RETRY_MS = 1_000;
/** The stream is closed when no page has requested a view for this long, so that the server can stop sampling. */
export const UNASKED_MS = 5_000;

/**
 * One stream of samples for any number of pages, which reconnects whenever it breaks. Pages request the next view when
 * they are ready for it, so a slow page builds up no backlog and delays no other page. A hidden or closed page simply
 * stops requesting views.
 */
export class Feed {
  private view: FeedView = { state: { kind: 'resting' }, sample: null, points: [] };
  private readonly waiting: (() => void)[] = [];
  private source: Source | undefined;
  private deadline: ReturnType<typeof setTimeout> | undefined;
  private unasked: ReturnType<typeof setTimeout> | undefined;

  constructor(private readonly connect: () => Source) {}

  /** Resolves to the latest view as soon as it differs from the view that the caller has seen. */
  async next(seen: FeedView | undefined): Promise<FeedView> {
    if (this.view.state.kind === 'resting') {
      this.publish({ state: { kind: 'connecting' } });
      this.open();
    }
    if (this.view === seen) await new Promise<void>((resolve) => this.waiting.push(resolve));
    clearTimeout(this.unasked);
    this.unasked = setTimeout(() => this.restUnlessAsked(), UNASKED_MS);
    return this.view;
  }

  private open(): void {
    let points: readonly Point[] = [];
    this.source = this.connect();
    this.expectSample();
    this.source.addEventListener('hello', ({ data }) => ({ points } = JSON.parse(data) as Hello));
    this.source.addEventListener('sample', ({ data }) => {
      const sample = JSON.parse(data) as ClusterSample;
      if (sample.point !== null) points = [...points.slice(1 - POINTS_MAX), sample.point];
      this.expectSample();
      this.publish({ state: { kind: 'open' }, sample, points });
    });
    this.source.addEventListener('error', () => this.lose('does not answer'));
  }

  private expectSample(): void {
    clearTimeout(this.deadline);
    this.deadline = setTimeout(() => this.lose(`has been silent for ${SILENT_MS / 1000} s`), SILENT_MS);
  }

  private lose(reason: string): void {
    this.close();
    this.deadline = setTimeout(() => this.open(), RETRY_MS);
    this.publish({ state: { kind: 'lost', reason } });
  }

  private restUnlessAsked(): void {
    if (this.waiting.length > 0) return;
    this.close();
    this.publish({ state: { kind: 'resting' }, sample: null, points: [] });
  }

  private close(): void {
    this.source?.close();
    this.source = undefined;
    clearTimeout(this.deadline);
  }

  private publish(change: Partial<FeedView>): void {
    this.view = { ...this.view, ...change };
    for (const resolve of this.waiting.splice(0)) resolve();
  }
}
