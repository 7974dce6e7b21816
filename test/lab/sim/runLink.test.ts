import { expect } from 'chai';
import { generatePlan } from '../../../lab/sim/generatePlan.js';
import { isPlan, linkToRun, readRunLink, RUN_PREFIX } from '../../../lab/sim/runLink.js';
import { pack } from '../../../src/protocol/pageLinks.js';
import { allConditions } from '../../../lab/sim/conditions.js';

async function problemWith(hash: string): Promise<string> {
  try {
    await readRunLink(hash);
  } catch (error) {
    return error instanceof Error ? error.message : '';
  }
  return 'none';
}

describe('a link to a run of the simulator', () => {
  it('leads back to plan, bug and frame, and needs no escaping in an address', async () => {
    const plan = generatePlan(7);
    const link = await linkToRun({ plan, bug: 'votes-twice', position: 12 });
    expect(link).to.match(/^#s1\.[\w-]+$/);
    expect(await readRunLink(link)).to.deep.equal({ plan, bug: 'votes-twice', position: 12 });
    expect(await readRunLink(await linkToRun({ plan }))).to.deep.equal({ plan });
  });

  it('carries every plan that can be generated', () => {
    for (let seed = 1; seed <= 500; seed += 1) {
      const plan: unknown = JSON.parse(JSON.stringify(generatePlan(seed, { conditions: allConditions })));
      expect(isPlan(plan), `seed ${seed}`).to.equal(true);
    }
  });

  it('may lack what plans of an earlier version did not have', () => {
    const plan = generatePlan(7);
    // JSON leaves out what is undefined.
    const clients = plan.clients.map((client) => ({ ...client, deletes: undefined }));
    const text = JSON.stringify({ ...plan, clients });
    expect(text).not.to.contain('deletes');
    expect(isPlan(JSON.parse(text))).to.equal(true);
  });

  it('is rejected with a message if it is corrupt, of another kind or out of range', async () => {
    const plan = generatePlan(7);
    const link = await linkToRun({ plan });
    expect(await problemWith(link.slice(0, -8))).to.contain('damaged');
    const wrong: readonly unknown[] = [
      null,
      [],
      [plan, 'no such bug'],
      [plan, '', -1],
      [{ ...plan, servers: 11 }, ''],
      [{ ...plan, chaosMs: 1e9 }, ''],
      [{ ...plan, network: { ...plan.network, loss: 'much' } }, ''],
      [{ ...plan, faults: [{ atMs: 1, forMs: 1, kind: 'earthquake' }] }, ''],
      [{ ...plan, faults: [{ atMs: 1, forMs: 1, kind: 'crash', targets: ['everybody'] }] }, ''],
      [{ ...plan, clients: [{}] }, ''],
    ];
    for (const value of wrong)
      expect(await problemWith(RUN_PREFIX + (await pack(value))), JSON.stringify(value)).to.contain(
        'does not contain a run',
      );
  });
});
