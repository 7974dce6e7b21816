import { spawn, type ChildProcess } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { isatty } from 'node:tty';
import { commandWatchdogProgram } from '../../../config/builtFiles.js';
import { exitCodeOf } from '../../../process/signals.js';
import { codeOf, messageOf } from '../../../util/errors.js';
import { CommandError, EXIT, warn, UsageError } from '../../shared/command.js';
import { nowMs } from './clock.js';
import { CommandProcesses, statusOf, type CommandScope } from './commandProcesses.js';
import { inheritedDescriptors } from './inheritedDescriptors.js';
import { JobProbe } from './jobProbe.js';
import type { WatchdogOrder } from './watchdogMain.js';

/** After the lock is lost, the command has at most this long to end on SIGTERM before it is killed. */
const GRACE_MS = 2_000;
/** SIGKILL is sent this long before the key can expire, which allows for a late timer. */
const KILL_MARGIN_MS = 100;
/** The watchdog acts this much later, so that this process knows why the command has ended. */
const WATCHDOG_DELAY_MS = 10;
const POLL_MS = 50;
/** The exit codes of a shell that cannot start a command. */
const NOT_STARTED = { missing: 127, notExecutable: 126 } as const;
/** A core of this process would hold its token, and could replace the core of the command. */
const DUMPING_CORE = /^SIG(?:QUIT|ILL|TRAP|ABRT|IOT|BUS|FPE|SEGV|XCPU|XFSZ|SYS)$/;

/** The exit code of a process, or the signal that has killed it. */
export type Ending = number | NodeJS.Signals;

interface SentSignal {
  readonly signal: NodeJS.Signals;
  /** Whether it went to a job that the command belongs to. */
  readonly isOfJob: Promise<boolean>;
}

interface Launch {
  readonly env: NodeJS.ProcessEnv;
  /** The text on the command's stdin. @default the stdin of this process */
  readonly input?: string;
  /** Aborted when the lock under which the command runs is lost. */
  readonly lost?: AbortSignal;
  /** Learns that the command has exited without a stop. It may call `terminate`, to end the children that are left. */
  readonly onOwnExit?: (ending: Ending) => void;
}

/**
 * The command of `lock`, `run` or `watch`, which does not outlive this process. With a terminal it belongs to the same job
 * as this process, as under `flock`, because Node can give it a process group only with a session that has no terminal.
 * Otherwise it is detached. It may be run again once it has ended.
 *
 * A signal goes only to the command, because a server stops or reloads its workers in its own way. After a stop, the
 * children that it leaves behind get the signal too.
 */
export class ChildCommand {
  private killAtMs = Infinity;
  private scope: CommandScope | undefined;
  private processes: CommandProcesses | undefined;
  private watchdog: ChildProcess | undefined;
  private probe: JobProbe | undefined;
  private hasExited = false;
  private lastSignal: SentSignal | undefined;
  private lastStop: SentSignal | undefined;
  private killTimer: NodeJS.Timeout | undefined;

  /** @param onStop learns of each request to stop @throws CommandError */
  constructor(
    private readonly words: readonly string[],
    private readonly onStop?: (signal: NodeJS.Signals) => void,
  ) {
    if (words[0] === '') throw new UsageError('the command is empty');
  }

  /** Sets the time within which the command must have ended, unless this is called again. */
  limitTo(leftMs: number): void {
    this.killAtMs = nowMs() + leftMs - KILL_MARGIN_MS;
    this.instructWatchdog();
  }

  /** Forwards a signal, which counts as a stop only if it kills the command. */
  forward(signal: NodeJS.Signals): void {
    const received = this.probe?.hasReceived(signal) ?? Promise.resolve(false);
    const isOfJob = received.then((sparesJob) => {
      if (this.hasExited) this.processes?.signal(signal, sparesJob);
      else this.processes?.signalCommand(signal, sparesJob);
      return sparesJob;
    });
    this.lastSignal = { signal, isOfJob };
  }

  /** Forwards a request to stop. */
  stop(signal: NodeJS.Signals): void {
    this.forward(signal);
    this.lastStop = this.lastSignal;
    this.onStop?.(signal);
  }

  /** Stops the command with SIGTERM, and sends SIGKILL to all its processes that are left after this time. */
  terminate(graceMs: number): void {
    if (this.killTimer !== undefined) return;
    if (!this.hasExited) this.processes?.signalCommand('SIGTERM');
    this.lastStop = { signal: 'SIGTERM', isOfJob: Promise.resolve(false) };
    this.killAfter(graceMs);
  }

  /** @throws CommandError if the command cannot be started, or the lock is lost while it runs */
  async run(launch: Launch): Promise<Ending> {
    const { lost = new AbortController().signal } = launch;
    lost.addEventListener('abort', () => {
      this.processes?.signal('SIGTERM');
      this.killAfter(Math.max(0, Math.min(GRACE_MS, this.killAtMs - nowMs())));
    });
    this.hasExited = false;
    this.lastSignal = undefined;
    this.lastStop = undefined;
    try {
      const ending = await this.start(launch).catch((error: unknown) => {
        const code = codeOf(error) === 'ENOENT' ? NOT_STARTED.missing : NOT_STARTED.notExecutable;
        throw new CommandError(`cannot run ${this.words[0] ?? ''}: ${messageOf(error)}`, code);
      });
      this.hasExited = true;
      if (this.stopBehind(ending) === undefined) launch.onOwnExit?.(ending);
      await this.stopChildren(ending, lost);
      if (!lost.aborted && nowMs() < this.killAtMs) return ending;
      this.processes?.kill();
      const reason = lost.aborted ? messageOf(lost.reason) : 'the lock is lost: it was not renewed in time';
      throw new CommandError(`${reason}; the command was ended`);
    } finally {
      this.watchdog?.kill('SIGKILL');
      this.probe?.close();
      clearTimeout(this.killTimer);
      this.killTimer = undefined;
      this.processes = undefined;
      this.watchdog = undefined;
      this.probe = undefined;
    }
  }

  /** Resolves when the command exits. */
  private async start({ env: given, input }: Launch): Promise<Ending> {
    const thisProcess = statusOf(process.pid);
    const isDetached = !isatty(0) && thisProcess?.hasTerminal !== true;
    if (this.scope === undefined) this.handleSignals(isDetached);
    if (!isDetached) this.probe = new JobProbe();
    this.watchdog = startWatchdog();

    const [program = '', ...args] = this.words;
    const marker = randomUUID();
    // Under nested locks, a command keeps the markers of all of them.
    const markers = `${process.env['SURFSTORE_LOCKS'] ?? ''} ${marker}`.trim();
    const env = { ...given, SURFSTORE_LOCKS: markers };
    this.scope = { isDetached, marker, session: thisProcess?.session };
    this.instructWatchdog();
    const [stdin, ...others] = inheritedDescriptors();
    const stdio = [input === undefined ? stdin : ('pipe' as const), ...others];
    const child = spawn(program, args, { stdio, env, detached: isDetached });
    // A command need not read its input.
    child.stdin?.on('error', () => undefined).end(input);
    const { pid } = child;
    if (pid !== undefined) {
      const session = thisProcess && (isDetached ? pid : thisProcess.session);
      this.scope = { pid, isDetached, marker, session, identity: statusOf(pid)?.identity };
      this.processes = new CommandProcesses(this.scope);
      this.instructWatchdog();
    }
    await once(child, 'exit');
    return child.signalCode ?? child.exitCode ?? EXIT.failure;
  }

  private handleSignals(isDetached: boolean): void {
    process.on('SIGQUIT', () => this.stop('SIGQUIT'));
    for (const signal of ['SIGUSR1', 'SIGUSR2', 'SIGWINCH'] as const)
      process.on(signal, () => this.forward(signal));
    if (isDetached) process.once('SIGTSTP', this.suspend);
  }

  private instructWatchdog(): void {
    if (this.scope === undefined) return;
    const order: WatchdogOrder = { scope: this.scope, killAtMs: this.killAtMs + WATCHDOG_DELAY_MS };
    this.watchdog?.stdin?.write(`${JSON.stringify(order)}\n`);
  }

  private killAfter(graceMs: number): void {
    this.killTimer = setTimeout(() => this.processes?.kill(), graceMs).unref();
  }

  private stopBehind(ending: Ending): SentSignal | undefined {
    return this.lastStop ?? (this.lastSignal?.signal === ending ? this.lastSignal : undefined);
  }

  /** After a stop, passes its signal to the children and waits for them: a shell dies at once, and leaves them running. */
  private async stopChildren(ending: Ending, lost: AbortSignal): Promise<void> {
    const stop = this.stopBehind(ending);
    if (stop === undefined) return;
    this.processes?.signal(stop.signal, await stop.isOfJob);
    for (let polls = 0; !lost.aborted && this.processes?.areRunning === true; polls += 1) {
      if (polls === GRACE_MS / POLL_MS) {
        warn('the command has ended; waiting until its children have ended too');
        // The background processes of a shell ignore SIGINT and SIGQUIT, and a server reloads on other signals.
        if (stop.signal !== 'SIGTERM') this.processes.signal('SIGTERM');
      }
      await sleep(POLL_MS);
    }
  }

  /** The group of a detached command is orphaned, and so ignores SIGTSTP. */
  private readonly suspend = (): void => {
    this.processes?.signal('SIGSTOP');
    // Without a listener the signal stops this process, and the call returns when it is continued.
    process.kill(process.pid, 'SIGTSTP');
    process.once('SIGTSTP', this.suspend);
    if (nowMs() < this.killAtMs) this.processes?.signal('SIGCONT');
  };
}

/** The exit code that a shell reports. */
export function shellCodeOf(ending: Ending): number {
  return typeof ending === 'number' ? ending : exitCodeOf(ending);
}

/** Completes a sentence such as "the command has ...". */
export function endingText(ending: Ending): string {
  return typeof ending === 'number' ? `exited with code ${ending}` : `been killed by ${ending}`;
}

/**
 * Ends this process in that way, once its work is done. An exit code cannot stand for a signal: a shell leaves a loop
 * only for SIGINT itself, and systemd takes SIGTERM for a clean stop, but 143 for a failure.
 */
export function exitAs(ending: Ending): void {
  process.exitCode = shellCodeOf(ending);
  if (typeof ending === 'number' || DUMPING_CORE.test(ending)) return;
  process.once('exit', () => {
    // Removing the last listener restores the default action, also of SIGPIPE, which Node ignores.
    if (ending !== 'SIGKILL') process.on(ending, () => undefined).removeAllListeners(ending);
    process.kill(process.pid, ending);
  });
}

/** The watchdog has its own session, so that no signal to the job reaches it. */
function startWatchdog(): ChildProcess {
  const env = { ...process.env, NODE_OPTIONS: '' };
  const child = spawn(process.execPath, [commandWatchdogProgram], {
    stdio: ['pipe', 'ignore', 'ignore'],
    env,
    detached: true,
  });
  const report = (): void => {
    if (!child.killed) warn('the watchdog has ended; if this process is killed, the command will continue');
  };
  child.stdin.on('error', () => undefined);
  return child.on('error', report).once('exit', report);
}
