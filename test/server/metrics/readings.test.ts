import { expect } from 'chai';
import { Counter, Registry } from 'prom-client';
import { readingsOf } from '../../../src/server/metrics/statusGauges.js';

describe('the call counts of the dashboard', () => {
  it("count a peer's reachability probe as a call from a peer", async () => {
    const registry = new Registry();
    const handled = new Counter({
      name: 'surfstore_rpc_handled_total',
      help: 'calls',
      labelNames: ['method'],
      registers: [registry],
    });
    handled.inc({ method: 'surfstore.reached' }, 2);
    handled.inc({ method: 'surfstore.updatefile' }, 5);
    expect(await readingsOf(registry)).to.include({ fromPeers: 2, fromClients: 5 });
  });
});
