import { expect } from 'chai';
import { packBlocks, unpackBlocks } from '../../../src/protocol/blockBatches.js';
import { Batches } from '../../../src/util/batches.js';

interface Request {
  readonly items: readonly number[];
  readonly answer: (results: readonly number[]) => void;
  readonly fail: (error: Error) => void;
}

describe('things that are sent together', () => {
  let requests: Request[];
  let batches: Batches<number, number>;
  const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));
  const itemsOf = (): (readonly number[])[] => requests.map(({ items }) => items);

  beforeEach(() => {
    requests = [];
    batches = new Batches<number, number>(
      { atOnce: 2, itemsMax: 3, bytesMax: 10, bytesOf: (item) => item },
      (items) => new Promise((resolve, reject) => requests.push({ items, answer: resolve, fail: reject })),
    );
  });

  it('are those of one event loop iteration, and those that came while requests were in flight', async () => {
    const results = [1, 1, 2].map((item) => batches.add(item));
    await turn();
    expect(itemsOf()).to.deep.equal([[1, 1, 2]]);
    results.push(batches.add(3));
    await turn();
    results.push(batches.add(4), batches.add(5));
    await turn();
    expect(itemsOf(), 'two are under way').to.deep.equal([[1, 1, 2], [3]]);
    requests[0]?.answer([10, 11, 12]);
    await turn();
    await turn();
    expect(itemsOf().at(-1)).to.deep.equal([4, 5]);
    requests[1]?.answer([13]);
    requests[2]?.answer([14, 15]);
    expect(await Promise.all(results)).to.deep.equal([10, 11, 12, 13, 14, 15]);
  });

  it('have a limit in number and bytes, but one at least', async () => {
    const results = [1, 1, 1, 1, 5, 6, 99].map((item) => batches.add(item));
    for (let sent = 0; sent < 4; sent += 1) {
      await turn();
      await turn();
      const request = requests[sent];
      request?.answer(request.items);
    }
    expect(itemsOf()).to.deep.equal([[1, 1, 1], [1, 5], [6], [99]]);
    expect(await Promise.all(results)).to.deep.equal([1, 1, 1, 1, 5, 6, 99]);
  });

  it('share the failure of their request, and the next ones are sent', async () => {
    const failed = [batches.add(1), batches.add(2)].map((each) =>
      each.catch((error: unknown) => (error as Error).message),
    );
    await turn();
    requests[0]?.fail(new Error('no'));
    expect(await Promise.all(failed)).to.deep.equal(['no', 'no']);
    const next = batches.add(3);
    await turn();
    requests[1]?.answer([30]);
    expect(await next).to.equal(30);
  });
});

describe('blocks in one body', () => {
  const blocks = ['', 'a', 'kelp'].map((text, at) => ({
    hash: `${at}`.repeat(64),
    block: Buffer.from(text),
  }));

  it('come out as they went in', () => {
    expect(unpackBlocks(packBlocks(blocks))).to.deep.equal(blocks);
    expect(unpackBlocks(Buffer.alloc(0))).to.deep.equal([]);
  });

  it('are none when the body ends within a block', () => {
    const body = packBlocks(blocks);
    const ends = [36, 73];
    for (let end = 1; end < body.length; end += 1)
      if (!ends.includes(end))
        expect(unpackBlocks(body.subarray(0, end)), `${end} bytes`).to.equal(undefined);
  });
});
