// Finds and signals a command together with the processes that it has started.
import { readdirSync, readFileSync } from 'node:fs';

interface ProcessStatus {
  readonly pid: number;
  readonly parent: number;
  readonly group: number;
  readonly session: number;
  readonly hasTerminal: boolean;
  /** Unlike a pid, this is never reused. */
  readonly identity: string;
}

/** What identifies a command's processes. It is plain data, so that the watchdog can receive it. */
export interface CommandScope {
  /** Absent while the command is being started; then only the marker identifies it. */
  readonly pid?: number;
  /** Whether the command leads a session and a process group. Otherwise it shares those of `surfstore`. */
  readonly isDetached: boolean;
  /** A unique text in the command's environment, by which a process is recognized after its parent has ended. */
  readonly marker: string;
  /** Undefined without Linux's `/proc`; then only the command, or its own group, can be signalled. */
  readonly session: number | undefined;
  readonly identity?: string | undefined;
}

/** Undefined if the process has ended, and on systems other than Linux. */
export function statusOf(pid: number): ProcessStatus | undefined {
  const text = readProc(pid, 'stat');
  // The fields after the name, which may contain anything; see proc_pid_stat(5).
  const fields = text.slice(text.lastIndexOf(')') + 2).split(' ');
  // The state is that of the first thread. The others keep the files and ports open until they have ended too.
  if (text === '' || (fields[0] === 'Z' && Number(fields[17]) <= 1)) return undefined;
  const [, parent = 0, group = 0, session = 0, terminal = 0] = fields.map(Number);
  return { pid, parent, group, session, hasTerminal: terminal !== 0, identity: `${pid} ${fields[19] ?? ''}` };
}

/** A command and its descendants, except for daemons, which have a session of their own. */
export class CommandProcesses {
  private readonly known: Set<string | undefined>;

  constructor(private readonly scope: CommandScope) {
    this.known = new Set([scope.identity]);
  }

  get areRunning(): boolean {
    return this.scope.session === undefined ? send(this.root, 0) : this.list().length > 0;
  }

  /** Signals only the command, which must not have exited. @param sparesJob as in {@link signal} */
  signalCommand(signal: NodeJS.Signals, sparesJob = false): void {
    const { pid } = this.scope;
    // The listing also notes the children while their ancestry still shows them.
    const command = this.list().find((member) => member.pid === pid);
    if (!sparesJob || command?.group !== statusOf(process.pid)?.group) send(pid, signal);
  }

  /** @param sparesJob leaves out the process group of `surfstore`, which has received the signal already */
  signal(signal: NodeJS.Signals, sparesJob = false): void {
    const { pid, isDetached, session } = this.scope;
    const members = this.list();
    if (isDetached || (session === undefined && !sparesJob)) send(this.root, signal);
    const job = sparesJob ? statusOf(process.pid)?.group : undefined;
    for (const member of members) if (member.group !== (isDetached ? pid : job)) send(member.pid, signal);
  }

  /** Repeats SIGKILL while new processes appear, because a process may fork before the signal reaches it. */
  kill(): void {
    this.signal('SIGKILL');
    for (let count = 0; count < this.known.size;) {
      count = this.known.size;
      this.signal('SIGKILL');
    }
  }

  private get root(): number | undefined {
    const { pid, isDetached } = this.scope;
    return isDetached && pid !== undefined ? -pid : pid;
  }

  private list(): ProcessStatus[] {
    const { isDetached, marker, session } = this.scope;
    if (session === undefined) return [];
    const candidates = readdirSync('/proc')
      .flatMap((name) => (/^\d+$/.test(name) ? (statusOf(Number(name)) ?? []) : []))
      .filter(
        (each) =>
          this.root === undefined || each.session === session || each.identity === this.scope.identity,
      );
    const hasSession = isDetached && this.root !== undefined;
    const members = new Set(
      candidates.filter(
        ({ pid, identity }) =>
          hasSession || this.known.has(identity) || readProc(pid, 'environ').includes(marker),
      ),
    );
    // The loop also visits the members that it adds.
    for (const { pid, identity } of members) {
      this.known.add(identity);
      for (const each of candidates) if (each.parent === pid) members.add(each);
    }
    return [...members];
  }
}

function readProc(pid: number, file: string): string {
  try {
    return readFileSync(`/proc/${pid}/${file}`, 'latin1');
  } catch {
    return '';
  }
}

/** Returns false if the process has ended, or belongs to another user. */
function send(pid: number | undefined, signal: NodeJS.Signals | 0): boolean {
  try {
    return pid !== undefined && process.kill(pid, signal);
  } catch {
    return false;
  }
}
