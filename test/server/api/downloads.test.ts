import { expect } from 'chai';
import { until } from '../../support/xmlrpcServer.js';
import { BLOCK_BYTES_MAX, keyOf } from '../../../src/protocol/blocks.js';
import { ContentHttp } from '../../../src/server/api/http/contentHttp.js';
import type { BlockService } from '../../../src/server/service/blockService.js';
import { ContentService } from '../../../src/server/service/contentService.js';
import type { RecordService } from '../../../src/server/service/recordService.js';
import type { Services } from '../../../src/server/service/services.js';
import { OpenReplies, OPEN_BYTES_MAX } from '../../../src/wire/http/limits.js';
import { closeListeners, listen, listenerOf } from '../listener/listeners.js';
import { createBudgets } from '../../../src/wire/http/budgets.js';
import { IS_FULL_SIZE } from '../../support/fullSize.js';

const DOWNLOADS_MAX = IS_FULL_SIZE ? OPEN_BYTES_MAX / BLOCK_BYTES_MAX : 3;
const budgets = createBudgets(
  IS_FULL_SIZE ? {} : { replies: new OpenReplies(DOWNLOADS_MAX * BLOCK_BYTES_MAX) },
);

describe('downloads and the limit on unread replies', function () {
  this.timeout(30_000);
  const large = Buffer.alloc(BLOCK_BYTES_MAX, 'x');
  const small = Buffer.from('small');

  /** Serves a file of these blocks and a large value under every name. Resolves to the URL of the server. */
  async function serve(content: readonly Buffer[]): Promise<string> {
    const hashlist = content.map(keyOf);
    const records = { files: [{ hashlist, revision: 1 }], keys: [{ value: large.toString(), revision: 1 }] };
    const revisions = { getRecords: () => Promise.resolve(records) } as unknown as RecordService;
    // Like a disk, the store returns a new object for every read.
    const blocks = { get: (hash: string) => Promise.resolve(content[hashlist.indexOf(hash)]?.subarray()) };
    const contents = new ContentService(revisions, blocks as unknown as BlockService, {
      bodyBytesMax: 0,
      names: 'bmp',
    });
    const routes = [new ContentHttp({ records: revisions, contents } as Services, 0)];
    return `http://127.0.0.1:${await listen(listenerOf({ budgets, routes }))}`;
  }

  async function disconnect(responses: readonly Response[]): Promise<void> {
    for (const { body } of responses) await body?.cancel();
    await until(() => budgets.replies.bytes === 0);
  }

  afterEach(closeListeners);

  for (const path of ['/files/a', '/values/a'])
    it(`refuse ${path} while many clients do not read, until those disconnect`, async () => {
      const url = (await serve([large])) + path;
      const responses = await Promise.all(Array.from({ length: DOWNLOADS_MAX + 2 }, () => fetch(url)));
      const accepted = responses.filter(({ ok }) => ok);
      expect(accepted).to.have.length(DOWNLOADS_MAX);
      for (const refused of responses.filter(({ ok }) => !ok))
        expect(`${refused.status} ${await refused.text()}`)
          .to.match(/^503 /)
          .and.include('clients have not read');
      await disconnect(accepted);
      expect((await (await fetch(url)).arrayBuffer()).byteLength).to.equal(large.length);
    });

  it('hold a single large block after a small first block', async () => {
    const response = await fetch(`${await serve([small, ...Array<Buffer>(16).fill(large)])}/files/a`);
    await until(() => budgets.replies.bytes > small.length);
    expect(budgets.replies.bytes).to.equal(large.length);
    await disconnect([response]);
  });

  it('deliver blocks of mixed sizes in order', async () => {
    const content = [1, 2, 2_000_000, 3, 600_000, 4].map((bytes, at) => Buffer.alloc(bytes, at));
    const response = await fetch(`${await serve(content)}/files/a`);
    expect(keyOf(Buffer.from(await response.arrayBuffer()))).to.equal(keyOf(Buffer.concat(content)));
    expect(budgets.replies.bytes).to.equal(0);
  });
});
