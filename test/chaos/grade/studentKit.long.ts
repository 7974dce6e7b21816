import { expect } from 'chai';
import { spawnSync, type SpawnSyncReturns } from 'node:child_process';
import { cpSync, existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { stopEverything, temporaryFolder } from '../../../lab/cluster/cluster.js';
import { root } from '../../../lab/cluster/program.js';
import type { GradeResult } from '../../../chaos/grade/result.js';
import { folderWith } from './support/folders.js';

const buildKit = (folder: string): SpawnSyncReturns<string> =>
  spawnSync(process.execPath, [join(root, 'scripts', 'studentKit.mjs'), folder], { encoding: 'utf8' });

describe('grade: the kit for students', function () {
  this.timeout(120_000);

  const pages = ['README.md', 'docs/course/students.md', 'docs/reference/grader.md'];
  let kit: string;
  const read = (path: string): string => readFileSync(join(kit, path), 'utf8');
  before(() => {
    kit = join(temporaryFolder(), 'the kit');
    const { status, stderr } = buildKit(kit);
    expect(status, stderr).to.equal(0);
  });
  after(stopEverything);

  it('holds the tester, its pages and the Raft page, and no solution', () => {
    const paths = readdirSync(kit, { recursive: true, encoding: 'utf8' });
    expect(paths.filter((path) => statSync(join(kit, path)).isFile())).to.have.members([
      ...pages,
      'docs/images/grade-diagram.png',
      ...['starter/server.py', 'starter/run-server.sh'],
      ...['run-tester.sh', 'scripts/start.sh', 'scripts/build.sh', 'dist/chaos/grade/main.js'],
      ...['dist/web/raft.html', 'myconfig.txt', 'package.json', 'LICENSE', 'THIRD-PARTY-LICENSES'],
    ]);
    expect(read('dist/chaos/grade/main.js').match(/becomeLeader|prevLogIndex|sourceMappingURL/g)).to.equal(
      null,
    );
    expect(read('dist/web/raft.html').match(/sourceMappingURL/g)).to.equal(null);
  });

  it('links only to its own files', () => {
    for (const page of pages) {
      const targets = read(page).match(/(?<=\]\()(?!\w+:)[^)#]+/g) ?? [];
      expect(targets, page).not.to.be.empty;
      expect(
        targets.filter((target) => !existsSync(join(kit, dirname(page), target))),
        page,
      ).to.deep.equal([]);
    }
  });

  it('names no guide that it lacks', () => {
    for (const page of pages) expect(read(page), page).not.to.match(/guide\s+for\s+instructors/);
  });

  it('tests a server outside the checkout', () => {
    const cwd = folderWith({ 'server.py': readFileSync(join(root, 'test/chaos/grade/servers/honest.py')) });
    const args = ['--start', 'python3 server.py {config} {id}', '--only', 'first-update', '--out', 'report'];
    const env = { PATH: process.env['PATH'] };
    const { status, stdout, stderr } = spawnSync(join(kit, 'run-tester.sh'), args, {
      cwd,
      env,
      encoding: 'utf8',
    });
    expect(status, stdout + stderr).to.equal(0);
    expect(stdout).to.contain('✓ the leader takes the first version of a file');
  });

  for (const script of ['bash run-server.sh', './run-server.sh'])
    it(`starts a copy of the starter with ${script}`, () => {
      const cwd = temporaryFolder();
      cpSync(join(kit, 'starter'), cwd, { recursive: true });
      const args = ['--start', `${script} {config} {id}`, '--only', 'starts', '--out', 'report'];
      const { status, stdout } = spawnSync(join(kit, 'run-tester.sh'), args, { cwd, encoding: 'utf8' });
      expect(status, stdout).to.equal(0);
    });

  /** Runs the kit's tester on a file that lies beside a copy of the starter. */
  function gradeBesideStarter(
    file: string,
    ...flags: string[]
  ): SpawnSyncReturns<string> & { readonly result: GradeResult } {
    const cwd = folderWith({
      'server.py': read('starter/server.py'),
      'elections.py': readFileSync(join(root, 'test/chaos/grade/servers/elections.py')),
    });
    const args = ['--start', `python3 ${file} {config} {id}`, '--out', 'report', ...flags];
    const run = spawnSync(join(kit, 'run-tester.sh'), args, { cwd, encoding: 'utf8' });
    return {
      ...run,
      result: JSON.parse(readFileSync(join(cwd, 'report/grade.json'), 'utf8')) as GradeResult,
    };
  }

  it('gives the starter the points for starting and for its hooks, and no others', function () {
    this.timeout(720_000);
    const { rows } = gradeBesideStarter('server.py').result;
    expect(rows.filter(({ points }) => points > 0).map(({ assertion }) => assertion.id)).to.deep.equal([
      'starts',
      'hooks-form',
      'crash-state',
      'restored-answers',
    ]);
  });

  it('gives all points of --part election to the starter with elections and no replication', function () {
    this.timeout(720_000);
    const { status, stdout, result } = gradeBesideStarter('elections.py', '--part', 'election');
    expect(status, stdout).to.equal(0);
    expect(stdout).to.contain('Leader election: 7.5 of 7.5 points');
    for (const { assertion, status: outcome, summary } of result.rows) {
      const isMeasured = assertion.part === 'election' && !summary.includes('too busy to measure CPU use');
      expect(outcome, assertion.id).to.equal(isMeasured ? 'pass' : 'notMeasured');
    }
  });

  it('names the parts when --part is none of them', () => {
    const args = ['--start', 'python3 server.py {config} {id}', '--part', 'elections'];
    const { status, stderr } = spawnSync(join(kit, 'run-tester.sh'), args, { encoding: 'utf8' });
    expect(status).to.equal(2);
    expect(stderr).to.contain('the parts are election, replication');
  });

  it('refuses Node.js 22.7.0, also without its script', () => {
    const pretend = `data:text/javascript,Object.defineProperty(process, 'version', { value: 'v22.7.0' })`;
    const args = ['--import', pretend, join(kit, 'dist/chaos/grade/main.js'), '--help'];
    const { status, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8' });
    expect(status).to.equal(1);
    expect(stderr).to.contain('corrupts text that is not ASCII');
  });

  it('is not written into an existing folder', () => {
    const { status, stderr } = buildKit(kit);
    expect(status).to.equal(2);
    expect(stderr).to.contain('already exists');
  });
});
