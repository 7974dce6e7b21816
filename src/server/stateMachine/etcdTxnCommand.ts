// The command that runs a `Txn`.
import type { RequestResult } from '../../protocol/command.js';
import { REMOVED_KEYS_MAX } from '../../protocol/history.js';
import { LEVEL_OF } from './features.js';
import {
  type Definition,
  type Deduplicated,
  type CommandTarget,
  nothingToValidate,
  neverUrgent,
} from './definition.js';
import type { ReplicatedFigures } from './history.js';
import { boundsOf, type KeyRange } from './keyRange.js';
import type { ReplicatedKeys } from './keyValue.js';
import { passAsJson, spellBytes } from './longValues.js';
import { bytesOfRecord, bytesOfValue } from '../../protocol/sizes.js';
import { valueOf, type StoredValue } from './storedValue.js';
import {
  type TxnAction,
  type TxnObstacle,
  type Txn,
  type KeyComparison,
  type TxnPut,
  writtenTxn,
  isTxn,
  writesKeyTwice,
  txnResult,
  partsOfTxn,
} from './etcdTxn.js';

/** A transaction that only reads is planned outside the log, so a plan needs only the figures of the history. */
interface Store extends Pick<CommandTarget, 'leases' | 'revisions'> {
  readonly keys: ReplicatedKeys & { readonly history: ReplicatedFigures };
}

/** Comparing or copying this much of a value counts as touching one more key. */
const BYTES_PER_KEY = 512;

/** What a transaction would do if it were applied now. */
export class TxnPlan {
  branches = '';
  readonly actions: TxnAction[] = [];
  readonly obstacle: TxnObstacle | undefined;
  /** Limited, because applying an entry cannot yield to heartbeats. */
  private touchedKeys = 0;

  constructor(
    private readonly store: Store,
    txn: Txn,
  ) {
    this.follow(txn);
    this.obstacle = this.findObstacle();
  }

  private follow({ compare, success, failure }: Txn): void {
    const succeeds = compare.every((comparison) => this.holds(comparison));
    this.branches += succeeds ? '1' : '0';
    for (const operation of succeeds ? success : failure)
      if ('compare' in operation) this.follow(operation);
      else this.actions.push(operation);
  }

  private holds(comparison: KeyComparison): boolean {
    const { keys } = this.store;
    const { target, is, operand } = comparison;
    const wanted = target === 'value' ? Buffer.from(operand, 'base64') : BigInt(operand);
    let isEmpty = true;
    for (const name of keysIn(keys, comparison)) {
      const stored = keys.recordOf(name);
      if (stored === undefined) continue;
      isEmpty = false;
      this.touchedKeys += 1 + (target === 'value' ? keys.bytesAt(name) / BYTES_PER_KEY : 0);
      if (this.touchedKeys > REMOVED_KEYS_MAX) return false;
      const difference =
        typeof wanted === 'bigint'
          ? BigInt(this.numberOf(stored, target)) - wanted
          : plainValueOf(stored).compare(wanted);
      if (!satisfies(Number(difference), is)) return false;
    }
    return !isEmpty || (target !== 'value' && satisfies(-Number(operand), is));
  }

  private numberOf(stored: StoredValue, target: KeyComparison['target']): number | string {
    if (target === 'lease') return stored.lease ?? 0;
    if (target === 'version') return stored.version ?? 1;
    return (target === 'created' ? stored.created : undefined) ?? this.store.revisions.of(stored);
  }

  private findObstacle(): TxnObstacle | undefined {
    const { keys } = this.store;
    if (!keys.history.isKept) return 'noHistory';
    let ofPuts: TxnObstacle | undefined;
    let ofReads: TxnObstacle | undefined;
    for (const action of this.actions)
      if ('put' in action) ofPuts ??= this.obstacleToPut(action);
      else if ('delete' in action) this.touchedKeys += keys.sorted.count(boundsOf(action.delete));
      else ofReads ??= obstacleToRead(keys, action.read.revision);
    return this.touchedKeys > REMOVED_KEYS_MAX ? 'tooManyKeys' : (ofPuts ?? ofReads);
  }

  private obstacleToPut({ put, value, lease }: TxnPut): TxnObstacle | undefined {
    const { keys, leases } = this.store;
    if ((value === undefined || lease === 'keep') && keys.recordOf(put) === undefined) return 'noKey';
    if (value === undefined) this.touchedKeys += keys.bytesAt(put) / BYTES_PER_KEY;
    if (lease === undefined || lease === 'keep') return undefined;
    if (!leases.has(lease)) return 'noLease';
    const attached = keys.leasedTo(lease);
    return !attached.has(put) && attached.size + this.actions.length > REMOVED_KEYS_MAX
      ? 'tooManyKeys'
      : undefined;
  }
}

/** @param revision 0 for the present */
export function obstacleToRead({ history }: Store['keys'], revision: number): TxnObstacle | undefined {
  if (revision > history.lastRevision) return 'future';
  return revision !== 0 && revision < history.etcdStart.compactionRevision ? 'compacted' : undefined;
}

/** The bytes of a value. */
export function plainValueOf(stored: StoredValue): Buffer {
  return Buffer.from(...spellBytes(valueOf(stored, false), stored.encoding));
}

function satisfies(difference: number, relation: KeyComparison['is']): boolean {
  if (difference === 0) return relation === '=';
  return relation === '!=' || relation === (difference < 0 ? '<' : '>');
}

/** A single key is returned even if it does not exist. */
function keysIn(keys: ReplicatedKeys, range: KeyRange): Iterable<string> {
  return range.end === undefined ? [range.key] : keys.sorted.range(boundsOf(range));
}

function applyPut(keys: ReplicatedKeys, action: TxnPut): void {
  const { put: key, value, lease } = action;
  const kept = lease === 'keep' ? keys.recordOf(key) : undefined;
  const encoding = (value === undefined ? keys.recordOf(key) : action)?.encoding;
  keys.put({ key, value: value ?? passAsJson(keys.get(key) ?? null) }, kept?.expiry?.ttlMs, {
    lease: (kept ?? action).lease,
    encoding,
  });
}

function growthOf(keys: ReplicatedKeys, { actions, obstacle }: TxnPlan): number {
  if (obstacle !== undefined) return 0;
  const [first] = actions;
  if (actions.length === 1 && first !== undefined && 'delete' in first)
    return [...keysIn(keys, first.delete)].reduce((sum, key) => sum - keys.bytesAt(key), 0);
  const sizes = new Map<string, number>();
  for (const action of actions)
    if ('delete' in action) for (const key of keysIn(keys, action.delete)) sizes.set(key, 0);
    else if ('put' in action && action.value !== undefined)
      sizes.set(action.put, bytesOfRecord(action.put, bytesOfValue(action.value)));
  return [...sizes].reduce((sum, [key, bytes]) => sum + bytes - keys.bytesAt(key), 0);
}

interface RunTxn extends Txn, Deduplicated {
  readonly type: 'kvTxn';
}

export const runTxn: Definition<RunTxn, RequestResult> = {
  type: 'kvTxn',
  needsLevel: LEVEL_OF.history,
  write: (command) => {
    const { compare, success, failure } = writtenTxn(command);
    return { type: command.type, compare, success, failure };
  },
  isValid: (fields) => isTxn(fields) && !writesKeyTwice(fields as unknown as Txn),
  label: ({ success }) => `txn ${success.length}`,
  apply: (state, txn) => {
    const { keys, revisions } = state;
    const { actions, branches, obstacle } = new TxnPlan(state, txn);
    if (obstacle !== undefined) return txnResult(obstacle);
    for (const action of actions)
      if ('put' in action) applyPut(keys, action);
      else if ('delete' in action) keys.deleteAll([...keysIn(keys, action.delete)]);
    const revision = keys.history.lastRevision;
    return txnResult({ revision, hasChanged: revision === revisions.current, branches });
  },
  growth: (state, txn) => growthOf(state.keys, new TxnPlan(state, txn)),
  freesSpace: (_growth, txn) => !partsOfTxn(txn).some((part) => 'put' in part),
  valueHolders: (txn) => partsOfTxn(txn),
  forwarded: nothingToValidate,
  urgency: neverUrgent,
  isBatch: true,
  keysTouched: countTouchedKeys,
};

/** The keys of the entries that are in flight together, unless there is only one. */
export const KEYS_IN_FLIGHT_MAX = REMOVED_KEYS_MAX / 4;

/** An estimate from this state, for both branches of the transaction. */
function countTouchedKeys(keys: ReplicatedKeys, command: Txn): number {
  let count = 0;
  for (const part of partsOfTxn(command)) {
    const range = 'delete' in part ? part.delete : 'target' in part ? part : undefined;
    const hasValues = 'target' in part && part.target === 'value';
    if (range?.end !== undefined)
      count += hasValues ? KEYS_IN_FLIGHT_MAX : keys.sorted.count(boundsOf(range));
    else if (hasValues) count += keys.bytesAt(part.key) / BYTES_PER_KEY;
  }
  return Math.floor(count);
}
