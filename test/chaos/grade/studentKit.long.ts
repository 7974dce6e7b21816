import { expect } from 'chai';
import { spawnSync, type SpawnSyncReturns } from 'node:child_process';
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { stopEverything, temporaryFolder } from '../../../lab/cluster/cluster.js';
import { root } from '../../../lab/cluster/program.js';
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
