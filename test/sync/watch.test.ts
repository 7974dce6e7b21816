import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { expect } from 'chai';
import { Connection } from '../../src/client/cluster/connection.js';
import { SyncSchedule, watchStore, type WatchTimes } from '../../src/sync/watch/watch.js';
import { until } from '../support/xmlrpcServer.js';

const TIMES: WatchTimes = { quietMs: 20, quietMaxMs: 100 };

/** A schedule whose time is moved by hand. */
class ManualSchedule {
  private nowMs = 0;
  private alarm: { readonly atMs: number; readonly run: () => void } | undefined;
  readonly syncsMs: number[] = [];
  isEnded = false;
  readonly schedule = new SyncSchedule(TIMES, {
    nowMs: () => this.nowMs,
    after: (delayMs, run) => {
      const alarm = { atMs: this.nowMs + delayMs, run };
      this.alarm = alarm;
      return () => {
        if (this.alarm === alarm) this.alarm = undefined;
      };
    },
  });

  /** Waits for the next sync, as the client does after each. */
  async idle(): Promise<void> {
    const isTime = await this.schedule.next();
    if (isTime) this.syncsMs.push(this.nowMs);
    else this.isEnded = true;
  }

  async pass(ms: number): Promise<void> {
    const untilMs = this.nowMs + ms;
    while (this.alarm !== undefined && this.alarm.atMs <= untilMs) {
      const { atMs, run } = this.alarm;
      this.alarm = undefined;
      this.nowMs = atMs;
      run();
      await Promise.resolve();
      await Promise.resolve();
    }
    this.nowMs = untilMs;
  }
}

describe('when a watched folder is synced', () => {
  let watched: ManualSchedule;

  beforeEach(() => (watched = new ManualSchedule()));

  it('is when the folder has been quiet for a while after a change', async () => {
    void watched.idle();
    await watched.pass(5);
    watched.schedule.changedHere();
    await watched.pass(15);
    watched.schedule.changedHere();
    await watched.pass(15);
    expect(watched.syncsMs).to.deep.equal([]);
    await watched.pass(10);
    expect(watched.syncsMs).to.deep.equal([40]);
  });

  it('is some time after the first change when the folder is never quiet', async () => {
    void watched.idle();
    for (let change = 0; change < 20; change += 1) {
      watched.schedule.changedHere();
      await watched.pass(10);
    }
    expect(watched.syncsMs).to.deep.equal([100]);
  });

  it('is at once after a change in the store', async () => {
    void watched.idle();
    await watched.pass(7);
    watched.schedule.changedThere();
    await watched.pass(0);
    expect(watched.syncsMs).to.deep.equal([7]);
  });

  it('follows the sync in progress, for what has changed meanwhile', async () => {
    watched.schedule.changedThere();
    await watched.pass(50);
    expect(watched.syncsMs).to.deep.equal([]);
    void watched.idle();
    await watched.pass(0);
    expect(watched.syncsMs).to.deep.equal([50]);
  });

  it('is never again once it was stopped', async () => {
    void watched.idle();
    watched.schedule.changedHere();
    watched.schedule.stop();
    await watched.pass(5_000);
    expect(watched.syncsMs).to.deep.equal([]);
    expect(watched.isEnded).to.equal(true);
    expect(await watched.schedule.next()).to.equal(false);
  });
});

describe('a watch', () => {
  it('follows the change feed from the last sync, and polls /changes while its cursor is refused', async () => {
    const cache = { prefix: 'p/', lastRead: 'first' };
    const ended = new AbortController();
    const events: string[] = [];
    const answers: Readonly<Record<string, object>> = {
      first: { records: [], cursor: 'quiet', more: false },
      quiet: { records: [{}], cursor: 'refused', more: true },
    };
    const listener = createServer((request, response) => {
      void text(request).then((body) => {
        const { prefix, cursor = '' } = JSON.parse(body || '{}') as { prefix?: string; cursor?: string };
        events.push(request.url === '/feed' ? `${prefix ?? ''} ${cursor}` : 'poll');
        if (request.url !== '/feed') {
          cache.lastRead = 'second';
          response.end(JSON.stringify({ index: 7, changed: false }));
        } else if (cursor === 'second') ended.abort();
        else if (cursor in answers) response.end(JSON.stringify(answers[cursor]));
        else response.writeHead(410).end('cursorRefused: too old');
      });
    }).listen(0, '127.0.0.1');
    await until(() => listener.listening);
    const servers = [{ id: 0, host: '127.0.0.1', port: (listener.address() as AddressInfo).port }];
    const connection = new Connection({ servers });
    await watchStore(connection, () => events.push('sync'), ended.signal, cache);
    connection.close();
    listener.close();
    expect(events.join(', ')).to.equal(
      'sync, p/ first, p/ quiet, sync, p/ refused, sync, poll, sync, p/ second',
    );
  });

  it('moves on from a server that cannot confirm that nothing has changed', async () => {
    const asked: number[] = [];
    const listeners = [503, 200].map((status) =>
      createServer((_request, response) => {
        asked.push(status);
        response.writeHead(status).end(JSON.stringify(status === 200 ? { index: 7, changed: true } : {}));
      }).listen(0, '127.0.0.1'),
    );
    await until(() => listeners.every(({ listening }) => listening));
    const servers = listeners.map((each, id) => ({
      id,
      host: '127.0.0.1',
      port: (each.address() as AddressInfo).port,
    }));
    const ended = new AbortController();
    const connection = new Connection({ servers });
    await watchStore(connection, () => ended.abort(), ended.signal);
    connection.close();
    for (const listener of listeners) listener.close();
    expect(asked).to.deep.equal([503, 200]);
  });
});
