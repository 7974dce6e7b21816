import { expect } from 'chai';
import {
  appendFileSync,
  existsSync,
  mkdirSync,
  readFileSync,
  readdirSync,
  rmSync,
  statSync,
  symlinkSync,
  utimesSync,
} from 'node:fs';
import { delimiter, join } from 'node:path';
import { Tree, type Run } from '../support/sourceTree.js';

/** The commands that run-server.sh uses where there is no flock. */
const commandsWithoutFlock = [
  ...['bash', 'cat', 'chmod', 'dirname', 'find', 'ln', 'mkdir', 'mv', 'node', 'readlink'],
  ...['rm', 'rmdir', 'sleep', 'touch'],
];

const firstBuild = 'surfstore: first start: building ...\n';
const rebuild = 'surfstore: sources changed: building ...\n';

async function allRun(runs: readonly Run[]): Promise<void> {
  const introductions = await Promise.all(runs.map((run) => run.introduction()));
  expect(introductions.map(({ pid }) => pid)).to.deep.equal(runs.map(({ pid }) => pid));
}

function stderrOf(runs: readonly Run[]): string {
  return runs.map(({ stderr }) => stderr).join('');
}

describe('run-server.sh', () => {
  let tree: Tree;

  beforeEach(() => {
    tree = new Tree();
  });

  afterEach(async () => {
    await tree.remove();
  });

  it('builds once when five servers start at the same moment, and all five run', async () => {
    const runs = tree.startFive();
    await allRun(runs);
    expect(stderrOf(runs)).to.equal(firstBuild);
    expect(tree.leftovers()).to.deep.equal([]);
  });

  it('builds again while servers of the last build run: they hold no lock', async () => {
    const running = tree.start(['cluster.txt', '0']);
    await running.introduction();
    tree.write('src/added.ts', 'export const added = 1;\n');
    expect((await tree.build()).stderr).to.equal(rebuild);
  });

  it('builds once for five also where there is no flock command, and after a killed start left its lock', async () => {
    const dead = tree.start(['cluster.txt']);
    await dead.ended;
    mkdirSync(tree.path('.dist-lock'));
    symlinkSync(String(dead.pid), tree.path('.dist-lock', 'holder'));
    const runs = tree.startFive(tree.commands(commandsWithoutFlock));
    await allRun(runs);
    expect(stderrOf(runs)).to.equal(firstBuild);
    expect(readdirSync(tree.path('.dist-lock'))).to.deep.equal([]);
  });

  it('builds when a source is new, changed or deleted, and only then', async () => {
    tree.markBuilt();
    const built = statSync(tree.path('dist', '.stamp')).mtimeMs;

    expect((await tree.build()).stderr, 'nothing changed').to.equal('');
    expect(statSync(tree.path('dist', '.stamp')).mtimeMs).to.equal(built);

    tree.write('src/added.ts', 'export const added = 1;\n');
    expect((await tree.build()).stderr, 'added').to.equal(rebuild);
    expect(existsSync(tree.path('dist', 'src', 'added.js'))).to.equal(true);

    appendFileSync(tree.path('src', 'added.ts'), 'export const changed = 2;\n');
    expect((await tree.build()).stderr, 'changed').to.equal(rebuild);
    expect(readFileSync(tree.path('dist', 'src', 'added.js'), 'utf8')).to.contain('changed');

    rmSync(tree.path('src', 'added.ts'));
    expect((await tree.build()).stderr, 'deleted').to.equal(rebuild);
    expect(existsSync(tree.path('dist', 'src', 'added.js'))).to.equal(false);
  });

  it('does not build for new dates alone, as a copy has them', async () => {
    expect((await tree.build()).stderr).to.equal(firstBuild);
    utimesSync(tree.path('dist', '.stamp'), 0, 0);
    expect((await tree.build()).stderr).to.equal('');
    expect(statSync(tree.path('dist', '.stamp')).mtimeMs).to.be.above(0);
    expect(tree.leftovers()).to.deep.equal([]);
  });

  it('uses a build that this user cannot renew, with a warning only when the sources are others', async () => {
    await tree.build();
    for (const path of ['dist/.stamp', 'node_modules/.package-lock.json']) utimesSync(tree.path(path), 0, 0);
    const start = async (): Promise<string> => {
      const run = tree.startReadOnly(['cluster.txt', '0']);
      await run.introduction();
      await run.stop();
      return run.stderr;
    };
    expect(await start()).to.equal('');
    tree.write('src/added.ts', 'export const added = 1;\n');
    expect(await start()).to.match(
      /^surfstore: sources changed, but .* not writable .*: using the last build; .*\n$/,
    );
  });

  it('builds a source that is dated in the future only once', async () => {
    const tomorrow = Date.now() / 1000 + 86_400;
    utimesSync(tree.path('src', 'cli', 'main.ts'), tomorrow, tomorrow);
    expect((await tree.build()).stderr).to.equal(firstBuild);
    expect((await tree.build()).stderr).to.equal('');
  });

  it('shows what the compiler says when the build fails, keeps the last build and builds again next time', async () => {
    tree.markBuilt();
    tree.write('src/wrong.ts', 'export const wrong = ;\n');
    for (const attempt of ['first', 'second']) {
      const run = tree.start(['cluster.txt', '0']);
      expect(await run.ended, attempt).to.equal(1);
      expect(run.stdout).to.equal('');
      expect(run.stderr).to.match(
        /^surfstore: sources changed: building \.\.\.\n(?:.*\n)*.*Unexpected ";"\s+src\/wrong\.ts:1:(?:.*\n)*surfstore: the build failed, see above\n$/,
      );
    }
    expect(existsSync(tree.path('dist', 'src', 'cli', 'main.js'))).to.equal(true);
    expect(tree.leftovers()).to.deep.equal([]);
  });

  it('becomes the server: its pid is the pid of node, and a signal sent to it arrives there', async () => {
    const run = tree.start(['cluster.txt', '0']);
    expect((await run.introduction()).pid).to.equal(run.pid);
    process.kill(run.pid, 'SIGTERM');
    expect(await run.ended).to.equal(7);
  });

  it('passes its arguments on, and leaves the working directory alone, also when started through symlinks', async () => {
    tree.markBuilt();
    const elsewhere = tree.commands([]);
    symlinkSync(tree.script, join(elsewhere, 'absolute link'));
    symlinkSync('absolute link', join(elsewhere, 'relative link'));
    const run = tree.start(['my cluster.txt', '3', '--bind', '', 'a  b', '*'], {
      script: join(elsewhere, 'relative link'),
      cwd: elsewhere,
    });
    expect(await run.introduction()).to.deep.equal({
      pid: run.pid,
      cwd: elsewhere,
      args: ['server', 'my cluster.txt', '3', '--bind', '', 'a  b', '*'],
    });
  });

  it('starts the whole cluster when the id is "all"', async () => {
    tree.markBuilt();
    const run = tree.start(['cluster.txt', 'all', '--tick-ms', '20']);
    expect((await run.introduction()).args).to.deep.equal(['cluster', 'cluster.txt', '--tick-ms', '20']);
  });

  it('explains its usage, and neither installs nor builds for that', async () => {
    rmSync(tree.path('node_modules'), { recursive: true });
    for (const args of [[], ['cluster.txt']]) {
      const run = tree.start(args);
      expect(await run.ended).to.equal(2);
      expect(run.stdout).to.equal('');
      expect(run.stderr).to.match(/^usage: run-server\.sh CONFIG ID\|all \[flags\.\.\.\]\n/);
    }
    const help = tree.start(['--help']);
    expect(await help.ended).to.equal(0);
    expect(help.stdout).to.match(/^usage: run-server\.sh CONFIG ID\|all/);
    expect(help.stderr).to.equal('');
    expect(existsSync(tree.path('node_modules'))).to.equal(false);
    expect(existsSync(tree.path('dist'))).to.equal(false);
  });

  it('says so when node is missing or too old', async () => {
    const none = tree.start(['cluster.txt', '0'], { path: tree.commands(['bash', 'dirname', 'readlink']) });
    expect(await none.ended).to.equal(1);
    expect(none.stderr).to.equal(
      'surfstore: node is not on the PATH: install Node.js ^20.15 || >=22.2 <22.7 || >=22.8\n',
    );

    for (const version of ['v18.20.4', 'v20.14.0']) {
      const path = tree.commands(['bash', 'dirname', 'readlink'], { node: `echo ${version}` });
      const old = tree.start(['cluster.txt', '0'], { path });
      expect(await old.ended).to.equal(1);
      expect(old.stderr).to.equal(
        `surfstore: node is ${version}: install Node.js ^20.15 || >=22.2 <22.7 || >=22.8\n`,
      );
    }
  });

  it('refuses Node.js 22.7.0 with the reason, and accepts its neighbors', async () => {
    tree.markBuilt();
    const startOn = (version: string): Run => {
      const node = `[ "$1" = --version ] && echo ${version} || exec '${process.execPath}' "$@"`;
      const path = [tree.commands([], { node }), process.env['PATH']].join(delimiter);
      return tree.start(['cluster.txt', '0'], { path });
    };
    await allRun([startOn('v22.6.0'), startOn('v22.8.0')]);
    const refused = startOn('v22.7.0');
    expect(await refused.introduction().catch(String)).to.include(
      'ended with 1: surfstore: node is v22.7.0, which corrupts text that is not ASCII',
    );
  });

  describe('and packages', () => {
    /** The PATH of this process with a script in place of npm, which runs in the tree. */
    function withNpm(script: string): string {
      const called = `printf '%s\\n' "$*" >>'${tree.path('npm-calls')}'`;
      return [tree.commands([], { npm: `${called}\n${script}` }), process.env['PATH']].join(delimiter);
    }

    function npmCalls(): string[] {
      const file = tree.path('npm-calls');
      return existsSync(file) ? readFileSync(file, 'utf8').trimEnd().split('\n') : [];
    }

    beforeEach(() => {
      rmSync(tree.path('node_modules'), { recursive: true });
    });

    it('are installed once when five servers start at the same moment, and then again never', async () => {
      tree.linkPackages('packages');
      const path = withNpm('echo noise; echo noise >&2; mv packages .dist-new/node_modules');
      const runs = tree.startFive(path);
      await allRun(runs);
      expect(stderrOf(runs)).to.equal('surfstore: first start: installing packages and building ...\n');
      expect(npmCalls()).to.have.length(1);
      expect(npmCalls()[0]).to.match(/^ci .*--include=dev/);

      const again = tree.start(['cluster.txt', '0'], { path });
      await again.introduction();
      expect(again.stderr).to.equal('');
      expect(npmCalls()).to.have.length(1);
    });

    it('stay when package-lock.json has a new date only, and are installed anew when it asks for others', async () => {
      tree.linkPackages('node_modules');
      tree.markBuilt();
      const path = withNpm('exit 1');
      const future = new Date(Date.now() + 5000);
      utimesSync(tree.path('package-lock.json'), future, future);
      const same = tree.start(['cluster.txt', '0'], { path });
      await same.introduction();
      expect(npmCalls()).to.deep.equal([]);

      const lock = readFileSync(tree.path('package-lock.json'), 'utf8');
      tree.write('package-lock.json', lock.replaceAll(/"version": "\d+/g, '"version": "999'));
      const later = new Date(Date.now() + 10_000);
      utimesSync(tree.path('package-lock.json'), later, later);
      const other = tree.start(['cluster.txt', '0'], { path });
      expect(await other.ended).to.equal(1);
      expect(other.stderr).to.match(/^surfstore: packages changed: installing them and building/);
      expect(npmCalls()).to.have.length(2);
    });

    it('are installed from their metadata when the registry keeps its tarballs at other paths', async () => {
      tree.linkPackages('packages');
      const path = withNpm('case $* in *--prefix*) echo E404; exit 1 ;; esac; mv packages node_modules');
      const run = tree.start(['cluster.txt', '0'], { path });
      await run.introduction();
      expect(run.stderr).to.not.include('E404');
      expect(tree.leftovers()).to.deep.equal([]);
    });

    it('that cannot be installed end the start with what npm said', async () => {
      const run = tree.start(['cluster.txt', '0'], { path: withNpm('echo npm error ENETUNREACH; exit 1') });
      expect(await run.ended).to.equal(1);
      expect(run.stdout).to.equal('');
      expect(run.stderr).to.match(
        /^surfstore: first start: .*\nnpm error ENETUNREACH\nsurfstore: npm ci failed, see above: .*network.*\n$/,
      );
    });

    it('are no longer installed when the start is stopped, and the next start can begin', async () => {
      const path = withNpm(`echo $$ >'${tree.path('npm-pid')}'; exec sleep 600`);
      const run = tree.start(['cluster.txt', '0'], { path });
      while (!existsSync(tree.path('npm-pid')) || readFileSync(tree.path('npm-pid'), 'utf8') === '') {
        await new Promise((resolve) => setTimeout(resolve, 10));
      }
      process.kill(run.pid, 'SIGTERM');
      expect(await run.ended).to.equal(143);
      const npmPid = Number(readFileSync(tree.path('npm-pid'), 'utf8'));
      expect(() => process.kill(npmPid, 0)).to.throw('ESRCH');

      tree.linkPackages('node_modules');
      await tree.build();
    });
  });
});
