import { expect } from 'chai';
import { twoMachines, type Machine } from './machines.js';

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;

/** The steps of one sync by which names change or become durable, outside of the client's records. */
async function stepsOf(machine: Machine): Promise<string[]> {
  const steps: string[] = [];
  machine.files.onStep = (step) => void steps.push(step.replace(/\S+\.tmp/, 'NEW'));
  await machine.sync();
  return steps.filter((step) => /^(?:link|rename|syncdir) .*(?:docs\/a|docs$)/.test(step));
}

/** Syncs twice a day. */
async function passDays(machine: Machine, days: number): Promise<void> {
  for (let count = 0; count < 2 * days; count += 1) {
    machine.nowMs += 12 * HOUR_MS;
    await machine.sync();
  }
}

describe('the trash of a synced folder', () => {
  const folder = '.surfstore/trash/2026-11-28/docs';

  it('has a name for a file durably before the file is replaced', async () => {
    const { a, b } = await twoMachines('tree', { 'docs/a': 'old' });
    a.write({ 'docs/a': 'new' });
    await a.sync();
    const steps = [`link docs/a ${folder}/a`, `syncdir ${folder}`, 'rename NEW docs/a', 'syncdir docs'];
    expect(await stepsOf(b)).to.deep.equal(steps);
  });

  it('makes the new name of a deleted file durable before the loss of the old one', async () => {
    const { a, b } = await twoMachines('tree', { 'docs/a': 'old', kept: 'k' });
    a.files.delete('docs/a');
    await a.sync();
    expect(await stepsOf(b)).to.deep.equal([
      `rename docs/a ${folder}/a`,
      `syncdir ${folder}`,
      'syncdir docs',
    ]);
  });

  it('takes the files of a folder whose name was that of a file on the same day', async () => {
    const { a, b } = await twoMachines('tree', { plan: 'v1', kept: 'k' });
    a.files.delete('plan');
    for (const texts of [{}, { 'plan/a.txt': 'a1' }, { 'plan/a.txt': 'a2' }]) {
      a.write(texts);
      await a.sync();
      expect(await b.left()).to.deep.equal({});
    }
    expect(b.trash).to.deep.equal({ plan: 'v1', 'plan.2/a.txt': 'a1' });
  });

  it('takes a file with the longest name twice', async () => {
    const name = 'n'.repeat(255);
    const { a, b } = await twoMachines('classic', { [name]: '1' });
    for (const text of ['2', '3']) {
      a.write({ [name]: text });
      await a.sync();
      await b.sync();
    }
    expect(b.trash).to.deep.equal({ [name]: '1', [`${'n'.repeat(253)}.2`]: '2' });
  });

  it('keeps the files of a private folder in a private one', async () => {
    const { a, b } = await twoMachines('tree', { 'docs/a': 'old' });
    await b.files.setAttributes('docs', { mode: 0o700 });
    a.write({ 'docs/a': 'new' });
    await a.sync();
    await b.sync();
    expect(await b.files.stat(folder)).to.include({ mode: 0o700 });
  });

  for (const [clock, offsets] of [
    ['was right', [0, 0]],
    ['was 40 days behind when they came', [-40, 0]],
    ['was 40 days ahead for one sync', [0, 40]],
    ['was ten years ahead for one sync', [0, 3_650]],
  ] as const)
    it(`keeps files for their days, and then deletes them, if the clock ${clock}`, async () => {
      const { a, b } = await twoMachines('classic', { letter: 'v1', doc: '1' });
      a.write({ letter: 'v2' });
      a.files.delete('doc');
      await a.sync();
      for (const days of offsets) {
        b.nowMs += days * DAY_MS;
        await b.sync();
        b.nowMs -= days * DAY_MS;
      }
      await passDays(b, 30);
      expect(b.trash).to.deep.equal({ letter: 'v1', doc: '1' });
      await passDays(b, 2);
      expect(b.trash).to.deep.equal({});
    });

  it('keeps what came while the clock still showed the time at which the machine was switched off', async () => {
    const { a, b } = await twoMachines('classic', { letter: 'v1' });
    a.write({ letter: 'v2' });
    await a.sync();
    await b.sync();
    b.nowMs += 40 * DAY_MS;
    await passDays(b, 30);
    expect(b.trash).to.deep.equal({ letter: 'v1' });
    await passDays(b, 3);
    expect(b.trash).to.deep.equal({});
  });
});
