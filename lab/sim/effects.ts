import type { Entry, NodeId } from '../../src/raft/types.js';
import {
  SINGLE,
  type ChangeResult,
  type CommandResult,
  type JsonValue,
  type RequestId,
} from '../../src/protocol/command.js';
import type { Command, KeyValueChange } from '../../src/server/stateMachine/commandTable.js';
import { decodeCommand } from '../../src/server/stateMachine/commandText.js';
import { ServiceState } from '../../src/server/stateMachine/serviceState.js';
import { contentOf, isSuccess, isWrite, markOf, type RequestOutcome, type Request } from './requests.js';
import { SafetyViolation } from './safety.js';

/** The effect of one entry. */
interface Effect {
  readonly result: CommandResult;
  /** Whether it changed a file or a key. */
  readonly isEffective: boolean;
}

interface Session {
  /** Index of the entry that opened it, the name that its client chose, or the name of a single request. */
  readonly id: string;
  /**
   * The last request: its sequence number, its whole command (the product keeps only a fingerprint), and its result.
   */
  readonly sequence: number;
  readonly text: string;
  readonly result: ChangeResult;
}

type Maintenance = Extract<Command, { readonly type: 'raiseLevel' | 'dateDeletions' | 'forgetFiles' }>;

const TOMBSTONES = ['["0"]', '[0]', '"0"', '0'];

const NOTHING_DONE: Effect = { result: 'none', isEffective: false };

/**
 * A reference implementation of the state machine, as simple as possible: no snapshots, no shared lists, and sessions
 * in one array with the least recently used first. The product is compared with it after every entry.
 */
export class Reference {
  readonly files = new Map<string, { readonly version: number; readonly hashList: unknown }>();
  readonly keys = new Map<string, JsonValue>();
  epoch = 0;
  level = 0;
  /** The time by which each deleted file was deleted, once the log has told it. */
  readonly deletedBy = new Map<string, number>();
  /** The last versions of the files whose tombstones were purged. */
  readonly forgotten: number[] = [];
  sessions: readonly Session[] = [];
  /** Requests with a name of their own. */
  singles: readonly Session[] = [];

  constructor(private readonly sessionsMax: number) {}

  apply(entry: Entry): Effect {
    const { index, kind, command: text } = entry;
    const command = kind === 'command' ? decodeCommand(text) : undefined;
    if (command === undefined) return NOTHING_DONE;
    if (command.type === 'openSession') {
      const id = `${index}${command.salt ?? ''}`;
      this.keep({ id, sequence: 0, text: '', result: 'none' });
      return { result: `opened:${id}`, isEffective: false };
    }
    if (command.type === 'raiseEpoch') return { result: this.raise(command.epoch), isEffective: false };
    if (command.type === 'raiseLevel' || command.type === 'dateDeletions' || command.type === 'forgetFiles')
      return { result: this.maintain(command), isEffective: false };
    return command.request === undefined ? this.run(command) : this.once(command, command.request, entry);
  }

  private raise(epoch: number): ChangeResult {
    if (epoch !== this.epoch + 1) return 'refused';
    this.epoch += 1;
    return 'applied';
  }

  private maintain(command: Maintenance): ChangeResult {
    if (command.type === 'raiseLevel') {
      if (command.level <= this.level) return 'refused';
      this.level = command.level;
      return 'applied';
    }
    if (this.level < 1) return 'refused';
    if (command.type === 'dateDeletions') {
      for (const [name, { hashList }] of this.files)
        if (TOMBSTONES.includes(JSON.stringify(hashList)) && !this.deletedBy.has(name))
          this.deletedBy.set(name, command.atMs);
      return 'applied';
    }
    const due = [...this.deletedBy].filter(
      ([name, ms]) => command.names.includes(name) && ms <= command.deletedByMs,
    );
    for (const [name] of due) {
      this.forgotten.push(this.files.get(name)?.version ?? 0);
      this.files.delete(name);
      this.deletedBy.delete(name);
    }
    return due.length === 0 ? 'missing' : 'applied';
  }

  private once(
    command: KeyValueChange,
    { clientId: id, sequence, opens }: RequestId,
    { command: text, index }: Entry,
  ): Effect {
    const isSingle = sequence === SINGLE;
    const known = (isSingle ? this.singles : this.sessions).find((each) => each.id === id);
    const isYoung = typeof opens === 'number' && opens < index && index <= opens + this.sessionsMax;
    const isNew = isSingle || opens === true || isYoung;
    if (known === undefined && !isNew) return { result: 'sessionExpired', isEffective: false };
    if (known !== undefined && known.sequence > sequence) return { result: 'stale', isEffective: false };
    const isRetry = known?.sequence === sequence;
    if (isRetry && known.text !== text) return { result: 'reused', isEffective: false };
    const effect = isRetry ? { result: known.result, isEffective: false } : this.run(command);
    const session = { id, sequence, text, result: effect.result };
    if (isSingle) this.singles = this.withLast(this.singles, session);
    else this.keep(session);
    return effect;
  }

  private keep(session: Session): void {
    this.sessions = this.withLast(this.sessions, session);
  }

  /** The sessions, with this one as the most recently used. */
  private withLast(sessions: readonly Session[], session: Session): readonly Session[] {
    const all = [...sessions.filter(({ id }) => id !== session.id), session];
    return all.slice(Math.max(0, all.length - this.sessionsMax));
  }

  private run(command: KeyValueChange): Effect & { readonly result: ChangeResult } {
    const result = this.change(command);
    return { result, isEffective: result === 'applied' };
  }

  private change(command: KeyValueChange): ChangeResult {
    switch (command.type) {
      case 'updateFile': {
        const { name, version, hashList, epoch = this.epoch } = command;
        if (epoch !== this.epoch) return 'epochMoved';
        if (version !== (this.files.get(name)?.version ?? 0) + 1) return 'refused';
        this.files.set(name, { version, hashList });
        this.deletedBy.delete(name);
        return 'applied';
      }
      case 'kvPut':
        this.keys.set(command.key, command.value);
        return 'applied';
      case 'kvAppend': {
        const before = this.keys.get(command.key) ?? [];
        if (!Array.isArray(before)) return 'notAList';
        this.keys.set(command.key, [...(before as readonly JsonValue[]), ...command.items]);
        return 'applied';
      }
      case 'kvDelete':
        return this.keys.delete(command.key) ? 'applied' : 'missing';
    }
  }
}

/** Everything in a state machine as one text. Its records come in no particular order, so they are sorted. */
export function contentsOf(state: ServiceState): string {
  const text = state.snapshot(Number.POSITIVE_INFINITY).next().value ?? '[]';
  return sorted(JSON.parse(text) as unknown[]);
}

/** Whether files, keys, epoch and level are those of the reference, and the same number of sessions is known. */
export function isAsReference(state: ServiceState, reference: Reference): boolean {
  const { files, keys, sessions, epoch, level } = state;
  const wantedFiles = [...reference.files].map(([name, { version, hashList }]) => [
    name,
    version,
    hashList,
    reference.deletedBy.get(name),
  ]);
  const heldFiles = files
    .list()
    .map(([name, { version, hashList, deletion }]) => [name, version, hashList, deletion?.byMs]);
  return (
    sessions.size === reference.sessions.length + reference.singles.length &&
    epoch.current === reference.epoch &&
    level.current === reference.level &&
    files.forgotten.forgotten === reference.forgotten.length &&
    files.forgotten.version === Math.max(0, ...reference.forgotten) &&
    sorted(heldFiles) === sorted(wantedFiles) &&
    sorted(keys.list()) === sorted([...reference.keys])
  );
}

function sorted(items: readonly unknown[]): string {
  return items
    .map((item) => JSON.stringify(item))
    .sort()
    .join('\n');
}

/**
 * Checks the effects of the log's entries: every server gets the reference's results, each write takes effect at most
 * once, and the answers to clients are true.
 */
export class Effects {
  private readonly reference: Reference;
  /** Entry i at position i - 1. */
  private readonly results: CommandResult[] = [];
  private readonly effective = new Set<string>();

  constructor(sessionsMax: number) {
    this.reference = new Reference(sessionsMax);
  }

  /** A server has applied an entry; some server has applied every entry before it. */
  applied(id: NodeId, entry: Entry, result: CommandResult): void {
    if (entry.index > this.results.length) this.firstApplied(entry);
    const wanted = this.results[entry.index - 1];
    if (result === wanted) return;
    throw new SafetyViolation(
      'an entry has the result that the log gives it',
      `entry ${entry.index} is "${result}" on server ${id}, not "${wanted ?? ''}"`,
    );
  }

  /** Whether a server that has applied everything holds what the reference holds. */
  isHeldBy(state: ServiceState): boolean {
    return state.lastApplied === this.results.length && isAsReference(state, this.reference);
  }

  /** The marks of the writes that took effect, in the order of the log. */
  get inOrder(): readonly string[] {
    return [...this.effective];
  }

  /** All keys that were ever written, by name. */
  get keys(): readonly string[] {
    return [...this.reference.keys.keys()].sort();
  }

  /** Requires that acknowledged writes took effect, and that failed or refused ones did not. */
  checkOutcome(request: Request, outcome: RequestOutcome | null): void {
    if (!isWrite(request) || outcome === null || outcome.kind === 'unknown') return;
    const mark = markOf(request);
    const tookEffect = this.effective.has(mark);
    if (isSuccess(outcome) && !tookEffect) throw new SafetyViolation('acknowledged writes are kept', mark);
    if (isSuccess(outcome) || !tookEffect) return;
    const rule =
      outcome.kind === 'failed' ? 'failed writes have no effect' : 'refused updates have no effect';
    throw new SafetyViolation(rule, mark);
  }

  private firstApplied(entry: Entry): void {
    const { result, isEffective } = this.reference.apply(entry);
    this.results.push(result);
    const mark = isEffective ? markOfCommand(entry.command) : undefined;
    if (mark === undefined) return;
    if (this.effective.has(mark))
      throw new SafetyViolation(
        'a write takes effect once',
        `${mark} takes effect again in entry ${entry.index}`,
      );
    this.effective.add(mark);
  }
}

/** A snapshot must equal the state after the entries that it covers. */
export function checkSnapshot(
  id: NodeId,
  state: ServiceState,
  sessionsMax: number,
  covered: readonly Entry[],
): void {
  const replayed = new ServiceState(sessionsMax);
  for (const entry of covered) replayed.apply(entry);
  if (contentsOf(state) === contentsOf(replayed)) return;
  throw new SafetyViolation(
    'a snapshot is what its entries make',
    `server ${id} installs a snapshot that differs from the state after entry ${covered.length}`,
  );
}

function markOfCommand(text: string): string | undefined {
  const command = decodeCommand(text);
  switch (command?.type) {
    case 'updateFile':
      return markOf({
        kind: 'update',
        file: command.name,
        version: command.version,
        content: contentOf(command.hashList),
      });
    case 'kvPut':
      return JSON.stringify(command.value);
    case 'kvAppend':
      return JSON.stringify(command.items[0]);
    case 'kvDelete':
      return markOf({ kind: command.type, key: command.key });
    case 'openSession':
    case 'raiseEpoch':
    case 'raiseLevel':
    case 'dateDeletions':
    case 'forgetFiles':
    case undefined:
      return undefined;
  }
}
