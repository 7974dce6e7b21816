// Slow lists of several revisions, under which everything is overwritten and deleted.
import { createHash } from 'node:crypto';
import { LONG_TIMEOUT_MS } from '../cluster/cluster.js';
import { operationNamed } from './operations.js';
import type { Overload } from './overload.js';
import { countOutcomes, type Outcome, sendAlone } from './requests.js';
import { SlowLine } from './slowLine.js';
import { BALLAST } from './store.js';

/** Each list, and how it spells the start of a name of the ballast. */
const LISTS = [
  { name: 'gRPC KV/Range', marker: BALLAST },
  { name: 'POST /v3/kv/range', marker: Buffer.from(BALLAST).toString('base64').slice(0, 8) },
  { name: 'surfstore.getfileinfomap', marker: BALLAST },
];
const ALL_BYTES = 2 ** 30;
const BYTES_PER_SECOND = 100_000;
const FAST_MS_MAX = 20_000;

/** The hash of a reply from its first name on. The header before it has a revision that the lock's renewals advance. */
class ListHash {
  private readonly hash = createHash('sha256');
  private head: Buffer | undefined = Buffer.alloc(0);

  constructor(private readonly marker: string) {}

  readonly add = (chunk: Buffer): void => {
    if (this.head === undefined) {
      this.hash.update(chunk);
      return;
    }
    this.head = Buffer.concat([this.head, chunk]);
    const at = this.head.indexOf(this.marker);
    if (at < 0) return;
    this.hash.update(this.head.subarray(at));
    this.head = undefined;
  };

  /** Undefined if the reply has listed nothing. */
  get digest(): string | undefined {
    return this.head === undefined ? this.hash.copy().digest('hex') : undefined;
  }
}

interface SlowList {
  readonly name: string;
  readonly line: SlowLine;
  readonly hash: ListHash;
}

/** The server may end any of the lists, but one that completes must be that of its revision. Returns a line for the log. */
export async function runSlowLists(overload: Overload, revisions: number): Promise<string> {
  const port = overload.cluster.port(overload.leader);
  const lists: (SlowList & { readonly expected: string })[] = [];
  for (let revision = 1; revision <= revisions; revision += 1) {
    // The references come first, because the slow lists might leave no memory for them.
    const digests: (string | undefined)[] = [];
    for (const list of LISTS) digests.push(await readFast(port, list));
    for (const [at, list] of LISTS.entries()) {
      const expected = digests[at];
      if (expected === undefined) continue;
      const started = await startSlow(port, list);
      if (started !== undefined) lists.push({ ...started, expected });
    }
    await overload.store.overwrite(1, undefined, `revision ${revision}`);
  }
  await overload.store.deleteBallast();

  const outcomes: Outcome[] = [];
  const finish = async ({ name, line, hash, expected }: (typeof lists)[number]): Promise<void> => {
    const [outcome = 'lost'] = await line.finish(LONG_TIMEOUT_MS);
    await line.close();
    outcomes.push(outcome);
    if (outcome === 'answered' && hash.digest !== expected)
      overload.report(`a slow reply of ${name} is not that of its revision`);
  };
  await Promise.all(lists.map(finish));
  const wanted = revisions * LISTS.length;
  if (lists.length < wanted) overload.report(`only ${lists.length} of ${wanted} slow lists began`);
  return `${lists.length} slow lists of ${revisions} revisions: ${JSON.stringify(countOutcomes(outcomes))}`;
}

async function readFast(port: number, { name, marker }: (typeof LISTS)[number]): Promise<string | undefined> {
  const hash = new ListHash(marker);
  const outcome = await sendAlone(port, operationNamed(name).request(ALL_BYTES), FAST_MS_MAX, hash.add);
  return outcome === 'answered' ? hash.digest : undefined;
}

/** Undefined if the reply does not begin, because its revision would then be unknown. */
async function startSlow(
  port: number,
  { name, marker }: (typeof LISTS)[number],
): Promise<SlowList | undefined> {
  const line = await SlowLine.start(port, { bytesPerSecond: BYTES_PER_SECOND });
  const hash = new ListHash(marker);
  line.send(operationNamed(name).request(ALL_BYTES), 1, 'burst', hash.add);
  await line.waitForCalls(FAST_MS_MAX);
  if (line.underWay > 0) return { name, line, hash };
  await line.close();
  return undefined;
}
