import { ServiceError } from '../../../src/protocol/errors.js';
import type { ChangePage, NameSpace } from '../../../src/protocol/records.js';
import { TIMELINES_MAX } from './limits.js';
import { SafetyViolation } from '../safety.js';
import { checkRecord, stateShown, type RevisionClient, type Served } from './revisionClient.js';
import type { StoreState } from './storeHistory.js';

/** A watcher's copy with its cursor, which any watcher may resume later. */
export interface Position {
  readonly of: NameSpace;
  readonly prefix: string;
  /** The revision of each name. Contents are checked as each record arrives. */
  readonly copy: ReadonlyMap<string, number>;
  /** Undefined before the first page. */
  readonly last?: {
    readonly cursor: string;
    readonly more: boolean;
    /** The state at the last page. */
    readonly seen: StoreState;
    /** The revision at which the listing began or the copy was last complete. */
    readonly since: number;
  };
}

const LIMITS = [1, 1, 2, 3, 1_000];
const WAITS_MS = [0, 200, 1_000, 1_000, 3_000];
/** After healing a watcher waits for longer than the run lasts, so only a wake-up gives it the last changes. */
const LAST_WAIT_MS = 600_000;
const RELIST_SHARE = 0.05;

/** Follows a prefix from server to server, and checks each page and each refusal against the reference. */
export class SimWatcher {
  private position: Position;
  private isStopped = false;

  /**
   * @param saved the positions that watchers have reached; this one adds to them
   * @param resume sometimes returns an earlier position, from which the watcher then continues
   */
  constructor(
    private readonly client: RevisionClient,
    private readonly prefixes: readonly string[],
    private readonly saved: Position[],
    private readonly resume: () => Position | undefined,
  ) {
    this.position = this.newListing();
  }

  /** Whether its copy is complete, and equals the latest state. */
  get isCurrent(): boolean {
    const { position } = this;
    return (
      position.last?.more === false && differences(position, this.client.world.history.latest).length === 0
    );
  }

  async run(): Promise<void> {
    const { client } = this;
    const { random, world } = client;
    while (!this.isStopped) {
      if (!world.isHealed && (await client.think(this.position.last?.more === true ? 0.3 : 1)))
        this.position = random.chance(RELIST_SHARE) ? this.newListing() : (this.resume() ?? this.position);
      const waitMs = world.isHealed ? LAST_WAIT_MS : random.pick(WAITS_MS);
      const { position } = this;
      const next = await client.attempt(waitMs, (served) => this.readPage(served, position, waitMs));
      if (next === undefined) continue;
      this.position = next;
      if (next.last !== undefined) this.saved.push(next);
    }
  }

  /** Abandons the current call, whose server may have left the cluster. */
  reconnect(): void {
    this.client.hangUp();
  }

  stop(): void {
    this.isStopped = true;
    this.client.hangUp();
  }

  private newListing(): Position {
    const { random } = this.client;
    return {
      of: random.pick(['files', 'keys'] as const),
      prefix: random.pick(this.prefixes),
      copy: new Map(),
    };
  }

  private async readPage(served: Served, position: Position, waitMs: number): Promise<Position> {
    const { of, prefix, last } = position;
    const query = { of, prefix, cursor: last?.cursor, limit: this.client.random.pick(LIMITS) };
    try {
      return this.afterPage(position, await served.reader.page(query, waitMs, served.limits), served.latest);
    } catch (error) {
      if (!(error instanceof ServiceError) || error.kind !== 'cursorRefused') throw error;
      this.checkRefusal(position, error);
      return { of, prefix, copy: new Map() };
    }
  }

  private afterPage(position: Position, page: ChangePage, latest: Served['latest']): Position {
    const { client } = this;
    const { world } = client;
    const { of, prefix, last } = position;
    const { records, revision, cursor, more } = page;
    client.note(
      [revision, records.length],
      () =>
        `${of} "${prefix}" after ${last?.seen.revision ?? 'nothing'}: ${JSON.stringify({ revision, more, records })}`,
    );
    if (last !== undefined && !this.isInHistory(last.seen))
      throw new SafetyViolation(
        'a cursor of another history is refused',
        `${client.name} continues from revision ${last.seen.revision} of a lost history`,
      );
    const afterWait = records.length === 0 && !more ? latest.afterWait : undefined;
    const seen = stateShown(world.history, revision, afterWait ?? latest.onArrival);
    const copy = new Map(position.copy);
    for (const record of records) {
      checkRecord(seen, of, record);
      if ('removed' in record) copy.delete(record.name);
      else copy.set(record.name, record.revision);
    }
    const since = more && last !== undefined ? last.since : revision;
    const next = { of, prefix, copy, last: { cursor, more, seen, since } };
    const wrong = more ? [] : differences(next, seen);
    if (wrong.length > 0)
      throw new SafetyViolation(
        'a complete copy equals the store',
        `the ${of} of ${client.name} differ at revision ${revision} in ${wrong.join(', ')}`,
      );
    world.count('pages');
    if (!more) world.count('complete copies');
    if (afterWait !== undefined) world.count('empty after a wait');
    return next;
  }

  private checkRefusal({ of, last }: Position, { message }: ServiceError): void {
    const { client } = this;
    const { world } = client;
    const { horizons, timelines } = world.history.latest;
    const oldestKept = Math.max(timelines.dropped, timelines.begun - TIMELINES_MAX) + 1;
    client.note([], () => message);
    if (last !== undefined && !this.isInHistory(last.seen)) world.count('of another history');
    else if (last !== undefined && last.seen.timelines.begun < oldestKept)
      world.count('of a dropped timeline');
    else if (last !== undefined && last.since < horizons[of]) world.count('too old');
    else throw new SafetyViolation('a valid cursor is accepted', `${client.name} got ${message}`);
  }

  private isInHistory({ index, logHash }: StoreState): boolean {
    return this.client.world.history.atIndex(index)?.logHash === logHash;
  }
}

/** The names in which a copy differs from the state under its prefix. */
function differences({ of, prefix, copy }: Position, { records }: StoreState): string[] {
  const stored = [...records[of].keys()].filter((name) => name.startsWith(prefix));
  return [...new Set([...stored, ...copy.keys()])].filter(
    (name) => !name.startsWith(prefix) || copy.get(name) !== records[of].get(name)?.revision,
  );
}
