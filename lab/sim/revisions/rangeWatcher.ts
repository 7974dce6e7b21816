// A client that watches a range of keys as etcd's clients do: it reads at its own pace, asks for progress, and resumes
// on any server after the last revision that it has read.
import type { EventPage, WatchSink } from '../../../src/server/revisions/watchHub.js';
import type { KeyRange } from '../../../src/server/stateMachine/keyRange.js';
import { REVISION_PREFIX } from '../requests.js';
import { SafetyViolation } from '../safety.js';
import type { SimProcess } from '../simServer.js';
import { checkEvents } from './eventCheck.js';
import { recentRevision } from './historyWriters.js';
import type { RevisionClient } from './revisionClient.js';
import { SimHub } from './simHub.js';
import { anyRange } from './txnWriter.js';

/** Many watchers have this range, so that they share pages. */
const WIDE_RANGE: KeyRange = { key: REVISION_PREFIX, end: '\0' };

export async function watchRanges(client: RevisionClient): Promise<void> {
  const { random, world } = client;
  await client.reachHistoryLevel();
  while (await client.think()) {
    const range = random.chance(0.5) ? WIDE_RANGE : anyRange(client);
    // Some watches begin in the future.
    let next = recentRevision(client) + 5;
    let earlier: SimProcess | undefined;
    do {
      const stream = new Stream(client, range, next);
      await client.attempt(random.pick([0, 2_000, 6_000]), ({ process, limits }) => {
        if (earlier !== undefined && earlier !== process) world.count('resumed elsewhere');
        earlier = process;
        limits.caller.onHangUp(() => stream.close());
        return stream.follow(process);
      });
      ({ next } = stream);
    } while (random.chance(0.8) && (await client.think(0.3)));
  }
}

/** One watcher on one server. */
class Stream implements WatchSink {
  /** These pages are lost if the connection breaks. */
  private readonly unread: EventPage[] = [];
  private readonly capacity: number;
  private process: SimProcess | undefined;
  /** After a compaction, the first revision that the server still has. */
  private restartAt: number | undefined;
  private isClosed = false;

  /** @param next the client has read all events before this revision */
  constructor(
    private readonly client: RevisionClient,
    private readonly range: KeyRange,
    public next: number,
  ) {
    this.capacity = client.random.pick([1, 3, Infinity]);
  }

  get isFull(): boolean {
    return this.unread.length >= this.capacity;
  }

  deliver(page: EventPage): void {
    if (this.isFull || this.restartAt !== undefined)
      throw new SafetyViolation(
        'a full or canceled watcher gets nothing',
        `${this.client.name} got revision ${page.until}`,
      );
    this.unread.push(page);
  }

  compacted(revision: number): void {
    const { world, name } = this.client;
    const kept = world.history.atIndex(this.process?.state.lastApplied ?? 0)?.past.keys;
    const needed = Math.max(this.next, (this.unread.at(-1)?.until ?? 0) + 1);
    // A real server has ended all its watches when it dropped its state, and the client resumes elsewhere.
    if (this.process?.state.isDropped === true) {
      this.restartAt = needed;
      return;
    }
    // After a rollback, the server may be below the level whose snapshots have a compaction revision.
    const isAnyRevision = this.process?.state.level.has('history') === false;
    if (
      kept === undefined ||
      (revision !== kept.compacted && !isAnyRevision) ||
      (kept.budget > 0 && needed > kept.horizon)
    )
      throw new SafetyViolation(
        'only a compaction cancels a watcher',
        `${name} needs revision ${needed}, and was told ${revision} by a server that keeps ${JSON.stringify(kept)}`,
      );
    world.count('canceled by compaction');
    this.restartAt = Math.max(needed, revision, kept.horizon + 1);
  }

  close(): void {
    this.isClosed = true;
  }

  /** @throws ServiceError if the server goes down, or discards a large revision before the client has read it */
  async follow(process: SimProcess): Promise<void> {
    const { random, world } = this.client;
    const { host, node, state } = process;
    node.requireRunning();
    this.process = process;
    const hub = SimHub.of(process, random);
    const watcher = hub.watchers.add(this.range, this.next, this);
    const pauseMaxMs = random.pick([100, 500, 2_000]);
    try {
      while (!this.isClosed && !world.isHealed) {
        await new Promise<void>((resolve) => host.after(pauseMaxMs * random.next(), resolve));
        node.requireRunning();
        const { isFull } = this;
        for (const page of this.unread.splice(0)) this.read(page);
        if (this.restartAt !== undefined) {
          this.next = this.restartAt;
          return;
        }
        const progress = hub.watchers.progressOf(watcher);
        if (progress !== undefined) {
          this.advance('progress never overtakes an event', { events: [], until: progress });
          world.count('progress reports');
        }
        if (isFull) {
          world.count('full buffers');
          hub.watchers.resume(watcher);
        } else if (!hub.isBusy && state.keys.history.lastRevision >= this.next)
          throw new SafetyViolation(
            'a watcher that reads catches up with its server',
            `${this.client.name} still waits for revision ${this.next}`,
          );
      }
    } finally {
      hub.watchers.remove(watcher);
    }
  }

  private read({ events: small, batches, until }: EventPage): void {
    const { client, next, range } = this;
    const events = batches?.flatMap((batch) => batch.events()) ?? small;
    client.note(
      [events.length],
      () => `${JSON.stringify(range)} has ${events.length} events from ${next} to ${until}`,
    );
    this.advance('a watcher gets every event once, in order and in whole revisions', { events, until });
    client.world.count('events', events.length);
    if (batches !== undefined) client.world.count('large revisions');
  }

  private advance(rule: string, { events, until }: EventPage): void {
    const { history } = this.client.world;
    if (until > history.latest.revision)
      throw new SafetyViolation(rule, `revision ${until} does not exist yet`);
    checkEvents(rule, history, { range: this.range, from: this.next, until }, events);
    this.next = Math.max(this.next, until + 1);
  }
}
