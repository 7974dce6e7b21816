import type { Entry } from '../../src/raft/types.js';
import {
  SINGLE,
  type ChangeResult,
  type CommandResult,
  type HashList,
  type JsonValue,
  type RequestId,
  type RequestResult,
} from '../../src/protocol/command.js';
import type { Command, KeyValueChange } from '../../src/server/stateMachine/commandTable.js';
import { decodeCommand } from '../../src/server/stateMachine/commandText.js';
import type { ServiceState } from '../../src/server/stateMachine/serviceState.js';
import type { NamedChange, NameSpace, Step } from '../../src/protocol/records.js';
import { changeIn } from './voters.js';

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
  readonly result: RequestResult;
}

type Maintenance = Exclude<Command, KeyValueChange | { readonly type: 'openSession' | 'raiseEpoch' }>;

const TOMBSTONES = ['["0"]', '[0]', '"0"', '0'];

const NOTHING_DONE: Effect = { result: 'none', isEffective: false };

/**
 * A reference implementation of the state machine, as simple as possible: no snapshots, no shared lists, and sessions
 * in one array with the least recently used first. The product is compared with it after every entry.
 */
export class Reference {
  readonly files = new Map<string, { readonly version: number; readonly hashList: HashList }>();
  readonly keys = new Map<string, JsonValue>();
  epoch = 0;
  level = 0;
  /** The time by which each deleted file was deleted, once the log has told it. */
  readonly deletedBy = new Map<string, number>();
  /** The last versions of the files whose tombstones were purged. */
  readonly forgotten: number[] = [];
  /** From level 2 on: the revision of every file and key, by `file NAME` and `key NAME`. */
  readonly revisions = new Map<string, number>();
  readonly expiries = new Map<string, { readonly ttlMs: number; readonly renewedAt: number }>();
  /** The highest revision of a removal that is no longer remembered. */
  readonly horizons: Record<NameSpace, number> = { files: 0, keys: 0 };
  sessions: readonly Session[] = [];
  /** Requests with a name of their own. */
  singles: readonly Session[] = [];
  private readonly removed: Record<NameSpace, readonly NamedChange[]> = { files: [], keys: [] };
  private index = 0;
  private offset = 0;
  /** The term of the latest timeline. */
  private timelineTerm: number | undefined;

  /** @param removedMax how many removed files, and how many removed keys, are remembered */
  constructor(
    private readonly sessionsMax: number,
    private readonly removedMax = Infinity,
  ) {}

  get revision(): number {
    return this.index + this.offset;
  }

  apply(entry: Entry): Effect {
    const { index, kind, command: text } = entry;
    this.index = index;
    if (changeIn(entry) === 'remove') this.epoch += 1;
    const command = kind === 'command' ? decodeCommand(text) : undefined;
    if (command === undefined) return NOTHING_DONE;
    if (command.type === 'openSession') {
      const id = `${index}${command.salt ?? ''}`;
      this.keep({ id, sequence: 0, text: '', result: 'none' });
      return { result: `opened:${id}`, isEffective: false };
    }
    if (command.type === 'raiseEpoch') return { result: this.raise(command.epoch), isEffective: false };
    if (!isChange(command)) return { result: this.maintain(command, entry.term), isEffective: false };
    if (command.type === 'transact' && this.level < 2) return { result: 'refused', isEffective: false };
    return command.request === undefined ? this.run(command) : this.once(command, command.request, entry);
  }

  private raise(epoch: number): ChangeResult {
    if (epoch !== this.epoch + 1) return 'refused';
    this.epoch += 1;
    return 'applied';
  }

  private maintain(command: Maintenance, term: number): ChangeResult {
    if (command.type === 'raiseLevel') {
      if (command.level <= this.level) return 'refused';
      this.level = command.level;
      if (this.level < 2) return 'applied';
      this.offset = Math.max(this.offset, (command.atLeast ?? 0) - this.index);
      for (const name of this.files.keys()) this.touch(`file ${name}`);
      for (const name of this.keys.keys()) this.touch(`key ${name}`);
      return 'applied';
    }
    if (command.type === 'beginTimeline') {
      if (this.level < 2 || (this.timelineTerm === term && command.atLeast === undefined)) return 'refused';
      this.timelineTerm = term;
      this.offset = Math.max(this.offset, (command.atLeast ?? 0) - this.index);
      return 'applied';
    }
    if (command.type === 'expireKeys') {
      if (this.level < 2) return 'refused';
      const expired = command.keys.filter(([key, at]) => this.expiries.get(key)?.renewedAt === at);
      for (const [key] of expired) this.change({ type: 'kvDelete', key });
      return expired.length === 0 ? 'missing' : 'applied';
    }
    if (this.level < 1) return 'refused';
    if (command.type === 'dateDeletions') {
      for (const [name, { hashList }] of this.files)
        if (TOMBSTONES.includes(JSON.stringify(hashList)) && !this.deletedBy.has(name))
          this.deletedBy.set(name, command.atMs);
      return 'applied';
    }
    const due = [...new Set(command.names)].filter(
      (name) => (this.deletedBy.get(name) ?? Infinity) <= command.deletedByMs,
    );
    for (const name of due) {
      this.noteRemoval('files', name);
      this.forgotten.push(this.files.get(name)?.version ?? 0);
      this.files.delete(name);
      this.deletedBy.delete(name);
      this.revisions.delete(`file ${name}`);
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

  private run(command: KeyValueChange): Effect & { readonly result: RequestResult } {
    const result = this.change(command);
    return { result, isEffective: result.startsWith('applied') };
  }

  private change(command: KeyValueChange): RequestResult {
    switch (command.type) {
      case 'updateFile': {
        const { name, version, hashList, epoch = this.epoch } = command;
        if (epoch !== this.epoch) return 'epochMoved';
        if (version !== (this.files.get(name)?.version ?? 0) + 1) return 'refused';
        this.writeFile(name, hashList);
        return 'applied';
      }
      case 'kvPut':
        this.keys.set(command.key, command.value);
        this.expiries.delete(command.key);
        this.touch(`key ${command.key}`);
        return 'applied';
      case 'kvAppend': {
        const before = this.keys.has(command.key) ? this.keys.get(command.key) : [];
        if (!Array.isArray(before)) return 'notAList';
        this.keys.set(command.key, [...(before as readonly JsonValue[]), ...command.items]);
        this.touch(`key ${command.key}`);
        return 'applied';
      }
      case 'kvDelete':
        this.expiries.delete(command.key);
        this.revisions.delete(`key ${command.key}`);
        if (this.keys.has(command.key)) this.noteRemoval('keys', command.key);
        return this.keys.delete(command.key) ? 'applied' : 'missing';
      case 'transact': {
        if ((command.epoch ?? this.epoch) !== this.epoch) return 'epochMoved';
        for (const [position, step] of command.steps.entries())
          if (!this.holds(step)) return `conflict:${position}`;
        for (const step of command.steps) this.perform(step);
        return `applied:${this.revision}`;
      }
    }
  }

  private holds(step: Step): boolean {
    if ('key' in step)
      return [undefined, this.revisions.get(`key ${step.key}`) ?? 0].includes(step.ifRevision);
    const revisions = [
      undefined,
      this.revisions.get(`file ${step.file}`),
      ...(this.isLive(step.file) ? [] : [0]),
    ];
    const versions = [undefined, (this.files.get(step.file)?.version ?? 0) + 1];
    return revisions.includes(step.ifRevision) && versions.includes(step.version);
  }

  private perform(step: Step): void {
    if ('file' in step) {
      if (step.hashlist !== undefined) this.writeFile(step.file, step.hashlist);
      if (step.delete === true && this.isLive(step.file)) this.writeFile(step.file, ['0']);
      return;
    }
    const { key, value } = step;
    if (value !== undefined) this.change({ type: 'kvPut', key, value });
    if (step.delete === true) this.change({ type: 'kvDelete', key });
    const ttlMs = step.renew === true ? this.expiries.get(key)?.ttlMs : step.ttl_ms;
    if (ttlMs !== undefined) this.expiries.set(key, { ttlMs, renewedAt: this.revision });
  }

  private writeFile(name: string, hashList: HashList): void {
    this.files.set(name, { version: (this.files.get(name)?.version ?? 0) + 1, hashList });
    this.deletedBy.delete(name);
    this.touch(`file ${name}`);
  }

  /** A name that exists again is no longer remembered as removed. The oldest removals are dropped first. */
  private noteRemoval(of: NameSpace, name: string): void {
    if (this.level < 2) return;
    const others = this.removed[of].filter((each) => !this[of].has(each.name));
    const all = [...others, { name, revision: this.revision }].sort(
      (a, b) => a.revision - b.revision || (a.name < b.name ? -1 : 1),
    );
    if (all.length > this.removedMax) this.horizons[of] = all.shift()?.revision ?? 0;
    this.removed[of] = all;
  }

  private isLive(name: string): boolean {
    const file = this.files.get(name);
    return file !== undefined && !TOMBSTONES.includes(JSON.stringify(file.hashList));
  }

  private touch(name: string): void {
    if (this.level >= 2) this.revisions.set(name, this.revision);
  }
}

function isChange(command: Command): command is KeyValueChange {
  return ['updateFile', 'kvPut', 'kvAppend', 'kvDelete', 'transact'].includes(command.type);
}

/** Whether files, keys, revisions, epoch and level are those of the reference, and as many sessions are known. */
export function isAsReference(state: ServiceState, reference: Reference): boolean {
  const { files, keys, sessions, epoch, level, revisions } = state;
  const wantedFiles = [...reference.files].map(([name, { version, hashList }]) => [
    name,
    version,
    hashList,
    reference.deletedBy.get(name),
    reference.revisions.get(`file ${name}`) ?? 0,
  ]);
  const heldFiles = files
    .list()
    .map(([name, file]) => [name, file.version, file.hashList, file.deletion?.byMs, revisions.of(file)]);
  const wantedKeys = [...reference.keys].map(([name, value]) => [
    name,
    value,
    reference.revisions.get(`key ${name}`) ?? 0,
    reference.expiries.get(name),
  ]);
  const heldKeys = keys.list().map(([name, value]) => {
    const record = keys.recordOf(name) ?? {};
    return [name, value, revisions.of(record), record.expiry];
  });
  return (
    sessions.size === reference.sessions.length + reference.singles.length &&
    epoch.current === reference.epoch &&
    level.current === reference.level &&
    files.forgotten.forgotten === reference.forgotten.length &&
    files.forgotten.version === Math.max(0, ...reference.forgotten) &&
    sorted(heldFiles) === sorted(wantedFiles) &&
    sorted(heldKeys) === sorted(wantedKeys)
  );
}

/** The items as one text that does not depend on their order. */
export function sorted(items: readonly unknown[]): string {
  return items
    .map((item) => JSON.stringify(item))
    .sort()
    .join('\n');
}
