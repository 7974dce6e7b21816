// The command `kvTxn` in the reference implementation.
import { bytesOfName } from '../../src/protocol/binaryNames.js';
import type { RequestResult } from '../../src/protocol/command.js';
import type { KeyRecord, KeyStep } from '../../src/protocol/records.js';
import type { KeyRange } from '../../src/server/stateMachine/keyRange.js';
import type { Txn, TxnAction, KeyComparison } from '../../src/server/stateMachine/etcdTxn.js';
import type { ReferenceHistory } from './referenceHistory.js';

interface ReferenceKeys {
  /** All keys before the transaction. */
  readonly records: readonly KeyRecord[];
  readonly leases: ReadonlyMap<string, unknown>;
  readonly history: ReferenceHistory;
  perform(step: KeyStep): void;
}

export function referenceTxn(txn: Txn, store: ReferenceKeys): RequestResult {
  const { records, leases, history } = store;
  if (history.budget === 0) return 'txn:noHistory';
  const lastRevision = (): number => history.changes.at(-1)?.revision ?? history.compacted;
  const before = lastRevision();
  let branches = '';
  const actionsOf = (operation: Txn | TxnAction): TxnAction[] => {
    if (!('compare' in operation)) return [operation];
    const succeeds = operation.compare.every((each) => holds(each, recordsInRange(records, each)));
    branches += String(Number(succeeds));
    return (succeeds ? operation.success : operation.failure).flatMap(actionsOf);
  };
  const actions = actionsOf(txn);
  for (const { put, value, lease } of actions.filter((action) => 'put' in action)) {
    if ((value === undefined || lease === 'keep') && !records.some(({ name }) => name === put))
      return 'txn:noKey';
    if (lease !== undefined && lease !== 'keep' && !leases.has(lease)) return 'txn:noLease';
  }
  for (const { read } of actions.filter((action) => 'read' in action)) {
    if (read.revision > before) return 'txn:future';
    if (read.revision !== 0 && read.revision < Math.max(history.compacted, history.hiddenBefore))
      return 'txn:compacted';
  }
  for (const step of actions.flatMap((action) => stepsOf(action, records))) store.perform(step);
  return `txn:${lastRevision()}:${Number(lastRevision() > before)}:${branches}`;
}

function stepsOf(action: TxnAction, records: readonly KeyRecord[]): KeyStep[] {
  if ('read' in action) return [];
  if ('delete' in action)
    return recordsInRange(records, action.delete).map(({ name }) => ({ key: name, delete: true }));
  const old = records.find(({ name }) => name === action.put);
  const { value, encoding } = (action.value === undefined ? old : action) ?? {};
  const lifetime =
    action.lease === 'keep' ? { lease: old?.lease, ttl_ms: old?.ttl_ms } : { lease: action.lease };
  return [{ key: action.put, value, encoding, ...lifetime } as KeyStep];
}

function holds({ target, is, operand }: KeyComparison, records: readonly KeyRecord[]): boolean {
  const relates = (a: bigint | string, b: bigint | string): boolean =>
    ({ '=': a === b, '!=': a !== b, '<': a < b, '>': a > b })[is];
  if (records.length === 0) return target !== 'value' && relates(0n, BigInt(operand));
  return records.every((record) => {
    if (target !== 'value') return relates(BigInt(record[target] ?? 0), BigInt(operand));
    const text = typeof record.value === 'string' ? record.value : JSON.stringify(record.value);
    return relates(Buffer.from(text, record.encoding).toString('latin1'), atob(operand));
  });
}

export function recordsInRange(records: readonly KeyRecord[], { key, end }: KeyRange): KeyRecord[] {
  return records
    .filter(({ name }) =>
      end === undefined ? name === key : byBytes(name, key) >= 0 && (end === '\0' || byBytes(name, end) < 0),
    )
    .sort((a, b) => byBytes(a.name, b.name));
}

export function byBytes(a: string, b: string): number {
  return a === b ? 0 : bytesOfName(a) < bytesOfName(b) ? -1 : 1;
}
