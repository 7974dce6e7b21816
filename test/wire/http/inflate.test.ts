import { expect } from 'chai';
import { deflateSync, gzipSync } from 'node:zlib';
import { Inflater, type Inflated } from '../../../src/wire/http/inflate.js';
import { until } from '../../../lab/cluster/waiting.js';
import { closeListeners, listenerOf, listen } from '../../server/listener/listeners.js';
import { createBudgets } from '../../../src/wire/http/budgets.js';
import { IS_FULL_SIZE } from '../../support/fullSize.js';

const MIB = 1024 * 1024;
const large = gzipSync(Buffer.alloc(MIB, ' '));

describe('http: compressed request bodies', () => {
  afterEach(closeListeners);

  function inflated(inflater: Inflater, body: Buffer, bytesMax = MIB): Promise<Inflated> {
    return new Promise((resolve) => inflater.inflate(body, bytesMax, resolve));
  }

  it('wait in compressed form while inflated ones fill the limit, but small ones do not wait', async () => {
    const inflater = new Inflater(2 * MIB);
    const served: number[] = [];
    const ends = [0, 1, 2, 3].map((number) => inflater.inflate(large, MIB, () => served.push(number)));
    await until('two are inflated', () => served.length === 2);
    expect(await inflated(inflater, deflateSync('small'))).to.deep.equal(Buffer.from('small'));
    expect(served).to.deep.equal([0, 1]);
    ends[2]?.();
    ends[0]?.();
    await until('the next one is inflated', () => served.length === 3);
    expect(served, 'the one that was given up is skipped').to.deep.equal([0, 1, 3]);
  });

  it('hold no memory when they are too large, corrupt or cancelled', async () => {
    const inflater = new Inflater(1);
    inflater.inflate(large, MIB, () => expect.fail('it was given up'))();
    expect(await inflated(inflater, large, MIB - 1)).to.equal('too large');
    expect(await inflated(inflater, large.subarray(0, -20))).to.equal('not inflatable');
    expect(await inflated(inflater, large)).to.have.lengthOf(MIB);
  });

  it('are served a few at a time when each inflates to a quarter of the limit, and all get their answer', async () => {
    const held: (() => void)[] = [];
    let isHolding = true;
    const dispatch = (name: string): boolean | Promise<boolean> =>
      name !== 'hold' || !isHolding || new Promise((resolve) => held.push(() => resolve(true)));
    const budgets = createBudgets(IS_FULL_SIZE ? {} : { inflater: new Inflater(4 * MIB) });
    const url = `http://127.0.0.1:${await listen(listenerOf({ xmlrpc: { dispatch }, budgets }))}/RPC2`;
    const xml = (name: string): string =>
      `<methodCall><methodName>${name}</methodName></methodCall>`.padEnd(IS_FULL_SIZE ? 8 * MIB : MIB);
    const post = { method: 'POST', headers: { 'Content-Encoding': 'gzip' }, body: gzipSync(xml('hold')) };
    const answers = Array.from({ length: 6 }, async () => (await fetch(url, post)).text());
    await until('four are being served', () => held.length >= 4, 60_000);
    // An uncompressed call of the same size is answered later than any body that was inflated before it.
    await fetch(url, { method: 'POST', body: xml('ping') });
    const heldCount = held.length;
    isHolding = false;
    for (const release of held) release();
    for (const answer of await Promise.all(answers)) expect(answer).to.include('<boolean>1</boolean>');
    expect(heldCount).to.equal(4);
  });
});
