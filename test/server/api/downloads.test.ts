import { mock } from 'node:test';
import { expect } from 'chai';
import { until } from '../../support/xmlrpcServer.js';
import { BLOCK_BYTES_MAX, keyOf } from '../../../src/protocol/blocks.js';
import { ContentHttp } from '../../../src/server/api/http/contentHttp.js';
import { BlockService } from '../../../src/server/service/blockService.js';
import { ContentService } from '../../../src/server/service/contentService.js';
import type { RecordService } from '../../../src/server/service/recordService.js';
import type { Services } from '../../../src/server/service/services.js';
import { Budget } from '../../../src/util/budget.js';
import { closeListeners, listen, listenerOf } from '../listener/listeners.js';
import { createBudgets } from '../../../src/server/admission/budgets.js';

const DOWNLOADS_MAX = 3;
let budgets = createBudgets();

describe('downloads and the limit on unread replies', () => {
  const large = Buffer.alloc(BLOCK_BYTES_MAX, 'x');
  const small = Buffer.from('small');

  /** Serves a file of these blocks under every name. Resolves to the URL of the server. */
  async function serve(content: readonly Buffer[]): Promise<string> {
    const hashlist = content.map(keyOf);
    const records = { files: [{ hashlist, revision: 1 }] };
    const revisions = { getRecords: () => Promise.resolve(records) } as unknown as RecordService;
    // Like a disk, the store returns a new object for every read.
    const store = { get: (hash: string) => Promise.resolve(content[hashlist.indexOf(hash)]?.subarray()) };
    const blocks = new BlockService(
      { node: { requireRunning: () => undefined } } as never,
      store as never,
      store as never,
    );
    const contents = new ContentService(revisions, blocks, {
      bodyBytesMax: 0,
      names: 'bmp',
    });
    const routes = [new ContentHttp({ records: revisions, contents } as Services, 0)];
    return `http://127.0.0.1:${await listen(listenerOf({ budgets, routes }))}`;
  }

  async function disconnect(responses: readonly Response[]): Promise<void> {
    for (const { body } of responses) await body?.cancel();
    await until(() => budgets.replies.used === 0);
  }

  beforeEach(() => (budgets = createBudgets({ replies: new Budget(DOWNLOADS_MAX * BLOCK_BYTES_MAX) })));
  afterEach(closeListeners);
  afterEach(() => mock.reset());

  it('serve a file after clients that have stopped reading, and disconnect those', async () => {
    const url = `${await serve([large])}/files/a`;
    mock.timers.enable({ apis: ['setInterval'] });
    const stalled = await Promise.all(Array.from({ length: DOWNLOADS_MAX }, () => fetch(url)));
    const waiting = fetch(url);
    await until(() => budgets.replies.waiting === 1);
    expect(budgets.replies.used).to.be.at.most((DOWNLOADS_MAX + 0.5) * BLOCK_BYTES_MAX);
    await until(() => {
      mock.timers.tick(9_000);
      return budgets.replies.waiting === 0;
    });
    expect((await (await waiting).arrayBuffer()).byteLength).to.equal(large.length);
    const ends = await Promise.allSettled(stalled.map((response) => response.arrayBuffer()));
    expect(ends.map(({ status }) => status)).to.include('rejected');
    await until(() => budgets.replies.used === 0);
  });

  it('hold a single large block after a small first block', async () => {
    const response = await fetch(`${await serve([small, ...Array<Buffer>(16).fill(large)])}/files/a`);
    await until(() => budgets.replies.used > small.length);
    expect(budgets.replies.used).to.equal(large.length);
    await disconnect([response]);
  });

  it('deliver blocks of mixed sizes in order', async () => {
    const content = [1, 2, 2_000_000, 3, 600_000, 4].map((bytes, at) => Buffer.alloc(bytes, at));
    const response = await fetch(`${await serve(content)}/files/a`);
    expect(keyOf(Buffer.from(await response.arrayBuffer()))).to.equal(keyOf(Buffer.concat(content)));
    expect(budgets.replies.used).to.equal(0);
  });
});
