import { spawn } from 'node:child_process';
import type { ChildProcessByStdio } from 'node:child_process';
import { once } from 'node:events';
import {
  accessSync,
  chmodSync,
  constants,
  cpSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  readdirSync,
  realpathSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import type { Readable } from 'node:stream';
import { root } from '../../lab/cluster/program.js';

// run-server.sh in copies of this tree that hold a program of a few lines in place of the product. An empty
// script stands in for tsc, because that program has no library to declare. The path of a copy contains a blank.

/** Prints its identity and its arguments, and ends with 7 on SIGTERM. */
const program = `
process.on('SIGTERM', () => process.exit(7));
setInterval(() => undefined, 1000);
console.log(JSON.stringify({ pid: process.pid, cwd: process.cwd(), args: process.argv.slice(2) }));
`;

interface Introduction {
  readonly pid: number;
  readonly cwd: string;
  readonly args: readonly string[];
}

/** A process group of its own, started and stopped by pid. */
export class Run {
  stdout = '';
  stderr = '';
  readonly ended: Promise<number | NodeJS.Signals>;
  readonly #child: ChildProcessByStdio<null, Readable, Readable>;

  constructor(command: string, args: readonly string[], cwd: string, path: string | undefined) {
    this.#child = spawn(command, args, {
      cwd,
      env: { ...process.env, PATH: path ?? process.env['PATH'] },
      detached: true,
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    this.#child.stdout.setEncoding('utf8').on('data', (text: string) => (this.stdout += text));
    this.#child.stderr.setEncoding('utf8').on('data', (text: string) => (this.stderr += text));
    this.ended = once(this.#child, 'close').then(
      ([code, signal]: (number | NodeJS.Signals | null)[]) => code ?? signal ?? 'SIGKILL',
    );
  }

  get pid(): number {
    if (this.#child.pid === undefined) throw new Error('did not start');
    return this.#child.pid;
  }

  /** The first line of the program's output. */
  async introduction(): Promise<Introduction> {
    while (!this.stdout.includes('\n')) {
      const ended = this.ended.then((status) => {
        throw new Error(`ended with ${status}: ${this.stderr}`);
      });
      await Promise.race([once(this.#child.stdout, 'data'), ended]);
    }
    return JSON.parse(this.stdout) as Introduction;
  }

  async stop(signal: NodeJS.Signals = 'SIGKILL'): Promise<number | NodeJS.Signals> {
    if (this.#child.exitCode === null && this.#child.signalCode === null) process.kill(-this.pid, signal);
    return this.ended;
  }
}

/** A copy of what run-server.sh needs, without a build. */
export class Tree {
  readonly #temporary = mkdtempSync(join(realpathSync(tmpdir()), 'surfstore-run-'));
  readonly #runs: Run[] = [];
  readonly folder = join(this.#temporary, 'surf store');
  readonly script = this.path('run-server.sh');

  constructor() {
    for (const name of [
      'run-server.sh',
      'scripts',
      'package.json',
      'package-lock.json',
      'tsconfig.json',
      'tsconfig.build.json',
    ]) {
      cpSync(join(root, name), this.path(name), { recursive: true, preserveTimestamps: true });
    }
    mkdirSync(this.path('src/cli'), { recursive: true });
    mkdirSync(this.path('chaos'));
    this.write('src/cli/main.ts', program);
    this.write('src/cli/program.ts', 'export const runProgram = (): void => undefined;\n');
    this.writePages();
    this.linkPackages('node_modules');
  }

  path(...names: string[]): string {
    return join(this.folder, ...names);
  }

  /** Pages of one line each, for the bundler to have something to do. */
  private writePages(): void {
    for (const page of ['src/dashboard', 'lab/playground']) {
      mkdirSync(this.path(page), { recursive: true });
      this.write(`${page}/main.tsx`, `document.title = '${page}';\n`);
    }
    for (const folder of ['lab/kit', 'lab/sim']) mkdirSync(this.path(folder));
    for (const name of ['lab/kit/runRecord.ts', 'lab/sim/plan.ts']) this.write(name, 'export {};\n');
    this.write('lab/playground/style.css', 'body { margin: 0 }\n');
    for (const name of ['index.html', 'icon.svg', 'worker.ts']) this.write(`src/dashboard/${name}`, '');
  }

  /** Leaves what a build leaves, for tests that begin after one. */
  markBuilt(): void {
    mkdirSync(this.path('dist/src/cli'), { recursive: true });
    this.write('dist/src/cli/main.js', program);
    this.write('dist/.stamp', '');
    // Files are dated in steps of milliseconds, and a source that is written next has to be newer.
    const writtenAt = (name: string): number => statSync(this.path(name)).mtimeMs;
    do this.write('dist/later', '');
    while (writtenAt('dist/later') === writtenAt('dist/.stamp'));
  }

  write(name: string, text: string): void {
    writeFileSync(this.path(name), text);
  }

  /** A folder with every installed package, and a list of them of its own, as npm leaves it. */
  linkPackages(name: string): void {
    const installed = join(root, 'node_modules');
    const others = ['.package-lock.json', 'typescript'];
    mkdirSync(this.path(name));
    for (const entry of readdirSync(installed).filter((entry) => !others.includes(entry))) {
      symlinkSync(join(installed, entry), this.path(name, entry));
    }
    mkdirSync(this.path(name, 'typescript', 'bin'), { recursive: true });
    this.write(join(name, 'typescript', 'bin', 'tsc'), '');
    // The bundler uses the compiler's parser and its declarations.
    for (const entry of ['package.json', 'lib'])
      symlinkSync(join(installed, 'typescript', entry), this.path(name, 'typescript', entry));
    writeFileSync(this.path(name, '.package-lock.json'), readFileSync(join(installed, '.package-lock.json')));
  }

  /** A folder for PATH with programs of this machine and with shell scripts in place of others. */
  commands(names: readonly string[], scripts: Readonly<Record<string, string>> = {}): string {
    const folder = mkdtempSync(join(this.#temporary, 'bin-'));
    for (const name of names) symlinkSync(commandOf(name), join(folder, name));
    for (const [name, text] of Object.entries(scripts)) {
      writeFileSync(join(folder, name), `#!/bin/sh\n${text}\n`);
      chmodSync(join(folder, name), 0o755);
    }
    return folder;
  }

  start(args: readonly string[], options: { cwd?: string; path?: string; script?: string } = {}): Run {
    const run = new Run(options.script ?? this.script, args, options.cwd ?? this.folder, options.path);
    this.#runs.push(run);
    return run;
  }

  /** Starts the script so that it cannot write to the tree: root gives up the right to write anywhere. */
  startReadOnly(args: readonly string[]): Run {
    chmodSync(this.folder, 0o555);
    if (process.getuid?.() !== 0) return this.start(args);
    return this.start(['--bounding-set=-dac_override', this.script, ...args], { script: 'setpriv' });
  }

  startFive(path?: string): Run[] {
    return [0, 1, 2, 3, 4].map((id) =>
      this.start(['cluster.txt', String(id)], path === undefined ? {} : { path }),
    );
  }

  /** Starts a server and stops it again: afterwards the tree is built. */
  async build(): Promise<Run> {
    const run = this.start(['cluster.txt', '0']);
    await run.introduction();
    await run.stop();
    return run;
  }

  leftovers(): string[] {
    return readdirSync(this.folder).filter((name) => /^\.dist-(?!lock)|\.log$/.test(name));
  }

  async remove(): Promise<void> {
    await Promise.all(this.#runs.map((run) => run.stop()));
    chmodSync(this.folder, 0o755);
    rmSync(this.#temporary, { recursive: true });
  }
}

function commandOf(name: string): string {
  if (name === 'node') return process.execPath;
  const found = (process.env['PATH'] ?? '')
    .split(delimiter)
    .map((folder) => join(folder, name))
    .find((file) => {
      try {
        accessSync(file, constants.X_OK);
        return true;
      } catch {
        return false;
      }
    });
  if (found === undefined) throw new Error(`${name} is not on the PATH`);
  return found;
}
