import { ClusterState, type Move, type MoveObserver } from './cluster.js';
import { settle } from './healing.js';
import type { Place, StartName } from './model.js';
import type { Packet } from './packets.js';
import type { StateSpace } from './space.js';

/** Makes the moves that lead to an initial state. */
class Prelude {
  readonly all: readonly Place[];
  readonly last: Place;
  /** All servers but the last one. */
  readonly most: readonly Place[];
  /** The same, and the second process of the last one. */
  readonly withDuplicate: readonly Place[];

  constructor(readonly cluster: ClusterState) {
    this.all = Array.from({ length: cluster.space.model.servers }, (_, place) => place);
    this.last = this.all.length - 1;
    this.most = this.all.slice(0, -1);
    this.withDuplicate = [...this.most, this.last + this.all.length];
  }

  /** Makes the move, and then delivers messages and completes writes among these processes, until idle or `isDone`. */
  play(
    kind: Exclude<Move, { packet: object }>['kind'],
    place: Place,
    among = this.all,
    isDone?: () => boolean,
  ): this {
    this.cluster.make({ kind, place });
    settle(this.cluster, among, isDone);
    return this;
  }

  heartbeats(count: number, among = this.all): this {
    for (let done = 0; done < count; done += 1) this.play('heartbeat', 0, among);
    return this;
  }

  /** The server wins an election among all but the servers before it. Its first entry reaches its own disk alone. */
  winAlone(place: Place): this {
    const { cluster } = this;
    this.play('timeout', place, this.all.slice(place), () => cluster.hostAt(place).role === 'leader');
    settle(cluster, [place]);
    return this;
  }

  leader(): this {
    // The heartbeat tells the followers of all directories and acknowledgements.
    return this.play('timeout', 0).heartbeats(1);
  }

  /** The leader has met the second process, and sends it the log at its next heartbeat. */
  duplicate(): this {
    return this.leader()
      .play('start', this.last + this.all.length, this.withDuplicate)
      .heartbeats(1, this.withDuplicate);
  }

  replaced(): this {
    return this.duplicate().heartbeats(2, this.withDuplicate);
  }
}

/** The initial states of a search. They are needed because many interesting traces are longer than a search is deep. */
export const starts: Readonly<Record<StartName, { readonly text: string; play(prelude: Prelude): unknown }>> =
  {
    empty: { text: 'all servers are new', play: () => undefined },
    leader: {
      text: 'server 0 leads, and all have committed its first entry',
      play: (prelude) => prelude.leader(),
    },
    lagging: {
      text: 'server 0 leads, and the last server lacks a committed entry',
      play: (prelude) => prelude.leader().play('propose', 0, prelude.most),
    },
    compacted: {
      text: 'server 0 leads, and the last server lacks an entry that the leader has compacted into a snapshot',
      play: (prelude) => prelude.leader().play('propose', 0, prelude.most).play('snapshot', 0),
    },
    contested: {
      text: 'servers 0 and 1 lead terms 1 and 2, each with an entry that no other server has',
      play: (prelude) => prelude.leader().play('propose', 0, [0]).winAlone(1),
    },
    diverged: {
      text: 'server 0 still leads term 1 with two entries of its own; the others have committed one of term 2',
      play: (prelude) =>
        prelude
          .leader()
          .play('propose', 0, [0])
          .play('propose', 0, [0])
          .play('timeout', 1, prelude.all.slice(1)),
    },
    reelected: {
      text: 'server 0 has answered a write and a read in term 1, and leads term 2',
      play: (prelude) => prelude.leader().play('propose', 0).play('read', 0).play('stuck', 0).leader(),
    },
    joining: {
      text: 'server 0 leads, and has just vacated the voter slot of the last server for a duplicate process',
      play: (prelude) => {
        const { cluster, withDuplicate } = prelude.duplicate();
        const { lastIndex } = cluster.hostAt(0);
        prelude.play('heartbeat', 0, withDuplicate, () => cluster.hostAt(0).lastIndex > lastIndex);
      },
    },
    replaced: {
      text: 'server 0 leads, and a duplicate process of the last server was promoted; the original process does not know yet',
      play: (prelude) => prelude.replaced(),
    },
    rebuilt: {
      text: 'the last server was replaced; server 1 lost its disk, and was promoted again after leader 0 took a snapshot',
      play: (prelude) => {
        const { withDuplicate } = prelude;
        prelude
          .replaced()
          .play('snapshot', 0, withDuplicate)
          .play('wipe', 1, withDuplicate)
          .heartbeats(4, withDuplicate);
      },
    },
    restarted: {
      text: 'all were restarted after a backup; server 0 leads, and the last server lacks a committed entry',
      play: (prelude) => {
        prelude.leader().play('backup', 0).play('kill', 0).leader();
        for (const place of prelude.all.slice(1)) prelude.play('backup', place).play('kill', place);
        prelude.heartbeats(2).play('propose', 0, prelude.most);
      },
    },
    restored: {
      text: 'server 1 was rolled back to before a committed entry, which the last server also lacks, and has heard from leader 0',
      play: (prelude) => {
        const { cluster, most } = prelude;
        prelude.leader().play('backup', 1).play('propose', 0, most).play('rollback', 1);
        prelude.play('heartbeat', 0, most, () => cluster.packets.some(({ stage }) => stage === 'answer'));
      },
    },
  };

/**
 * The state in which the search of this space begins.
 *
 * @param observer follows the moves from the start `empty` on
 * @throws RuleBroken
 */
export function startOf(space: StateSpace, observer?: MoveObserver): ClusterState {
  const prelude = new Prelude(ClusterState.empty(space));
  const { cluster, all } = prelude;
  for (const place of all) prelude.play('start', place);
  const { start, echoes, rollbacks } = space.model;
  // Unless the initial state makes later copies, a rollback returns to before bootstrap.
  if (rollbacks > 0) for (const place of all) prelude.play('backup', place);
  cluster.observer = {
    moves(before, move) {
      observer?.moves?.(before, move);
      if (echoes > 0 && move.kind === 'deliver') noteEcho(space, move);
    },
  };
  starts[start].play(prelude);
  return cluster.copy();
}

/** The sender of a message that comes again no longer waits for its outcome. */
function noteEcho(
  { packets, echoes }: StateSpace,
  { place, packet: first }: Move & { packet: Packet },
): void {
  const { stage, caller, peer, content, message } = first;
  if (message === undefined) return;
  const packet = packets.of(stage, caller, 0, peer, content);
  if (!echoes.some((echo) => echo.packet === packet)) echoes.push({ kind: 'echo', place, packet });
}
