/**
 * `npm run check -- overload`: bursts and stalled clients of every operation, on three servers with a given heap. It exits
 * with 1 if a server aborts or exceeds its memory, a read discards versions, a lock is lost, or an election happens.
 * `--mixed`, `--slow-clients` and `--slow-lists` try slow clients instead, each with further guarantees.
 */
import { Command, Option } from 'commander';
import { FREE_REPLY_BYTES } from '../../src/wire/replyMemory.js';
import { FREE_REQUEST_BYTES } from '../../src/wire/ticket.js';
import { runAndCleanUp } from '../cluster/interrupts.js';
import { timed } from '../cluster/waiting.js';
import { exitOnBadUsage, positive, wholeNumber } from '../kit/flagValues.js';
import { Prng } from '../kit/prng.js';
import { MixedClients, type Shortage } from './mixedClients.js';
import { type Operation, operationNamed } from './operations.js';
import { Overload, type Round } from './overload.js';
import type { Manner } from './requests.js';
import { runSlowCrowd } from './slowCrowd.js';
import { runSlowLists } from './slowLists.js';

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
const BURST_ROUNDS = 20;
/** Slow clients need long lists, so a store that is not full is filled up to this share, or this size. */
const LISTED = { share: 0.7, bytes: 64 * MIB };
/** One operation for each way in which a silent client can hold a whole budget. */
const FILLING = ['PUT /values/{key}', 'line put', 'gRPC KV/Put', 'GET /blocks/{hash}'];
/** In a sample, one round in that many fills a budget. */
const ROUNDS_PER_SHORTAGE = 5;

interface Flags {
  readonly seed: number;
  readonly heap: number;
  readonly memory?: number;
  readonly full: boolean;
  readonly fault?: 'starved' | 'paused';
  readonly rounds?: number;
  readonly mixed: boolean;
  readonly slowClients?: number;
  readonly slowLists?: number;
  readonly all: boolean;
  readonly sweep: boolean;
  readonly main?: string;
}

const flags = new Command('overload')
  .description('bursts and stalled clients of every operation, on three servers')
  .exitOverride(exitOnBadUsage)
  .option('--seed <n>', 'fixes the random choices, but not the timing', wholeNumber, 1)
  .option('--heap <MiB>', 'the heap of each server', wholeNumber, 128)
  .option('--memory <MiB>', 'the resident memory that no server may exceed', wholeNumber)
  .option('--full', 'fill the store and the history first', false)
  .addOption(
    new Option('--fault <name>', 'busy loops on all cores, or a paused follower').choices([
      'starved',
      'paused',
    ]),
  )
  .option('--rounds <n>', `number of rounds (default: ${BURST_ROUNDS}; with --mixed, all)`, wholeNumber)
  .option('--all', 'one round for each operation instead', false)
  .option(
    '--sweep',
    'instead, a burst of each write in each size at all servers, in order, up to --rounds',
    false,
  )
  .option(
    '--mixed',
    'instead, fast, steady, stalled and dead clients of each operation that has a request of its own',
    false,
  )
  .option('--slow-clients <n>', 'instead, this many slow clients at once', positive)
  .option(
    '--slow-lists <revisions>',
    'instead, overwrite and delete everything under slow lists of this many revisions',
    positive,
  )
  .option('--main <file>', 'the main.js of another build to be tested in place of this one')
  .parse()
  .opts<Flags>();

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

async function runBursts(overload: Overload, operations: Operation[], prng: Prng): Promise<void> {
  const { rounds = BURST_ROUNDS } = flags;
  const ofKind = (kind: Operation['kind']): Operation[] => operations.filter((each) => each.kind === kind);
  const drawn = Array.from({ length: rounds }, () =>
    prng.pick(ofKind(prng.pick(['read', 'read', 'write', 'write', 'refused'] as const))),
  );
  let collection = overload.startCollection();
  const steps = flags.sweep ? ofKind('write').flatMap(listBursts).slice(0, rounds) : drawn;
  for (const step of flags.all ? prng.shuffle(operations) : steps) {
    if (overload.hasAborted) break;
    if (prng.chance(0.2) && !collection.isRunning) collection = overload.startCollection();
    const round = 'operation' in step ? step : drawRound(step, prng);
    const startedMs = performance.now();
    const outcomes = await overload.run(round);
    const seconds = ((performance.now() - startedMs) / 1000).toFixed(1);
    console.log(
      `${round.count} × ${round.operation.name} of ${round.bytes} bytes at ${round.at}, ${round.manner}, ${seconds} s, term ${await overload.readTerm()}, ${Math.max(...overload.peakMib)} MiB: ${JSON.stringify(outcomes)}`,
    );
  }
}

async function logRound(overload: Overload, round: () => Promise<string>): Promise<void> {
  if (overload.hasAborted) return;
  const { value, tookMs } = await timed(round);
  console.log(`${value}, ${(tookMs / 1000).toFixed(1)} s, ${Math.max(...overload.peakMib)} MiB`);
}

async function runMixed(overload: Overload, operations: Operation[], prng: Prng): Promise<void> {
  const clients = new MixedClients(overload, flags.heap * MIB);
  const shortages = FILLING.map(operationNamed).flatMap((operation) =>
    (['patient', 'impatient'] as const).map((callers): [Operation, Shortage] => [
      operation,
      { callers, silent: prng.pick(['stalled', 'dead'] as const) },
    ]),
  );
  const { rounds = Infinity } = flags;
  const drawn = prng.shuffle(shortages).slice(0, Math.floor(rounds / ROUNDS_PER_SHORTAGE));
  const freeRounds = rounds - drawn.length;
  for (const operation of prng.shuffle(operations).slice(0, freeRounds))
    await logRound(overload, () => clients.runWithFreeMemory(operation));
  for (const [operation, shortage] of drawn)
    await logRound(overload, () => clients.runWithFullBudget(operation, shortage));
}

async function runSlowClients(overload: Overload, operations: Operation[], prng: Prng): Promise<void> {
  const { mixed, slowClients, slowLists } = flags;
  const withRequests = operations.filter(({ kind }) => kind !== 'refused');
  if (mixed) await runMixed(overload, flags.all ? operations : withRequests, prng);
  if (slowClients !== undefined)
    await logRound(overload, () =>
      overload.withSmallCalls(() => runSlowCrowd(overload, withRequests, slowClients)),
    );
  // This comes last, because it empties the store.
  if (slowLists !== undefined)
    await logRound(overload, () => overload.withSmallCalls(() => runSlowLists(overload, slowLists)));
}

await runAndCleanUp(async () => {
  console.log(`seed ${flags.seed}`);
  const prng = new Prng(flags.seed);
  const overload = await Overload.start(flags);
  const { store, client } = overload;
  const historyBytes = flags.full ? Math.min(1024 * MIB, Math.floor((flags.heap * MIB) / 8)) : 4 * MIB;
  await client.keepHistory({ files_bytes: historyBytes, keys_bytes: historyBytes });
  const hasSlowClients = flags.mixed || (flags.slowClients ?? flags.slowLists) !== undefined;
  await store.addSamples();
  if (flags.full) {
    await store.fill(FULL_SHARE);
    await store.overwrite(0.7);
  } else if (hasSlowClients) {
    const { stateBytesMax } = await overload.cluster.status(overload.leader);
    await store.fill(Math.min(LISTED.share, LISTED.bytes / Number(stateBytesMax)));
  }
  await overload.begin();
  const operations = await overload.operations();
  if (flags.fault === 'starved') overload.starveCpu();
  if (flags.fault === 'paused') overload.pauseFollower();
  await (hasSlowClients ? runSlowClients : runBursts)(overload, operations, prng);
  const result = await overload.finish(flags.memory);
  for (const problem of result.problems) console.log(`FAILED ${problem}`);
  console.log(JSON.stringify(result));
  process.exitCode = result.problems.length === 0 ? 0 : 1;
});
