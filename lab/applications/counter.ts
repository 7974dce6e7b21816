// Increments a counter with our library, which discovers the members from one address. Usage: counter.ts SECONDS
import { setTimeout as sleep } from 'node:timers/promises';
import { KeyValueClient } from '../../src/client/index.js';

const [first = ''] = (process.env['SURFSTORE_CLUSTER'] ?? '').split(',');
const client = new KeyValueClient(first);
const options = { deadlineMs: 60_000 };
const end = performance.now() + 1_000 * Number(process.argv[2]);
let count = 0;
for (; performance.now() < end; count += 1) {
  await client.append('counter', count, options);
  await sleep(50);
}
const stored = [await client.get('counter', options)].flat().length;
client.close();
console.log(`counted ${count}, stored ${stored}`);
process.exitCode = stored === count ? 0 : 1;
