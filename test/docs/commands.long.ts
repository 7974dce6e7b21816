import { execFileSync } from 'node:child_process';
import { expect } from 'chai';
import { SurfStoreClient } from '../../src/client/index.js';
import { allScenarios } from '../../lab/sim/scenarios/index.js';
import { Program, killPrograms } from '../../lab/cluster/program.js';
import { until } from '../../lab/cluster/waiting.js';
import { allMutations } from '../../lab/mutations/data/index.js';
import { blocksOf, readPages, root, type Block } from './markdown.js';
import { OPERATING, SHELLS, Workplace, type Shell } from './session.js';

// Runs the command blocks of the documents: sh, console, python and ts. The blocks of a page follow each other in one
// shell, on ports that are free. The README starts its servers itself; all other pages share one cluster, in which
// server 1 leads when a page begins.
//
// What a page shows is compared: the text block after an sh block, the lines below a command in a console block, and
// what follows `# ->` in Python or `// ->` in TypeScript. `...` stands for anything. A block after
// `<!-- not run: REASON -->` is left out.

const LANGUAGES = ['sh', 'console', 'python', 'ts'];
/** The store has no files yet when it begins: those of other pages name blocks that nobody has. */
const FIRST = 'docs/teams/files.md';
/**
 * Forges the next log entry, so it comes last, and gets new servers: once another page has turned history on, the leader
 * appends entries of its own.
 */
const LAST = 'docs/course/answers.md';
/** Starts its servers one by one. */
const STRAWMAN = 'docs/course/assignment.md';
const turnOf = (path: string): number => (path === FIRST ? 0 : path === LAST ? 2 : 1);
const PAGE_MS = 120_000;
/** Longer than usual: on a busy machine nobody is to campaign unasked, since the pages say who leads. */
const QUIET = ['--election-min-ms', '1000', '--election-max-ms', '2000', '--log-level', 'silent'];

for (const shell of SHELLS)
  describe(`documents: their commands in ${shell.name}`, function () {
    this.timeout(PAGE_MS + 10_000);
    before(function () {
      if (!shell.isInstalled) this.skip();
    });
    itRunsThePagesIn(shell);
  });

function itRunsThePagesIn(shell: Shell): void {
  const commands = new Map<string, Block[]>();
  const pages = readPages();
  for (const page of pages.toSorted((one, other) => turnOf(one.path) - turnOf(other.path))) {
    const run = blocksOf(page).filter(
      ({ language, notRun }) => LANGUAGES.includes(language) && notRun === undefined,
    );
    if (run.length > 0 && !OPERATING.includes(page.path)) commands.set(page.path, run);
  }

  let shared: Workplace;
  let client: SurfStoreClient;

  async function startShared() {
    shared = await Workplace.make(shell);
    // The first start after a change of the sources builds them.
    client = new SurfStoreClient({ servers: shared.servers, deadlineMs: PAGE_MS });
    const servers = ['./run-server.sh', 'myconfig.txt', 'all', ...QUIET];
    const program = new Program(servers, { cwd: shared.folder });
    await until('the table of servers', () => program.stdout.includes('Dashboard'), PAGE_MS).catch(
      (error: unknown) => expect.fail(`${String(error)}\n${program.stderr}`),
    );
    shared.pretendToStartServers();
  }

  async function stopShared() {
    client.close();
    await killPrograms();
    shared.remove();
  }

  before(startShared);
  if (shell.isInstalled) after(stopShared);

  /** Heals all servers, and gives the lead to one of them: after a leader that is crashed the next server is the first to stand. */
  async function leadBy(wanted: number): Promise<void> {
    const leader = async (): Promise<number> => {
      for (const { id } of shared.servers) await client.restore(id);
      return (await client.findLeader()).id;
    };
    await until(`server ${wanted} leads`, async () => {
      const id = await leader();
      if (id === wanted) return true;
      await client.crash(id);
      await client.findLeader();
      return false;
    });
  }

  describe('can fail', () => {
    async function failureOf(
      language: string,
      text: string,
      shown: Pick<Block, 'output'> = {},
    ): Promise<string> {
      try {
        await shared.run(
          [{ page: 'docs/a.md', line: 7, language, text, notRun: undefined, ...shown }],
          PAGE_MS,
        );
        return '';
      } catch (error) {
        return String(error);
      }
    }

    it('when a command fails', async () => {
      expect(await failureOf('sh', 'false\n')).to.include('ended with 1 in the block at docs/a.md:7');
      expect(await failureOf('sh', 'curl localhost:9001/nothing/here\n')).to.include('docs/a.md:7');
      expect(await failureOf('python', '1 + 1  # -> 3\n')).to.include('docs/a.md:7');
    });

    if (shell.name === 'zsh')
      it('when a command works only in bash', async () => {
        expect(await failureOf('sh', 'cd . # in this folder\ntrue\n')).to.include('too many arguments');
        expect(await failureOf('sh', 'echo keys?prefix=a\ntrue\n')).to.include('no matches found');
      });

    it('when something else is printed', async () => {
      expect(await failureOf('sh', 'echo one\n', { output: 'two' })).to.include('printed\none\nand not\ntwo');
      expect(await failureOf('console', '$ echo one\n$ echo two\none\n')).to.include(
        'printed\none\nand not\n',
      );
      expect(await failureOf('console', '$ printf "a b\\nc\\nd\\n"\na ...\n...\nd\n')).to.equal('');
      expect(await failureOf('ts', 'console.log(1); // -> 2\n')).to.include('printed\n1\nand not\n2');
    });
  });

  for (const [page, blocks] of commands) {
    it(`${page} can be typed as written`, async () => {
      if (page === 'README.md') {
        const own = await Workplace.make(shell);
        try {
          // The reader gives the servers a terminal of their own, and waits until they have started.
          const [start, ...session] = blocks;
          const servers = own.paste(start?.text ?? '', 'servers.sh');
          await until('the table of servers', () => servers.stdout.includes('Dashboard'), PAGE_MS);
          await own.run(session, PAGE_MS);
          // The guides say that they can continue on these servers.
          own.pretendToStartServers();
          for (const guide of ['docs/teams/start.md', FIRST])
            await own.run(commands.get(guide) ?? expect.fail(), PAGE_MS);
          await servers.kill();
        } finally {
          own.remove();
        }
      } else if (page === STRAWMAN) {
        const own = await Workplace.make(shell);
        await own.run(blocks, PAGE_MS).finally(() => own.remove());
      } else {
        if (page === LAST) await stopShared().then(startShared);
        await leadBy(1);
        await shared.run(blocks, PAGE_MS);
      }
    });
  }
}

describe('documents: the lists that they leave to commands', () => {
  const printedBy = (...words: string[]): string =>
    execFileSync(process.execPath, words, { cwd: root, encoding: 'utf8' });

  it('has every scenario, with what it shows', () => {
    expect(printedBy('dist/lab/sim/scenariosMain.js', '--list')).to.equal(
      allScenarios.map(({ name, shows }) => `${name}\n    ${shows}\n`).join(''),
    );
  });

  it('has every mutation, with its source', () => {
    const lines = printedBy('--import', 'tsx', 'lab/mutations/main.ts', '--list').trimEnd().split('\n');
    expect(lines.map((line) => line.replace(/ +/, ' '))).to.deep.equal(
      allMutations.map(({ id, title, source }) => `${id} ${title} (${source})`),
    );
  });
});
