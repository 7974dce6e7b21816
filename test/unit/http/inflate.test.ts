import { expect } from 'chai';
import { deflateSync, gzipSync } from 'node:zlib';
import { Inflater, type Inflated } from '../../../src/wire/http/inflate.js';
import { until } from '../../e2e/support/waiting.js';
import { closeFronts, frontOf, listen } from '../api/fronts.js';

const MIB = 1024 * 1024;
const large = gzipSync(Buffer.alloc(MIB, ' '));

describe('http: compressed request bodies', () => {
  afterEach(closeFronts);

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

  it('hold no memory when they are too large, corrupt or given up', async () => {
    const inflater = new Inflater(1);
    inflater.inflate(large, MIB, () => expect.fail('it was given up'))();
    expect(await inflated(inflater, large, MIB - 1)).to.equal('too large');
    expect(await inflated(inflater, large.subarray(0, -20))).to.equal('not inflatable');
    expect(await inflated(inflater, large)).to.have.lengthOf(MIB);
  });

  it('are served a few at a time when each inflates to megabytes, and all get their answer', async () => {
    let [open, openMax] = [0, 0];
    const dispatch = async (): Promise<boolean> => {
      open += 1;
      openMax = Math.max(openMax, open);
      await new Promise((resolve) => setTimeout(resolve, 300));
      open -= 1;
      return true;
    };
    const port = await listen(frontOf({ xmlrpc: { dispatch } }));
    const body = gzipSync(`<methodCall><methodName>ping</methodName></methodCall>${' '.repeat(8_000_000)}`);
    const call = async (): Promise<string> => {
      const headers = { 'Content-Encoding': 'gzip' };
      return (await fetch(`http://127.0.0.1:${port}/RPC2`, { method: 'POST', headers, body })).text();
    };
    for (const answer of await Promise.all(Array.from({ length: 12 }, call)))
      expect(answer).to.include('<boolean>1</boolean>');
    expect(openMax).to.be.at.most(5);
  });
});
