import { expect } from 'chai';
import { LooseCores } from './looseCores.js';
import { Prng } from '../../lab/kit/prng.js';

/** One seed again: LOOSE_SEED=1234. LOOSE_RUNS sets how many there are. */
const chosen = process.env['LOOSE_SEED'];
const runs = chosen === undefined ? Number(process.env['LOOSE_RUNS'] ?? 60) : 1;
const firstSeed = chosen === undefined ? Date.now() % 1_000_000_000 : Number(chosen);

function live(seed: number): void {
  const prng = new Prng(seed);
  const cores = new LooseCores(prng.pick([2, 3, 3, 4, 5]), prng);
  for (let action = 0; action < 6000; action += 1) cores.act();
  cores.calm(600);
  const [leader, ...others] = cores.servers.filter(({ status }) => status.role === 'leader');
  expect(others).to.deep.equal([]);
  cores.cluster.write(String(leader?.id ?? expect.fail('no leader')));
  cores.calm(200);
  const logs = cores.servers.map(({ stored }) => stored.entries);
  for (const log of logs) expect(log).to.deep.equal(logs[0]);
  for (const { status } of cores.servers) expect(status.commitIndex).to.equal(logs[0]?.length);
  expect(cores.safety.committedEntries, 'a life without commits proves little').to.have.length.above(1);
}

describe('cores on a network that keeps no order, loses and repeats', function () {
  this.timeout(this.timeout() + runs * 1000);

  it(`t1 t4 t5 t6 t27 stay safe, and agree once it calms down (${runs} seeds from ${firstSeed} on)`, () => {
    for (let seed = firstSeed; seed < firstSeed + runs; seed += 1) {
      try {
        live(seed);
      } catch (error) {
        throw new Error(`LOOSE_SEED=${seed}: ${String(error)}`, { cause: error });
      }
    }
  });
});
