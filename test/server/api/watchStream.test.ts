import { expect } from 'chai';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { WatchStream } from '../../../src/server/api/etcd/watchStream.js';
import type { WatchSink } from '../../../src/server/revisions/watchHub.js';

const ZERO = { toNumber: () => 0, isZero: () => true };

describe('a stream of many watchers', () => {
  it('checks each of them once for a progress request that waits for one write', async () => {
    const sinks: WatchSink[] = [];
    const served = new Set();
    const sent: object[] = [];
    let checks = 0;
    let hangUp = (): void => undefined;
    const hub = {
      remove: () => undefined,
      progressOf: (watcher) => ((checks += 1), served.has(watcher) ? 1 : undefined),
    };
    const watches = {
      hub,
      revision: 1,
      startFor: () => 0,
      watch: (_range, _start, sink: WatchSink) => sinks.push(sink) && sink,
    };
    const stream = new WatchStream(
      { watches, ranges: { readOwnWrites: () => undefined }, header: () => ({}) } as never,
      { send: (message: object) => sent.push(message) },
      { caller: { onHangUp: (listener: () => void) => (hangUp = listener) } },
    );
    const request = {
      key: Buffer.from('a'),
      range_end: [],
      filters: [],
      start_revision: ZERO,
      watch_id: ZERO,
    };
    for (let count = 0; count < 500; count += 1) await stream.receive({ create_request: request });
    await stream.receive({ progress_request: {} });
    await nextTurn();
    sent.length = checks = 0;
    for (const sink of sinks) {
      served.add(sink);
      sink.deliver({ events: [], until: 1 });
    }
    await nextTurn();
    hangUp();
    expect(sent).to.deep.equal([{ header: {}, watch_id: -1 }]);
    expect(checks).to.equal(500);
  });
});
