import { expect } from 'chai';
import { execFileSync, spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryFolder } from '../../../lab/cluster/cluster.js';
import { root } from '../../../lab/cluster/program.js';

const script = join(root, 'scripts', 'gradescope-zip.sh');
const start = ['--start', 'python3 server.py {config} {id}'];

const zip = (...args: readonly string[]) => spawnSync('bash', [script, ...args], { encoding: 'utf8' });

interface Results {
  readonly score: number;
  readonly tests: readonly {
    readonly tags: readonly string[];
    readonly max_score: number;
    readonly output: string;
  }[];
}

describe('grade: the autograder for Gradescope', function () {
  this.timeout(120_000);

  it('grades a submission with the flags that the zip file was built with', () => {
    const autograder = temporaryFolder();
    const [file, source] = [join(autograder, 'autograder.zip'), join(autograder, 'source')];
    const rubric = join(autograder, 'rubric.yaml');
    writeFileSync(rubric, 'points: { election: 40, replication: 60 }\n');
    const made = zip(...start, '--only', 'starts,first-update', '--rubric', rubric, '--out', file);
    expect(made.status, made.stderr).to.equal(0);
    execFileSync('python3', ['-m', 'zipfile', '-e', file, source]);
    // Instead of setup.sh, which installs and builds.
    for (const folder of ['dist', 'node_modules'])
      symlinkSync(join(root, folder), join(source, 'surfstore', folder));
    cpSync(join(source, 'run_autograder'), join(autograder, 'run_autograder'));
    mkdirSync(join(autograder, 'submission'));
    writeFileSync(join(autograder, 'submission', 'server.py'), 'import no_such_module\n');
    const env = { ...process.env, AUTOGRADER: autograder };
    execFileSync('bash', [join(autograder, 'run_autograder')], { env, cwd: '/' });
    const text = readFileSync(join(autograder, 'results', 'results.json'), 'utf8');
    const { score, tests } = JSON.parse(text) as Results;
    expect(score).to.equal(0);
    const counted = tests.filter((test) => test.max_score > 0);
    expect(counted.map(({ tags, max_score: most }) => [tags[1], most])).to.deep.equal([
      ['starts', 40],
      ['first-update', 60],
    ]);
    expect(counted[0]?.output).to.contain('no_such_module');
  });

  for (const [args, complaint] of [
    [[], '--start is missing'],
    [['--start', 'python3 server.py {id}'], '--start has no {config}'],
    [[...start, '--only', 'everything'], 'There is no assertion everything'],
    [[...start, '--cwd', 'here'], '--cwd is not for Gradescope'],
    [[...start, '--rubric', 'no.yaml'], 'the rubric cannot be read'],
  ] as const)
    it(`is not built, with the message: ${complaint}`, () => {
      const { status, stderr } = zip(...args);
      expect(status).to.equal(2);
      expect(stderr).to.contain(complaint);
    });
});
