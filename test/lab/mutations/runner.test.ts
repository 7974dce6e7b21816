import { expect } from 'chai';
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { transform } from 'esbuild';
import { allMutations } from '../../../lab/mutations/data/index.js';
import { bugCount, unexpressed } from '../../../lab/mutations/data/unexpressed.js';
import { mutate, OutdatedMutation, type Mutation } from '../../../lab/mutations/mutation.js';
import { report } from '../../../lab/mutations/report.js';
import { isKilled, runMutations, type RunOptions } from '../../../lab/mutations/runner.js';
import { allSuites, inOrderFor, type Suite, type SuiteResult } from '../../../lab/mutations/suites.js';
import { readSource } from '../../../lab/mutations/workspace.js';

describe('mutations', () => {
  it('all still apply, each edit exactly once', () => {
    for (const mutation of allMutations) mutate(mutation, readSource);
  });

  // A mutant that does not load would fail the nightly run whose sample has it.
  it('all leave code that can be parsed', async function () {
    this.timeout(60_000);
    for (const mutation of allMutations)
      for (const [file, text] of mutate(mutation, readSource))
        await transform(text, { loader: 'ts', sourcefile: `${mutation.id}: ${file}` });
  });

  it('are first tried by the suite that they name', () => {
    const suites = allSuites(1);
    for (const mutation of allMutations.filter(({ suite }) => suite !== undefined))
      expect(inOrderFor(mutation, suites)[0]?.name, mutation.id).to.equal(mutation.suite);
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

describe('the mutation runner', function () {
  this.timeout(60_000);

  const file = 'src/raft/config.ts';
  const mutation = (find: string, replace = 'other'): Mutation => ({
    id: 'm1',
    title: 'title',
    source: 'source',
    edits: [{ file, find, replace }],
  });
  const verdictOf = (verdict: SuiteResult, name = 'suite'): Suite => ({
    name,
    run: () => Promise.resolve(verdict),
  });
  const options = (...suites: Suite[]): RunOptions => ({
    mutations: [mutation('Math.floor')],
    suites,
    paths: [file],
    jobs: 1,
    checksOriginal: false,
  });

  it('shows its usage when it is asked for help', () => {
    const main = join(import.meta.dirname, '..', '..', '..', 'lab', 'mutations', 'main.ts');
    const { status, stdout, stderr } = spawnSync(process.execPath, ['--import', 'tsx', main, '--help'], {
      encoding: 'utf8',
    });
    expect({ status, stderr }).to.deep.equal({ status: 0, stderr: '' });
    expect(stdout).to.match(/^usage: npm run mutations -- /);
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

  it('tries the suites in order and stops at the first that fails', async () => {
    const passed = verdictOf({ kind: 'passed' }, 'first');
    const failed = verdictOf({ kind: 'failed', by: 'a rule' }, 'second');
    const never: Suite = { name: 'third', run: () => Promise.reject(new Error('not to be run')) };
    const [result] = await runMutations(options(passed, failed, never));
    expect(result).to.deep.include({ suite: 'second', verdict: { kind: 'failed', by: 'a rule' } });
  });

  it('shows the suites one mutation at a time', async () => {
    const seen: string[] = [];
    const run = (directory: string): Promise<SuiteResult> => {
      seen.push(...(readFileSync(join(directory, file), 'utf8').match(/mutant\d/g) ?? []));
      return Promise.resolve({ kind: 'passed' });
    };
    const mutations = [mutation('Math.floor', 'mutant1'), mutation('2 ** 32', 'mutant2')];
    await runMutations({ ...options({ name: 'suite', run }), mutations });
    expect(seen).to.deep.equal(['mutant1', 'mutant2']);
  });

  it('calls a mutation that nothing notices a survivor, and one that does not load no proof', async () => {
    const survived = await runMutations(options(verdictOf({ kind: 'passed' })));
    const broken = await runMutations(options(verdictOf({ kind: 'broken', by: 'SyntaxError' })));
    expect([...survived, ...broken].map(isKilled)).to.deep.equal([false, false]);
    expect(report([...survived, ...broken]))
      .to.contain('SURVIVED')
      .and.contain('BROKEN')
      .and.contain('0 killed');
  });

  it('counts a time-out as killed, and says so', async () => {
    const results = await runMutations(
      options(verdictOf({ kind: 'timedOut', by: 'time-out of 9 s, a seed' })),
    );
    expect(results.map(isKilled)).to.deep.equal([true]);
    expect(report(results)).to.contain('suite: time-out of 9 s, a seed').and.contain('1 killed');
  });

  it('shows nothing when the unmutated sources fail already', async () => {
    const failing = options(verdictOf({ kind: 'failed', by: 'a rule' }));
    const error: unknown = await runMutations({ ...failing, checksOriginal: true }).catch(
      (reason: unknown) => reason,
    );
    expect(error).to.be.an('error').with.property('message').that.contains('unmutated sources fail already');
  });
});
