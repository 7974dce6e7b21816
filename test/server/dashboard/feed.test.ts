import { expect } from 'chai';
import { EventEmitter } from 'node:events';
import { mock } from 'node:test';
import { setImmediate as settled } from 'node:timers/promises';
import { Feed, type FeedView, RETRY_MS, SILENT_MS, UNASKED_MS } from '../../../src/dashboard/feed.js';

describe('dashboard: the feed of a browser', () => {
  let feed: Feed;
  let opened: number;
  let streams: Set<EventEmitter>;

  beforeEach(() => {
    mock.timers.enable({ apis: ['setTimeout'] });
    opened = 0;
    streams = new Set();
    feed = new Feed(() => {
      const stream = new EventEmitter();
      opened += 1;
      streams.add(stream);
      return { addEventListener: stream.on.bind(stream), close: () => streams.delete(stream) };
    });
  });
  afterEach(() => mock.timers.reset());

  async function send(type: string, data: unknown = null): Promise<void> {
    for (const stream of [...streams]) stream.emit(type, { data: JSON.stringify(data) });
    await settled();
  }
  const sendSample = (atMs: number): Promise<void> => send('sample', { atMs, point: { atMs } });
  async function pass(ms: number): Promise<void> {
    mock.timers.tick(ms);
    await settled();
  }

  /** A page that asks again as soon as it has a view; the list is what it was given. */
  function quickPage(): FeedView[] {
    const views: FeedView[] = [];
    const ask = (): void =>
      void feed.next(views.at(-1)).then((view) => {
        views.push(view);
        ask();
      });
    ask();
    return views;
  }

  it('opens one stream for any number of pages, and gives a late one the past of the charts', async () => {
    const pages = Array.from({ length: 8 }, quickPage);
    await send('hello', { points: [{ atMs: 1 }] });
    await sendSample(2);
    for (const view of [...pages.map((views) => views.at(-1)), await feed.next(undefined)])
      expect(view).to.deep.equal({
        state: { kind: 'open' },
        sample: { atMs: 2, point: { atMs: 2 } },
        points: [{ atMs: 1 }, { atMs: 2 }],
      });
    expect(opened).to.equal(1);
  });

  it('lets no page wait for a busy one, which then gets the newest sample and every point', async () => {
    const seenByBusy = await feed.next(undefined);
    const quick = quickPage();
    await settled();
    for (const atMs of [1, 2, 3]) await sendSample(atMs);
    expect(quick.map(({ sample }) => sample?.atMs)).to.deep.equal([undefined, 1, 2, 3]);
    const { sample, points } = await feed.next(seenByBusy);
    expect([sample?.atMs, points.length]).to.deep.equal([3, 3]);
  });

  it('says that the stream is lost until another one has brought a sample, and keeps the last one', async () => {
    const views = quickPage();
    await sendSample(1);
    await send('error');
    expect(views.at(-1)?.state).to.deep.equal({ kind: 'lost', reason: 'does not answer' });
    await pass(RETRY_MS);
    await send('hello', { points: [] });
    await pass(SILENT_MS);
    expect(views.at(-1)?.state).to.deep.equal({ kind: 'lost', reason: 'has been silent for 4 s' });
    expect([views.at(-1)?.sample?.atMs, streams.size]).to.deep.equal([1, 0]);
    await pass(RETRY_MS);
    await sendSample(2);
    expect([views.at(-1)?.state.kind, streams.size, opened]).to.deep.equal(['open', 1, 3]);
  });

  it('closes the stream when no page asks, and shows the next page nothing of that time', async () => {
    await feed.next(undefined);
    for (let ms = 0; ms < UNASKED_MS; ms += 500) {
      expect(streams.size).to.equal(1);
      await sendSample(ms);
      await pass(500);
    }
    await pass(60_000);
    expect([streams.size, opened]).to.deep.equal([0, 1]);
    expect(await feed.next(undefined)).to.deep.equal({
      state: { kind: 'connecting' },
      sample: null,
      points: [],
    });
    expect(streams.size).to.equal(1);
  });
});
