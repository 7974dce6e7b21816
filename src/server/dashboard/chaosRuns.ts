import { execFile, spawn, type ChildProcess } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { addressOf } from '../../wire/net/connections.js';
import type { LeaderAddress } from '../../protocol/errors.js';
import type { ChaosCheck, ChaosSample, ChaosScenario } from '../health/sample.js';

/** Fewer clients than usual: the monkey shares this machine with a server. */
const CLIENTS = 4;
const LINE_CHARS_MAX = 300;

/** The outcomes by exit code of the monkey. */
const outcomes: readonly ChaosSample['outcome'][] = ['passed', 'failed', 'not run', 'not run'];

interface ChaosRunsOptions {
  /** The program of the chaos monkey. */
  readonly monkey: string;
  readonly caFile?: string | undefined;
  readonly servers: readonly LeaderAddress[];
  /** Told that there is something new to see. */
  readonly changed: () => void;
}

/** A run of the chaos monkey against this very cluster, as a program of its own, one at a time. */
export class ChaosRuns {
  private listing: Promise<readonly ChaosScenario[]> | undefined;
  private child: ChildProcess | undefined;
  private folder: string | undefined;
  private current: ChaosSample | null = null;

  constructor(private readonly options: ChaosRunsOptions) {}

  /** The run that is under way, or was the last; null: there was none. */
  get sample(): ChaosSample | null {
    return this.current;
  }

  /** The scenarios that need no processes of their own, as the monkey lists them. */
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

  /** Starts a run, unless one is under way. The token goes into its environment: every user can read arguments. */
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

  /** The run ends early, undoes what it did, and judges what it saw. */
  stop(): void {
    if (this.child === undefined) return;
    this.set({ state: 'stopping' });
    this.child.kill('SIGTERM');
  }

  /** A page that the last run has written: its report, or the run itself to be watched; undefined without one. */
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

/** The verdicts of a run without their details, which the report has; none when it has not got that far. */
async function checksIn(folder: string): Promise<ChaosCheck[]> {
  try {
    const { checks } = JSON.parse(await readFile(join(folder, 'result.json'), 'utf8')) as {
      checks: ChaosCheck[];
    };
    return checks.map(({ name, verdict, summary }) => ({
      name,
      verdict,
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

/** `NAME (SERVERS)` and, on the next line, what it shows. */
function scenariosIn(list: string): ChaosScenario[] {
  const found = [...list.matchAll(/^(\S+) \(([^)]*)\)\n +(.*)$/gm)].map(
    ([, name = '', needs = '', shows = '']) => ({ name, needs, shows }),
  );
  const random = { name: 'random', needs: '1 server or more', shows: 'One misfortune after the other.' };
  return [random, ...found.filter(({ needs }) => !needs.includes('--managed'))];
}
