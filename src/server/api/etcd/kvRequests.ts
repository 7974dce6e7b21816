// Validates the requests of the KV service, and translates them for `KeyRangeService`. Each function throws a GrpcError
// or an InputError.
import { InputError } from '../../../protocol/inputError.js';
import type { RangeQuery } from '../../revisions/keyView.js';
import { KEY_BYTES_MAX } from '../../../protocol/keyInput.js';
import { receiveValue } from '../../service/receivedValue.js';
import type { RangeAction } from '../../service/txnAnswers.js';
import type { KeyRange } from '../../stateMachine/keyRange.js';
import {
  type Txn,
  writesKeyTwice,
  TXN_PARTS_MAX,
  type KeyComparison,
  TARGETS,
  RELATIONS,
} from '../../stateMachine/etcdTxn.js';
import { etcdError } from './errors.js';
import { nameIn, bufferOf, type BytesField, type Int64 } from './method.js';

export interface RangeFields {
  readonly key: BytesField;
  readonly range_end: BytesField;
}

export interface RangeRequest
  extends
    RangeFields,
    Readonly<Record<'limit' | 'revision' | `${'min' | 'max'}_${'mod' | 'create'}_revision`, Int64>> {
  readonly sort_order: number;
  readonly sort_target: number;
  readonly serializable: boolean;
  readonly keys_only: boolean;
  readonly count_only: boolean;
}

export interface PutRequest {
  readonly key: BytesField;
  readonly value: BytesField;
  readonly lease: Int64;
  readonly prev_kv: boolean;
  readonly ignore_value: boolean;
  readonly ignore_lease: boolean;
}

export interface DeleteRangeRequest extends RangeFields {
  readonly prev_kv: boolean;
}

/** In the order of `TARGETS`. */
const OPERANDS = ['version', 'create_revision', 'mod_revision', 'value', 'lease'] as const;

interface Compare
  extends RangeFields, Readonly<Record<Exclude<(typeof OPERANDS)[number], 'value'>, Int64 | null>> {
  readonly result: number;
  readonly target: number;
  readonly value: BytesField | null;
}

interface RequestOp {
  readonly request_range: RangeRequest | null;
  readonly request_put: PutRequest | null;
  readonly request_delete_range: DeleteRangeRequest | null;
  readonly request_txn: TxnRequest | null;
}

export interface TxnRequest {
  readonly compare: readonly Compare[];
  readonly success: readonly RequestOp[];
  readonly failure: readonly RequestOp[];
}

/** The length of each list of a transaction. A nested transaction gets what its parent's longest list has left. */
const OPERATIONS_MAX = 128;
const SORT_TARGETS = [undefined, 'version', 'created', 'revision', 'value'] as const;
const DESCEND = 2;

export function rangeIn({ key, range_end: end }: RangeFields): KeyRange {
  if (key.length === 0) throw etcdError('emptyKey');
  return { key: nameIn(key), end: end.length === 0 ? undefined : nameIn(end) };
}

export function rangeQueryIn(request: RangeRequest): RangeQuery {
  const { key, end } = rangeIn(request);
  const { sort_order: order, sort_target: target } = request;
  if (order < 0 || order > DESCEND || !(target in SORT_TARGETS)) throw etcdError('invalidSort');
  const limit = request.limit.toNumber();
  return {
    key,
    end,
    revision: Math.max(0, request.revision.toNumber()),
    limit: limit > 0 ? limit : undefined,
    sortBy: SORT_TARGETS[target],
    isDescending: order === DESCEND,
    filter: filterIn(request),
    wants: request.count_only ? 'count' : request.keys_only ? 'names' : 'values',
  };
}

function filterIn(request: RangeRequest): RangeQuery['filter'] {
  return ({ revision, created }) =>
    isBetween(revision, request.min_mod_revision, request.max_mod_revision) &&
    isBetween(created, request.min_create_revision, request.max_create_revision);
}

function isBetween(revision: number, least: Int64, most: Int64): boolean {
  return revision >= least.toNumber() && (most.isZero() || revision <= most.toNumber());
}

export function putIn(request: PutRequest): RangeAction {
  const { key, lease, ignore_value: keepsValue, ignore_lease: keepsLease } = request;
  if (key.length === 0) throw etcdError('emptyKey');
  if (keepsValue && request.value.length > 0) throw etcdError('valueProvided');
  if (keepsLease && !lease.isZero()) throw etcdError('leaseProvided');
  const { value, encoding } = receiveValue(bufferOf(request.value));
  return {
    put: nameIn(key, KEY_BYTES_MAX),
    value: keepsValue ? undefined : value,
    encoding,
    lease: keepsLease ? 'keep' : leaseIn(lease),
    wantsPrevious: request.prev_kv,
  };
}

export function leaseIn(id: Int64): string | undefined {
  return id.isZero() ? undefined : id.toString();
}

export function deleteIn(request: DeleteRangeRequest): RangeAction {
  return { delete: rangeIn(request), wantsPrevious: request.prev_kv };
}

export function txnIn(request: TxnRequest): Txn<RangeAction> {
  const txn = nestedTxnIn(request, OPERATIONS_MAX, { parts: 0 });
  if (writesKeyTwice(txn)) throw etcdError('duplicateKey');
  return txn;
}

export function isSerializable({ success, failure }: TxnRequest): boolean {
  const operations = [...success, ...failure];
  return (
    operations.length > 0 && operations.every(({ request_range: range }) => range?.serializable === true)
  );
}

function nestedTxnIn(
  { compare, success, failure }: TxnRequest,
  most: number,
  count: { parts: number },
): Txn<RangeAction> {
  const left = most - Math.max(compare.length, success.length, failure.length);
  count.parts += compare.length + success.length + failure.length;
  if (left < 0 || count.parts > TXN_PARTS_MAX) throw etcdError('tooManyOperations');
  const operationIn = (operation: RequestOp): RangeAction | Txn<RangeAction> => {
    if (operation.request_range) return { read: rangeQueryIn(operation.request_range) };
    if (operation.request_put) return putIn(operation.request_put);
    if (operation.request_delete_range) return deleteIn(operation.request_delete_range);
    if (operation.request_txn) return nestedTxnIn(operation.request_txn, left, count);
    throw etcdError('noKey');
  };
  return {
    compare: compare.map(comparisonIn),
    success: success.map(operationIn),
    failure: failure.map(operationIn),
  };
}

function comparisonIn(compare: Compare): KeyComparison {
  const { key, end } = rangeIn(compare);
  const target = TARGETS[compare.target];
  const field = OPERANDS[compare.target];
  const is = RELATIONS[compare.result];
  if (target === undefined || field === undefined || is === undefined)
    throw new InputError('a comparison has an unknown target or result');
  const operand =
    field === 'value'
      ? bufferOf(compare.value ?? []).toString('base64')
      : (compare[field]?.toString() ?? '0');
  return { key, end, target, is, operand };
}
