import { SafetyViolation } from '../sim/safety.js';
import { isConfiguration, votersIn } from '../sim/voters.js';
import { lossOf } from './actions.js';
import { isBusy, type ClusterState } from './cluster.js';
import { mayDiverge } from './forgetting.js';
import type { Place } from './model.js';
import { GONE } from './packets.js';
import { RuleBroken, type HostState } from './space.js';
import { needsRecovery } from './stalls.js';

export const LIVENESS = 'liveness';

/** Far more moves than a cluster within any bounds needs to become idle. */
const MOVES_MAX = 2_000;
/** Each server may have to learn the term, and then fail or win. */
const ROUNDS_PER_SERVER = 8;
/** More heartbeats than a leader with a majority needs to supersede another history. */
const SILENCE_ROUNDS = 6;

/** One process of each server: the second one, unless it has stopped or belongs to another cluster. */
function activeIn({ hosts, space }: ClusterState): HostState[] {
  const { servers, stranger } = space.model;
  const isUp = (host: HostState | undefined): host is HostState =>
    host !== undefined && host.role !== 'down' && !(stranger && host.place >= servers);
  return hosts.filter(isUp).filter(({ place }) => !isUp(hosts[place + servers]));
}

/**
 * Completes all writes and delivers all packets, oldest first, until nothing is left.
 *
 * @param among the processes that take part, one of a server at most; packets from and to others are lost
 * @param isDone ends it earlier
 * @throws RuleBroken also when that has no end
 */
export function settle(cluster: ClusterState, among: readonly Place[], isDone = (): boolean => false): void {
  const { servers } = cluster.space.model;
  for (let moves = 0; moves < MOVES_MAX; moves += 1) {
    if (isDone()) return;
    const busy = among.find((place) => isBusy(cluster.hosts[place]));
    if (busy !== undefined) {
      cluster.make({ kind: cluster.hostAt(busy).isWriting ? 'write' : 'stage', place: busy });
      continue;
    }
    const packet = cluster.packets.find(({ stage, slot }) => stage !== 'held' || slot > 0);
    if (packet === undefined) return;
    const { stage, caller, peer } = packet;
    const place = stage === 'request' ? among.find((each) => each % servers === peer) : caller;
    if (stage === 'held') cluster.make({ kind: 'giveUp', place: caller, packet });
    else if (place !== undefined && (stage === 'failure' || caller === GONE || among.includes(caller)))
      cluster.make({ kind: 'deliver', place, packet });
    else cluster.make(lossOf(packet));
  }
  throw stuck(`the servers still send messages after ${MOVES_MAX} moves, although no timer has fired`);
}

/**
 * The liveness check. From now on there are no faults and no bounds: every server runs on its directory, every message
 * is delivered, leaders send heartbeats, and without a leader the servers time out in turn. That must lead to a leader
 * whose new entry is acknowledged and applied by all members, which are all voters, and whose reads are answered. A
 * server whose directory is retired starts again on an empty one.
 *
 * @throws RuleBroken
 */
export function heal(cluster: ClusterState): void {
  let proposed = { term: 0, index: 0 };
  let turn = 0;
  const { servers } = cluster.space.model;
  for (const { place, isDiskless } of activeIn(cluster))
    if (isDiskless) cluster.make({ kind: 'kill', place });
  for (let round = 0; round < ROUNDS_PER_SERVER * servers; round += 1) {
    settle(
      cluster,
      activeIn(cluster).map(({ place }) => place),
    );
    restartRetired(cluster);
    const active = activeIn(cluster);
    const leaders = active.filter(({ role }) => role === 'leader').sort((a, b) => b.term - a.term);
    const [leader] = leaders;
    const transferring = active.find(({ isTransferring }) => isTransferring);
    if (transferring !== undefined) {
      cluster.make({ kind: 'overdue', place: transferring.place });
      if (cluster.hostAt(transferring.place).isTransferring)
        throw stuck('a leadership transfer continues after its timeout');
    } else if (leader === undefined) {
      const { place = 0 } = active[turn % active.length] ?? {};
      cluster.make({ kind: 'timeout', place });
      turn += 1;
    } else if (leader.term !== proposed.term) {
      cluster.make({ kind: 'propose', place: leader.place });
      proposed = { term: leader.term, index: leader.lastIndex + 1 };
    } else {
      const isDone = leader.acknowledged >= proposed.index && leader.waitingReads === 0;
      const members = active.filter(({ place }) => leader.members.includes(place % servers));
      if (
        isDone &&
        haveOneHistory(members) &&
        members.every((host) => host.applied >= proposed.index && isVoterFor(leader, host))
      )
        return;
      // A leader whose history the others refuse notices in time that it has lost its majority.
      if (mayDiverge(cluster.space.model) && round % SILENCE_ROUNDS === SILENCE_ROUNDS - 1)
        for (const { place } of leaders) cluster.make({ kind: 'silence', place });
      for (const { place } of leaders) cluster.make({ kind: 'heartbeat', place });
    }
  }
  if (needsRecovery(cluster, activeIn(cluster))) return;
  throw stuck(
    proposed.term === 0
      ? 'no leader is elected after all faults have ended'
      : 'after all faults have ended, a new entry does not reach every server, or a member is not promoted',
  );
}

/** A server that holds another history may have applied as many entries as the leader. */
function haveOneHistory(hosts: readonly HostState[]): boolean {
  const entries = hosts.flatMap(({ disk }) => disk.submitted.entries);
  const distinct = new Set(entries.map(({ index, term, command }) => `${index} ${term} ${command}`));
  return distinct.size === new Set(entries.map(({ index }) => index)).size;
}

function restartRetired(cluster: ClusterState): void {
  const { servers } = cluster.space.model;
  const active = activeIn(cluster);
  for (let place = 0; place < servers; place += 1)
    if (!active.some((host) => host.place % servers === place)) cluster.make({ kind: 'wipe', place });
}

/** Always true without a configuration. */
function isVoterFor({ disk: { submitted } }: HostState, { disk }: HostState): boolean {
  const configuration = submitted.entries.findLast(isConfiguration) ?? submitted.snapshot?.configuration;
  const { directory = '' } = disk.durable.identity ?? {};
  return configuration === undefined || [...votersIn(configuration).slots.values()].includes(directory);
}

function stuck(detail: string): RuleBroken {
  return new RuleBroken(new SafetyViolation(LIVENESS, detail));
}
