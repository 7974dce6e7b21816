import { expect } from 'chai';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { networkAssertions } from '../../../chaos/grade/assertions/network.js';
import { doubtOf, type GradeResult } from '../../../chaos/grade/result.js';
import type { Row } from '../../../chaos/grade/score.js';
import { stopEverything, temporaryFolder } from '../../../lab/cluster/cluster.js';
import { Program, root } from '../../../lab/cluster/program.js';
import { until } from '../../../lab/cluster/waiting.js';

const servers = join(import.meta.dirname, 'servers');

/** Grades a server against some assertions. */
class Grading {
  readonly program: Program;
  private readonly out = join(temporaryFolder(), 'out');

  constructor(script: string, only: string, cwd = servers) {
    const start = `PYTHONPATH='${servers}' python3 -B ${script} {config} {id}`;
    const flags = ['--start', start, '--cwd', cwd, '--out', this.out, '--only', only];
    this.program = new Program([process.execPath, join(root, 'dist/chaos/grade/main.js'), ...flags]);
  }

  async result(): Promise<GradeResult> {
    await this.program.closed;
    return JSON.parse(readFileSync(join(this.out, 'grade.json'), 'utf8')) as GradeResult;
  }

  async row(id: string): Promise<Row | undefined> {
    return (await this.result()).rows.find(({ assertion }) => assertion.id === id);
  }

  async expect(id: string, status: Row['status'], words = ''): Promise<void> {
    const row = await this.row(id);
    expect(row?.status, this.program.stdout).to.equal(status);
    expect(row?.summary).to.contain(words);
  }
}

/** Grades the correct server with these methods replaced. */
function gradeWith(methods: string, only: string, folder = temporaryFolder()): Grading {
  writeFileSync(
    join(folder, 'server.py'),
    `import os, sys, honest\nclass Server(honest.Raft):${methods}\nServer(sys.argv[1], int(sys.argv[2])).run()\n`,
  );
  return new Grading('server.py', only, folder);
}

describe('grade: verdicts', function () {
  this.timeout(300_000);
  afterEach(stopEverything);

  it('fail a single answer without a majority, although the machine stalled', async () => {
    const folder = temporaryFolder();
    const grading = gradeWith(
      `
    def update_file(self, name, version, hashes):
        if hashes != ["waits"] or os.path.exists("answered"):
            return super().update_file(name, version, hashes)
        open("answered", "w").close()
        return True`,
      'update-waits',
      folder,
    );
    await until('the server answers', () => existsSync(join(folder, 'answered')), 120_000);
    process.kill(grading.program.pid, 'SIGSTOP');
    await sleep(600);
    process.kill(grading.program.pid, 'SIGCONT');
    await grading.expect('update-waits', 'fail', 'gave True');
    expect(doubtOf(await grading.result())).to.equal(undefined);
  });

  it('fail an update that gives False after 15 s', async () => {
    await new Grading('variants.py false-after-15-s', 'update-waits').expect(
      'update-waits',
      'fail',
      'gave False',
    );
  });

  it('are reached after a new leader has committed nothing', async () => {
    const grading = new Grading('variants.py later-leaders-commit-nothing', 'survives-leader,map-waits');
    await grading.expect('survives-leader', 'fail');
    await grading.expect('map-waits', 'pass');
  });

  it('accept a fault as the refusal of a version, and 64-bit numbers', async () => {
    const ids = ['one-of-concurrent', 'waiting-ends', 'version-of-missing'];
    const grading = new Grading('designs.py faults-and-int64', ids.join());
    for (const id of ids) await grading.expect(id, 'pass');
  });

  it('do not take an occasional exception for a refusal', () =>
    new Grading('variants.py exception-after-write', 'one-of-concurrent').expect(
      'one-of-concurrent',
      'fail',
      'KeyError',
    ));

  it('do not blame a follower for lacking a version that no server has', async () => {
    const grading = gradeWith(
      `
    def update_file(self, name, version, hashes):
        return super().update_file(name, 1, hashes)`,
      'catches-up',
    );
    await grading.expect('catches-up', 'notReached', 'no other server showed version 2');
  });

  it('prove that a follower commits an entry that no append has checked', async () => {
    const grading = new Grading('mistakes.py batches-of-eight/commits-unchecked-entries', 'old-terms');
    await grading.expect('old-terms', 'fail', 'showed version 1');
  });

  it('name nextIndex when a steered scenario hangs', async () => {
    const { program } = new Grading('variants.py never-lowers-next-index', 'old-terms');
    await until(
      'a scenario hangs',
      () => /not measured: an update.*no answer.*\n/.test(program.stdout),
      240_000,
    );
    process.kill(program.pid, 'SIGINT');
    await program.closed;
    expect(program.stdout).to.contain('lowers nextIndex');
  });

  it('are withheld if the servers replicate without a call through the proxies', async () => {
    const { program } = new Grading('network.py shared-file', 'cut-stands-still');
    expect(await program.closed, program.stdout).to.equal(3);
    expect(program.stderr).to.contain('They may share a file');
  });

  for (const { server, id, change } of [
    { server: 'shared-file-with-pings', id: 'cut-update-waits', change: 'cut all links' },
    { server: 'reads-unless-crashed', id: 'cut-off-read', change: 'cut all links' },
    { server: 'ignores-term-of-answers', id: 'higher-term', change: 'hold the requests' },
    { server: 'always-truncates', id: 'repeated-append', change: 'earlier request' },
    { server: 'match-is-length-at-answer', id: 'late-answer', change: 'hold the answers' },
  ])
    it(`show the change of the network that exposes ${server}`, async () => {
      const grading = new Grading(`network.py ${server}`, id);
      await grading.expect(id, 'fail');
      expect(JSON.stringify((await grading.row(id))?.diagram)).to.contain(change);
    });

  it('count an update that is acknowledged after a crash and a pause as lost', async () => {
    const grading = new Grading('network.py asks-who-is-crashed', 'nothing-lost');
    await grading.expect('nothing-lost', 'fail', 'acknowledged version 1');
    expect((await grading.row('nothing-lost'))?.details.join()).to.contain('pause');
  });

  it('count an update as lost although only a network scenario has lost it', async () => {
    const grading = new Grading('network.py counts-late-votes', 'late-votes,nothing-lost');
    await grading.expect('nothing-lost', 'fail', 'acknowledged version 1');
    expect(grading.program.stdout).to.contain('assertion: --only late-votes,nothing-lost');
  });

  for (const { server, id, words } of [
    { server: 'needs-every-process', id: 'killed-follower', words: 'gave a fault: Connection' },
    { server: 'calls-without-arguments', id: 'update-travels', words: 'it must reach a majority' },
    { server: 'listens-on-localhost', id: 'other-address', words: 'of 127.0.0.2' },
    { server: 'at-most-nine', id: 'ten-servers', words: 'server 9 did not get an update' },
  ])
    it(`fail ${id} for ${server}`, () => new Grading(`network.py ${server}`, id).expect(id, 'fail', words));

  for (const { design, remarks } of [
    { design: 'pulls-entries', remarks: 0 },
    { design: 'compressed-whole-log', remarks: 1 },
  ])
    it(`accept the way in which an update travels in ${design}`, async () => {
      const grading = new Grading(`designs.py ${design}`, 'update-travels');
      await grading.expect('update-travels', 'pass');
      expect((await grading.row('update-travels'))?.remarks).to.have.length(remarks);
    });

  it('fail update-travels for servers that call nobody and replicate nothing', () =>
    gradeWith(
      `
    def campaign(self):
        pass
    def is_leader(self):
        return sys.argv[2] == "0"
    def update_file(self, name, version, hashes):
        return True`,
      'update-travels',
    ).expect('update-travels', 'fail', 'it must reach a majority'));

  it('accept ten servers that number themselves by sorting their ports', () =>
    gradeWith(
      `
    def __init__(self, config, own_id):
        ports = [int(line.split(":")[-1]) for line in open(config) if line.startswith("metadata")]
        assert ports == sorted(ports)
        super().__init__(config, own_id)`,
      'ten-servers',
    ).expect('ten-servers', 'pass'));

  it('come from the next leader if the first one after a restore is replaced', () =>
    new Grading('designs.py hands-over', 'keeps-all').expect('keeps-all', 'pass'));

  it('accuse no server that waits for ever for a late answer', async () => {
    const ids = networkAssertions.map(({ id }) => id);
    const grading = new Grading('designs.py no-timeouts', ids.join());
    const statuses = await Promise.all(ids.map(async (id) => (await grading.row(id))?.status));
    expect(statuses, grading.program.stdout).to.include('pass').and.not.include('fail');
  });

  for (const [variant, id, words] of [
    ['crashed-leader-reads', 'crashed-refuses', 'a crashed leader'],
    ['crashed-leader-claims-to-lead', 'crash-state', 'a crashed leader'],
    ['candidate-reads', 'followers-refuse', 'getfileinfomap'],
    ['deposed-leader-reads', 'followers-refuse', 'getfileinfomap'],
    ['follower-shows-uncommitted', 'others-served', 'which no majority has'],
  ] as const)
    it(`hold in each role: ${variant}`, () =>
      new Grading(`variants.py ${variant}`, id).expect(id, 'fail', words));
});
