import { expect } from 'chai';
import { deflateSync, gzipSync } from 'node:zlib';
import { BodyBudget } from '../../../src/util/bodyBudget.js';
import type { Route } from '../../../src/server/api/apis.js';
import { occupy } from '../../support/tickets.js';
import { until } from '../../../lab/cluster/waiting.js';
import { closeListeners, listenerOf, listen } from '../../server/listener/listeners.js';
import { createBudgets } from '../../../src/server/admission/budgets.js';

const MIB = 1024 * 1024;
const large = gzipSync(Buffer.alloc(MIB, ' '));

describe('http: compressed request bodies', () => {
  afterEach(closeListeners);

  /** Serves the length of each body, within a limit of 1 MiB. */
  async function serve(bodies: BodyBudget): Promise<(body: Buffer) => Promise<string>> {
    const route: Route = {
      needs: {},
      matches: () => true,
      handle: (call) =>
        call.readBody({ bytesMax: MIB, format: 'block' }, (body) =>
          call.text(200, typeof body === 'string' ? body : String(body.length)),
        ),
    };
    const url = `http://127.0.0.1:${await listen(listenerOf({ routes: [route], budgets: createBudgets({ bodies }) }))}/a`;
    return async (body) =>
      (
        await (await fetch(url, { method: 'PUT', headers: { 'Content-Encoding': 'gzip' }, body })).text()
      ).trim();
  }

  it('wait in compressed form until they fit, but small ones do not wait', async () => {
    const bodies = new BodyBudget(2 * MIB);
    const send = await serve(bodies);
    const others = occupy(bodies, MIB - 1);
    const answers = Array.from({ length: 6 }, () => send(large));
    await until('all wait', () => bodies.waiting === 6);
    expect(await send(deflateSync('small'))).to.equal('5');
    others.release();
    expect(await Promise.all(answers)).to.deep.equal(Array(6).fill(String(MIB)));
  });

  it('hold no memory when they are too large or corrupt', async () => {
    const bodies = new BodyBudget(MIB);
    const send = await serve(bodies);
    expect(await send(gzipSync(Buffer.alloc(MIB + 1)))).to.include('is larger than');
    expect(await send(large.subarray(0, -20))).to.equal('not inflatable');
    expect(bodies.used).to.equal(0);
  });
});
