import type { ClusterState, Move } from './cluster.js';
import { mayDiverge } from './forgetting.js';
import { removals, type LocalKind } from './hostInput.js';
import { affords, type Budget, type Place, type Prices } from './model.js';
import { GONE, type Packet } from './packets.js';
import type { HostState } from './space.js';

/** An edge of the search: a move and, at a coarse granularity, the moves that follow it immediately. */
export interface SearchEdge {
  readonly move: Move;
  readonly cost: Budget;
  /** At a coarse granularity, what happens to the response to a delivered request. */
  readonly answer: 'arrives' | 'lost' | 'delayed';
}

/** A dialogue ends after this many exchanges, so that an endless one is left to the liveness check to find. */
const EXCHANGES_MAX = 12;

/** All that can happen next within the bounds, in the order of the places. */
export function choicesIn(cluster: ClusterState, budget: Budget, termMax: number): SearchEdge[] {
  const choices: SearchEdge[] = [];
  const offer = (move: Move, cost: Budget, answer: SearchEdge['answer'] = 'arrives'): void => {
    if (cost === 0 || affords(budget, cost)) choices.push({ move, cost, answer });
  };
  const { hosts, packets } = cluster;
  const { model, prices: price, echoes } = cluster.space;
  const { servers, twin, grain, reduction } = model;
  const mayStartDuplicate = twin && hosts.every((host, place) => place < servers || host === undefined);
  for (let place = 0; place < hosts.length; place += 1) {
    const host = hosts[place];
    if (host === undefined) {
      if (mayStartDuplicate) offer({ kind: 'start', place }, 0);
      continue;
    }
    for (let at = 0; at < packets.length; at += 1) {
      const packet = packets[at];
      if (packet === undefined || packets.indexOf(packet) < at) continue;
      const { stage, caller, slot } = packet;
      if (stage === 'request' ? packet.peer === place % servers : stage !== 'held' && caller === place) {
        offer({ kind: 'deliver', place, packet }, 0);
        if (stage !== 'failure') offer({ kind: 'duplicate', place, packet }, price.duplicates);
        if (grain !== 'message' && stage === 'request') {
          offer({ kind: 'deliver', place, packet }, price.duplicates, 'delayed');
          if (slot > 0) offer({ kind: 'deliver', place, packet }, price.losses, 'lost');
        }
      }
      if (loserOf(packet) !== place || stage === 'failure') continue;
      // A packet that is not awaited may stay in flight forever, which is equivalent to losing it.
      if (stage !== 'held' && (slot > 0 || !reduction)) offer({ kind: 'lose', place, packet }, price.losses);
      if (slot > 0) offer({ kind: 'giveUp', place, packet }, price.duplicates);
    }
    for (const echo of echoes) if (echo.place === place) offer(echo, price.echoes);
    if (host.role !== 'down')
      offerLocal(host, termMax, price, (move, cost) => {
        const isLimited = move.kind === 'wipe' && model.forgetful && !mayDiverge(model);
        if (!isLimited || isHarmlessToWipe(cluster, place)) offer(move, cost);
      });
    if (host.role === 'leader' && model.directories)
      for (const kind of commandsFor(host, servers)) offer({ kind, place }, price.changes);
  }
  return choices;
}

function offerLocal(
  host: HostState,
  termMax: number,
  price: Prices,
  offer: (move: Move, cost: Budget) => void,
): void {
  const { place, role } = host;
  if (host.isWriting) offer({ kind: 'write', place }, 0);
  if (host.isStaging) offer({ kind: 'stage', place }, 0);
  if (role === 'leader') {
    offer({ kind: 'propose', place }, price.entries);
    offer({ kind: 'read', place }, price.reads);
    offer({ kind: 'stuck', place }, price.stalls);
    offer({ kind: 'silence', place }, price.stalls);
    if (!host.isTransferring) offer({ kind: 'handover', place }, price.handovers);
    if (host.holdsBackEntries) offer({ kind: 'pause', place }, 0);
  } else if (host.term < termMax) offer({ kind: 'timeout', place }, price.timeouts);
  if (host.isTransferring) offer({ kind: 'overdue', place }, 0);
  if (role !== 'follower') offer({ kind: 'heartbeat', place }, price.heartbeats);
  if (host.canSnapshot) offer({ kind: 'snapshot', place }, price.snapshots);
  offer({ kind: 'crash', place }, price.crashes);
  offer({ kind: 'kill', place }, price.kills);
  offer({ kind: 'wipe', place }, price.wipes);
  if (host.hasBackup) offer({ kind: 'rollback', place }, price.rollbacks);
  if (!host.isDiskless) offer({ kind: 'diskless', place }, price.diskless);
}

/**
 * Whether another server keeps the committed entries and the term, and the restart would outlast no election and no former leader. No
 * time passes in a search, so this stands for the vote delay, and for the timeouts of requests.
 */
function isHarmlessToWipe({ hosts, packets, history }: ClusterState, place: Place): boolean {
  const running = hosts.filter((host) => host !== undefined);
  const last = history.safety.committedEntries.at(-1);
  const isKept = running.some(({ place: at, disk: { submitted } }) => {
    const holds = ({ index, term }: { index: number; term: number }): boolean =>
      submitted.base.index >= index || submitted.entries[index - submitted.base.index - 1]?.term === term;
    return at !== place && (last === undefined || holds(last));
  });
  const term = Math.max(...running.map((host) => host.term));
  const isSettled = running.every(
    ({ role, term: its }) => role !== 'candidate' && (role !== 'leader' || its === term),
  );
  const isTimely = packets.every(
    ({ message }) =>
      message === undefined || (message.term >= term && !message.type.startsWith('requestVote')),
  );
  const isTermKept = running.some((host) => host.place !== place && host.term === term);
  return isKept && isTermKept && isSettled && isTimely;
}

/** The membership commands that this leader would not refuse at once. */
function commandsFor({ place, members, isConfigured }: HostState, servers: number): LocalKind[] {
  return [
    ...(isConfigured ? [] : (['upgrade'] as const)),
    ...(members.length < servers ? (['add'] as const) : []),
    ...removals.filter((_, id) => id !== place % servers && members.includes(id)),
  ];
}

/** The place that the loss of a packet belongs to. */
function loserOf({ caller, peer }: Packet): Place {
  return caller === GONE ? peer : caller;
}

export function lossOf(packet: Packet): Move {
  return { kind: 'lose', place: loserOf(packet), packet };
}

/** @throws RuleBroken */
export function take(cluster: ClusterState, { move, answer }: SearchEdge): void {
  const { grain } = cluster.space.model;
  if (grain === 'message') {
    cluster.make(move);
    return;
  }
  if ((move.kind !== 'deliver' && move.kind !== 'duplicate') || move.packet.stage !== 'request')
    cluster.make(move);
  else {
    exchange(cluster, move, answer);
    if (grain === 'dialogue' && answer === 'arrives' && move.packet.message?.type !== 'requestVote')
      continueDialogue(cluster, move.packet, move.place);
  }
  if (move.kind === 'timeout') askForPreVotes(cluster, move.place);
  loseSuperseded(cluster);
}

function exchange(
  cluster: ClusterState,
  move: Move & { packet: Packet },
  answer: SearchEdge['answer'] = 'arrives',
): void {
  const { caller, peer } = move.packet;
  const isOutcome = (packet: Packet): boolean =>
    packet.caller === caller &&
    packet.peer === peer &&
    (packet.stage === 'answer' || packet.stage === 'failure');
  cluster.make(move);
  const packet = cluster.packets.at(-1);
  if (packet === undefined || !isOutcome(packet) || answer === 'delayed') return;
  if (answer === 'lost' && packet.stage === 'answer') cluster.make(lossOf(packet));
  else cluster.make({ kind: 'deliver', place: caller, packet });
}

function continueDialogue(cluster: ClusterState, { caller, peer }: Packet, place: Place): void {
  for (let count = 1; count < EXCHANGES_MAX; count += 1) {
    const packet = cluster.packets.find(
      (each) => each.stage === 'request' && each.caller === caller && each.peer === peer && each.slot === 1,
    );
    if (packet === undefined) return;
    exchange(cluster, { kind: 'deliver', place, packet });
  }
}

/** A pre-vote is not binding, so the servers that grant it are asked at once, and the others only when that is not enough. */
function askForPreVotes(cluster: ClusterState, caller: Place): void {
  const { space, hosts } = cluster;
  const waiting = (): Packet[] =>
    cluster.packets.filter((each) => each.caller === caller && each.message?.type === 'preVote');
  for (const mustGrant of [true, false]) {
    for (const packet of waiting()) {
      const voters = hosts
        .flatMap((host) => host ?? [])
        .filter(
          (host) =>
            host.place % space.model.servers === packet.peer &&
            (!mustGrant || space.grantsPreVote(host, packet)),
        );
      // Of two processes of one server, the caller may count only one.
      voters.forEach(({ place }, position) => {
        const kind = position < voters.length - 1 ? 'duplicate' : 'deliver';
        if (cluster.hostAt(caller).role === 'preCandidate' && cluster.packets.includes(packet))
          exchange(cluster, { kind, place, packet });
      });
    }
  }
  for (const packet of waiting()) cluster.make(lossOf(packet));
}

function loseSuperseded(cluster: ClusterState): void {
  const { packets } = cluster;
  for (let at = packets.length - 2; at >= 0; at -= 1) {
    const packet = packets[at];
    if (packet?.stage !== 'request' || packet.slot > 0) continue;
    const { caller, peer } = packet;
    if (
      packets.findLastIndex(
        (each) => each.stage === 'request' && each.caller === caller && each.peer === peer,
      ) > at
    )
      cluster.make(lossOf(packet));
  }
}
