import { Command } from 'commander';
import { exitOnBadUsage, wholeNumber } from '../kit/flagValues.js';
import { CONNECTIONS_PER_SEED, fuzz } from './fuzz.js';

/** The limit on the heap, which the command line sets, does not cover buffers. */
const RESIDENT_MIB_MAX = 384;

const { seed: first, seconds } = new Command('http2')
  .description('fuzzes the parsers of HTTP/2 and HPACK, in memory')
  .option('--seed <n>', 'the first seed', wholeNumber, Date.now() % 2 ** 30)
  .option('--seconds <n>', 'duration', wholeNumber, 60)
  .exitOverride(exitOnBadUsage)
  .parse()
  .opts<{ seed: number; seconds: number }>();

let seed = first;
let survivors = 0;
const peakMib = (): number => process.resourceUsage().maxRSS >> 10;
console.log(`first seed ${first}`);
process.once('exit', () =>
  console.log(
    `stopped at seed ${seed}: ${(seed - first) * CONNECTIONS_PER_SEED} connections, of which ${survivors} survived; at most ${peakMib()} MiB`,
  ),
);
for (; performance.now() < 1_000 * seconds; seed += 1) {
  survivors += await fuzz(seed);
  if (peakMib() > RESIDENT_MIB_MAX) throw new Error('the memory keeps growing');
}
