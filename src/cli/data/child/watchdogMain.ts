// Kills the command of `surfstore` if that process cannot: when it has died, which closes the pipe on stdin, and
// when it is stopped until its lock expires. Each line on stdin is an order, which replaces the previous one.
import { createInterface } from 'node:readline';
import { nowMs } from './clock.js';
import { CommandProcesses, type CommandScope } from './commandProcesses.js';

export interface WatchdogOrder {
  readonly scope: CommandScope;
  /** On the clock of {@link nowMs}. A command without a lock has no such time, and JSON writes Infinity as null. */
  readonly killAtMs: number | null;
}

// With a name of its own, this process survives `killall node`.
process.title = 'cmd-watchdog';
// A service manager signals all processes of a service, and the command may then take its time.
for (const signal of ['SIGTERM', 'SIGINT', 'SIGHUP', 'SIGUSR1']) process.on(signal, () => undefined);

let processes: CommandProcesses | undefined;
let timer: NodeJS.Timeout | undefined;
for await (const line of createInterface({ input: process.stdin })) {
  const { scope, killAtMs } = JSON.parse(line) as WatchdogOrder;
  processes = new CommandProcesses(scope);
  clearTimeout(timer);
  if (killAtMs !== null) timer = setTimeout(() => processes?.kill(), Math.max(0, killAtMs - nowMs())).unref();
}
processes?.kill();
