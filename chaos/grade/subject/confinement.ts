import { spawnSync } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { chmodSync, chownSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { Watchdog } from '../../../src/process/watchdog.js';
import { ServerLog } from './serverLog.js';

/** Limits of a submission's processes. */
export interface Confinement {
  /** A user that owns nothing else on this machine; undefined: the user who runs the grader. */
  readonly user: number | undefined;
  /** The memory that the processes of one server may use together, in MiB; undefined: unlimited. */
  readonly memoryMb: number | undefined;
  /** The CPU limit of each process; undefined where `prlimit` is missing, or confinement was not requested. */
  readonly cpuSeconds: number | undefined;
  /** Whether the network has nothing but loopback. */
  readonly isOffline: boolean;
}

/** User ids that Debian, Ubuntu and Fedora assign neither to people nor to services. */
const USERS = { first: 61_200, last: 65_000 } as const;
const FILE_MB_MAX = 256;
const PROCESSES_MAX = 512;
/** What Python, Java, Go, C and C++ print when they cannot start a thread. */
const NO_THREAD =
  /can't start new thread|unable to create (?:new )?native thread|failed to create new OS thread|pthread_create failed|what\(\): +Resource temporarily unavailable/;
const MIB = 1_048_576;

export const unconfined: Confinement = {
  user: undefined,
  memoryMb: undefined,
  cpuSeconds: undefined,
  isOffline: false,
};

/** As much confinement as this system allows the grader's user; this is found by trying, not guessed. */
export function confinementHere(memoryMb: number, budgetMs: number): Confinement {
  const user = process.platform === 'linux' ? freeUser() : undefined;
  return {
    user: user !== undefined && works(asUser(user)) ? user : undefined,
    memoryMb,
    cpuSeconds: works(['prlimit', '--core=0']) ? Math.ceil((2 * budgetMs) / 1_000) : undefined,
    isOffline: isOffline(),
  };
}

/** Describes which limits apply, and which do not apply here and why. */
export function confinementText({ user, memoryMb, cpuSeconds, isOffline }: Confinement): string {
  const holds = [
    user === undefined ? '' : `a user of its own (${user})`,
    isOffline ? 'no network but loopback' : '',
    memoryMb === undefined ? '' : `at most ${memoryMb} MiB for a server`,
    cpuSeconds === undefined ? '' : `${cpuSeconds} s of a processor and files of ${FILE_MB_MAX} MiB`,
  ].filter((each) => each !== '');
  const missing = [
    user === undefined ? 'a user of its own (run the grader as root)' : '',
    isOffline ? '' : 'a network of its own (this system allows no `unshare --net`)',
    cpuSeconds === undefined ? 'limits of time and files (there is no `prlimit`)' : '',
  ].filter((each) => each !== '');
  const lacks = missing.length === 0 ? '' : ` Not here: ${missing.join('; ')}.`;
  return `Confined: ${holds.join('; ')}.${lacks}`;
}

/** A note for the report if these logs suggest that the servers have reached the limit on processes. */
export function explainThreadLimit(
  { user, cpuSeconds }: Confinement,
  logs: readonly string[],
): string | undefined {
  if (user === undefined || cpuSeconds === undefined) return undefined;
  const text = logs.map((file) => new ServerLog(file).find(NO_THREAD)).find((found) => found !== undefined);
  if (text === undefined) return undefined;
  return `A server logged "${text}", probably because the grader limits all servers of a submission to ${PROCESSES_MAX} processes and threads together. Failures may follow from that. Start fewer threads, or grade on a less busy machine; for code that you trust, --no-confine lifts the limit.`;
}

/** The program and arguments that run a shell line within the limits. */
export function confinedCommand(line: string, confinement: Confinement): [string, ...string[]] {
  const { user, cpuSeconds } = confinement;
  const limits =
    cpuSeconds === undefined
      ? []
      : [
          ...['prlimit', '--core=0', `--cpu=${cpuSeconds}`, `--fsize=${FILE_MB_MAX * MIB}`],
          // This limit counts a user's processes on the whole machine.
          ...(user === undefined ? [] : [`--nproc=${PROCESSES_MAX}`]),
        ];
  const command = [...limits, ...(user === undefined ? [] : asUser(user)), ...['/bin/sh', '-c', line]];
  const [program = '/bin/sh', ...words] = command;
  return [program, ...words];
}

/** A server with its own user gets only a few variables of the grader's environment, which may hold secrets. */
export function confinedEnvironment({ user }: Confinement, home: string): NodeJS.ProcessEnv {
  // The servers' config files differ, so without a name our own server would take them for different clusters.
  const own = { PYTHONUNBUFFERED: '1', SURFSTORE_CLUSTER_NAME: 'graded' };
  if (user === undefined) return { ...process.env, ...own };
  // Containers set no locale, and javac 17 then refuses every character that is not ASCII, even in a comment.
  const { PATH, LANG = 'C.UTF-8', JAVA_HOME, TZ } = process.env;
  return { PATH, LANG, JAVA_HOME, TZ, HOME: home, TMPDIR: home, ...own };
}

/** Gives one of the grader's folders to the submission's user, who will create everything in it. */
export function giveToUser(folder: string, { user }: Confinement): void {
  if (user !== undefined) chownSync(folder, user, user);
}

/** Lets the submission's user read one of the grader's folders. */
export function letRead(folder: string, { user }: Confinement): void {
  if (user !== undefined) chmodSync(folder, 0o755);
}

/** A process may have left its group; it cannot have left its user. */
export function killAllOf(confinement: Confinement): void {
  const [program, ...words] = killCommand(confinement) ?? [];
  if (program !== undefined) spawnSync(program, words, { stdio: 'ignore' });
}

/** Does the same as {@link killAllOf} when the grader ends, even by SIGKILL. */
export function killAllAtExit(confinement: Confinement): Watchdog | undefined {
  const command = killCommand(confinement);
  return command && new Watchdog(command);
}

/** Uses the shell's builtin, because slim containers have no program `kill`. */
function killCommand({ user }: Confinement): string[] | undefined {
  if (user === undefined || user < USERS.first) return undefined;
  return [...asUser(user), '/bin/sh', '-c', 'kill -s KILL -- -1'];
}

/** The command prefix that runs the grader without a network; undefined where that is not possible. */
export function offlineCommand(): readonly string[] | undefined {
  const up = 'ip link set lo up && exec "$@"';
  const ways = [
    ['unshare', '--net', 'sh', '-c', up, 'sh'],
    ['unshare', '--map-root-user', '--net', 'sh', '-c', up, 'sh'],
  ];
  return ways.find(works);
}

function asUser(user: number): string[] {
  return ['setpriv', `--reuid=${user}`, `--regid=${user}`, '--clear-groups', '--no-new-privs'];
}

function works([program = '', ...words]: readonly string[]): boolean {
  return spawnSync(program, [...words, 'true'], { stdio: 'ignore', timeout: 5_000 }).status === 0;
}

function freeUser(): number {
  const taken = new Set(
    readdirSync('/proc')
      .filter((name) => /^\d+$/.test(name))
      .map((name) => statSync(join('/proc', name), { throwIfNoEntry: false })?.uid),
  );
  for (;;) {
    const user = randomInt(USERS.first, USERS.last);
    if (!taken.has(user)) return user;
  }
}

/** Whether loopback is the only interface. */
function isOffline(): boolean {
  try {
    const lines = readFileSync('/proc/net/dev', 'utf8').split('\n').slice(2);
    const names = lines.map((line) => line.split(':')[0]?.trim() ?? '').filter((name) => name !== '');
    return names.every((name) => name === 'lo');
  } catch {
    return false;
  }
}
