import { execFileSync } from 'node:child_process';
import { constants, mkdtempSync, openSync, rmSync } from 'node:fs';
import { Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { ProcessGroup, type ExitStatus } from '../../lab/kit/processes/processGroup.js';

/** The time from SIGTERM to SIGKILL. */
const STOP_MS = 2_000;

/** A command that runs in `sh`. Its process group is killed when the monkey exits. */
export class ShellCommand {
  readonly ended: Promise<ExitStatus>;
  private readonly group: ProcessGroup;
  private readonly output: Socket;
  private readonly outputClosed: Promise<unknown>;
  private readonly onExit = (): void => this.group.killNow();

  /** @param onOutput gets stdout and stderr, in the order in which they were written */
  constructor(command: string, env: NodeJS.ProcessEnv, onOutput: (chunk: Buffer) => void) {
    // Node's own pipes are sockets, on which a script's `> /dev/stderr` fails.
    const folder = mkdtempSync(join(tmpdir(), 'surfstore-output-'));
    const pipe = { logFile: join(folder, 'pipe') };
    execFileSync('mkfifo', [pipe.logFile]);
    const fd = openSync(pipe.logFile, constants.O_RDONLY | constants.O_NONBLOCK);
    this.group = new ProcessGroup(['/bin/sh', '-c', command], {
      env,
      stdout: pipe,
      stderr: pipe,
      endsWithParent: true,
    });
    process.once('exit', this.onExit);
    rmSync(folder, { recursive: true });
    this.ended = this.group.ended;
    this.output = new Socket({ fd, writable: false }).on('data', (chunk: Buffer) => {
      onOutput(chunk);
      // A flood of output must not starve the proxies between the servers, which run in this process.
      this.output.pause();
      setImmediate(() => this.output.resume());
    });
    this.outputClosed = new Promise((resolve) => this.output.once('close', resolve));
  }

  /** Ends the command and its children, and reads the rest of their output. */
  async stop(): Promise<void> {
    this.group.signalGroup('SIGTERM');
    await Promise.race([
      Promise.all([this.ended, this.outputClosed]),
      sleep(STOP_MS, undefined, { ref: false }),
    ]);
    await this.group.kill();
    this.output.destroy();
    process.off('exit', this.onExit);
  }
}
