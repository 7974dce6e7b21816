import { existsSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { mock } from 'node:test';
import { expect } from 'chai';
import { until } from '../../lab/cluster/waiting.js';
import { Prng } from '../../lab/kit/prng.js';
import { ChangeFile, changeNumbersIn, changePathIn } from '../../src/backup/changes/changeFile.js';
import { checkRecording } from '../../src/backup/changes/check.js';
import { follow } from '../../src/backup/changes/follower.js';
import { pruneBackups } from '../../src/backup/prune.js';
import { SavedBlocks } from '../../src/backup/savedBlocks.js';
import { keyOf } from '../../src/protocol/blocks.js';
import { replaceFsCall, restoreFsCalls } from '../support/fsCalls.js';
import { FollowedServer } from './followedServer.js';
import { atCleanUp, cleanUp, sourceOf } from './savedServer.js';

const hashOf = (text: string): string => keyOf(Buffer.from(text));
const failureOf = (promise: Promise<unknown>): Promise<string> => promise.then(() => 'no failure', String);

describe('a continuous backup', () => {
  let store: FollowedServer;
  const problems = async (): Promise<readonly string[]> =>
    (await checkRecording(store.directory, () => undefined)).problems;
  const gaps = (): unknown[] => store.recording.periods.map(({ headers }) => headers[0]?.gap);
  const blockPath = (text: string): string => new SavedBlocks(store.directory).pathOf(hashOf(text));

  beforeEach(async () => (store = await FollowedServer.start()));
  afterEach(cleanUp);

  it('restores every revision of random writes, appends, transactions and leases', async () => {
    const prng = new Prng(1);
    const names = ['a', 'b', 'c\n"', '\udcff'];
    store.apply({ type: 'kvAppend', key: 'a', items: ['in the base'] });
    await store.follow();
    const first = store.revision;
    for (let round = 0; round < 200; round += 1) {
      const [key = '', other = ''] = prng.shuffle(names);
      const id = String(prng.between(1, 3));
      const file = prng.pick(['x', 'y']);
      await prng.pick([
        () => store.write(file, `block ${round}`),
        () => store.apply({ type: 'kvAppend', key, items: [round] }),
        () => store.apply({ type: 'kvDelete', key }),
        () => store.apply({ type: 'grantLease', id, ttlMs: 1_000 * Number(id) }),
        () => store.apply({ type: 'revokeLease', id }),
        () => store.apply({ type: 'transact', steps: [{ key, value: [round], lease: id }] }),
        () =>
          store.apply({
            type: 'transact',
            steps: [{ key, value: '/w==', encoding: 'base64', ttl_ms: 5_000 }],
          }),
        () =>
          store.apply({
            type: 'transact',
            steps: [
              { file, delete: true },
              { key, value: { round } },
              { key: other, delete: true },
            ],
          }),
      ])();
      if (round % 100 === 0) await store.recorded();
    }
    await store.recorded();
    for (const [revision, contents] of store.states)
      if (revision >= first)
        expect(await store.contentsAt(revision), `revision ${revision}`).to.deep.equal(contents);
    expect(readFileSync(store.lastFile, 'utf8'))
      .to.include('"appended":true')
      .and.include('"lease_ttl_ms":2000');
    expect([await problems(), store.warnings]).to.deep.equal([[], []]);
    expect(statSync(store.lastFile).mode & 0o777).to.equal(0o600);
  });

  it('selects a time by the timestamps, and restores only the leases that have keys or are in the base', async () => {
    await store.follow();
    const before = store.put('k', 'old');
    await store.recorded();
    const time = new Date().toISOString();
    store.apply({ type: 'grantLease', id: '7', ttlMs: 9_000 });
    await until('the clock has moved', () => new Date().toISOString() > time);
    store.apply({ type: 'transact', steps: [{ key: 'k', value: 'new', lease: '7' }] });
    store.apply({ type: 'revokeLease', id: '7' });
    await store.recorded();
    expect(await store.contentsAt(time)).to.deep.equal(store.states.get(before));
    const { leases, files } = (await store.read()).state;
    expect([leases.has('7'), files.history.retention.forMs, files.history.isKept]).to.deep.equal([
      false,
      60_000,
      true,
    ]);
  });

  it('warns of a time within an outage, during which a change has had no timestamp', async () => {
    await store.follow();
    await store.stop();
    const seen = store.revision;
    const time = new Date().toISOString();
    const revision = store.put('k', 'just before the outage');
    store.apply({
      type: 'dateChanges',
      atMs: Date.now() + 60_000,
      seen,
      seenAtMs: Date.parse(time) - 60_000,
    });
    const dated = store.revision;
    await store.follow(Infinity, () => store.recording.periods[0]?.end.through.revision === dated);
    expect(await store.contentsAt(time)).to.deep.equal(store.states.get(seen));
    expect(store.warnings.join()).to.include(
      `do not show whether the change of revision ${revision} was made before`,
    );
  });

  for (const torn of [
    '{"of":"keys","na',
    '{"of":"keys","name":"k","revision":99}\n{"through":{"rev',
    '\0\0\0',
    // Longer than what is written after the restart, which therefore does not overwrite all of it.
    '{"of":"keys","name":"k","revision":99}\n'.repeat(100),
  ])
    it(`resumes without a gap or a duplicate after the torn write ${JSON.stringify(torn.slice(0, 60))}`, async () => {
      await store.follow();
      const written = [store.put('k', '1')];
      await store.recorded();
      await store.stop(torn);
      expect(await store.contentsAt()).to.deep.equal(store.states.get(store.revision));
      written.push(store.put('k', '2'));
      await store.follow();
      const lines = changeNumbersIn(store.directory)
        .flatMap((number) =>
          readFileSync(changePathIn(store.directory, number), 'utf8').trimEnd().split('\n'),
        )
        .map((line) => JSON.parse(line) as { of?: string; revision: number });
      expect(lines.filter(({ of }) => of).map(({ revision }) => revision)).to.deep.equal(written);
      expect([gaps(), await problems()]).to.deep.equal([['start'], []]);
    });

  it('does not take the base for the latest moment when the file that follows the base is unreadable', async () => {
    await store.follow();
    store.put('k', 'after the base');
    await store.recorded();
    await store.stop();
    const path = store.lastFile;
    writeFileSync(path, '');
    expect(await failureOf(store.read())).to.include(path);
  });

  it('records the changes of its damaged last file again, and keeps a copy of that file', async () => {
    await store.follow();
    const revision = store.put('k', 'intact');
    await store.recorded();
    await store.stop();
    const path = store.lastFile;
    writeFileSync(path, readFileSync(path, 'utf8').replace('intact', 'broken'));
    await store.follow();
    expect([await store.contentsAt(revision), await problems()]).to.deep.equal([
      store.states.get(revision),
      [],
    ]);
    expect(readFileSync(`${path}.damaged`, 'utf8')).to.include('broken');
  });

  it('keeps the timestamps of the changes that the budget discards before the next poll', async () => {
    store.apply({ type: 'keepHistory', keys_bytes: 1 });
    await store.follow();
    await store.stop();
    const first = store.revision;
    for (const value of 'abcd') {
      store.put('k', value);
      store.apply({ type: 'dateHistory', atMs: Date.now() });
    }
    await store.follow();
    const marks = new ChangeFile(store.lastFile).timestamps().map(({ revision }) => revision - first);
    expect([gaps(), marks]).to.deep.equal([['start'], [2, 4, 6, 8]]);
  });

  it('does not fill a small disk with the first blocks of a file that cannot fit', async () => {
    await store.follow();
    const usedBytes = (): number =>
      readdirSync(join(store.directory, 'blocks'), { recursive: true }).filter((name) => name.length > 64)
        .length * 100;
    replaceFsCall(
      'statfs',
      () =>
        (() => Promise.resolve({ bsize: 1, blocks: 1_000, bavail: 1_000 - usedBytes(), files: 0 })) as never,
    );
    atCleanUp(restoreFsCalls);
    await store.write('large', ...Array.from({ length: 20 }, (_, at) => String(at).padEnd(100)));
    await until('the warning', () => store.warnings.join().includes('nearly full'));
    store.server.name('large', ['0']);
    await store.write('small', 'fits'.padEnd(100));
    await store.recorded();
    expect([await store.contentsAt(), usedBytes()]).to.deep.equal([store.states.get(store.revision), 100]);
  });

  it('records keys while a block is late, and fetches that block after a restart', async () => {
    await store.follow();
    const complete = store.revision;
    const get = store.server.store.get.bind(store.server.store);
    store.server.store.get = () => new Promise(() => undefined);
    await store.write('late', 'slow');
    const last = store.put('k', 'v');
    await until('the key is recorded', () => store.recording.periods[0]?.end.through.revision === last);
    await store.stop();
    expect(await store.contentsAt()).to.deep.equal(store.states.get(complete));
    expect(store.warnings.pop()).to.include(`to ${last} are recorded, but lack blocks`);
    store.server.store.get = get;
    await store.follow();
    expect([readFileSync(blockPath('slow'), 'utf8'), await problems()]).to.deep.equal(['slow', []]);
  });

  it('reports a corrupt block as damage while an earlier block is late, and fetches it again after a restart', async () => {
    await store.follow();
    await store.stop();
    const get = store.server.store.get.bind(store.server.store);
    store.server.store.get = (hash) => (hash === hashOf('slow') ? new Promise(() => undefined) : get(hash));
    await store.write('late', 'slow');
    await store.write('f', 'saved');
    await store.follow(Infinity, () => existsSync(blockPath('saved')));
    await store.stop();
    expect(await problems()).to.deep.equal([]);
    writeFileSync(blockPath('saved'), 'sav');
    expect((await problems()).map((problem) => problem.split(' ')[0])).to.deep.equal([blockPath('saved')]);
    await store.follow(Infinity, () => true);
    const saved = new SavedBlocks(store.directory);
    await until('the block is repaired', async () => (await saved.read(hashOf('saved'))) !== undefined);
    expect(await problems()).to.deep.equal([]);
  });

  it('lists a hash that never had a block as absent', async () => {
    await store.follow();
    store.apply({ type: 'raiseEpoch', epoch: 1 });
    store.server.name('opaque', [hashOf('nowhere')]);
    await store.recorded();
    expect([...(await store.read()).absent]).to.deep.equal([hashOf('nowhere')]);
    expect([gaps(), await problems()]).to.deep.equal([['start'], []]);
    expect(store.warnings.map((text) => text.split(',')[0])).to.deep.equal([
      'warning: the backup lacks blocks of "opaque"',
    ]);
  });

  for (const [gap, cause] of Object.entries({
    history: () => store.apply({ type: 'compact', of: 'keys', revision: store.revision + 1 }),
    cluster: () => store.apply({ type: 'beginTimeline', id: 'second', atLeast: 1_000 }),
  }))
    it(`records the gap "${gap}", warns, and refuses its moments with their neighbors`, async () => {
      await store.follow();
      await store.stop();
      const before = store.revision;
      const lost = store.put('k', 'lost');
      cause();
      await store.follow();
      expect([gaps(), store.warnings.length]).to.deep.equal([['start', gap], 1]);
      const after = store.recording.periods[1]?.bases[0]?.revision;
      expect(await failureOf(store.read(lost))).to.match(
        new RegExp(`lies in a gap; .*before it is revision ${before} .*after it is revision ${after} `),
      );
      expect(await store.contentsAt(before)).to.deep.equal(store.states.get(before));
      expect(await store.contentsAt()).to.deep.equal(store.states.get(store.revision));
    });

  it('records a gap if a collection has removed a block first', async () => {
    await store.follow();
    store.server.store.get = () => {
      store.apply({ type: 'raiseEpoch', epoch: 1 });
      store.server.name('f', ['0']);
      return until(
        'the deletion is recorded',
        () => [...new ChangeFile(store.lastFile).changes()].length > 1,
      ).then(() => {
        store.apply({ type: 'compact', of: 'files', revision: store.revision + 1 });
        return undefined;
      });
    };
    const lost = await store.write('f', 'collected');
    await until('a second base', () => store.recording.periods[1]?.bases.length === 1);
    expect([gaps(), await problems()]).to.deep.equal([['start', 'collection'], []]);
    expect(await failureOf(store.read(lost))).to.include('lies in a gap');
  });

  it('saves a new base after a purge of tombstones, and restores a file that is written again before that base', async () => {
    await store.write('f', 'first');
    store.server.name('f', ['0']);
    await store.follow();
    store.server.state.files.forget(['f'], Infinity);
    const again = await store.write('f', 'second');
    store.put('k', 'v');
    await until('a second base', () => store.recording.periods[0]?.bases.length === 2);
    expect(await store.contentsAt(again)).to.deep.equal(store.states.get(again));
  });

  it('refuses a second follower, and a cluster without a history', async () => {
    await store.follow();
    const options = { baseEveryMs: 0, print: () => undefined, warn: () => undefined };
    const second = (): Promise<string> =>
      failureOf(follow(sourceOf([store.server.port]), store.directory, options));
    expect(await second()).to.include('another follower (pid');
    store.apply({ type: 'keepHistory', keys_bytes: 0 });
    expect(await second()).to.include('surfstore history keep --keys 16MiB');
  });

  describe('with three bases', () => {
    let written: number[];

    beforeEach(async () => {
      written = [];
      await store.follow();
      for (const text of ['one', 'two']) {
        written.push(await store.write('f', text), await store.write('f', `${text} again`));
        await store.addBase();
      }
    });
    const fileWith = (revision = 0): string =>
      changeNumbersIn(store.directory)
        .map((number) => changePathIn(store.directory, number))
        .find((path) => [...new ChangeFile(path).changes()].some((change) => change.revision === revision)) ??
      '';

    it('prunes only what no kept moment needs', async () => {
      const [one = 0, , two = 0] = written;
      const secondBase = store.recording.periods[0]?.bases[1];
      // The oldest moment to keep is one millisecond before the second base.
      const clock = mock.method(Date, 'now', () => Date.parse(secondBase?.time ?? '') + 59_999);
      const dryRun = pruneBackups(store.directory, { keepWithin: 60_000, dryRun: true });
      expect(await dryRun.finally(() => clock.mock.restore())).to.deep.include({ files: [], blocks: 0 });
      expect(await pruneBackups(store.directory, { keepLast: 2 })).to.deep.include({ kept: 2, blocks: 1 });
      expect([await store.contentsAt(two), await problems()]).to.deep.equal([store.states.get(two), []]);
      expect(await failureOf(store.read(one))).to.include(
        `the first moment after it is revision ${secondBase?.revision} `,
      );
      expect(await pruneBackups(store.directory, { keepLast: 1 })).to.deep.include({ kept: 1, blocks: 2 });
      expect([await store.contentsAt(), await problems()]).to.deep.equal([
        store.states.get(store.revision),
        [],
      ]);
    });

    it('prunes neither changes nor blocks while a file that a kept base needs is missing', async () => {
      const path = fileWith(written[0]);
      const text = readFileSync(path);
      await pruneBackups(store.directory, { keepLast: 3 });
      rmSync(path);
      const result = await pruneBackups(store.directory, { keepLast: 3 });
      expect(result).to.deep.include({ changes: 0, blocks: 0, damage: `${path} is missing` });
      writeFileSync(path, text);
      expect(await problems()).to.deep.equal([]);
    });

    it('accepts the deletion of a base between two others, which no moment needs', async () => {
      rmSync(join(store.directory, store.recording.periods[0]?.bases[1]?.file ?? ''));
      expect(await pruneBackups(store.directory, { keepWithin: 60_000 })).to.not.have.property('damage');
      expect([await store.contentsAt(written[2]), await problems()]).to.deep.equal([
        store.states.get(written[2] ?? 0),
        [],
      ]);
    });

    it('reports no damage to a check that runs while a prune deletes files', async () => {
      const checks: Promise<{ problems: readonly string[] }>[] = [];
      replaceFsCall('rm', (rm) => (...args) => {
        for (const isQuick of [true, false]) checks.push(checkRecording(store.directory, undefined, isQuick));
        return rm(...args);
      });
      await pruneBackups(store.directory, { keepLast: 1 }).finally(restoreFsCalls);
      expect((await Promise.all(checks)).flatMap((result) => result.problems)).to.deep.equal([]);
    });

    it('saves a new base if damage separates the last base from the present', async () => {
      await store.follow();
      const lost = store.put('k', 'damaged');
      await store.recorded();
      await store.stop();
      await store.follow();
      await store.stop();
      writeFileSync(fileWith(lost), readFileSync(fileWith(lost), 'utf8').replace('damaged', 'changed'));
      await store.follow();
      await until('a new base', () => store.recording.periods[0]?.bases.length === 4);
      expect(await store.contentsAt()).to.deep.equal(store.states.get(store.revision));
    });

    it('names a file that is changed, cut off or missing, and still restores the moments around it', async () => {
      const [one = 0, , two = 0] = written;
      const path = fileWith(two);
      const text = readFileSync(path, 'utf8');
      for (const damage of [
        () => writeFileSync(path, text.replace(hashOf('two'), hashOf('one'))),
        () => writeFileSync(path, text.slice(0, text.indexOf(hashOf('two')))),
        () => writeFileSync(path, ''),
        () => rmSync(path),
      ]) {
        damage();
        expect(await failureOf(store.read(two)))
          .to.include(path)
          .and.match(/ is revision \d+ /);
        expect((await problems()).join()).to.include(path);
        expect(await store.contentsAt(one)).to.deep.equal(store.states.get(one));
        expect(await store.contentsAt()).to.deep.equal(store.states.get(store.revision));
      }
    });

    it('reads files with other line endings, and notices a lost last file, base or block', async () => {
      const [one = 0, , two = 0] = written;
      const path = fileWith(one);
      writeFileSync(path, `\ufeff${readFileSync(path, 'utf8').replaceAll('\n', '\r\n\r\n')}`);
      expect([await store.contentsAt(two), await problems()]).to.deep.equal([store.states.get(two), []]);
      const base = join(store.directory, store.recording.periods[0]?.bases[1]?.file ?? '');
      const lost = [store.lastFile, base, blockPath('one')];
      for (const path of lost) rmSync(path);
      expect((await problems()).map((problem) => problem.split(' ')[0])).to.deep.equal(lost);
      expect(await store.contentsAt(two)).to.deep.equal(store.states.get(two));
    });
  });
});
