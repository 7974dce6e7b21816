import { type ByteString, bytesOfName } from '../../protocol/binaryNames.js';
import type { NamedChange } from '../../protocol/records.js';
import type { Change } from '../stateMachine/change.js';
import { historyOf } from '../stateMachine/history.js';
import { isWithin } from '../stateMachine/keyRange.js';
import type { ServiceState } from '../stateMachine/serviceState.js';
import { type NameRange, workOf } from '../stateMachine/sortedKeys.js';
import type { StoredValue } from '../stateMachine/storedValue.js';
import { answerBytesOf, type KeyVersion, keyVersionOf, retainedHistory } from './keyView.js';

export interface KeyEvent extends NamedChange {
  /** Undefined for a deletion. */
  readonly written: KeyVersion | undefined;
  readonly previous: KeyVersion | undefined;
}

/** Some consecutive events of one revision. It holds none of them, and watchers with different ranges share it. */
export interface EventBatch {
  /** The sum of {@link eventBytesOf}. */
  readonly bytes: number;
  readonly hasPuts: boolean;
  readonly hasDeletions: boolean;
  /** Reads the events from the history. @throws ServiceError if this server no longer has the revision */
  events(): KeyEvent[];
}

/** A batch with all events of its part of the revision, and the lowest and the highest of their keys. */
interface Part {
  readonly whole: EventBatch;
  readonly lowest: ByteString;
  readonly highest: ByteString;
}

/** A batch exceeds this size only if it has a single event. */
export const BATCH_BYTES = 128 * 1024;
/** More work than the names of a batch can take, except for a few very long names. */
const BATCH_WORK = 400;

/**
 * A revision whose events are too many or too large to build for each watcher. It is divided into batches once, in
 * slices. Selecting the events of a range then takes one comparison for most batches.
 */
export class LargeRevision {
  private readonly parts: Part[] = [];
  private count = 0;
  private bytes = 0;
  private isDivided = false;

  /** @param onRead called with the size of the revision whenever its events are needed */
  constructor(
    private readonly state: ServiceState,
    private readonly revision: number,
    private readonly onRead: (bytes: number) => void,
  ) {}

  /** Does a slice of the work, and returns whether {@link batchesIn} may be called. */
  divideSome(): boolean {
    if (this.isDivided) return true;
    const events: KeyEvent[] = [];
    let bytes = 0;
    let work = 0;
    for (const event of this.read(this.count, BATCH_WORK)) {
      bytes += eventBytesOf(event);
      if (bytes > BATCH_BYTES && events.length > 0) break;
      events.push(event);
      work += workOf(event.name);
    }
    this.isDivided = events.length === 0;
    if (!this.isDivided) this.addPart(events, this.count, work);
    return this.isDivided;
  }

  /** The batches with the events of a range. None of them is empty. */
  batchesIn(bounds: NameRange): EventBatch[] {
    this.onRead(this.bytes);
    const batches: EventBatch[] = [];
    for (const { whole, lowest, highest } of this.parts) {
      if (highest < bounds.from || lowest >= bounds.end) continue;
      const selected = (): KeyEvent[] =>
        whole.events().filter(({ name }) => isWithin(bounds, bytesOfName(name)));
      const batch = lowest >= bounds.from && highest < bounds.end ? whole : batchOf(selected(), selected);
      if (batch.bytes > 0) batches.push(batch);
    }
    return batches;
  }

  private addPart(events: readonly KeyEvent[], skipped: number, work: number): void {
    const keys = events.map(({ name }) => bytesOfName(name)).sort();
    const whole = batchOf(events, () => this.read(skipped, work));
    this.parts.push({ whole, lowest: keys[0] ?? '', highest: keys.at(-1) ?? '' });
    this.count += events.length;
    this.bytes += whole.bytes;
  }

  private read(skipped: number, work: number): KeyEvent[] {
    const { state, revision } = this;
    this.onRead(this.bytes);
    const { changes } = retainedHistory(state, revision - 1).retainedSlice(revision, skipped, work);
    return changes.filter((change) => change.revision === revision).map((change) => eventOf(state, change));
  }
}

function batchOf(all: readonly KeyEvent[], events: () => KeyEvent[]): EventBatch {
  return {
    bytes: all.reduce((sum, event) => sum + eventBytesOf(event), 0),
    hasPuts: all.some(({ written }) => written !== undefined),
    hasDeletions: all.some(({ written }) => written === undefined),
    events,
  };
}

export function eventOf(state: ServiceState, change: Change<StoredValue>): KeyEvent {
  const { name, revision, previous } = change;
  const written = historyOf(state.keys).writtenBy(change);
  return {
    name,
    revision,
    written: written && keyVersionOf(state, name, written),
    previous: previous && keyVersionOf(state, name, previous),
  };
}

/** The approximate memory that an event takes in an answer, with its previous value. */
export function eventBytesOf({ written, previous }: KeyEvent): number {
  return (
    (written === undefined ? 0 : answerBytesOf(written)) +
    (previous === undefined ? 0 : answerBytesOf(previous))
  );
}
