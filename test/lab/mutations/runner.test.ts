import { expect } from 'chai';
import { spawnSync } from 'node:child_process';
import { dirname, join } from 'node:path';
import { transform } from 'esbuild';
import { allMutations } from '../../../lab/mutations/data/index.js';
import { bugCount, unexpressed } from '../../../lab/mutations/data/unexpressed.js';
import { mutate, OutdatedMutation, type Mutation } from '../../../lab/mutations/mutation.js';
import { resultLine, summary } from '../../../lab/mutations/report.js';
import { isKilled, runMutations, type Result } from '../../../lab/mutations/runner.js';
import { readSource } from '../../../lab/mutations/workspace.js';

/** The text of a test file, and of the files beside it that it imports, which may hold shared suites. */
function withItsSuites(file: string): string {
  const text = readSource(file);
  const imported = [...text.matchAll(/ from '\.\/(\w+)\.js'/g)].map(([, name = '']) => `${name}.ts`);
  return [text, ...imported.map((name) => readSource(join(dirname(file), name)))].join('\n');
}

describe('mutations', () => {
  it('all still apply, each edit exactly once', () => {
    for (const mutation of allMutations) mutate(mutation, readSource);
  });

  // A mutant that does not load would fail the nightly run whose sample has it.
  it('all leave code that can be parsed', async () => {
    for (const mutation of allMutations)
      for (const [file, text] of mutate(mutation, readSource))
        await transform(text, { loader: 'ts', sourcefile: `${mutation.id}: ${file}` });
  });

  it('each name a file of `npm test`, and a title that it has', () => {
    for (const { id, killer } of allMutations) {
      expect(killer.file, id).to.match(/^test\/.*\.test\.ts$/);
      expect(withItsSuites(killer.file).includes(killer.grep ?? ''), id).to.equal(true);
    }
  });

  it('have names of their own', () => {
    const ids = allMutations.map(({ id }) => id);
    expect(new Set(ids)).to.have.property('size', ids.length);
  });

  it('put back every bug of the list, or say why not', () => {
    const expressed = new Set(allMutations.map(({ id }) => /^t(\d\d)/.exec(id)?.[1]).map(Number));
    const missing = Array.from({ length: bugCount }, (_, index) => index + 1).filter(
      (bug) => !expressed.has(bug) && !unexpressed.has(bug),
    );
    expect(missing).to.deep.equal([]);
  });
});

describe('the mutation runner', () => {
  const file = 'src/raft/config.ts';
  const killer = { file: 'test/raft/quorum.test.ts' };
  const mutation = (find: string, replace = 'other'): Mutation => ({
    id: 'm1',
    title: 'title',
    source: 'source',
    killer,
    edits: [{ file, find, replace }],
  });
  const run = (...mutations: Mutation[]): Promise<Result[]> =>
    runMutations({
      mutations,
      jobs: 1,
      paths: ['package.json', 'src/raft', 'src/util', 'test/raft', 'test/support'],
    });

  it('shows its usage when it is asked for help', () => {
    const main = join(import.meta.dirname, '..', '..', '..', 'lab', 'mutations', 'main.ts');
    const { status, stdout, stderr } = spawnSync(process.execPath, ['--import', 'tsx', main, '--help'], {
      encoding: 'utf8',
    });
    expect({ status, stderr }).to.deep.equal({ status: 0, stderr: '' });
    expect(stdout).to.match(/^usage: npm run check -- mutations /);
  });

  it('refuses a mutation whose text is not there, is there twice, or changes nothing', () => {
    const read = (): string => 'one two two';
    for (const outdated of [mutation('three'), mutation('two'), mutation('one', 'one')]) {
      expect(() => mutate(outdated, read), outdated.edits[0]?.find).to.throw(
        OutdatedMutation,
        /m1 no longer applies/,
      );
    }
    expect(mutate(mutation('one', 'six'), read).get(file)).to.equal('six two two');
  });

  it('makes several edits of one file', () => {
    const twice = { ...mutation(''), edits: [...mutation('a', 'x').edits, ...mutation('b', 'y').edits] };
    expect(mutate(twice, () => 'a b').get(file)).to.equal('x y');
  });

  it('tries one mutation at a time, and tells a kill from a survivor and from a mutant that does not load', async () => {
    const results = await run(
      { ...mutation('Math.floor', 'Math.ceil'), id: 'wrong' },
      { ...mutation('Math.floor', '(Math.floor)'), id: 'same' },
      { ...mutation('Math.floor', ')'), id: 'bad' },
    );
    expect(results.map(isKilled)).to.deep.equal([true, false, false]);
    expect(results.map(resultLine).join('\n')).to.match(
      /killed by test\/raft\/quorum.*\n.*SURVIVED.*\n.*BROKEN/,
    );
    expect(summary(results)).to.equal('3 mutations, 1 killed; not killed: same,bad');
  });

  it('refuses a killer that does not pass on the unchanged tree, such as one that selects no test', async () => {
    const selectsNothing = { ...mutation('Math.floor'), killer: { ...killer, grep: 'no such title' } };
    const error: unknown = await run(selectsNothing).catch((reason: unknown) => reason);
    expect(error).to.be.an('error').with.property('message').that.contains('fails on the unchanged tree');
  });
});
