import { spawn, type ChildProcess } from 'node:child_process';
import { basename, join } from 'node:path';
import { ProcessGroup } from '../kit/processes/processGroup.js';
import { within } from './waiting.js';

/** The root of the source tree. */
export const root = join(import.meta.dirname, '..', '..');

const MAIN = join(root, 'dist', 'src', 'cli', 'main.js');

/** How the product is started; every test goes through here. */
export const surfstoreCommand: readonly string[] = [process.execPath, MAIN];

export type { ExitStatus } from '../kit/processes/processGroup.js';

export interface ProgramOptions {
  readonly env?: Readonly<Record<string, string>>;
  readonly cwd?: string;
}

export interface BuildOptions {
  /** The `main.js` of another build, instead of this tree's. */
  readonly main?: string | undefined;
  /** Flags for Node.js itself. */
  readonly nodeFlags?: readonly string[];
}

type Killable = Pick<Program, 'kill'>;

/** The programs and in-process servers that have not ended yet. */
export const running = new Set<Killable>();
let reaper: ChildProcess | undefined;

/** A child process in its own process group, with its captured output. It does not outlive the test run. */
export class Program extends ProcessGroup {
  stdout = '';
  stderr = '';

  constructor(
    readonly command: readonly string[],
    { cwd = root, env }: ProgramOptions = {},
  ) {
    super(command, { cwd, env: { ...cleanEnvironment(command), ...env }, stdout: 'pipe', stderr: 'pipe' });
    this.child.stdout?.setEncoding('utf8').on('data', (text: string) => (this.stdout += text));
    this.child.stderr?.setEncoding('utf8').on('data', (text: string) => (this.stderr += text));
    tellReaper(`+${this.pid}`);
    running.add(this);
    void this.closed.then(() => {
      running.delete(this);
      tellReaper(`-${this.pid}`);
    });
  }

  get hasEnded(): boolean {
    return !this.isRunning;
  }

  output(): Promise<string> {
    return successfulOutput(this);
  }

  /** The first line on stdout, once it is complete. */
  async firstLine(deadlineMs = 15_000): Promise<string> {
    const line = async (): Promise<string> => {
      while (!this.stdout.includes('\n')) {
        const ended = this.closed.then((status) => {
          if (!this.stdout.includes('\n')) throw new Error(`ended with ${status}: ${this.stderr}`);
        });
        await Promise.race([new Promise((resolve) => this.child.stdout?.once('data', resolve)), ended]);
      }
      return this.stdout.slice(0, this.stdout.indexOf('\n'));
    };
    return within(line(), deadlineMs, 'a first line on stdout');
  }

  /** Kills the process and its children, and waits until all their output has been captured. */
  override async kill(): Promise<void> {
    this.killNow();
    await within(this.closed, 5_000, `the end of process group ${this.pid}`);
  }
}

/** The trimmed stdout, once the program has ended. @throws Error with the end of its output if it fails */
export async function successfulOutput(
  program: Pick<Program, 'command' | 'closed' | 'stdout' | 'stderr'>,
): Promise<string> {
  const status = await program.closed;
  if (status === 0) return program.stdout.trim();
  const output = `${program.stdout.slice(-2_000)}${program.stderr.slice(-2_000)}`;
  throw new Error(`${basename(program.command[0] ?? '')} ended with ${status}: ${output}`);
}

/** A command of the product. */
export function surfstore(
  args: readonly string[],
  { main = MAIN, nodeFlags = [], ...options }: ProgramOptions & BuildOptions = {},
): Program {
  return new Program([process.execPath, ...nodeFlags, main, ...args], options);
}

/** Kills every program that is still running, except those that are spared. */
export async function killPrograms(spared: ReadonlySet<Killable> = new Set()): Promise<void> {
  await Promise.all([...running].filter((program) => !spared.has(program)).map((program) => program.kill()));
}

/**
 * After each test of this suite, kills the programs that the test started. Programs started in `before` keep running.
 * Servers that are no longer needed would together take up a core before the end of a long file.
 */
export function endProgramsWithTheirTest(): void {
  let earlier: ReadonlySet<Killable> = new Set();
  beforeEach(() => (earlier = new Set(running)));
  afterEach(() => killPrograms(earlier));
}

/** The environment without settings from the shell of the test run: only tests set these variables. */
export function cleanEnvironment(command: readonly string[]): NodeJS.ProcessEnv {
  const unwanted = [
    'NODE_OPTIONS',
    'NO_COLOR',
    'FORCE_COLOR',
    'SURFSTORE_LOG_LEVEL',
    'SURFSTORE_TOKEN',
    'SURFSTORE_CA',
  ];
  // Node.js parses these certificates at every start, which can take longer than the command. Only npm needs them.
  if (command.includes(process.execPath)) unwanted.push('NODE_EXTRA_CA_CERTS');
  return Object.fromEntries(Object.entries(process.env).filter(([name]) => !unwanted.includes(name)));
}

/** The reaper kills the remaining process groups when this process ends, even by SIGKILL. */
function tellReaper(line: string): void {
  if (reaper === undefined) {
    reaper = spawn('python3', [join(import.meta.dirname, 'reaper.py')], {
      detached: true,
      stdio: ['pipe', 'ignore', 'inherit'],
    });
    reaper.unref();
    // The reaper waits for the end of this process, so this process must not wait for the reaper.
    (reaper.stdin as unknown as { unref(): void }).unref();
  }
  reaper.stdin?.write(`${line}\n`);
}
