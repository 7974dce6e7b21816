// A transaction on ranges of keys, with two branches, as etcd defines it: its form, its limits and its result.
import { type ByteString, bytesOfName } from '../../protocol/binaryNames.js';
import type { JsonValue, RequestResult } from '../../protocol/command.js';
import { pushAll } from '../../util/arrays.js';
import { type KeyRange, boundsOf, isWithin } from './keyRange.js';
import type { NameRange } from './sortedKeys.js';

export const TARGETS = ['version', 'created', 'revision', 'value', 'lease'] as const;
export const RELATIONS = ['=', '>', '<', '!='] as const;

/** Must hold for every key of its range. An empty range counts as a key whose numbers are 0, and which has no value. */
export interface KeyComparison extends KeyRange {
  readonly target: (typeof TARGETS)[number];
  readonly is: (typeof RELATIONS)[number];
  /** Base64 for a value, and a decimal number otherwise. */
  readonly operand: string;
}

export interface TxnPut {
  readonly put: string;
  /** Text or Base64. Without a value, the key must exist, and keeps its value. */
  readonly value?: JsonValue | undefined;
  readonly encoding?: 'base64' | undefined;
  /** With `keep`, the key must exist, and keeps its lease or time to live. */
  readonly lease?: string | undefined;
}

export interface TxnDelete {
  readonly delete: KeyRange;
}

/** The state machine only checks that the revision can be read; 0 is the present. The client's server does the read. */
interface TxnRead {
  readonly read: { readonly revision: number };
}

export type TxnAction = TxnPut | TxnDelete | TxnRead;

/** All comparisons, also those of nested transactions, see the state before the first write. */
export interface Txn<Action = TxnAction> {
  readonly compare: readonly KeyComparison[];
  readonly success: readonly (Action | Txn<Action>)[];
  readonly failure: readonly (Action | Txn<Action>)[];
}

/** The comparisons and operations of a transaction with all its nested transactions. */
export const TXN_PARTS_MAX = 1_024;

/** Why a transaction has done nothing. */
export type TxnObstacle = 'noHistory' | 'noKey' | 'noLease' | 'compacted' | 'future' | 'tooManyKeys';

export interface TxnOutcome {
  /** The last revision that has changed a key, as of this transaction. */
  readonly revision: number;
  readonly hasChanged: boolean;
  /** For each transaction that was reached, depth first: 1 for its success branch, and 0 for its failure branch. */
  readonly branches: string;
}

/** Sessions store the result of a command, so it is short and contains no keys or values. */
export function txnResult(outcome: TxnOutcome | TxnObstacle): RequestResult {
  if (typeof outcome === 'string') return `txn:${outcome}`;
  return `txn:${outcome.revision}:${Number(outcome.hasChanged)}:${outcome.branches}`;
}

export function txnOutcomeIn(result: string): TxnOutcome | TxnObstacle {
  const [word, first, changed, branches] = result.split(':');
  if (word !== 'txn') throw new Error(`a transaction gave ${result}`);
  return branches === undefined
    ? (first as TxnObstacle)
    : { revision: Number(first), hasChanged: changed === '1', branches };
}

/** The comparisons and actions of all branches. */
export function partsOfTxn<Action extends TxnAction>(
  txn: Txn<Action>,
  parts: (KeyComparison | Action)[] = [],
): (KeyComparison | Action)[] {
  pushAll(parts, txn.compare);
  for (const branch of [txn.success, txn.failure])
    for (const operation of branch)
      if ('compare' in operation) partsOfTxn(operation, parts);
      else parts.push(operation);
  return parts;
}

/** Whether some choice of branches would put a key twice, or both put and delete it. */
export function writesKeyTwice({ success, failure }: Txn): boolean {
  return [success, failure].some((branch) => {
    if (branch.some((operation) => 'compare' in operation && writesKeyTwice(operation))) return true;
    if (branch.length < 2) return false;
    const puts = new Set<ByteString>();
    const deletes: NameRange[] = [];
    for (const operation of branch) {
      const keys: ByteString[] = [];
      const ranges: NameRange[] = [];
      for (const part of 'compare' in operation ? partsOfTxn(operation) : [operation]) {
        if ('put' in part) keys.push(bytesOfName(part.put));
        if ('delete' in part) ranges.push(boundsOf(part.delete));
      }
      if (keys.some((key) => puts.has(key)) || covers(deletes, keys) || covers(ranges, puts)) return true;
      for (const key of keys) puts.add(key);
      pushAll(deletes, ranges);
    }
    return false;
  });
}

function covers(ranges: readonly NameRange[], keys: Iterable<ByteString>): boolean {
  for (const range of ranges) for (const key of keys) if (isWithin(range, key)) return true;
  return false;
}

/** The transaction as it is written to the log: only the members that the state machine reads, in a fixed order. */
export function writtenTxn({ compare, success, failure }: Txn): Txn {
  return {
    compare: compare.map(({ key, end, target, is, operand }) =>
      end === undefined ? { key, target, is, operand } : { key, end, target, is, operand },
    ),
    success: success.map(writtenOperation),
    failure: failure.map(writtenOperation),
  };
}

function writtenOperation(operation: TxnAction | Txn): TxnAction | Txn {
  if ('compare' in operation) return writtenTxn(operation);
  if ('read' in operation) return { read: { revision: operation.read.revision } };
  if ('delete' in operation) {
    const { key, end } = operation.delete;
    return { delete: end === undefined ? { key } : { key, end } };
  }
  const { put, value, encoding, lease } = operation;
  const written: { -readonly [Name in keyof TxnPut]: TxnPut[Name] } =
    value === undefined ? { put } : { put, value };
  if (encoding !== undefined) written.encoding = encoding;
  if (lease !== undefined) written.lease = lease;
  return written;
}

type Fields = Readonly<Record<string, unknown>>;

/** Whether parsed JSON has the form of a transaction. */
export function isTxn({ compare, success, failure }: Fields, count = { parts: 0 }): boolean {
  if (!Array.isArray(compare) || !Array.isArray(success) || !Array.isArray(failure)) return false;
  count.parts += compare.length + success.length + failure.length;
  const isOperation = (operation: unknown): boolean => {
    const fields = Object(operation) as Fields;
    return 'compare' in fields ? isTxn(fields, count) : isAction(fields);
  };
  return (
    count.parts <= TXN_PARTS_MAX &&
    compare.every(isComparison) &&
    success.every(isOperation) &&
    failure.every(isOperation)
  );
}

function isAction({ put, value, encoding, lease, delete: range, read }: Fields): boolean {
  if (read !== undefined)
    return put === undefined && range === undefined && Number.isFinite((Object(read) as Fields)['revision']);
  if (range !== undefined) return put === undefined && isRange(range);
  return (
    typeof put === 'string' &&
    (value === undefined || typeof value === 'string') &&
    (encoding === undefined || encoding === 'base64') &&
    (lease === undefined || typeof lease === 'string')
  );
}

function isComparison(comparison: unknown): boolean {
  const { target, is, operand } = Object(comparison) as Fields;
  return (
    isRange(comparison) &&
    (TARGETS as readonly unknown[]).includes(target) &&
    (RELATIONS as readonly unknown[]).includes(is) &&
    typeof operand === 'string' &&
    (target === 'value' || /^-?\d{1,19}$/.test(operand))
  );
}

function isRange(range: unknown): boolean {
  const { key, end = '' } = Object(range) as Fields;
  return typeof key === 'string' && typeof end === 'string';
}
