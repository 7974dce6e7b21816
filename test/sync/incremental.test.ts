import { expect } from 'chai';
import { isVisible } from '../../lab/sim/sync/memoryFileSystem.js';
import type { Profile } from '../../src/protocol/treeNames.js';
import { IncrementalState } from '../../src/sync/watch/incremental.js';
import { PathMap } from '../../src/sync/plan/scope.js';
import { SyncState } from '../../src/sync/folder/state.js';
import { manyFiles, twoMachines, type Machine } from './machines.js';

const BASE = '.surfstore/base';
const TREE = { top: 'top', ...manyFiles(20, 'near/', 'near'), ...manyFiles(200, 'far/', 'far') };

async function watching(texts: Record<string, string> = TREE, profile: Profile = 'tree', share?: number) {
  const world = await twoMachines(profile, texts);
  for (const machine of [world.a, world.b]) {
    machine.kept = new IncrementalState(share);
    machine.files.onChanged = (path) => {
      if (isVisible(path)) machine.kept?.changedHere(path);
    };
    await machine.sync();
  }
  return world;
}

function withoutEvents({ files }: Machine, change: () => void) {
  const { onChanged } = files;
  files.onChanged = () => undefined;
  change();
  files.onChanged = onChanged;
}

/** The file operations of a round, which must be incremental. */
async function stepsOfRound(machine: Machine) {
  const steps: string[] = [];
  machine.files.onStep = (step) => void steps.push(step);
  expect(await machine.sync()).to.deep.include({ isIncremental: true, left: [] });
  return steps.join('\n');
}

describe('an incremental round', () => {
  for (const [profile, near, far] of [
    ['tree', 'sub/near-', 'sub/far-'],
    ['classic', 'near-', 'far-'],
  ] as const)
    for (const [what, change] of Object.entries<(machine: Machine) => unknown>({
      'an edit': (a) => a.write({ [`${near}1`]: 'edited' }),
      'a new file': (a) => a.write({ [`${near}new`]: 'new' }),
      'a deletion': (a) => a.files.delete(`${near}1`),
      'a rename': (a) => a.files.rename(`${near}1`, 'moved'),
    }))
      it(`syncs ${what} without touching other files or rewriting the base (${profile})`, async () => {
        const { a, b } = await watching({ ...manyFiles(3, near, 'near'), ...manyFiles(100, far) }, profile);
        await change(a);
        for (const machine of [a, b, a, b])
          expect(await stepsOfRound(machine))
            .not.to.include(far)
            .and.not.to.include('base.new');
        expect(b.files.visible()).to.deep.equal(a.files.visible());
        for (const machine of [a, b]) {
          const kept = machine.kept?.state ?? expect.fail();
          const { state } = await SyncState.load(machine.files, kept.header);
          expect(JSON.stringify([...state.base])).to.equal(JSON.stringify([...kept.base]));
          const index = machine.files.all().get('index.txt');
          machine.kept = undefined;
          expect((await machine.sync()).operations).to.deep.equal([]);
          expect(machine.files.all().get('index.txt')).to.equal(index);
        }
      });

  it('applies new permissions, although the store names only their directory', async () => {
    const { a, b } = await watching();
    await a.files.setAttributes('near/1', { mode: 0o700 });
    for (const machine of [a, b]) expect(await stepsOfRound(machine)).not.to.include('near/2');
    expect(await b.files.stat('near/1')).to.include({ mode: 0o700 });
  });

  it('takes the blocks of a copy from a file outside its scope', async () => {
    const { store, a, b } = await watching();
    a.write({ 'near/copy': 'far 7' });
    await a.sync();
    store.blocks.delete(a.kept?.state?.base.get('far/7')?.content?.[0] ?? expect.fail());
    await stepsOfRound(b);
    expect(b.files.visible()).to.include({ 'near/copy': 'far 7' });
  });

  it('keeps an edit whose event was lost', async () => {
    const { store, b } = await watching();
    withoutEvents(b, () => b.write({ 'near/1': 'mine', 'far/1': 'also mine' }));
    store.write('near/1', 'theirs');
    store.write('far/1', null);
    await b.sync();
    expect(Object.values(b.files.visible())).to.include.members(['mine', 'also mine', 'theirs']);
  });

  it('tries a refused file again without an event', async () => {
    const { store, a } = await watching();
    store.refusals.set('near/1', 'not now');
    a.write({ 'near/1': 'edited' });
    expect(await a.left()).to.have.keys('near/1');
    store.refusals.clear();
    await stepsOfRound(a);
    expect(store.read('near/1')).to.equal('edited');
  });

  for (const [what, change] of Object.entries<(machine: Machine) => unknown>({
    'a new subfolder': (a) => a.files.makeDirectory('near/new'),
    'a removed subfolder': (a) => a.files.removeDirectory('near/empty'),
    'the permissions of a subfolder': (a) => a.files.setAttributes('near/empty', { mode: 0o750 }),
  }))
    it(`sends ${what} without another event, after the store has refused the attributes`, async () => {
      const { store, a } = await watching();
      await a.files.makeDirectory('near/empty');
      await a.sync();
      const before = store.read('near/.surfattributes');
      store.refusals.set('near/.surfattributes', 'not now');
      await change(a);
      expect(await a.left()).to.have.keys('near/.surfattributes');
      store.refusals.clear();
      await a.sync();
      expect(store.read('near/.surfattributes')).not.to.equal(before);
      await stepsOfRound(a);
    });

  it('compacts the base once it has doubled', async () => {
    const { a } = await watching(manyFiles(20, 'near/'));
    const size = () => a.files.all().get(BASE)?.length ?? NaN;
    const compact = size();
    for (let edit = 0; edit < 30; edit += 1) {
      a.write({ 'near/1': `edit ${edit}` });
      await stepsOfRound(a);
      expect(size()).to.be.below(2.1 * compact);
    }
  });

  it("applies the store's new ignore rules before it uploads", async () => {
    const { store, a } = await watching();
    store.write('.surfignore', 'secret');
    a.write({ 'near/secret': 'secret' });
    await a.sync({ parse: () => Promise.resolve({ isIgnored: (name) => name.endsWith('secret') }) });
    expect(store.read('near/secret')).to.equal(undefined);
  });

  type World = Awaited<ReturnType<typeof watching>>;

  for (const [what, cause] of Object.entries<(world: World) => unknown>({
    'an overflow': ({ a }) => a.kept?.changedHere(),
    'a new folder': ({ a }) => a.write({ 'near/sub/new': 'new' }),
    'a file in a new folder of the store': ({ store }) => store.write('other/new', 'new'),
    'an empty folder in the store': ({ b }) => b.files.makeDirectory('near/empty').then(() => b.sync()),
    'more deletions than 1% of the files': ({ a }) => [1, 2, 3].forEach((at) => a.files.delete(`near/${at}`)),
    'a base that was saved by another program': ({ a }) => a.write({ [BASE]: a.files.all().get(BASE) ?? '' }),
    'a purge': ({ store }) => {
      store.write('gone', null);
      store.forget();
    },
  }))
    it(`gives way to a full round after ${what}`, async () => {
      const world = await watching();
      withoutEvents(world.a, () => world.a.write({ 'far/1': 'unreported' }));
      await cause(world);
      expect(await world.a.sync()).not.to.have.property('isIncremental');
      expect(world.store.read('far/1')).to.equal('unreported');
    });

  for (const [kind, cause] of Object.entries<(world: World) => unknown>({
    rollback: ({ store }) => store.lists.delete('near/1'),
    'empty-store': ({ store }) => store.lists.clear(),
    'other-cluster': ({ store }) => (store.clusterId = () => Promise.resolve('another')),
    'lost-base': ({ a }) => a.files.delete(BASE),
    'empty-folder': ({ a }) => Object.keys(TREE).forEach((name) => a.files.delete(name)),
    'mass-deletion': ({ a }) => Object.keys(manyFiles(150, 'far/')).forEach((name) => a.files.delete(name)),
  }))
    it(`stops at the safety check ${kind}`, async () => {
      const world = await watching();
      await cause(world);
      const { failedChecks, operations } = await world.a.sync();
      expect([failedChecks.map((check) => check.kind), operations]).to.deep.equal([[kind], []]);
    });

  it('counts only synced files towards the share that it may delete', async () => {
    const { store, a } = await watching(manyFiles(20, 'near/'));
    const refused = manyFiles(200, 'far/');
    for (const name of Object.keys(refused)) store.refusals.set(name, 'not now');
    a.write(refused);
    await a.sync();
    expect(await a.sync()).to.include({ isIncremental: true });
    a.files.delete('near/1');
    expect(await a.sync()).not.to.have.property('isIncremental');
  });

  it('does not let a mass deletion pass in batches when its events come late', async () => {
    const { store, a } = await watching(manyFiles(100, 'f'), 'classic', 0.1);
    const names = Object.keys(manyFiles(51, 'f'));
    withoutEvents(a, () => names.forEach((name) => a.files.delete(name)));
    const checks = [];
    for (const name of names) {
      a.kept?.changedHere(name);
      checks.push(...(await a.sync()).failedChecks.map(({ kind }) => kind));
    }
    expect(checks).to.include('mass-deletion');
    expect(names.filter((name) => store.read(name) === null)).to.have.lengthOf(10);
  });
});

describe('the indexes of a map by path', () => {
  it('drop the paths that the map has dropped', () => {
    const map = new PathMap<number>().set('d/A', 1).set('d/B', 2);
    const indexed = () => [[...map.byDirectory.get('d')], [...map.byFoldedName.get('d/a')]];
    expect(indexed()).to.deep.equal([['d/A', 'd/B'], ['d/A']]);
    map.delete('d/A');
    expect(indexed()).to.deep.equal([['d/B'], []]);
    map.clear();
    expect(indexed()).to.deep.equal([[], []]);
  });
});
