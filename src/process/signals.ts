import { constants } from 'node:os';
import { basename } from 'node:path';

/** The signals that request a graceful shutdown. A terminal sends SIGHUP when it is closed. */
const STOP_SIGNALS = ['SIGTERM', 'SIGINT', 'SIGHUP'] as const;

/** Signals that arrive this close together are one request: `timeout` signals its child, and then the whole group. */
const DUPLICATE_MS = 100;

/**
 * Whether this is SIGHUP in a process that nohup has started. Node resets all signal dispositions at startup, so only the
 * environment can tell: `run-server.sh` sets `SURFSTORE_NOHUP`, and bash, zsh and ksh set `_` to the program that they run.
 */
function isIgnored(signal: NodeJS.Signals): boolean {
  const { SURFSTORE_NOHUP: setting, _: starter = '' } = process.env;
  return signal === 'SIGHUP' && (setting === '1' || basename(starter) === 'nohup');
}

/** Without a listener, SIGUSR1 makes Node open a debugger port, which no token protects. Log rotation sends that signal. */
export function disableDebuggerSignal(): void {
  const flags = [...process.execArgv, process.env['NODE_OPTIONS'] ?? ''].join(' ');
  if (!/(?:^|\s)--inspect/.test(flags)) process.on('SIGUSR1', () => undefined);
}

/** The exit code that shells report for a program killed by this signal. */
export function exitCodeOf(signal: NodeJS.Signals): number {
  return 128 + constants.signals[signal];
}

/**
 * Decides what the stop signals do while the command has no handler for them; to be called before anything else.
 * The kernel drops signals that pid 1, the first process of a container, does not handle.
 */
export function installDefaultSignalHandlers(): void {
  disableDebuggerSignal();
  for (const signal of STOP_SIGNALS)
    if (isIgnored(signal)) process.on(signal, () => undefined);
    else if (process.pid === 1) exitUnlessHandled(signal);
}

/**
 * Counting listeners when the signal arrives is not enough. The package signal-exit, which proper-lockfile loads, always
 * has one: if that is the only listener, it removes itself and raises the signal again.
 */
function exitUnlessHandled(signal: NodeJS.Signals): void {
  process.prependOnceListener(signal, () =>
    process.nextTick(() => {
      if (process.listenerCount(signal) === 0) process.exit(exitCodeOf(signal));
      exitUnlessHandled(signal);
    }),
  );
}

/** Calls the listener for each request to stop this process. @returns a function that removes the listener */
export function onStopSignal(
  listener: (signal: NodeJS.Signals) => void,
  signals: readonly NodeJS.Signals[] = STOP_SIGNALS,
): () => void {
  let lastAt = -Infinity;
  const onSignal = (signal: NodeJS.Signals): void => {
    if (isIgnored(signal) || performance.now() - lastAt < DUPLICATE_MS) return;
    lastAt = performance.now();
    listener(signal);
  };
  for (const signal of signals) process.on(signal, onSignal);
  return () => signals.forEach((signal) => process.off(signal, onSignal));
}

/** For signals that are forwarded. They may mean different things to their receiver, so only equal ones are duplicates. */
export function onEachStopSignal(listener: (signal: NodeJS.Signals) => void): void {
  for (const signal of STOP_SIGNALS) onStopSignal(listener, [signal]);
}
