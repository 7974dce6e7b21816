// Bursts and slow clients of every operation. No server may abort, no read may discard versions, a lock must stay held,
// and there may be no election.
import { FREE_REPLY_BYTES } from '../../../src/wire/replyMemory.js';
import { FREE_REQUEST_BYTES } from '../../../src/wire/ticket.js';
import type { Prng } from '../../kit/prng.js';
import type { Fault, FaultContext } from '../faults/fault.js';
import { MixedClients, type Shortage } from '../overload/mixedClients.js';
import { type Operation, operationNamed } from '../overload/operations.js';
import { Overload, type Round } from '../overload/overload.js';
import type { Manner } from '../overload/requests.js';
import { runSlowCrowd } from '../overload/slowCrowd.js';
import { runSlowLists } from '../overload/slowLists.js';
import { loadScript } from './script.js';

const KIB = 1024;
const MIB = 1024 * KIB;
/** The sizes at which a request or a reply takes another path: a slice, the fast path, a turn, etcd's limit, a block. */
const THRESHOLDS = [
  FREE_REQUEST_BYTES,
  FREE_REPLY_BYTES,
  64 * KIB,
  128 * KIB,
  256 * KIB,
  512 * KIB,
  1.5 * MIB,
  4 * MIB,
  8 * MIB,
];
/** Room for the envelope of a request. */
const MARGIN_BYTES = 512;
const ROUND_BYTES = 60 * MIB;
const CALLS_MAX = 600;
const FULL_SHARE = 0.94;
const HEAP_MIB = 128;
const SLOW_CLIENTS = 1_000;
const LISTED_REVISIONS = 3;
/** Slow clients need long lists, so a store that is not full is filled up to this share, or this size. */
const LISTED = { share: 0.7, bytes: 64 * MIB };
/** One operation for each way in which a silent client can hold a whole budget. */
const FILLING = ['PUT /values/{key}', 'line put', 'gRPC KV/Put', 'GET /blocks/{hash}'];
/** In a sample, one round in that many fills a budget. */
const ROUNDS_PER_SHORTAGE = 5;

type Play = (overload: Overload, operations: readonly Operation[], context: FaultContext) => Promise<void>;

export const overloads = {
  bursts: overloadScript('few', runBursts),
  'starved-bursts': overloadScript('few', (overload, ...rest) => {
    overload.starveCpu();
    return runBursts(overload, ...rest);
  }),
  'paused-bursts': overloadScript('few', (overload, ...rest) => {
    overload.pauseFollower();
    return runBursts(overload, ...rest);
  }),
  'every-burst': overloadScript('few', (overload, operations, context) => {
    const rounds = operations.flatMap((each) =>
      each.kind === 'write' ? listBursts(each) : drawRound(each, context.prng),
    );
    return runRounds(overload, rounds, context);
  }),
  'mixed-clients': overloadScript('many', runMixed),
  'slow-crowd': overloadScript('many', async (overload, operations, { say }) =>
    say(await overload.withSmallCalls(() => runSlowCrowd(overload, withRequests(operations), SLOW_CLIENTS))),
  ),
  'slow-lists': overloadScript('many', async (overload, _operations, { say }) =>
    say(await overload.withSmallCalls(() => runSlowLists(overload, LISTED_REVISIONS))),
  ),
};

/** @param records how many the store has, unless the plan fills it */
function overloadScript(records: 'few' | 'many', play: Play): Fault {
  return loadScript({ heap: HEAP_MIB }, async (context) => {
    const { bed, operator } = context;
    const overload = new Overload(bed, await operator.leader());
    const { store, client } = overload;
    const historyBytes = bed.plan.filled
      ? Math.min(1024 * MIB, Math.floor((bed.heapMib * MIB) / 8))
      : 4 * MIB;
    await client.keepHistory({ files_bytes: historyBytes, keys_bytes: historyBytes });
    await store.addSamples();
    if (bed.plan.filled) {
      await store.fill(FULL_SHARE);
      await store.overwrite(0.7);
    } else if (records === 'many') {
      const { stateBytesMax } = await bed.cluster.status(overload.leader);
      await store.fill(Math.min(LISTED.share, LISTED.bytes / Number(stateBytesMax)));
    }
    await overload.begin();
    await play(overload, await overload.operations(), context);
    await overload.finish();
  });
}

function withRequests(operations: readonly Operation[]): Operation[] {
  return operations.filter(({ kind }) => kind !== 'refused');
}

function countWrites(bytes: number): number {
  return Math.min(CALLS_MAX, Math.ceil(ROUND_BYTES / bytes));
}

function drawRound(operation: Operation, prng: Prng): Round {
  const bytes = prng.pick(THRESHOLDS) + prng.pick([-MARGIN_BYTES, MARGIN_BYTES]);
  // A read costs its client nothing, so many clients may wait for a large answer.
  const count = operation.kind === 'read' ? CALLS_MAX : countWrites(bytes);
  const stalls: readonly Manner[] =
    operation.kind === 'read' ? ['stalled readers'] : ['stalled senders', 'stalled readers'];
  const manner = prng.chance(operation.kind === 'read' ? 0.5 : 0.3) ? prng.pick(stalls) : 'burst';
  return { operation, bytes, count, manner, at: prng.pick(['leader', 'follower', 'all'] as const) };
}

function listBursts(operation: Operation): Round[] {
  const sizes = THRESHOLDS.flatMap((bytes) => [bytes - MARGIN_BYTES, bytes + MARGIN_BYTES]);
  return sizes.map((bytes) => ({ operation, bytes, count: countWrites(bytes), manner: 'burst', at: 'all' }));
}

function runBursts(
  overload: Overload,
  operations: readonly Operation[],
  context: FaultContext,
): Promise<void> {
  const { bed, prng } = context;
  const rounds = Array.from({ length: bed.plan.rounds }, () => {
    const kind = prng.pick(['read', 'read', 'write', 'write', 'refused']);
    return drawRound(prng.pick(operations.filter((each) => each.kind === kind)), prng);
  });
  return runRounds(overload, rounds, context);
}

async function runRounds(
  overload: Overload,
  rounds: readonly Round[],
  { prng, say }: FaultContext,
): Promise<void> {
  let collection = overload.startCollection();
  for (const round of rounds) {
    if (prng.chance(0.2) && !collection.isRunning) collection = overload.startCollection();
    const { count, operation, bytes, at, manner } = round;
    say(`${count} × ${operation.name} of ${bytes} bytes at ${at}, ${manner}`);
    say(JSON.stringify(await overload.run(round)));
  }
}

async function runMixed(
  overload: Overload,
  operations: readonly Operation[],
  { bed, prng, say }: FaultContext,
): Promise<void> {
  const clients = new MixedClients(overload, bed.heapMib * MIB);
  const shortages = FILLING.map(operationNamed).flatMap((operation) =>
    (['patient', 'impatient'] as const).map((callers): [Operation, Shortage] => [
      operation,
      { callers, silent: prng.pick(['stalled', 'dead'] as const) },
    ]),
  );
  const { rounds } = bed.plan;
  const drawn = prng.shuffle(shortages).slice(0, Math.floor(rounds / ROUNDS_PER_SHORTAGE));
  const freeRounds = rounds - drawn.length;
  // Beyond the operations that have a request of their own, the rounds go to those that are refused.
  const refused = operations.filter(({ kind }) => kind === 'refused');
  for (const operation of [...prng.shuffle(withRequests(operations)), ...refused].slice(0, freeRounds))
    say(await clients.runWithFreeMemory(operation));
  for (const [operation, shortage] of drawn) say(await clients.runWithFullBudget(operation, shortage));
}
