import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { text as readText } from 'node:stream/consumers';
import { expect } from 'chai';
import { LONG_TIMEOUT_MS, stopEverything, temporaryFolder } from '../../lab/cluster/cluster.js';
import { root } from '../../lab/cluster/program.js';
import { until } from '../../lab/cluster/waiting.js';

describe('.ci/nightly', () => {
  let cwd: string;
  // A hook of git sets variables that name the real repository.
  const env = { PATH: `bin:${process.env['PATH']}` };
  const git = (...args: string[]) =>
    execFileSync('git', ['-c', 'user.name=test', '-c', 'user.email=test@example.org', ...args], {
      cwd,
      env,
      stdio: 'pipe',
    });
  const nightly = (...args: string[]) =>
    spawnSync('bash', ['.ci/nightly', ...args], { cwd, env, encoding: 'utf8', timeout: LONG_TIMEOUT_MS });
  const selected = (...args: string[]) =>
    /^selected: (.*)/m.exec(nightly('--list', ...args).stdout)?.[1]?.split(' ');

  function write(path: string, text = path) {
    mkdirSync(dirname(join(cwd, path)), { recursive: true });
    writeFileSync(join(cwd, path), text, { mode: 0o755 });
  }

  function commit() {
    git('add', '.');
    git('commit', '--message', 'a change');
  }

  beforeEach(() => {
    cwd = temporaryFolder();
    for (const path of ['.ci', 'lab/robustness/faults/upgrade.ts'])
      cpSync(join(root, path), join(cwd, path), { recursive: true });
    write('src/raft/core.ts');
    write('docs/a.md');
    write('scripts/aptInstall.sh', 'touch .git/installed');
    write(
      'bin/npm',
      '#!/bin/sh\necho "npm $*"\ncase "$*" in *vault*) exit 77 ;; *random* | *tooz*) exit 1 ;; esac\n',
    );
    git('init');
    commit();
  });
  afterEach(stopEverything);

  for (const [path, steps] of Object.entries({
    'README.md': 'manual manual-in-zsh',
    'docs/teams/a guide.md': 'manual manual-in-zsh',
    'docs/teams/kubernetes.md': 'manual manual-in-zsh kubernetes',
    'python/surfstore/a.py': 'manual robustness-programs python-versions applications',
    'chaos/grade/a.ts': 'manual grader-tests grade-matrix tests-with-programs',
    'test/raft/a.test.ts': 'limits mutations newer-nodes python-versions object-store',
  }))
    it(`selects ${steps} for ${path}, before and after its commit`, () => {
      write(path);
      expect(selected('--since', 'HEAD')).to.have.members(steps.split(' '));
      commit();
      expect(selected('--since=HEAD~')).to.have.members(steps.split(' '));
      expect(selected('--since', 'HEAD')).to.deep.equal(['nothing']);
    });

  it('selects every step for an unknown path, also if its file has moved into a known folder', () => {
    git('mv', 'src/raft/core.ts', 'docs/core.md');
    expect(nightly('--list', '--since', 'HEAD').stdout)
      .to.include('src/raft/core.ts has changed')
      .and.include('left out: nothing');
  });

  it('refuses wrong arguments before it installs anything', () => {
    for (const args of [
      ['--since', 'nowhere'],
      ['--since'],
      ['--only', '\n'],
      ['--only', 'manual,typo'],
      ['--only', 'manual', '--since', 'HEAD'],
      ['servers', 'programs'],
      ['1', '2'],
    ])
      expect(nightly(...args), args.join(' ')).to.include({ status: 2, stdout: '' });
  });

  it('runs the chosen steps with the seed, and ends with what it left out, the times and the counts', () => {
    const { status, stdout } = nightly('--only', 'simulator,etcd-tooz,etcd-vault,robustness-random', '7');
    expect(stdout).to.include('sim -- --seeds 300 --seed 7\n').and.not.include('npm run --silent bench');
    expect(stdout).to.match(/clean work tree\n[^]*left out: .* benchmark [^]*\d:\d\d {2}simulator \(/);
    expect(stdout).to.match(
      /FAILED: robustness-random\nFAILED: etcd-tooz\n(job .*\n){3}1 skipped\n2 passed, 2 failed\n$/,
    );
    expect(status).to.equal(1);
  });

  it('gives each job its own verdict', () => {
    const { stdout } = nightly('--only', 'simulator,robustness-random,kubernetes,etcd-vault');
    expect(stdout.match(/^job .*(?= in )/gm)).to.deep.equal([
      'job deterministic: passed',
      'job servers: FAILED',
      'job programs: passed with 1 skipped',
    ]);
  });

  it('has every step in one job', () => {
    const steps = ['deterministic', 'servers', 'programs'].flatMap((job) => selected(job));
    expect(steps).to.deep.equal(selected());
  });

  for (const [job, settings] of Object.entries({
    deterministic: 'limits off, installing off',
    servers: 'limits on, installing off',
    programs: 'limits off, installing on',
  }))
    it(`runs the job ${job} with ${settings}`, () => {
      write('bin/npm', '#!/bin/sh\necho "limits $SURFSTORE_TIME_LIMITS, installing $SURFSTORE_INSTALL"\n');
      write('bin/dpkg-query', '#!/bin/sh\n');
      write('bin/micromamba', '#!/bin/sh\ntouch .git/installed; exit 1\n');
      expect([...new Set(nightly(job).stdout.match(/^limits o.*/gm))]).to.deep.equal([settings]);
      expect(existsSync(join(cwd, '.git/installed'))).to.equal(job === 'programs');
    });

  it('runs two steps at a time, and the next step only after one of them has ended', () => {
    const script = [
      '#!/bin/sh',
      '[ "$1" = run ] || exit 0',
      'echo begins >>.git/steps',
      'until [ "$(grep -c begins .git/steps)" -ge 2 ]; do sleep 0.05; done',
      'echo ends >>.git/steps',
    ];
    write('bin/npm', script.join('\n'));
    expect(nightly('--only', 'simulator,scenarios,explorer,mutations').status).to.equal(0);
    expect(readFileSync(join(cwd, '.git/steps'), 'utf8')).to.match(/^(begins\n){2}ends\n/);
  });

  for (const signal of ['SIGTERM', 'SIGHUP'])
    it(`stops a simulator and shows its output after ${signal} to the process group`, async () => {
      // Children get the signal first, so the simulator must not end together with its `sleep`.
      const simulator =
        'trap "touch .git/stopped; exit" TERM HUP; echo progress; touch .git/began; while [ -d .git ]; do sleep 0.05; done';
      write('bin/npm', `#!/bin/sh\ncase "$*" in *sim*) ${simulator} ;; esac\n`);
      const { pid, stdout } = spawn('bash', ['.ci/nightly', '--only', 'simulator'], {
        cwd,
        env,
        detached: true,
      });
      await until('the simulator runs', () => existsSync(join(cwd, '.git/began')));
      process.kill(-Number(pid), signal);
      expect(await readText(stdout)).to.include('== simulator (interrupted)\nprogress\n');
      await until('the simulator has stopped', () => existsSync(join(cwd, '.git/stopped')));
    });

  it('fails if one of several test files is missing', () => {
    write('test/e2e/npmScripts.long.ts');
    expect(nightly('--only', 'tests-without-servers').stdout).to.include(
      'there is no test/e2e/runServer.long.ts\nFAILED: tests-without-servers',
    );
  });

  it('fails if mocha ends without a summary', () => {
    write('node_modules/.bin/mocha', '#!/bin/sh\n');
    write('test/docs/a.long.ts');
    expect(nightly('--only', 'manual').stdout).to.match(
      /manual ended with status 0 and without a summary\njob servers: FAILED .*\n1 passed, 1 failed\n$/,
    );
  });
});
