import { constants } from 'node:os';

/** The signals that request a graceful shutdown. A terminal sends SIGHUP when it is closed. */
const STOP_SIGNALS = ['SIGTERM', 'SIGINT', 'SIGHUP'] as const;

/** Signals that arrive this close together are one request: `timeout` signals its child, and then the whole group. */
const DUPLICATE_MS = 100;

/**
 * Whether this is SIGHUP in a process started by `nohup ./run-server.sh`. Node resets all signal dispositions at
 * startup, so the script detects that SIGHUP is ignored and reports that in the environment.
 */
function isIgnored(signal: NodeJS.Signals): boolean {
  return signal === 'SIGHUP' && process.env['SURFSTORE_NOHUP'] === '1';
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

/** Calls the listener for each request to stop this process. */
export function onStopSignal(listener: (signal: NodeJS.Signals) => void): void {
  let lastAt = -Infinity;
  const onSignal = (signal: NodeJS.Signals): void => {
    if (isIgnored(signal) || performance.now() - lastAt < DUPLICATE_MS) return;
    lastAt = performance.now();
    listener(signal);
  };
  for (const signal of STOP_SIGNALS) process.on(signal, onSignal);
}
