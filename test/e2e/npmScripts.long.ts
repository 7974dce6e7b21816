import { mkdirSync, readFileSync, rmSync } from 'node:fs';
import { delimiter } from 'node:path';
import { expect } from 'chai';
import { Tree, type Run } from '../support/sourceTree.js';

describe('the npm scripts that run the build', () => {
  let tree: Tree;
  beforeEach(() => (tree = new Tree()));
  afterEach(() => tree.remove());

  /** Runs a script's line as npm does, with shell scripts in place of some commands. */
  function runScript(name: string, commands: Readonly<Record<string, string>>): Run {
    const { scripts } = JSON.parse(readFileSync(tree.path('package.json'), 'utf8')) as {
      readonly scripts: Readonly<Record<string, string>>;
    };
    const path = [tree.commands([], commands), process.env['PATH']].join(delimiter);
    return tree.start(['-c', scripts[name] ?? expect.fail(name)], { script: 'sh', path });
  }

  const INSTALLING = ['grade', 'chaos', 'student-kit', 'sim', 'explore', 'bench', 'pretest'];

  for (const name of INSTALLING)
    it(`${name} installs the packages in a fresh clone`, async () => {
      rmSync(tree.path('node_modules'), { recursive: true });
      const run = runScript(name, { npm: 'echo "called npm $1"; exit 1' });
      expect(await run.ended).to.equal(1);
      expect(run.stderr).to.include('called npm ci');
    });

  for (const name of [...INSTALLING, 'build', 'prepare'])
    it(`${name} says so when Node.js is too old`, async () => {
      const run = runScript(name, { node: 'echo v18.20.4' });
      expect(await run.ended).to.equal(1);
      expect(run.stderr).to.match(/^surfstore: node is v18\.20\.4: install Node\.js .*\n$/);
    });

  for (const { args, folder } of [
    { args: ['--cwd', 'mine'], folder: 'caller' },
    { args: ['--cwd=.'], folder: 'caller' },
    { args: ['--submissions', 'mine', '--out', 'results'], folder: 'caller' },
    { args: ['--cwd', 'missing'], folder: 'caller' },
    { args: ['--cwd', 'chaos'], folder: 'root' },
    { args: ['--cwd', '.', '--rubric', 'tsconfig.json'], folder: 'root' },
    { args: ['--cwd', '/', '--out', 'results'], folder: 'root' },
    { args: ['--start', './run-server.sh {config} {id}'], folder: 'root' },
  ])
    it(`grade ${args.join(' ')} runs in the folder of the ${folder}`, async () => {
      const caller = tree.path('the caller');
      mkdirSync(`${caller}/mine`, { recursive: true });
      tree.markBuilt();
      mkdirSync(tree.path('dist/chaos/grade'), { recursive: true });
      tree.write('dist/chaos/grade/main.js', "import '../../src/cli/main.js';");
      const run = tree.start(['run', '--silent', 'grade', '--', ...args], { script: 'npm', cwd: caller });
      expect(await run.introduction()).to.deep.include({
        args,
        cwd: folder === 'root' ? tree.folder : caller,
      });
    });
});
