import { majorityOf } from '../../src/raft/config.js';
import type { Entry } from '../../src/raft/types.js';
import type { StoredState } from '../../src/node/storage.js';
import { Safety, SafetyViolation, type WatchedServer } from '../sim/safety.js';
import type { Fingerprints } from './digest.js';
import { checkCommit, watch } from './fields.js';
import type { Place } from './model.js';
import { Numbering } from './numbering.js';
import { copyOf, digestOf, numbersIn, tokenOf } from './objects.js';
import type { DiskContents, HostEvent } from './hostInput.js';

/** The simulator's safety checker with everything that it remembers of a run. This history is part of a state. */
export interface SafetyHistory {
  readonly id: number;
  readonly fingerprints: Fingerprints;
  readonly committed: number;
  readonly safety: Safety;
  /** The history after an event, by the event's id. Null if the event commits, because that depends on all disks. */
  readonly next: Map<number | string, SafetyHistory | null>;
}

/** The disk of the host at a place, as far as the checks read it. */
export interface DiskView extends DiskContents {
  readonly id: number;
  readonly place: Place;
}

export interface CheckedEvent {
  readonly id: number;
  readonly observed: HostEvent;
  readonly disk: DiskView;
}

const NOWHERE: Place = -1;

/** Runs the simulator's safety checks, once for each combination of history and event. */
export class Checks {
  readonly histories: Numbering<SafetyHistory>;
  readonly beginning: SafetyHistory;
  private readonly disks = new Map<string, DiskView>();
  private readonly events = new Map<string, CheckedEvent>();

  constructor(
    private readonly servers: number,
    renamings: readonly (readonly number[])[],
  ) {
    this.histories = new Numbering(renamings);
    this.beginning = this.historyOf(
      new Safety(Array.from({ length: servers }, (_, place) => this.watched(place, undefined, []))),
    );
  }

  diskOf(place: Place, { durable, submitted, lost }: DiskContents): DiskView {
    const log = ({ base, entries }: StoredState): string =>
      `${base.index} ${entries.map(({ term, command }) => `${term}${command}`).join()}`;
    const { term, votedFor } = durable.hardState;
    const stored = [durable, ...lost].flatMap((each) => [each.identity?.directory, log(each)]);
    const key = [place, term, votedFor, log(submitted), ...stored].join('/');
    const disk = this.disks.get(key) ?? { id: this.disks.size, place, durable, submitted, lost };
    this.disks.set(key, disk);
    return disk;
  }

  eventOf(disk: DiskView, observed: HostEvent): CheckedEvent {
    const key = `${disk.id} ${JSON.stringify(observed)}`;
    const event = this.events.get(key) ?? { id: this.events.size, observed, disk };
    this.events.set(key, event);
    return event;
  }

  /** @throws SafetyViolation */
  after(
    history: SafetyHistory,
    event: CheckedEvent,
    hosts: readonly ({ readonly disk: DiskView } | undefined)[],
  ): SafetyHistory {
    const known = history.next.get(event.id);
    if (known) return known;
    const key = `${event.id} ${hosts.map((host) => host?.disk.id).join()}`;
    const next =
      history.next.get(key) ??
      this.check(
        history,
        event,
        hosts.map((host) => host?.disk),
      );
    const commits = next.committed > history.committed;
    history.next.set(event.id, commits ? null : next);
    if (commits) history.next.set(key, next);
    return next;
  }

  private check(
    history: SafetyHistory,
    { observed, disk }: CheckedEvent,
    disks: readonly (DiskView | undefined)[],
  ): SafetyHistory {
    const { place } = disk;
    const { committedEntries: committed } = history.safety;
    const present = disks.with(place, disk);
    const watched = present.map((each, at) => this.watched(at, each, committed));
    // An acknowledgement may be counted after its disk was lost.
    for (const [at, each] of present.entries())
      for (const durable of each?.lost ?? [])
        watched.push(this.watched(at, { durable, submitted: durable }, committed));
    const safety = copyOf(history.safety);
    watch(safety, watched);
    switch (observed.kind) {
      case 'started':
        safety.startedAnew(place);
        // Forget the votes of the lost disk, by moving in the empty record of a place that does not exist.
        if (observed.isDiskLost) safety.moved(NOWHERE, place);
        break;
      case 'submitted':
        safety.batchSubmitted(place, { ...observed.batch, appended: observed.batch.appended.map(inOrder) });
        break;
      case 'sent':
        safety.sent(observed.message, place);
        break;
      case 'elected':
        safety.becameLeader(place, observed.term);
        break;
      case 'committed':
        checkCommit(
          safety,
          this.watched(place, disk, safety.committedEntries),
          observed.index,
          observed.term,
        );
        break;
      case 'applied':
        safety.appliedEntry(place, inOrder(observed.entry), observed.term);
        break;
      case 'installed':
        safety.installedSnapshot(place, observed.index);
        break;
    }
    watch(safety, []);
    for (const entry of safety.committedEntries.slice(committed.length))
      this.checkVoters(entry, watched, committed);
    return this.historyOf(safety);
  }

  /**
   * A commit must not depend on a disk that was added after bootstrap and has not been promoted yet, because the others
   * could still elect a leader with the previous disk. This check finds such a bug one election earlier than Leader
   * Completeness would.
   */
  private checkVoters(
    { index, term }: Entry,
    watched: readonly WatchedServer[],
    before: readonly Entry[],
  ): void {
    const isNamed = (prefix: string): boolean => before.some(({ command }) => command.includes(`${prefix}.`));
    const voters = watched.filter(({ id, directory, durableLog }) => {
      const [, generation = 0] = numbersIn(directory ?? '');
      const isNewcomer = generation > 0 && isNamed(tokenOf(id)) && !isNamed(tokenOf(id, generation));
      return !isNewcomer && durableLog[index - 1]?.term === term;
    });
    if (new Set(voters.map(({ id }) => id)).size >= majorityOf(this.servers)) return;
    throw new SafetyViolation(
      'committed entries are on a majority of voters',
      `entry ${index} of term ${term} depends on a directory that has not been promoted to voter`,
    );
  }

  private historyOf(safety: Safety): SafetyHistory {
    const committed = safety.committedEntries.length;
    return this.histories.of(digestOf(safety, this.servers), (id, fingerprints) => ({
      id,
      fingerprints,
      committed,
      safety,
      next: new Map(),
    }));
  }

  private watched(
    place: Place,
    disk: Omit<DiskContents, 'lost'> | undefined,
    committed: readonly Entry[],
  ): WatchedServer {
    return {
      id: place % this.servers,
      directory: disk?.durable.identity?.directory ?? null,
      log: disk === undefined ? [] : wholeLog(disk.submitted, committed),
      durableLog: disk === undefined ? [] : wholeLog(disk.durable, committed),
      durableTerm: disk?.durable.hardState.term ?? 0,
      durableVote: disk?.durable.hardState.votedFor ?? null,
      isDown: false,
      isLost: false,
    };
  }
}

/** With the entries that a snapshot stands for; another check has shown them to be the committed ones. */
export function wholeLog({ base, entries }: StoredState, committed: readonly Entry[]): Entry[] {
  return [...committed.slice(0, base.index), ...entries.map(inOrder)];
}

/** A bootstrap entry lists directories in any order, and a digest treats all orders as equal. So must the checks. */
function inOrder(entry: Entry): Entry {
  return entry.kind === 'cluster' ? { ...entry, command: entry.command.split(' ').sort().join(' ') } : entry;
}
