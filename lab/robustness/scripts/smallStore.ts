import assert from 'node:assert/strict';
import { type Cluster, LONG_TIMEOUT_MS } from '../../cluster/cluster.js';
import { until } from '../../cluster/waiting.js';
import type { FaultContext } from '../faults/fault.js';
import type { Testbed } from '../testbed.js';

/** A client of servers that may refuse writes for lack of memory. */
export class SmallStore {
  readonly bed: Testbed;
  readonly cluster: Cluster;

  constructor(private readonly context: FaultContext) {
    this.bed = context.bed;
    this.cluster = context.bed.cluster;
  }

  url(id: number, path: string): string {
    return `http://127.0.0.1:${this.cluster.port(id)}${path}`;
  }

  metric(id: number, name: string): Promise<number> {
    return this.context.operator.metric(id, name);
  }

  /** The report of `surfstore health`, whatever its verdict. */
  async health(): Promise<string> {
    const program = this.bed.access.command(['health', this.cluster.configFile], 'peer');
    await program.closed;
    return program.stdout + program.stderr;
  }

  /** Returns the text of the refusal, or undefined. */
  async send(id: number, method: string, key: string, body?: string): Promise<string | undefined> {
    const response = await fetch(this.url(id, `/values/${key}`), { method, body: body ?? null });
    const text = await response.text();
    return response.ok ? undefined : text;
  }

  untilAccepted(id: number, key: string, value: string): Promise<boolean> {
    const isAccepted = async (): Promise<boolean> => (await this.send(id, 'PUT', key, value)) === undefined;
    return until(`${key} is written`, isAccepted, LONG_TIMEOUT_MS);
  }

  /** Adds keys at the pace of the server `reader`, and returns the first refusal. */
  async fill(id: number, reader: number, value: string): Promise<string> {
    for (let count = await this.metric(id, 'server_keys'); ; count += 1) {
      const refusal = await this.send(id, 'PUT', `k${count}`, value);
      if (refusal !== undefined) return refusal;
      assert.equal(await this.send(reader, 'GET', `k${count}`), undefined);
    }
  }

  /** The earlier refusals end by themselves, when a snapshot has freed memory. */
  fillUntilDataIsRefused(id: number, reader: number, value: string, timeoutMs: number): Promise<string> {
    const findLastingRefusal = async (): Promise<string | false> => {
      const refusal = await this.fill(id, reader, value);
      return refusal.includes('delete keys') && refusal;
    };
    return until('the heap stays full', findLastingRefusal, timeoutMs);
  }

  /** Fills the heap of a single server with its state alone. */
  async fillHeap(value: string): Promise<void> {
    await this.keep('--keys', '0');
    await this.fillUntilDataIsRefused(0, 0, value, LONG_TIMEOUT_MS);
  }

  async keep(...flags: readonly string[]): Promise<string> {
    const program = this.bed.access.command(['history', 'keep', this.cluster.configFile, ...flags], 'peer');
    assert.equal(await program.closed, 0, program.stderr);
    return program.stderr;
  }
}
