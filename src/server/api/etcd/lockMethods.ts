// The Lock and Election services. Each contender has the key NAME/LEASE, and the oldest of these keys wins. The
// libraries that lock on the client's side use the same keys, so the two kinds of contender exclude each other.
import { GrpcError, GRPC } from '../../../wire/grpc/status.js';
import type { RangeQuery, KeyVersion } from '../../revisions/keyView.js';
import { checkAnyKey } from '../../../protocol/keyInput.js';
import { type RequestContext, detached } from '../../service/context.js';
import { ObstacleError } from '../../service/keyRangeService.js';
import { valueOfBytes } from '../../../protocol/valueInput.js';
import type { RangeAction, TxnAnswer, ActionAnswer } from '../../service/txnAnswers.js';
import type { KeyRange } from '../../stateMachine/keyRange.js';
import type { Txn } from '../../stateMachine/etcdTxn.js';
import {
  nameIn,
  bufferOf,
  type BytesField,
  type Int64,
  type EtcdParts,
  type EtcdMethod,
  keyField,
  keyValueMessage,
  type EtcdContext,
  type Outlet,
  type Inlet,
} from './method.js';
import { etcdError } from './errors.js';
import { leaseIn } from './kvRequests.js';
import type { WrittenKey } from './waitingContenders.js';

interface Contender {
  readonly name: BytesField;
  readonly lease: Int64;
  readonly value?: BytesField;
}

interface ContenderKey extends WrittenKey {
  readonly contenders: RangeQuery;
}

interface LeaderRequest {
  readonly leader: { readonly key: BytesField; readonly rev: Int64; readonly lease: Int64 } | null;
  readonly value: BytesField;
}

/** The lease of a contender that brings none. Nothing renews it. */
const DEFAULT_TTL_MS = 60_000;

export function lockMethods(parts: EtcdParts): EtcdMethod[] {
  const { ranges, header } = parts;
  return [
    {
      name: 'Lock/Lock',
      paths: ['lock/lock'],
      needs: 'prefix write',
      run: async (request: Contender, context) => ({
        key: keyField((await acquire(parts, request, context)).name),
        header: header(),
      }),
    },
    {
      name: 'Lock/Unlock',
      paths: ['lock/unlock'],
      needs: 'prefix write',
      run: async ({ key }: { readonly key: BytesField }, context) => {
        const success = [{ delete: { key: keyIn(key) } }];
        return {
          header: header((await ranges.transact({ compare: [], success, failure: [] }, context)).revision),
        };
      },
    },
  ];
}

export function electionMethods(parts: EtcdParts): EtcdMethod[] {
  const { ranges, header } = parts;
  const asLeader = (
    { leader }: LeaderRequest,
    context: RequestContext,
    action: (key: string, lease?: string) => RangeAction,
  ): Promise<TxnAnswer> => {
    if (!leader) throw new GrpcError(GRPC.unknown, '"leader" field must be provided');
    const key = keyIn(leader.key);
    return ranges
      .transact(ifCreated(key, leader.rev, [action(key, leaseIn(leader.lease))]), context)
      .catch(rethrow);
  };
  return [
    {
      name: 'Election/Campaign',
      paths: ['election/campaign'],
      needs: 'prefix write',
      run: (request: Contender, context) => {
        // The field itself would keep the whole request in memory during the wait.
        const name = Buffer.from(bufferOf(request.name));
        return acquire(parts, request, context).then(({ name: key, created, stored }) => ({
          header: header(),
          leader: { name, key: keyField(key), rev: created, lease: stored.lease },
        }));
      },
    },
    {
      name: 'Election/Proclaim',
      paths: ['election/proclaim'],
      needs: 'prefix write',
      run: async (request: LeaderRequest, context) => {
        const { succeeded, revision } = await asLeader(request, context, (put, lease) => ({
          put,
          lease,
          ...valueOfBytes(bufferOf(request.value)),
        }));
        if (!succeeded) throw new GrpcError(GRPC.unknown, 'election: not leader');
        return { header: header(revision) };
      },
    },
    {
      name: 'Election/Resign',
      paths: ['election/resign'],
      needs: 'prefix write',
      run: async (request: LeaderRequest, context) => ({
        header: header((await asLeader(request, context, (key) => ({ delete: { key } }))).revision),
      }),
    },
    {
      name: 'Election/Leader',
      paths: ['election/leader'],
      needs: 'prefix read',
      run: async ({ name }: Contender, context) => {
        const {
          keys: [leader],
          revision,
        } = await ranges.read(oldestOf(name), context);
        if (leader === undefined) throw new GrpcError(GRPC.unknown, 'election: no leader');
        return { header: header(revision), kv: keyValueMessage(leader) };
      },
    },
    {
      name: 'Election/Observe',
      paths: ['election/observe'],
      needs: 'prefix read',
      open: (outlet, context) => observe(parts, outlet, context),
    },
  ];
}

function keyIn(key: BytesField): string {
  if (key.length === 0) throw withoutCode('emptyKey');
  return checkAnyKey(nameIn(key));
}

function rethrow(error: unknown): never {
  throw error instanceof ObstacleError ? withoutCode(error.obstacle) : error;
}

/** In these two services, etcd reports the errors of KV with the code Unknown. */
function withoutCode(name: Parameters<typeof etcdError>[0]): GrpcError {
  return new GrpcError(GRPC.unknown, etcdError(name).message);
}

function oldestOf(name: BytesField): RangeQuery {
  return { key: `${nameIn(name)}/`, end: `${nameIn(name)}0`, revision: 0, sortBy: 'created', limit: 1 };
}

function ifCreated(
  key: string,
  revision: number | Int64,
  success: RangeAction[],
  failure: Txn<RangeAction>['failure'] = [],
): Txn<RangeAction> {
  return { compare: [{ key, target: 'created', is: '=', operand: revision.toString() }], success, failure };
}

/** Resolves to the contender's key once that key is the oldest. The request takes no memory during the wait. */
function acquire(parts: EtcdParts, request: Contender, call: EtcdContext): Promise<KeyVersion> {
  const writing = writeKey(parts, request, detached(call));
  return (call.caller.ticket?.endWorkAfter(writing) ?? writing).then((written) => {
    const endWait = parts.waiting.add(written, detached(call));
    call.caller.onHangUp(() => endWait('canceled'));
    return waitForTurn(parts, written, call).finally(() => endWait('answered'));
  });
}

/**
 * A call adopts the key if it exists already. It writes the key even then, so that a paused server cannot release a lock
 * that a retry has since acquired through another server.
 */
async function writeKey(
  { ranges, leases }: EtcdParts,
  { name, lease: given, value }: Contender,
  context: RequestContext,
): Promise<ContenderKey> {
  const contenders = oldestOf(name);
  // Nothing is written for a token that could not wait for its turn.
  await ranges.read({ ...contenders, wants: 'count' }, context, { serializable: true });
  const lease = leaseIn(given) ?? (await leases.grant(DEFAULT_TTL_MS, context)).id;
  const key = checkAnyKey(contenders.key + BigInt(lease).toString(16));
  const put = { put: key, lease, ...valueOfBytes(bufferOf(value ?? [])) };
  const adopt = value === undefined ? { put: key, lease: 'keep' } : put;
  const { revision, answers } = await ranges
    .transact(ifCreated(key, 0, [put], [{ read: { key, revision: 0 } }, adopt]), context)
    .catch(rethrow);
  const created = (answers[0] as ActionAnswer).keys[0]?.created ?? revision;
  return { key, created, revision, contenders };
}

async function waitForTurn(
  parts: EtcdParts,
  { contenders, key, created }: ContenderKey,
  call: EtcdContext,
): Promise<KeyVersion> {
  const nextChange = changeWaiter(parts, call);
  const query: RangeQuery = {
    ...contenders,
    isDescending: true,
    limit: 2,
    filter: (other) => other.created < created || other.name === key,
  };
  for (;;) {
    const {
      keys: [waiter, predecessor],
      revision: seen,
    } = await parts.ranges.read(query, detached(call));
    if (waiter?.name !== key || waiter.created !== created)
      throw new GrpcError(GRPC.unknown, 'mutex: session is expired');
    if (predecessor === undefined) return waiter;
    await nextChange({ key: predecessor.name }, seen + 1);
  }
}

/** Returns a function that waits for a change. The wait fails with the server, and never ends once the client has hung up. */
function changeWaiter(
  { watches }: EtcdParts,
  context: EtcdContext,
): (range: KeyRange, from: number) => Promise<number> {
  let isGone = false;
  let stop = (): void => undefined;
  context.caller.onHangUp(() => {
    isGone = true;
    stop();
  });
  return (range, from) =>
    new Promise<number>((resolve, reject) => {
      if (isGone) return;
      const release = watches.supervise(context.requiresLeader, reject);
      const { promise, cancel } = watches.nextChange(range, from, context);
      stop = () => {
        release();
        cancel();
      };
      promise.then(resolve, reject);
    }).finally(() => stop());
}

/** Sends the leader's key whenever the leader or its value has changed. */
function observe(parts: EtcdParts, outlet: Outlet, call: EtcdContext): Inlet<Contender> {
  const nextChange = changeWaiter(parts, call);
  let drained = (): void => undefined;
  return {
    drained: () => drained(),
    receive: async ({ name }) => {
      const query = oldestOf(name);
      let last: KeyVersion | undefined;
      for (let at = 0; ;) {
        const {
          keys: [leader],
          revision,
        } = await parts.ranges.read({ ...query, revision: at }, detached(call), { serializable: at > 0 });
        at ||= revision;
        if (leader !== undefined && (leader.name !== last?.name || leader.revision !== last.revision))
          outlet.send({ header: parts.header(at), kv: keyValueMessage(leader) });
        last = leader;
        if (outlet.isFull) await new Promise<void>((resolve) => (drained = resolve));
        at = await nextChange(leader === undefined ? query : { key: leader.name }, at + 1);
      }
    },
  };
}
