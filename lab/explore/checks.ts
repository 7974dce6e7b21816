import { majorityOf } from '../../src/raft/config.js';
import type { ConfigurationRecord } from '../../src/raft/membership/configuration.js';
import type { Entry } from '../../src/raft/types.js';
import type { StoredState } from '../../src/driver/storage.js';
import { Safety, SafetyViolation, type WatchedServer } from '../sim/safety.js';
import type { Fingerprints } from './digest.js';
import { checkCommit, watch } from './fields.js';
import { mayDiverge } from './forgetting.js';
import { mayBootstrapTwice, type ClusterModel, type Place } from './model.js';
import { Numbering } from './numbering.js';
import { copyOf, digestOf, numbersIn } from './objects.js';
import type { DiskContents, HostEvent } from './hostInput.js';

/** The checker of the cluster with this id. */
interface Fork {
  readonly cluster: string;
  readonly safety: Safety;
}

/** The simulator's safety checker with everything that it remembers of a run. This history is part of a state. */
export interface SafetyHistory {
  readonly id: number;
  readonly fingerprints: Fingerprints;
  /** The number of committed entries, in all clusters. */
  readonly committed: number;
  readonly safety: Safety;
  /** If the model may bootstrap two clusters, each cluster id has its own history, and `safety` checks the rest. */
  readonly forks: readonly Fork[];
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

  private readonly servers: number;

  constructor(
    private readonly model: ClusterModel,
    renamings: readonly (readonly number[])[],
  ) {
    this.servers = model.servers;
    this.histories = new Numbering(renamings);
    this.beginning = this.historyOf(this.newSafety(), []);
  }

  diskOf(place: Place, { durable, submitted, lost }: DiskContents): DiskView {
    const log = ({ base, entries, snapshot }: StoredState): string =>
      `${base.index} ${snapshot?.configuration?.command ?? ''} ${entries.map(({ term, command }) => `${term}${command}`).join()}`;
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
    if (mayDiverge(this.model)) return history;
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
    const cluster = mayBootstrapTwice(this.model) ? clusterOf(disk.submitted) : undefined;
    const fork = history.forks.find((each) => each.cluster === cluster);
    const safety = copyOf(cluster === undefined ? history.safety : (fork?.safety ?? this.newSafety()));
    const committed = [...safety.committedEntries];
    const present = disks.with(place, disk);
    const watched = present.map((each, at) => this.watched(at, each, committed));
    // An acknowledgement may be counted after its disk was lost.
    for (const [at, each] of present.entries())
      for (const durable of each?.lost ?? [])
        watched.push(this.watched(at, { durable, submitted: durable }, committed));
    watch(safety, watched);
    switch (observed.kind) {
      case 'started':
        return this.afterStart(history, place, observed.isDiskLost);
      case 'submitted':
        safety.batchSubmitted(place, observed.batch);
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
        safety.appliedEntry(place, observed.entry, observed.term);
        break;
      case 'installed':
        safety.installedSnapshot(place, observed.index);
        break;
    }
    watch(safety, []);
    if (this.model.legacy && safety.configurations.length === 0)
      for (const entry of safety.committedEntries.slice(committed.length)) this.checkVoters(entry, watched);
    if (cluster === undefined) return this.historyOf(safety, history.forks);
    const forks = history.forks.map((each) => (each === fork ? { cluster, safety } : each));
    return this.historyOf(history.safety, fork === undefined ? [...forks, { cluster, safety }] : forks);
  }

  private afterStart({ safety, forks }: SafetyHistory, place: Place, isDiskLost: boolean): SafetyHistory {
    const restarted = (before: Safety): Safety => {
      const after = copyOf(before);
      after.startedAnew(place);
      // Forget the votes of the lost disk, by moving in the empty record of a place that does not exist.
      if (isDiskLost) after.moved(NOWHERE, place);
      return after;
    };
    return this.historyOf(
      restarted(safety),
      forks.map((fork) => ({ ...fork, safety: restarted(fork.safety) })),
    );
  }

  private newSafety(): Safety {
    return new Safety([], this.servers - this.model.spare);
  }

  /**
   * Without a configuration, a commit must not depend on a disk that was added later, because the others
   * could still elect a leader with the previous disk. This check finds such a bug one
   * election earlier than Leader Completeness would.
   */
  private checkVoters({ index, term }: Entry, watched: readonly WatchedServer[]): void {
    const voters = watched.filter(({ directory, durableLog }) => {
      const [, generation = 0] = numbersIn(directory ?? '');
      return generation === 0 && durableLog[index - 1]?.term === term;
    });
    if (new Set(voters.map(({ id }) => id)).size >= majorityOf(this.servers - this.model.spare)) return;
    throw new SafetyViolation(
      'committed entries are on a majority of voters',
      `entry ${index} of term ${term} depends on a directory that has not been promoted to voter`,
    );
  }

  private historyOf(safety: Safety, forks: readonly Fork[]): SafetyHistory {
    const committed = [{ safety }, ...forks].reduce(
      (sum, each) => sum + each.safety.committedEntries.length,
      0,
    );
    return this.histories.of(digestOf({ safety, forks }, this.servers), (id, fingerprints) => ({
      id,
      fingerprints,
      committed,
      safety,
      forks,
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

/** The id in the configurations of this log; undefined if it holds none. */
function clusterOf({ entries, snapshot }: StoredState): string | undefined {
  const entry = snapshot?.configuration ?? entries.find(({ kind }) => kind === 'configuration');
  return entry && (JSON.parse(entry.command) as ConfigurationRecord).cluster;
}

/** The committed entries of the cluster that this disk's log belongs to. */
export function committedFor(
  { safety, forks }: SafetyHistory,
  { submitted }: Pick<DiskContents, 'submitted'>,
): readonly Entry[] {
  return (forks.find(({ cluster }) => cluster === clusterOf(submitted))?.safety ?? safety).committedEntries;
}

/** With the entries that a snapshot stands for; another check has shown them to be the committed ones. */
export function wholeLog({ base, entries }: StoredState, committed: readonly Entry[]): Entry[] {
  return [...committed.slice(0, base.index), ...entries];
}
