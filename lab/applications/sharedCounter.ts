// Increments one key with both of our libraries at the same time. Usage: sharedCounter.ts SECONDS
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { connect } from '../../src/client/index.js';
import { PYTHON_ENV } from '../cluster/python.js';

const seconds = process.argv[2] ?? '';
const script = join(import.meta.dirname, 'sharedCounter.py');
const client = connect(process.env['SURFSTORE_CLUSTER'] ?? '', { deadlineMs: 60_000 });

async function countHere(): Promise<number> {
  const end = performance.now() + 1_000 * Number(seconds);
  let count = 0;
  for (; performance.now() < end; count += 1) {
    await client.keys.update('counter', (text = '0') => String(Number(text) + 1));
    await sleep(50);
  }
  return count;
}

const [here, { stdout }] = await Promise.all([
  countHere(),
  promisify(execFile)('python3', [script, seconds], { env: { ...process.env, ...PYTHON_ENV } }),
]);
const there = Number(stdout);
const stored = Number(await client.keys.get('counter'));
client.close();
console.log(`counted ${here + there}, stored ${stored} (${there} in Python)`);
process.exitCode = stored === here + there && here > 0 && there > 0 ? 0 : 1;
