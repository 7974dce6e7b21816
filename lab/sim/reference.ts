import { historyOf } from '../../src/server/stateMachine/history.js';
import { hasAttachments } from '../../src/util/bytes/attachments.js';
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
import type { Command, ClientChange } from '../../src/server/stateMachine/commandTable.js';
import { decodeCommand } from '../../src/server/stateMachine/entry/forms.js';
import type { ServiceState } from '../../src/server/stateMachine/serviceState.js';
import type {
  KeyRecord,
  KeyStep,
  NamedChange,
  NamedRecord,
  NameSpace,
  Step,
} from '../../src/protocol/records.js';
import type { TokenRecord } from '../../src/protocol/tokens.js';
import type { Txn } from '../../src/server/stateMachine/etcdTxn.js';
import { ReferenceHistory } from './referenceHistory.js';
import { byBytes, referenceTxn } from './referenceTxn.js';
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

type Maintenance = Exclude<Command, ClientChange | { readonly type: 'openSession' | 'raiseEpoch' }>;

const LEVEL_3_CHANGES = [
  'kvDeletePrefix',
  'kvTxn',
  'keepHistory',
  'retainHistory',
  'offerHistory',
  'grantLease',
  'revokeLease',
];
const LEVEL_3_MAINTENANCE = [
  'compact',
  'holdHistory',
  'dateHistory',
  'renewLeases',
  'expireLeases',
  'compactForEtcd',
  'dateChanges',
  'trimHistory',
] as const;
/** The commands on the history that need one level more. */
const LEVEL_4_COMMANDS = ['retainHistory', 'compactForEtcd', 'dateChanges'];

type Level3Maintenance = Extract<Command, { readonly type: (typeof LEVEL_3_MAINTENANCE)[number] }>;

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
  readonly leases = new Map<string, { readonly ttlMs: number; readonly renewedAt: number }>();
  readonly tokens = new Map<string, TokenRecord>();
  readonly revoked = new Set<string>();
  /** What the last write at level 3 gave each key. */
  readonly attributes = new Map<string, Pick<KeyRecord, 'created' | 'version' | 'lease' | 'encoding'>>();
  readonly past = { files: new ReferenceHistory(), keys: new ReferenceHistory() };
  /** The highest revision of a removal that is no longer remembered. */
  readonly horizons: Record<NameSpace, number> = { files: 0, keys: 0 };
  sessions: readonly Session[] = [];
  /** Requests with a name of their own. */
  singles: readonly Session[] = [];
  private readonly removed: Record<NameSpace, readonly NamedChange[]> = { files: [], keys: [] };
  private isBudgetChosen = false;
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

  /** A file or a key as clients get it. */
  recordOf(of: NameSpace, name: string): NamedRecord | undefined {
    const revision = this.revisions.get(`${of === 'files' ? 'file' : 'key'} ${name}`) ?? 0;
    const file = this.files.get(name);
    const value = this.keys.get(name);
    const expiry = this.expiries.get(name);
    if (of === 'files') return file && { name, revision, version: file.version, hashlist: file.hashList };
    if (value === undefined) return undefined;
    const attributes = this.level < 3 ? {} : (this.attributes.get(name) ?? { created: revision, version: 1 });
    return { name, revision, value, ...attributes, ...(expiry && { ttl_ms: expiry.ttlMs }) };
  }

  apply(entry: Entry): Effect {
    const command = hasAttachments(entry.command)
      ? JSON.stringify(decodeCommand(entry.command))
      : entry.command;
    const effect = this.effectOf({ ...entry, command });
    for (const of of ['files', 'keys'] as const)
      this.past[of].settle(this.level >= 7, (name) => this.recordOf(of, name));
    return effect;
  }

  private effectOf(entry: Entry): Effect {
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
    if (this.level < 3 && [...LEVEL_3_CHANGES, ...LEVEL_3_MAINTENANCE].includes(command.type))
      return { result: 'refused', isEffective: false };
    if (this.level < 4 && LEVEL_4_COMMANDS.includes(command.type))
      return { result: 'refused', isEffective: false };
    if (this.level < 3 && command.type === 'transact' && command.steps.some(isLevel3Step))
      return NOTHING_DONE;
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
    if (isLevel3Maintenance(command)) return this.maintainAtLevel3(command);
    if (command.type === 'addTokens' || command.type === 'revokeTokens') {
      if (this.level < 7) return 'refused';
      if (command.type === 'addTokens')
        for (const token of command.tokens) this.tokens.set(token.digest, token);
      else for (const digest of command.digests) this.revoked.add(digest);
      for (const digest of this.revoked) this.tokens.delete(digest);
      return 'applied';
    }
    if (command.type === 'raiseLevel') {
      if (command.level <= this.level) return 'refused';
      const hadRevisions = this.level >= 2;
      this.level = command.level;
      if (this.level < 2) return 'applied';
      this.offset = Math.max(this.offset, (command.atLeast ?? 0) - this.index);
      if (this.level >= 3)
        for (const history of Object.values(this.past)) history.keep(this.revision, command.historyBytes);
      if (hadRevisions) return 'applied';
      for (const name of this.files.keys()) this.touch(`file ${name}`);
      for (const name of this.keys.keys()) this.touch(`key ${name}`);
      return 'applied';
    }
    if (command.type === 'beginTimeline') {
      if (this.level < 2 || (this.timelineTerm === term && command.atLeast === undefined)) return 'refused';
      this.timelineTerm = term;
      this.offset = Math.max(this.offset, (command.atLeast ?? 0) - this.index);
      if (command.atLeast !== undefined)
        for (const history of Object.values(this.past)) history.compact(this.revision);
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
      const deletedAt = this.past.files.lastChanges.get(name);
      if (deletedAt !== undefined) this.past.files.compact(deletedAt + 1);
      this.noteRemoval('files', name);
      this.forgotten.push(this.files.get(name)?.version ?? 0);
      this.files.delete(name);
      this.deletedBy.delete(name);
      this.revisions.delete(`file ${name}`);
    }
    return due.length === 0 ? 'missing' : 'applied';
  }

  private maintainAtLevel3(command: Level3Maintenance): ChangeResult {
    switch (command.type) {
      case 'compact':
        this.past[command.of].compact(Math.min(command.revision, this.revision));
        return 'applied';
      case 'trimHistory':
        if (this.level < 7) return 'refused';
        this.past[command.of].trim(Math.min(command.revision, this.revision), command.archiveBytes);
        return 'applied';
      case 'holdHistory':
        return this.past[command.of].hold(command.revision, command.untilMs) ? 'applied' : 'refused';
      case 'dateHistory':
        for (const history of Object.values(this.past)) history.date(this.revision, command.atMs);
        return 'applied';
      case 'dateChanges':
        for (const history of Object.values(this.past)) history.date(this.revision, command.atMs, command);
        return 'applied';
      case 'compactForEtcd':
        this.past.keys.compactForEtcd(command.revision, command.atMs);
        return 'applied';
      case 'renewLeases':
        for (const [id, { ttlMs }] of this.leases)
          if (command.ids.includes(id)) this.leases.set(id, { ttlMs, renewedAt: this.revision });
        return command.ids.every((id) => this.leases.has(id)) ? 'applied' : 'missing';
      case 'expireLeases': {
        const expired = command.leases.filter(([id, at]) => this.leases.get(id)?.renewedAt === at);
        for (const [id] of expired) this.change({ type: 'revokeLease', id });
        return expired.length === 0 ? 'missing' : 'applied';
      }
    }
  }

  private once(
    command: ClientChange,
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

  private run(command: ClientChange): Effect & { readonly result: RequestResult } {
    const result = this.change(command);
    return { result, isEffective: /^(applied|txn)/.test(result) };
  }

  private change(command: ClientChange): RequestResult {
    switch (command.type) {
      case 'updateFile': {
        const { name, version, hashList, epoch = this.epoch } = command;
        if (epoch !== this.epoch) return 'epochMoved';
        if (version !== (this.files.get(name)?.version ?? 0) + 1) return 'refused';
        this.writeFile(name, hashList);
        return 'applied';
      }
      case 'kvPut':
        this.put(command.key, command.value, {});
        return 'applied';
      case 'kvAppend': {
        const before = this.keys.has(command.key) ? this.keys.get(command.key) : [];
        if (!Array.isArray(before)) return 'notAList';
        const list = [...(before as readonly JsonValue[]), ...command.items];
        this.remember('keys', command.key, true);
        this.writeKey(command.key, list, this.attributes.get(command.key) ?? {});
        return 'applied';
      }
      case 'kvDelete':
        if (this.keys.has(command.key)) this.remember('keys', command.key);
        this.attributes.delete(command.key);
        this.expiries.delete(command.key);
        this.revisions.delete(`key ${command.key}`);
        if (this.keys.has(command.key)) this.noteRemoval('keys', command.key);
        return this.keys.delete(command.key) ? 'applied' : 'missing';
      case 'transact': {
        if ((command.epoch ?? this.epoch) !== this.epoch) return 'epochMoved';
        for (const [position, step] of command.steps.entries())
          if (!this.holds(step)) return `conflict:${position}`;
        if (command.unchanged && !this.past.keys.isUnchanged(command.unchanged))
          return `conflict:${command.steps.length}`;
        const impossible = command.steps.find((step) => !this.isPossible(step));
        if (impossible !== undefined) return 'file' in impossible ? 'refused' : 'missing';
        for (const step of command.steps) this.perform(step);
        return `applied:${this.revision}`;
      }
      case 'kvDeletePrefix':
        return this.deleteAll(
          [...this.keys.keys()].filter((key) => key.startsWith(command.prefix)).sort(byBytes),
        );
      case 'kvTxn':
        return this.runTxn(command);
      case 'offerHistory':
        if (this.isBudgetChosen) return 'refused';
        this.past.keys.keep(this.revision, command.bytes);
        return 'applied';
      case 'keepHistory':
      case 'retainHistory':
        this.isBudgetChosen ||= command.keys_bytes !== undefined;
        this.past.files.keep(this.revision, command.files_bytes, command.files_for_ms);
        this.past.keys.keep(
          this.revision,
          command.keys_bytes,
          'keys_for_ms' in command ? command.keys_for_ms : undefined,
        );
        return 'applied';
      case 'grantLease':
        if (this.leases.has(command.id)) return 'refused';
        this.leases.set(command.id, { ttlMs: command.ttlMs, renewedAt: this.revision });
        return 'applied';
      case 'revokeLease':
        if (!this.leases.delete(command.id)) return 'missing';
        return this.deleteAll(
          [...this.keys.keys()].filter((key) => this.attributes.get(key)?.lease === command.id).sort(byBytes),
        );
    }
  }

  private runTxn(txn: Txn): RequestResult {
    const records = [...this.keys.keys()].map((name) => this.recordOf('keys', name) as KeyRecord);
    return referenceTxn(txn, {
      records,
      leases: this.leases,
      history: this.past.keys,
      perform: (step) => this.perform(step),
    });
  }

  private deleteAll(keys: readonly string[]): RequestResult {
    for (const key of keys) this.change({ type: 'kvDelete', key });
    return `applied:${keys.length}`;
  }

  /** Whether the lease of the step exists, or the version that it restores is known. */
  private isPossible(step: Step): boolean {
    if ('key' in step) return step.lease === undefined || this.leases.has(step.lease);
    const { file, restore } = step;
    if (restore === undefined || this.fileAt(file, restore)?.revision === restore) return true;
    const past = this.past.files;
    return (
      restore < this.revision &&
      (past.isReadable(restore) || past.isArchived(file, restore, this.fileAt(file, restore)))
    );
  }

  private fileAt(name: string, revision: number): NamedRecord | undefined {
    return this.past.files.at(name, revision, this.recordOf('files', name));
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
      if (step.restore === undefined) return;
      const old = this.fileAt(step.file, step.restore);
      const hashList = old !== undefined && 'hashlist' in old ? old.hashlist : ['0'];
      if (this.isLive(step.file) || !TOMBSTONES.includes(JSON.stringify(hashList)))
        this.writeFile(step.file, hashList);
      return;
    }
    const { key, value } = step;
    if (value !== undefined) this.put(key, value, step);
    if (step.delete === true) this.change({ type: 'kvDelete', key });
    const ttlMs = step.renew === true ? this.expiries.get(key)?.ttlMs : step.ttl_ms;
    if (ttlMs !== undefined) this.expiries.set(key, { ttlMs, renewedAt: this.revision });
  }

  private put(key: string, value: JsonValue, step: Partial<KeyStep>): void {
    this.remember('keys', key);
    this.expiries.delete(key);
    this.writeKey(key, value, step);
  }

  private writeKey(key: string, value: JsonValue, { lease, encoding }: Partial<KeyStep>): void {
    const { created = this.revision, version = 0 } = (this.recordOf('keys', key) ?? {}) as Partial<KeyRecord>;
    const given = { ...(lease !== undefined && { lease }), ...(encoding && { encoding }) };
    if (this.level >= 3) this.attributes.set(key, { created, version: version + 1, ...given });
    this.keys.set(key, value);
    this.touch(`key ${key}`);
  }

  /** To be called before a name changes. */
  private remember(of: NameSpace, name: string, isAppend = false): void {
    this.past[of].add(name, this.revision, this.recordOf(of, name), isAppend);
  }

  private writeFile(name: string, hashList: HashList): void {
    this.remember('files', name);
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

function isChange(command: Command): command is ClientChange {
  return ['updateFile', 'kvPut', 'kvAppend', 'kvDelete', 'transact', ...LEVEL_3_CHANGES].includes(
    command.type,
  );
}

function isLevel3Maintenance(command: Command): command is Level3Maintenance {
  return LEVEL_3_MAINTENANCE.some((type) => type === command.type);
}

function isLevel3Step(step: Step): boolean {
  return ['restore', 'lease', 'encoding', 'binary_name'].some((member) => member in step);
}

/** Whether the state is that of the reference. Of the sessions, only the number is compared. */
export function isAsReference(state: ServiceState, reference: Reference): boolean {
  const { files, keys, leases, sessions, tokens, epoch, level, revisions } = state;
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
  const wantedKeys = [...reference.keys.keys()].map((name) => [
    membersOf(reference.recordOf('keys', name)),
    reference.expiries.get(name),
  ]);
  const heldKeys = [...keys.names()].map((name) => {
    const record = keys.recordOf(name);
    return [membersOf(record && keys.named(name, record, revisions.of(record))), record?.expiry];
  });
  const heldLeases = [...leases.idsAfter(undefined)].map((id) => [id, leases.expiring.get(id)]);
  const { past } = reference;
  return (
    (reference.level < 3 || (past.files.matches(historyOf(files)) && past.keys.matches(historyOf(keys)))) &&
    sorted(heldLeases) === sorted([...reference.leases]) &&
    sorted([...tokens.values()].map(membersOf)) === sorted([...reference.tokens.values()].map(membersOf)) &&
    sorted([...tokens.revokedDigests()]) === sorted([...reference.revoked]) &&
    sessions.size === reference.sessions.length + reference.singles.length &&
    epoch.current === reference.epoch &&
    level.current === reference.level &&
    files.forgotten.forgotten === reference.forgotten.length &&
    files.forgotten.version === Math.max(0, ...reference.forgotten) &&
    sorted(heldFiles) === sorted(wantedFiles) &&
    sorted(heldKeys) === sorted(wantedKeys)
  );
}

function membersOf(record: object = {}): unknown[] {
  return Object.entries(record).sort(([a], [b]) => (a < b ? -1 : 1));
}

/** The items as one text that does not depend on their order. */
export function sorted(items: readonly unknown[]): string {
  return items
    .map((item) => JSON.stringify(item))
    .sort()
    .join('\n');
}
