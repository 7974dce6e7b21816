// Slow lists of several revisions, under which everything is overwritten and deleted.
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { LONG_TIMEOUT_MS } from '../../cluster/cluster.js';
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
  /** The digest of the same list, read fast at the same revision. */
  readonly expected: string;
}

/** The server may end any of the lists, but one that completes must be that of its revision. Returns a line for the log. */
export async function runSlowLists(overload: Overload, revisions: number): Promise<string> {
  const lists: SlowList[] = [];
  for (let revision = 1; revision <= revisions; revision += 1) {
    await startLists(overload, lists);
    await overload.store.overwrite(1, undefined, `revision ${revision}`);
  }
  await overload.store.deleteBallast();
  const outcomes = await Promise.all(lists.map(finishList));
  return `${lists.length} slow lists of ${revisions} revisions: ${JSON.stringify(countOutcomes(outcomes))}`;
}

/** Adds one slow list of each kind. */
async function startLists(overload: Overload, lists: SlowList[]): Promise<void> {
  const port = overload.cluster.port(overload.leader);
  for (const { name, marker } of LISTS) {
    const request = operationNamed(name).request(ALL_BYTES);
    const reference = new ListHash(marker);
    const outcome = await sendAlone(port, request, FAST_MS_MAX, reference.add);
    const expected = reference.digest;
    assert.ok(
      outcome === 'answered' && expected !== undefined,
      `${name} listed nothing beside ${lists.length} slow lists: ${outcome}`,
    );
    const line = await SlowLine.start(port, { bytesPerSecond: BYTES_PER_SECOND });
    const hash = new ListHash(marker);
    line.send(request, 1, 'burst', hash.add);
    await line.waitForCalls(FAST_MS_MAX);
    assert.ok(line.inProgress > 0, `a slow ${name} did not begin beside ${lists.length} slow lists`);
    lists.push({ name, line, hash, expected });
  }
}

async function finishList({ name, line, hash, expected }: SlowList): Promise<Outcome> {
  const [outcome = 'lost'] = await line.finish(LONG_TIMEOUT_MS);
  await line.close();
  if (outcome === 'answered' && hash.digest !== expected)
    assert.fail(`a slow reply of ${name} is not that of its revision`);
  return outcome;
}
