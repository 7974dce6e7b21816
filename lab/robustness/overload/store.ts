// The data that an overloaded cluster holds.
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { keyOf } from '../../../src/protocol/blocks.js';
import { forEachOf } from '../../../src/util/concurrency.js';
import { type Cluster, LONG_TIMEOUT_MS } from '../../cluster/cluster.js';
import { until } from '../../cluster/waiting.js';

const KIB = 1024;
/** The prefix of the keys and files that fill the store. */
export const BALLAST = 'ballast/';
const VALUE_CHARS = 50_000;
const HASHES_PER_FILE = 100;
const FILES_PER_STEP = 25;

/** A text and a file named `key`, a list of strings, and a block, all of one size. */
export interface Sample {
  readonly key: string;
  readonly list: string;
  readonly block: Buffer;
}

const SAMPLES = [15, 17, 63, 65, 1_024, 4_096].map((kib) => ({
  key: `sample/${kib}`,
  list: `list/${kib}`,
  block: Buffer.alloc(kib * KIB, 'b'),
}));

/** The largest sample up to this size. */
export function sampleOf(bytes: number): Sample {
  return SAMPLES.findLast(({ block }, at) => at === 0 || block.length <= bytes) ?? assert.fail();
}

function namesOf(step: number, count: number): string[] {
  return Array.from({ length: count }, (_name, at) => `${BALLAST}${step * FILES_PER_STEP + at}`);
}

/** Writes to a cluster through one server. */
export class Store {
  /** The number of steps that have added ballast. */
  private steps = 0;

  constructor(
    private readonly cluster: Cluster,
    private readonly server: number,
  ) {}

  async addSamples(): Promise<void> {
    for (const { key, list, block } of SAMPLES) {
      for (const path of [`/values/${key}`, `/files/${key}`, `/blocks/${keyOf(block)}`])
        await this.send('PUT', path, block);
      const value = Array<string>(block.length / KIB).fill('i'.repeat(KIB - 3));
      await this.send('POST', `/keys/${list}`, JSON.stringify({ type: 'PUT', value }));
    }
  }

  /** Adds ballast until the state has this share of its limit. The blocks of the files are on no server. */
  async fill(share: number, kinds: readonly ('keys' | 'files')[] = ['keys', 'files']): Promise<void> {
    for (;;) {
      const { stateBytes, stateBytesMax } = await this.cluster.status(this.server);
      const missingBytes = share * Number(stateBytesMax) - Number(stateBytes);
      if (missingBytes <= 0) return;
      const count = Math.ceil(missingBytes / (400 * KIB));
      const steps = Array.from({ length: count }, () => (this.steps += 1) - 1);
      await forEachOf(steps, 4, (step) => this.write(step, kinds[step % kinds.length] ?? 'keys'));
    }
  }

  /** Overwrites this share of the ballast, which moves the old values into the history. */
  async overwrite(
    share: number,
    kinds: readonly ('keys' | 'files')[] = ['keys', 'files'],
    stamp = 'later',
  ): Promise<void> {
    const steps = Array.from({ length: Math.floor(share * this.steps) }, (_step, at) => at);
    await forEachOf(steps, 4, (step) => this.write(step, kinds[step % kinds.length] ?? 'keys', stamp));
  }

  /** Deletes the ballast that {@link fill} has added with both kinds. The servers need `--etcd`. */
  async deleteBallast(): Promise<void> {
    const [key, end] = [BALLAST, `${BALLAST}~`].map((name) => Buffer.from(name).toString('base64'));
    await this.send('POST', '/v3/kv/deleterange', JSON.stringify({ key, range_end: end }));
    const fileSteps = Array.from({ length: this.steps >> 1 }, (_step, at) => 2 * at + 1);
    await forEachOf(fileSteps, 4, (step) => {
      const steps = namesOf(step, FILES_PER_STEP).map((file) => ({ file, hashlist: ['0'] }));
      return this.send('POST', '/transactions', JSON.stringify({ steps }));
    });
  }

  private write(step: number, kind: 'keys' | 'files', stamp = 'first'): Promise<void> {
    const digits = (name: string, chars: number): string =>
      createHash('shake128', { outputLength: chars / 2 })
        .update(`${name} ${stamp}`)
        .digest('hex');
    const steps =
      kind === 'keys'
        ? namesOf(step, 4).map((key) => ({ key, value: digits(key, VALUE_CHARS) }))
        : namesOf(step, FILES_PER_STEP).map((file) => ({
            file,
            hashlist: digits(file, 64 * HASHES_PER_FILE).match(/.{64}/g),
          }));
    return this.send('POST', '/transactions', JSON.stringify({ steps }));
  }

  /** A refusal may end by itself, when a snapshot or a compaction has freed memory. */
  private async send(method: string, path: string, body: string | Buffer): Promise<void> {
    const isDone = async (): Promise<boolean> => {
      const headers = { 'Content-Type': 'application/json' };
      const response = await fetch(`http://127.0.0.1:${this.cluster.port(this.server)}${path}`, {
        method,
        headers,
        body,
      });
      const text = await response.text();
      assert.ok(response.ok || response.status === 503, text);
      return response.ok;
    };
    await until(`${method} ${path} succeeds`, isDone, LONG_TIMEOUT_MS);
  }
}
