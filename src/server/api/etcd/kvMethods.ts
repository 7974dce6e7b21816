import { inSlices } from '../../../util/slices/inSlices.js';
import type { Sliced } from '../../../util/slices/sliced.js';
import { answerBytesOf, type KeyVersion } from '../../revisions/keyView.js';
import { ObstacleError } from '../../service/keyRangeService.js';
import type { RangeAction, ActionAnswer, TxnAnswer } from '../../service/txnAnswers.js';
import {
  type RangeRequest,
  type PutRequest,
  type TxnRequest,
  rangeQueryIn,
  putIn,
  type DeleteRangeRequest,
  deleteIn,
  txnIn,
  isSerializable,
} from './kvRequests.js';
import {
  type EtcdParts,
  type EtcdMethod,
  type EtcdContext,
  type Int64,
  type Batch,
  keyValueMessage,
  LongList,
} from './method.js';

/** A longer value is a batch of its own, and is copied in parts. */
const BATCH_BYTES = 128 * 1024;
/** This much of the messages of an answer is built at once, and the rest while it is encoded. */
const SHORT_BYTES = 16 * 1024;
const BATCHES_PER_SLICE = 16;
const OPERATIONS_PER_SLICE = 8;

export function kvMethods({ ranges, leases, header }: EtcdParts): EtcdMethod[] {
  const write = async (action: RangeAction, context: EtcdContext): Promise<object> => {
    const { revision, answers } = await ranges.transact(
      { compare: [], success: [action], failure: [] },
      context,
    );
    return inSlices(responseTo(answers[0] as ActionAnswer, header(revision)));
  };
  return [
    {
      name: 'KV/Range',
      paths: ['kv/range'],
      needs: 'prefix read',
      run: async (request: RangeRequest, context) => {
        const answer = await ranges.read(rangeQueryIn(request), context, {
          serializable: request.serializable,
        });
        return inSlices(responseTo(answer, header(answer.revision)));
      },
    },
    {
      name: 'KV/Put',
      paths: ['kv/put'],
      needs: 'prefix write',
      run: (request: PutRequest, context) =>
        write(putIn(request), context).catch(async (error: unknown) => {
          // Outside of a transaction, etcd reports a missing lease before a missing key.
          if (error instanceof ObstacleError && error.obstacle === 'noKey' && !request.lease.isZero())
            await leases.get(request.lease.toString(), context);
          throw error;
        }),
    },
    {
      name: 'KV/DeleteRange',
      paths: ['kv/deleterange'],
      needs: 'prefix write',
      run: (request: DeleteRangeRequest, context) => write(deleteIn(request), context),
    },
    {
      name: 'KV/Txn',
      paths: ['kv/txn'],
      needs: 'prefix read',
      run: async (request: TxnRequest, context) => {
        const answer = await ranges.transact(txnIn(request), context, {
          serializable: isSerializable(request),
        });
        return inSlices(txnResponse(answer, header(answer.revision)));
      },
    },
    {
      name: 'KV/Compact',
      paths: ['kv/compaction'],
      needs: 'prefix write',
      run: async ({ revision }: { readonly revision: Int64 }, context) => {
        await ranges.compact(revision.toNumber(), context);
        return { header: header() };
      },
    },
  ];
}

/** What is left of {@link SHORT_BYTES} in one response. */
class Allowance {
  private bytes = SHORT_BYTES;

  /** Returns whether these bytes fit. They are deducted even if they do not, so that nothing fits after them. */
  spend(bytes: number): boolean {
    this.bytes -= bytes;
    return this.bytes >= 0;
  }
}

function* responseTo(
  { action, keys, count, more }: ActionAnswer,
  header: object,
  allowance = new Allowance(),
): Sliced<object> {
  if ('put' in action) {
    const [previous] = keys;
    if (previous === undefined) return { header };
    // The encodings leave out an empty value, so they must see it.
    const isEmpty = 'value' in previous.stored && previous.stored.value === '';
    const isCopied = isEmpty || allowance.spend(answerBytesOf(previous));
    return { header, prev_kv: keyValueMessage(previous, isCopied ? 'copied' : 'inParts') };
  }
  const withValues = !('read' in action) || action.read.wants === 'values';
  const kvs = yield* listOf(keys, withValues, allowance);
  if ('read' in action) return { header, kvs, more, count };
  return { header, deleted: count, prev_kvs: kvs };
}

/** The messages of these keys: an array if they are short, or else batches that are built while they are encoded. */
function* listOf(
  keys: readonly KeyVersion[],
  withValues: boolean,
  allowance: Allowance,
): Sliced<readonly object[] | LongList> {
  const batches: Batch[] = [];
  let next = 0;
  while (next < keys.length) {
    const first = next;
    const { end, bytes } = measureBatch(keys, first, withValues);
    const value = withValues ? (bytes > BATCH_BYTES ? 'inParts' : 'copied') : 'none';
    const batch: Batch = () => keys.slice(first, end).map((key) => keyValueMessage(key, value));
    const isWholeList = first === 0 && end === keys.length;
    if (isWholeList && allowance.spend(bytes)) return batch();
    batches.push(batch);
    next = end;
    if (batches.length % BATCHES_PER_SLICE === 1) yield;
  }
  return batches.length === 0 ? [] : new LongList(batches);
}

/** The batch that begins at `first`. It has at least one key, and further keys up to {@link BATCH_BYTES}. */
function measureBatch(
  keys: readonly KeyVersion[],
  first: number,
  withValues: boolean,
): { readonly end: number; readonly bytes: number } {
  let bytes = 0;
  for (let end = first; ; end += 1) {
    const key = keys[end];
    if (key === undefined) return { end, bytes };
    const keyBytes = answerBytesOf(key, withValues);
    if (end > first && bytes + keyBytes > BATCH_BYTES) return { end, bytes };
    bytes += keyBytes;
  }
}

/** As in etcd, the header of an operation has only a revision, and that of a nested transaction is empty. */
function* txnResponse(
  { succeeded, answers }: TxnAnswer,
  header: object,
  allowance = new Allowance(),
): Sliced<object> {
  const responses: object[] = [];
  for (const answer of answers)
    if ('answers' in answer) responses.push({ response_txn: yield* txnResponse(answer, {}, allowance) });
    else {
      const response = yield* responseTo(answer, { revision: answer.revision }, allowance);
      if ('read' in answer.action) responses.push({ response_range: response });
      else
        responses.push(
          'put' in answer.action ? { response_put: response } : { response_delete_range: response },
        );
      if (responses.length % OPERATIONS_PER_SLICE === 0) yield;
    }
  return { header, succeeded, responses };
}
