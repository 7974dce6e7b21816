// Servers and commands of the built program that run inside this process, where they need no start of Node.js and share
// the compiled code. Tests of signals, kills, heaps, terminals and stdin need real processes.
import { once } from 'node:events';
import { join } from 'node:path';
import { PassThrough } from 'node:stream';
import { finished } from 'node:stream/promises';
import { pathToFileURL } from 'node:url';
import type * as BuiltProgram from '../../src/cli/program.js';
import type { RunningServer } from '../../src/server/start.js';
import {
  cleanEnvironment,
  type ProgramOptions,
  root,
  running,
  successfulOutput,
  surfstoreCommand,
} from './program.js';

function loadProgram(): Promise<Pick<typeof BuiltProgram, 'embedServer' | 'runCommand'>> {
  return import(pathToFileURL(join(root, 'dist', 'src', 'cli', 'program.js')).href) as Promise<
    typeof BuiltProgram
  >;
}

/** A server with real sockets and files. It answers nothing while the test blocks the event loop, as in `spawnSync`. */
export class InProcessServer {
  stderr = '';
  /** Resolves when the server listens. */
  readonly ready: Promise<RunningServer>;
  private stopping: Promise<void> | undefined;

  /** @param args the arguments of `surfstore server` */
  constructor(args: readonly string[]) {
    running.add(this);
    this.ready = this.start(args);
    this.ready.catch(() => this.kill());
  }

  get isRunning(): boolean {
    return this.stopping === undefined;
  }

  /** Stops the server without a transfer of leadership. Unlike SIGKILL, this closes the data directory properly. */
  async kill(): Promise<void> {
    this.stopping ??= this.ready.then(
      (server) => server.stop(),
      () => undefined,
    );
    await this.stopping.finally(() => running.delete(this));
  }

  private async start(args: readonly string[]): Promise<RunningServer> {
    const write = (text: Buffer): Buffer => {
      this.stderr += text.toString();
      return text.subarray(text.length);
    };
    const launched = await (await loadProgram()).embedServer(args, { write });
    launched.announce(() => undefined);
    void launched.failed.then(({ message }) => {
      this.stderr += `surfstore: ${message}\n`;
      return this.kill();
    });
    return launched.running;
  }
}

/** A command replaces the output, environment and working directory of this process, so commands take turns. */
let lastCommand: Promise<unknown> = Promise.resolve();

class InProcessCommand {
  stdout = '';
  stderr = '';
  /** Resolves to the exit code. */
  readonly closed: Promise<number>;
  private readonly abandoned = new AbortController();

  constructor(
    readonly command: readonly string[],
    options: ProgramOptions,
  ) {
    running.add(this);
    this.closed = lastCommand.then(() => this.run(options)).finally(() => running.delete(this));
    lastCommand = this.closed.catch(() => undefined);
  }

  output(): Promise<string> {
    return successfulOutput(this);
  }

  /** A function cannot be killed, but the later tests get their process back. */
  async kill(): Promise<void> {
    this.abandoned.abort(new Error(`the test has ended before ${this.command.join(' ')}`));
    await this.closed.catch(() => undefined);
  }

  private async run({ cwd = root, env }: ProgramOptions): Promise<number> {
    const { runCommand } = await loadProgram();
    const { signal } = this.abandoned;
    signal.throwIfAborted();
    const capture = (name: 'stdout' | 'stderr'): PassThrough =>
      new PassThrough({ encoding: 'utf8' }).on('data', (text: string) => (this[name] += text));
    const ownCwd = process.cwd();
    const ownExitCode = process.exitCode;
    process.chdir(cwd);
    process.exitCode = 0;
    const restore = replaceInProcess({
      argv: this.command,
      env: { ...cleanEnvironment(this.command), ...env },
      stdout: capture('stdout'),
      stderr: capture('stderr'),
    });
    try {
      await Promise.race([runCommand(), once(signal, 'abort')]);
      signal.throwIfAborted();
      await Promise.all([process.stdout, process.stderr].map((stream) => finished(stream.end())));
      return process.exitCode;
    } finally {
      restore();
      process.exitCode = ownExitCode;
      process.chdir(ownCwd);
    }
  }
}

/** Like `surfstore`, for a command that ends by itself, and that waits for no other command. */
export function callSurfstore(args: readonly string[], options: ProgramOptions = {}): InProcessCommand {
  return new InProcessCommand([...surfstoreCommand, ...args], options);
}

/** Returns a function that puts the original members back. */
function replaceInProcess(members: Readonly<Record<string, unknown>>): () => void {
  const originals: PropertyDescriptorMap = {};
  for (const [name, value] of Object.entries(members)) {
    originals[name] = Object.getOwnPropertyDescriptor(process, name) ?? {};
    Object.defineProperty(process, name, { value });
  }
  return () => Object.defineProperties(process, originals);
}
