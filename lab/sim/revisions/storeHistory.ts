import type { NamedRecord, NameSpace } from '../../../src/protocol/records.js';
import type { Entry } from '../../../src/raft/types.js';
import { decodeCommand } from '../../../src/server/stateMachine/entry/forms.js';
import type { Reference } from '../reference.js';
import { ReferenceHistory } from '../referenceHistory.js';
import { hashOf } from '../trace.js';

/** The store after one entry, according to the reference. */
export interface StoreState {
  readonly index: number;
  readonly term: number;
  readonly revision: number;
  /** When the first server applied the entry, in true time. */
  readonly atMs: number;
  /** A hash of the log up to the entry, which tells histories apart. */
  readonly logHash: number;
  readonly records: Readonly<Record<NameSpace, ReadonlyMap<string, NamedRecord>>>;
  readonly expiries: Reference['expiries'];
  readonly leases: Reference['leases'];
  /** What each history keeps. */
  readonly past: Readonly<Record<NameSpace, Pick<ReferenceHistory, 'budget' | 'compacted' | 'horizon'>>>;
  readonly horizons: Reference['horizons'];
  /** The number of timelines that were begun so far, and how many of them a recovery has dropped. */
  readonly timelines: { readonly begun: number; readonly dropped: number };
}

const EMPTY: StoreState = {
  ...{ index: 0, term: 0, revision: 0, atMs: 0, logHash: 0 },
  records: { files: new Map(), keys: new Map() },
  expiries: new Map(),
  leases: new Map(),
  past: { files: new ReferenceHistory(), keys: new ReferenceHistory() },
  horizons: { files: 0, keys: 0 },
  timelines: { begun: 0, dropped: 0 },
};

/** Keeps every state of the reference whole, so that an answer can be compared with the state at its revision. */
export class StoreHistory {
  private readonly byIndex = [EMPTY];
  private readonly byRevision = new Map<number, StoreState>();

  /** The state after the last entry that any server has applied. */
  get latest(): StoreState {
    return this.byIndex.at(-1) ?? EMPTY;
  }

  atIndex(index: number): StoreState | undefined {
    return this.byIndex[index];
  }

  atRevision(revision: number): StoreState | undefined {
    return this.byRevision.get(revision);
  }

  /** The later states, oldest first. */
  after({ index }: StoreState): StoreState[] {
    return this.byIndex.slice(index + 1);
  }

  /** The reference has applied the next entry. */
  add({ index, term, command }: Entry, isApplied: boolean, reference: Reference, atMs: number): void {
    const { latest } = this;
    const state: StoreState = {
      ...latest,
      ...{
        index,
        term,
        revision: reference.revision,
        atMs,
        logHash: hashOf([latest.logHash, term, command]),
      },
      leases: new Map(reference.leases),
      past: { files: keptBy(reference.past.files), keys: keptBy(reference.past.keys) },
      ...(isApplied ? { ...contentsOf(reference), timelines: timelinesAfter(latest, command) } : {}),
    };
    this.byIndex.push(state);
    this.byRevision.set(state.revision, state);
  }
}

function contentsOf(reference: Reference): Pick<StoreState, 'records' | 'expiries' | 'horizons'> {
  const { expiries, horizons } = reference;
  const records = { files: new Map<string, NamedRecord>(), keys: new Map<string, NamedRecord>() };
  for (const of of ['files', 'keys'] as const)
    for (const name of reference[of].keys()) {
      const record = reference.recordOf(of, name);
      if (record !== undefined) records[of].set(name, record);
    }
  return { records, expiries: new Map(expiries), horizons: { ...horizons } };
}

function keptBy({ budget, compacted, horizon }: ReferenceHistory): StoreState['past'][NameSpace] {
  return { budget, compacted, horizon };
}

function timelinesAfter({ timelines }: StoreState, text: string): StoreState['timelines'] {
  const command = decodeCommand(text);
  if (command?.type !== 'beginTimeline') return timelines;
  const { begun, dropped } = timelines;
  return { begun: begun + 1, dropped: command.atLeast === undefined ? dropped : begun };
}
