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
    write('scripts/aptInstall.sh', '');
    write(
      'bin/npm',
      '#!/bin/sh\necho "npm $*"\ncase "$*" in *vault*) exit 77 ;; *soak* | *tooz*) exit 1 ;; esac\n',
    );
    git('init');
    commit();
  });
  afterEach(stopEverything);

  for (const [path, steps] of Object.entries({
    'README.md': 'manual',
    'docs/teams/a guide.md': 'manual',
    'docs/teams/kubernetes.md': 'manual kubernetes',
    'python/surfstore/a.py': 'manual robustness-mutexes python-versions applications',
    'chaos/grade/a.ts': 'manual grader-tests grade-matrix',
    'src/backup/a.ts':
      'backup-simulator manual backup-tests robustness-follow robustness-full kubernetes capacity',
    'test/raft/a.test.ts': 'full-size mutations newer-nodes python-versions object-store',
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
      ['--only', 'soak', '--since', 'HEAD'],
      ['1', '2'],
    ])
      expect(nightly(...args), args.join(' ')).to.include({ status: 2, stdout: '' });
  });

  it('runs the chosen steps with the seed, and ends with what it left out, the times and the counts', () => {
    const { status, stdout } = nightly('--only', 'simulator,etcd-tooz,etcd-vault,soak', '7');
    expect(stdout).to.include('sim -- --seeds 300 --seed 7\n').and.not.include('npm run --silent bench');
    expect(stdout).to.match(/clean work tree\n[^]*left out: .* benchmark [^]*\d:\d\d {2}simulator \(/);
    expect(stdout).to.match(/FAILED: soak\nFAILED: etcd-tooz\n1 skipped\n2 passed, 2 failed\n$/);
    expect(status).to.equal(1);
  });

  it('runs a simulator beside a step that otherwise runs alone, and waits for its result', () => {
    const simulator = 'until [ -e .git/ran ]; do sleep 0.05; done; exit 1';
    write('bin/npm', `#!/bin/sh\ncase "$*" in *ranges*) touch .git/ran ;; *sim*) ${simulator} ;; esac\n`);
    expect(nightly('--only', 'simulator,large-ranges').stdout).to.match(
      /FAILED: simulator\n2 passed, 1 failed\n$/,
    );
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
    expect(nightly('--only', 'robustness,robustness-random,kubernetes,capacity').status).to.equal(0);
    expect(readFileSync(join(cwd, '.git/steps'), 'utf8')).to.match(/^(begins\n){2}ends\n/);
  });

  for (const signal of ['SIGTERM', 'SIGHUP'])
    it(`stops a simulator and shows its output after ${signal} to the process group`, async () => {
      // Children get the signal first, so the simulator must not end together with its `sleep`.
      const simulator =
        'trap "touch .git/stopped; exit" TERM; echo progress; touch .git/began; while [ -d .git ]; do sleep 0.05; done';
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

  it('fails if mocha ends without a summary', () => {
    write('node_modules/.bin/mocha', '#!/bin/sh\n');
    expect(nightly('--only', 'manual').stdout).to.match(
      /manual ended with status 0 and without a summary\n1 passed, 1 failed\n$/,
    );
  });
});
