import { createHash } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { Option } from 'commander';
import { followPages } from '../../client/api/feed.js';
import { watchRecords } from '../../client/api/recordCalls.js';
import type { KeyRecord, OperationOptions, Client } from '../../client/index.js';
import { contentOf } from '../../revert/plan.js';
import { parseDuration } from '../shared/duration.js';

/** A burst that never pauses ends after this many settling times. */
const BURST_SETTLINGS_MAX = 10;
const QUERY = { of: 'keys', binaryNames: true, limit: 10_000 } as const;

/** The keys under one prefix, by name. */
export interface PrefixKeys {
  readonly prefix: string;
  readonly keys: ReadonlyMap<string, KeyRecord>;
}

/** Picks the keys that matter to a command. */
type Selection = (prefixes: readonly PrefixKeys[]) => readonly PrefixKeys[];

interface Feed extends PrefixKeys {
  readonly keys: Map<string, KeyRecord>;
  cursor?: string;
  /** The revision of the last read. */
  revision: number;
}

export function settleOption(): Option {
  return new Option('--settle <duration>', 'a burst of changes ends with a pause of this length')
    .argParser(parseDuration)
    .default(1_000, '1s');
}

/** A copy of the keys under some prefixes. Whenever one of its methods has succeeded, all keys are of one revision. */
export class KeyCopy {
  /** The revision of which all keys are. */
  revision = 0;
  private readonly feeds: readonly Feed[];
  private reportedContent = '';

  private constructor(
    private readonly client: Client,
    prefixes: readonly string[],
    private readonly select: Selection,
  ) {
    this.feeds = prefixes.map((prefix) => ({ prefix, keys: new Map(), revision: 0 }));
  }

  /** @throws ClientError, also if the cluster is down */
  static async read(client: Client, prefixes: readonly string[], select: Selection): Promise<KeyCopy> {
    const copy = new KeyCopy(client, prefixes, select);
    await copy.update({});
    copy.reportedContent = copy.content();
    return copy;
  }

  get prefixes(): readonly PrefixKeys[] {
    return this.select(this.feeds);
  }

  /** Waits, also through outages, until the selected keys have changed and the changes have paused. It may be called after an error. */
  async awaitBurst(settleMs: number, signal: AbortSignal): Promise<void> {
    const limits = { deadlineMs: Infinity, signal };
    let content = this.content();
    while (content === this.reportedContent) {
      await this.awaitWrite(signal);
      await this.update(limits);
      content = this.content();
      // Writes that change nothing of the selection may be frequent.
      if (content === this.reportedContent) await sleep(settleMs, undefined, { signal });
    }
    await this.awaitPause(settleMs, signal);
  }

  /** Reads the keys again, also through outages. If they have changed, waits for the end of that burst. */
  async refresh(settleMs: number, signal: AbortSignal): Promise<void> {
    await this.update({ deadlineMs: Infinity, signal });
    if (this.content() !== this.reportedContent) await this.awaitPause(settleMs, signal);
  }

  private async awaitPause(settleMs: number, signal: AbortSignal): Promise<void> {
    const limits = { deadlineMs: Infinity, signal };
    let content = this.content();
    for (let settlings = 0; settlings < BURST_SETTLINGS_MAX; settlings += 1) {
      const before = content;
      await sleep(settleMs, undefined, { signal });
      await this.update(limits);
      content = this.content();
      if (content === before) break;
    }
    this.reportedContent = content;
  }

  /** A digest of the selected keys. A write of the same value does not change it. */
  private content(): string {
    const hash = createHash('sha256');
    for (const { keys } of this.prefixes)
      for (const [name, record] of keys) hash.update(JSON.stringify([name, contentOf(record)]));
    return hash.digest('hex');
  }

  /**
   * Reads the prefixes in turn, until all others have had no write since one of them was read. They are then all as of that
   * read's revision. A listing at a fixed revision would need a history.
   */
  private async update(limits: OperationOptions): Promise<void> {
    for (let agreeing = 0; ;)
      for (const feed of this.feeds) {
        agreeing = (await this.catchUp(feed, limits)) ? 1 : agreeing + 1;
        if (agreeing === 1) this.revision = feed.revision;
        if (agreeing === this.feeds.length) return;
      }
  }

  /** Resolves to whether the prefix was written since the last call. */
  private async catchUp(feed: Feed, limits: OperationOptions): Promise<boolean> {
    const { prefix, keys } = feed;
    const pages = followPages(
      (cursor) => this.client.records.getChanges({ ...QUERY, prefix, cursor }, limits),
      feed.cursor,
    );
    let wasWritten = false;
    for await (const { records, cursor, revision, isReset, more } of pages) {
      if (isReset) keys.clear();
      for (const record of records)
        if ('removed' in record) keys.delete(record.name);
        else keys.set(record.name, record);
      feed.cursor = cursor;
      feed.revision = revision;
      wasWritten ||= isReset || records.length > 0;
      if (!more) break;
    }
    return wasWritten;
  }

  private async awaitWrite(outer: AbortSignal): Promise<void> {
    const waiting = new AbortController();
    const end = (): void => waiting.abort();
    outer.throwIfAborted();
    outer.addEventListener('abort', end);
    try {
      await Promise.race(
        this.feeds.map(async ({ prefix, cursor }) => {
          for await (const batch of watchRecords(this.client.records, {
            ...QUERY,
            prefix,
            cursor,
            signal: waiting.signal,
          }))
            if (batch.isReset || batch.records.length > 0) return;
        }),
      );
    } finally {
      outer.removeEventListener('abort', end);
      end();
    }
  }
}
