import { expect } from 'chai';
import { CrashWorld } from './crashWorld.js';

/** More steps than a sync has. */
const STEPS_MAX = 2_000;

describe('a client that is killed', () => {
  it('at any of its steps loses nothing, and the next sync ends as if nothing had happened', async () => {
    let step = 1;
    for (; step < STEPS_MAX; step += 1) {
      const world = new CrashWorld();
      await world.prepare();
      const last = await world.syncUntil('a', step);
      if (last === undefined) break;
      const where = `killed at step ${step}, ${last}`;
      const { failedChecks, left } = await world.sync('a');
      expect(failedChecks, where).to.deep.equal([]);
      expect(left, where).to.deep.equal([]);
      await world.sync('b');
      expect(world.a.visible(), where).to.deep.equal(CrashWorld.expected);
      expect(world.b.visible(), where).to.deep.equal(CrashWorld.expected);
      expect((await world.sync('a')).operations, where).to.deep.equal([]);
    }
    expect(step, 'steps').to.be.within(200, STEPS_MAX - 1);
  });

  it('at its very first sync, and in the one after that, starts again where it was', async () => {
    for (let step = 1; step < STEPS_MAX; step += 7) {
      const world = new CrashWorld();
      for (let index = 0; index < 5; index += 1) world.a.write(`f${index}`, `text ${index}, with two blocks`);
      const before = world.a.visible();
      const last = await world.syncUntil('a', step);
      await world.syncUntil('a', step);
      expect((await world.sync('a')).failedChecks, last ?? '').to.deep.equal([]);
      await world.sync('b');
      expect(world.b.visible(), last ?? '').to.deep.equal(before);
      if (last === undefined) return;
    }
  });

  it('while it receives files knows them again: what was deleted or edited elsewhere meanwhile does not come back', async () => {
    let step = 1;
    for (; step < STEPS_MAX; step += 1) {
      const world = new CrashWorld();
      for (const name of ['gone', 'edited', 'replaced']) world.a.write(name, `${name}: the first version`);
      world.b.write('replaced', 'of b');
      await world.sync('a');
      const last = await world.syncUntil('b', step);
      world.a.delete('gone');
      world.a.write('edited', 'the second version');
      world.a.write('more', 'that is left when one is gone');
      await world.sync('a');
      await world.sync('b');
      await world.sync('a');
      const where = `killed at step ${step}, ${last ?? 'never'}`;
      expect(world.b.visible(), where).to.deep.equal(world.a.visible());
      expect(Object.keys(world.a.visible()), where).to.not.include('gone');
      expect(world.a.visible(), where).to.include({ edited: 'the second version' });
      const copies = Object.keys(world.a.visible()).filter((name) => name.includes('conflict'));
      expect(copies, where).to.have.length(1);
      if (last === undefined) break;
    }
    expect(step, 'steps').to.be.within(50, STEPS_MAX - 1);
  });

  it('while it deletes a file does not delete it in the store, if it was restored elsewhere meanwhile', async () => {
    const files = { restored: 'the only version', other: 'stays' };
    let step = 1;
    for (; step < STEPS_MAX; step += 1) {
      const world = new CrashWorld();
      for (const [name, text] of Object.entries(files)) world.a.write(name, text);
      await world.sync('a');
      await world.sync('b');
      world.a.delete('restored');
      await world.sync('a');
      const last = await world.syncUntil('b', step);
      world.a.write('restored', files.restored);
      for (const which of ['a', 'b', 'a'] as const) await world.sync(which);
      const where = `killed at step ${step}, ${last ?? 'never'}`;
      expect([world.a.visible(), world.b.visible()], where).to.deep.equal([files, files]);
      if (last === undefined) break;
    }
    expect(step, 'steps').to.be.within(20, STEPS_MAX - 1);
  });
});
