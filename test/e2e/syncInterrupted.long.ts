import { expect } from 'chai';
import { existsSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Cluster, stopEverything, temporaryFolder } from '../../lab/cluster/cluster.js';
import {
  endProgramsWithTheirTest,
  Program,
  surfstoreCommand,
  type ExitStatus,
} from '../../lab/cluster/program.js';
import { until, within } from '../../lab/cluster/waiting.js';

const FILES = 20;
const FILE_BYTES = 4_096;
/** A folder of files takes a second. */
const SLOW = '80kB/s';
const SLOW_MS = (FILES * FILE_BYTES * 1_000) / 80_000;
/** A folder of files takes longer than any test may. */
const VERY_SLOW = '2kB/s';
const HIDE_CURSOR = '\u001b[?25l';
const CLEAR_LINE = '\u001b[2K';
const SHOW_CURSOR = '\u001b[?25h';
const terminal = ['python3', '-B', join(import.meta.dirname, 'python', 'terminal.py')];

interface CommandResult {
  readonly status: ExitStatus;
  readonly stdout: string;
  readonly stderr: string;
  readonly tookMs: number;
}

describe('surfstore sync, slowed down and interrupted', () => {
  let address: string;
  let root: string;
  let folders = 0;

  before(async () => {
    const { cluster } = await Cluster.startWithLeader(3, { inProcess: true });
    address = cluster.addresses[0] ?? '';
    root = temporaryFolder();
  });

  after(stopEverything);
  endProgramsWithTheirTest();

  /** A new folder with files that the store does not have. */
  function newFolder(files = FILES): string {
    folders += 1;
    const folder = join(root, `folder${folders}`);
    mkdirSync(folder);
    for (let file = 0; file < files; file += 1) {
      const text = `${folders} ${file} `;
      writeFileSync(join(folder, `file ${text}`.trim()), text.repeat(FILE_BYTES).slice(0, FILE_BYTES));
    }
    return folder;
  }

  function start(folder: string, flags: readonly string[], under: readonly string[] = []): Program {
    const command = [
      ...under,
      ...surfstoreCommand,
      'sync',
      address,
      folder,
      String(FILE_BYTES),
      '--flat',
      ...flags,
    ];
    return new Program(command, { env: { XDG_STATE_HOME: join(root, 'state'), TERM: 'xterm' } });
  }

  async function ended(program: Program): Promise<CommandResult> {
    const startedAt = performance.now();
    const status = await within(program.closed, 30_000, 'the end of the sync');
    const { stdout, stderr } = program;
    return { status, stdout, stderr, tookMs: performance.now() - startedAt };
  }

  const sync = (folder: string, ...flags: readonly string[]): Promise<CommandResult> =>
    ended(start(folder, flags));

  const inTerminal = (
    folder: string,
    presses: readonly string[],
    ...flags: readonly string[]
  ): Promise<CommandResult> =>
    ended(start(folder, flags, [...terminal, ...presses.flatMap((text) => ['--press-ctrl-c-after', text])]));

  const uploadsIn = ({ stdout }: CommandResult): number => stdout.match(/uploaded: /g)?.length ?? 0;

  it('sends and receives no faster than --limit', async () => {
    const sent = await sync(newFolder(), '--limit', SLOW);
    expect(sent.stdout).to.match(/^20 uploaded; 81\.9 kB sent/m);
    expect(sent.tookMs).to.be.at.least(SLOW_MS);
    const received = await sync(newFolder(0), '--limit', SLOW);
    expect(received.stdout).to.include('81.9 kB received');
    expect(received.tookMs).to.be.at.least(SLOW_MS);
  });

  it('ends at its deadline, however long the limit would take', async () => {
    const { status, stderr } = await sync(newFolder(), '--limit', VERY_SLOW, '--deadline', '2s');
    expect(status, stderr).to.equal(3);
  });

  it('shows its progress on a terminal, and leaves nothing of it there', async () => {
    const { status, stdout } = await inTerminal(newFolder(), [], '--limit', SLOW);
    expect(status, stdout).to.equal(0);
    expect(stdout).to.match(/[█░]+ \d+\/\d+ files, [\d.]+ k?B/);
    const last = stdout.lastIndexOf(' files, ');
    expect(stdout.slice(0, last)).to.match(/ (\d+)\/\1$/);
    expect(stdout.indexOf(HIDE_CURSOR)).to.be.within(0, last);
    expect(stdout.lastIndexOf(SHOW_CURSOR)).to.be.above(stdout.lastIndexOf(HIDE_CURSOR));
    // The line is cleared before the summary takes its place.
    const [, ending = ''] = stdout.slice(last).split(SHOW_CURSOR);
    expect(ending).to.include(CLEAR_LINE);
    expect(ending.slice(ending.indexOf(CLEAR_LINE) + CLEAR_LINE.length)).to.match(
      /^\d+ uploaded[,;] .*\r\n$/,
    );
  });

  it('writes no bar where there is no terminal', async () => {
    const { stdout, stderr } = await sync(newFolder());
    expect(stderr).to.equal('');
    expect(stdout).not.to.include('\u001b');
  });

  it('finishes the files in progress at Ctrl-C, and the others the next time', async () => {
    const folder = newFolder();
    const stopped = await inTerminal(folder, ['uploaded: '], '--limit', SLOW, '--verbose');
    expect(stopped.status, stopped.stdout).to.equal(130);
    expect(stopped.stdout).to.include('finishing the files in progress; press Ctrl-C again to stop at once');
    const uploads = uploadsIn(stopped);
    expect(uploads).to.be.within(1, FILES - 1);
    const next = await sync(folder, '--verbose');
    expect(next.status, next.stderr).to.equal(0);
    expect(uploadsIn(next)).to.equal(FILES - uploads);
  });

  it('stops at once at a second Ctrl-C, restores the terminal, and resumes the next time', async () => {
    const folder = newFolder();
    const presses = [' files, ', 'to stop at once'];
    const { status, stdout } = await inTerminal(folder, presses, '--limit', VERY_SLOW);
    expect(status, stdout).to.equal(130);
    expect(stdout.lastIndexOf(SHOW_CURSOR)).to.be.above(stdout.lastIndexOf(HIDE_CURSOR));
    const next = await sync(folder);
    expect(next.status, next.stderr).to.equal(0);
  });

  it('is refused while another sync is running, and takes over at once when that was killed', async () => {
    const folder = newFolder();
    const first = start(folder, ['--limit', VERY_SLOW]);
    await until('it works', () => existsSync(join(folder, '.surfstore', 'lock')));
    const refused = await sync(folder);
    expect(refused.status, refused.stderr).to.equal(2);
    expect(refused.stderr).to.equal(
      `surfstore: the folder is being synced by another process, ${first.pid}: wait for it\n`,
    );
    await first.kill();
    const next = await sync(folder);
    expect(next.status, next.stderr).to.equal(0);
    expect(readdirSync(join(folder, '.surfstore')).filter((name) => /^(?:lock|owner)/.test(name))).to.be
      .empty;
  });
});
