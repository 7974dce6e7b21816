import { execFile, spawn, type ChildProcess } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { addressOf } from '../../wire/net/connections.js';
import type { LeaderAddress } from '../../protocol/errors.js';
import type { ChaosCheck, ChaosSample, ChaosScenario } from '../../protocol/sample.js';

/** Fewer clients than usual: the monkey shares this machine with a server. */
const CLIENTS = 4;
const LINE_CHARS_MAX = 300;

/** The outcomes by exit code of the monkey. */
const outcomes: readonly ChaosSample['outcome'][] = ['passed', 'failed', 'not run', 'not run'];

interface ChaosRunsOptions {
  /** The path of the chaos monkey program. */
  readonly monkey: string;
  readonly caFile?: string | undefined;
  readonly servers: readonly LeaderAddress[];
  /** Called when the state of the run has changed. */
  readonly changed: () => void;
}

/** Runs the chaos monkey against this cluster as a child process, one run at a time. */
export class ChaosRuns {
  private listing: Promise<readonly ChaosScenario[]> | undefined;
  private child: ChildProcess | undefined;
  private folder: string | undefined;
  private current: ChaosSample | null = null;

  constructor(private readonly options: ChaosRunsOptions) {}

  /** The current or most recent run; null if there was none. */
  get sample(): ChaosSample | null {
    return this.current;
  }

  /** The scenarios that the monkey lists, except those that must manage the server processes themselves. */
  scenarios(): Promise<readonly ChaosScenario[]> {
    this.listing ??= promisify(execFile)(process.execPath, [this.options.monkey, '--list']).then(
      ({ stdout }) => scenariosIn(stdout),
    );
    this.listing.catch(() => (this.listing = undefined));
    return this.listing;
  }

  get isRunning(): boolean {
    return this.child !== undefined;
  }

  /**
   * Starts a run, unless one is in progress. The token is passed in the environment, because any user can read a
   * process's arguments.
   */
  start(scenario: string, seconds: number, token?: string): void {
    if (this.isRunning) return;
    this.forget();
    const folder = mkdtempSync(join(tmpdir(), 'surfstore-chaos-'));
    this.folder = folder;
    const config = join(folder, 'cluster.txt');
    writeFileSync(config, clusterText(this.options.servers));
    const named = scenario === 'random' ? [] : ['--scenario', scenario];
    const line = ['--duration', String(seconds), '--clients', String(CLIENTS), '--out', folder];
    const child = spawn(process.execPath, [this.options.monkey, config, ...named, ...line], {
      stdio: ['ignore', 'ignore', 'pipe'],
      env: { ...process.env, SURFSTORE_TOKEN: token, SURFSTORE_CA: this.options.caFile },
    });
    this.child = child;
    const startedAtMs = Date.now();
    this.set({ scenario, seconds, startedAtMs, state: 'running', outcome: null, line: '', checks: [] });
    child.stderr.setEncoding('utf8').on('data', (text: string) => {
      const lines = text.trim().split('\n');
      this.set({ line: (lines.at(-1) ?? '').replace(/^chaos: /, '').slice(0, LINE_CHARS_MAX) });
    });
    child.once('error', (error) => this.ended(child, { outcome: 'not run', line: error.message }));
    child.once('close', (code) => {
      const outcome = outcomes[code ?? -1] ?? 'not run';
      void checksIn(folder).then((checks) => this.ended(child, { outcome, checks }));
    });
  }

  /** Ends the run early. The monkey undoes its faults and checks the history so far. */
  stop(): void {
    if (this.child === undefined) return;
    this.set({ state: 'stopping' });
    this.child.kill('SIGTERM');
  }

  /** A page written by the last run: its report or its replay. Undefined if there is none. */
  async page(name: 'report.html' | 'replay.html'): Promise<Buffer | undefined> {
    if (this.folder === undefined || this.current?.state !== 'ended') return undefined;
    return readFile(join(this.folder, name)).catch(() => undefined);
  }

  close(): void {
    this.child?.kill('SIGTERM');
    this.forget();
  }

  private ended(child: ChildProcess, result: Partial<ChaosSample>): void {
    if (this.child !== child) return;
    this.child = undefined;
    this.set({ state: 'ended', ...result });
  }

  private set(change: Partial<ChaosSample>): void {
    this.current = { ...(this.current ?? nothingYet), ...change };
    this.options.changed();
  }

  private forget(): void {
    if (this.folder !== undefined) rmSync(this.folder, { recursive: true, force: true });
    this.folder = undefined;
    this.current = null;
  }
}

const nothingYet: ChaosSample = {
  scenario: '',
  seconds: 0,
  startedAtMs: 0,
  state: 'ended',
  outcome: null,
  line: '',
  checks: [],
};

/** The check results of a run, without the details in the report. Empty if the run did not get that far. */
async function checksIn(folder: string): Promise<ChaosCheck[]> {
  try {
    const { checks } = JSON.parse(await readFile(join(folder, 'result.json'), 'utf8')) as {
      checks: ChaosCheck[];
    };
    return checks.map(({ name, verdict, exercised, summary }) => ({
      name,
      verdict,
      ...(exercised === false && { exercised }),
      summary: summary.slice(0, LINE_CHARS_MAX),
    }));
  } catch {
    return [];
  }
}

function clusterText(servers: readonly LeaderAddress[]): string {
  const lines = servers.map(({ id, ...address }) => `metadata${id}: ${addressOf(address)}\n`);
  return `M: ${servers.length}\n${lines.join('')}`;
}

/** Parses the output of `--list`: `NAME (SERVERS)`, with a description on the next line. */
function scenariosIn(list: string): ChaosScenario[] {
  const found = [...list.matchAll(/^(\S+) \(([^)]*)\)\n +(.*)$/gm)].map(
    ([, name = '', needs = '', shows = '']) => ({ name, needs, shows }),
  );
  const random = { name: 'random', needs: '1 server or more', shows: 'Random faults, one after another.' };
  return [random, ...found.filter(({ needs }) => !needs.includes('--managed'))];
}
