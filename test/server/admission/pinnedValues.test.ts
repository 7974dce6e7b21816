import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect } from 'chai';
import { UNRESTRICTED } from '../../../src/config/tokensFile.js';
import { processHeap } from '../../../src/process/heap.js';
import { createBudgets } from '../../../src/server/admission/budgets.js';
import { PinnedValues } from '../../../src/server/admission/pinnedValues.js';
import { Budget } from '../../../src/util/budget.js';
import { jsonPieces } from '../../../src/util/slices/writeJson.js';
import { serializeMethodCall, XmlRpcClient } from '../../../src/wire/xmlrpc/index.js';
import { ticketOf } from '../../support/tickets.js';
import { post, until } from '../../support/xmlrpcServer.js';
import { nobody, Service } from '../api/service.js';
import { closeListeners, listen, listenerOf, rawTo } from '../listener/listeners.js';

describe('the values that replies keep alive', () => {
  let pinned: PinnedValues;
  let changedBytes: number;
  let isDropped: boolean;
  /** A request is blocked while the replies hold more than this. */
  let unblockedAt: number;
  let ended: string[];
  const ends: (() => void)[] = [];

  function start(capacity: number, changed = () => changedBytes): void {
    changedBytes = 0;
    isDropped = false;
    ended = [];
    unblockedAt = Infinity;
    pinned = new PinnedValues(capacity, {
      changedBytes: changed,
      toleranceBytes: 1,
      isDropped: () => isDropped,
      blockedBytes: () => Math.max(0, pinned.used - unblockedAt),
    });
  }

  /** A reply whose replaced values have these ids, and 10,000 bytes each. */
  function watch(name: string, ids: number[]): () => void {
    const find = () => ids.map((id) => ({ id, bytes: 10_000 })).values();
    ends.push(pinned.watch([find], () => ended.push(name)));
    return ends.at(-1) ?? expect.fail();
  }

  afterEach(() => ends.splice(0).forEach((end) => end()));
  afterEach(closeListeners);

  it('count once, until the last reply that holds them has ended', async () => {
    start(100_000);
    const one = watch('one', [1, 2]);
    const other = watch('other', [2, 3]);
    await until(() => pinned.used === 30_000);
    one();
    expect(pinned.used).to.equal(20_000);
    other();
    expect([pinned.used, ended]).to.deep.equal([0, []]);
  });

  it('end the replies that hold most, and only as many as necessary', async () => {
    start(45_000);
    const growing = [1];
    watch('growing', growing);
    watch('modest', [10, 11]);
    watch('current', []);
    await until(() => pinned.used === 30_000);
    growing.push(2, 3);
    changedBytes += 20_000;
    await until(() => ended.length > 0);
    expect([ended, pinned.used, pinned.counts.evictions]).to.deep.equal([['growing'], 20_000, 1]);
  });

  it('make room for a request that is blocked', async () => {
    start(Infinity);
    watch('small', [1]);
    watch('large', [2, 3]);
    await until(() => pinned.used === 30_000);
    unblockedAt = 25_000;
    await until(() => ended.length > 0);
    expect([ended, pinned.used]).to.deep.equal([['large'], 10_000]);
  });

  it('are let go with their reply, while other replies go on', async () => {
    start(Infinity);
    const values = ((ids = [1]) => {
      watch('first', ids);
      return new WeakRef(ids);
    })();
    watch('second', []);
    ends.shift()?.();
    await nextTurn();
    processHeap.collect();
    expect(values.deref()).to.equal(undefined);
  });

  it('count the copy of a list that has grown since, but not its items', async () => {
    const service = await Service.leading({ bodyBytesMax: 8_000_000, stateBytesMax: 100_000_000 });
    start(Infinity, () => service.state.changedBytes);
    service.state.keys.put({ key: 'list', value: Array<string>(1_000).fill('x'.repeat(1_000)) });
    const ticket = ticketOf(createBudgets({ pinned }));
    ends.push(() => ticket.release());
    const context = { principal: UNRESTRICTED, caller: { ...nobody, ticket } };
    const list = service.services.keys.getLocal('list', context) ?? null;
    service.state.keys.append({ key: 'list', items: ['last'] });
    await ticket.reply.begin(() => jsonPieces(list));
    await until(() => pinned.used > 0);
    expect(pinned.used).to.equal(8_000);
  });

  it('end every reply when the state is dropped for a snapshot', async () => {
    start(Infinity);
    watch('reply', []);
    isDropped = true;
    await until(() => ended.length === 1);
  });

  describe('of a file map', function () {
    const FILES = 100;
    const hashes = (letter: string): string[] => Array<string>(3_000).fill(letter.repeat(64));

    /** Overwrites every file under a reader that has paused, and lets it go on once the server has noticed. */
    async function readAcrossOverwrites(capacity: number): Promise<string> {
      const service = await Service.leading({ bodyBytesMax: 8_000_000, stateBytesMax: 100_000_000 });
      start(capacity, () => service.state.changedBytes);
      const budgets = createBudgets({ pinned, replies: new Budget(1_000_000) });
      const port = await listen(listenerOf({ budgets, xmlrpc: { dispatch: service.surface.dispatch } }));
      const client = new XmlRpcClient({ host: '127.0.0.1', port, keepAlive: false });
      const writeAll = async (version: number, letter: string): Promise<void> => {
        for (let file = 0; file < FILES; file += 1)
          expect(await client.call('updatefile', [`file ${file}`, version, hashes(letter)])).to.equal(true);
      };
      await writeAll(1, 'a');
      const call = post(serializeMethodCall('getfileinfomap', []));
      const reader = rawTo(port, call.replace('\r\n', '\r\nConnection: close\r\n'));
      reader.socket.pause();
      await until(() => reader.socket.readableLength > 0);
      await writeAll(2, 'b');
      await until(() => pinned.used > 5_000_000 || pinned.counts.evictions > 0);
      reader.socket.resume();
      await reader.closed;
      await until(() => pinned.used + budgets.replies.used + budgets.answers.used === 0);
      return reader.received();
    }

    it('keep the reply at its revision', async () => {
      const reply = await readAcrossOverwrites(Infinity);
      expect([reply.split('a'.repeat(64)).length - 1, reply.includes('b'.repeat(64))]).to.deep.equal([
        FILES * 3_000,
        false,
      ]);
    });

    it('cost the reader its connection beyond their budget', async () => {
      expect((await readAcrossOverwrites(1_000_000)).includes('</methodResponse>')).to.equal(false);
    });
  });
});
