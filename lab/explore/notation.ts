// The notation of moves on the command line, one word per move: `timeout:0`, `deliver:0-1:requestVote`. `2b` is the
// second process of server 2.
import { choicesIn, lossOf } from './actions.js';
import { isArrival, type ClusterState, type Move } from './cluster.js';
import { FOREIGN_PEER_LIST, FULL_BUDGET, type Place } from './model.js';
import { numbersIn } from './objects.js';
import type { Packet } from './packets.js';

export function placeName(place: Place, servers: number): string {
  return place < servers ? String(place) : `${place - servers}b`;
}

/** The place from which a packet comes, and the one to which it goes; a request goes to a server until it arrives. */
export function endsOf({ stage, caller, peer, message }: Packet, servers: number): [from: Place, to: Place] {
  // The id of a directory tells the second process of a server from the first: see `Host.generation`.
  const [, generation = 0] = numbersIn(message?.sender?.directory ?? '');
  const isSecond = generation % 2 === 1 || message?.sender?.roster === FOREIGN_PEER_LIST;
  const from = message === undefined ? peer : message.from + (isSecond ? servers : 0);
  return [from, stage === 'request' ? peer : caller];
}

/** The names of the two ends of a move with a packet. */
export function endNames(move: Move & { packet: Packet }, servers: number): [from: string, to: string] {
  const [from, to] = endsOf(move.packet, servers);
  return [placeName(from, servers), placeName(isArrival(move) ? move.place : to, servers)];
}

/** Of several packets that have the same words, the second one sent gets `:2`, and so on. */
export function wordOf({ packets, space }: ClusterState, move: Move): string {
  const { servers } = space.model;
  if (move.packet === undefined) return `${move.kind}:${placeName(move.place, servers)}`;
  const { packet } = move;
  const typeOf = ({ message, stage }: Packet): string => message?.type ?? stage;
  const wordsOf = (each: Packet): string => `${endsOf(each, servers).join()} ${typeOf(each)}`;
  const among = move.kind === 'echo' ? space.echoes.map((echo) => echo.packet) : packets;
  const position = among.filter((each) => wordsOf(each) === wordsOf(packet)).indexOf(packet);
  return `${move.kind}:${endNames(move, servers).join('-')}:${typeOf(packet)}${position > 0 ? `:${position + 1}` : ''}`;
}

/** All moves that are possible without any bound, by their words. */
export function movesIn(cluster: ClusterState): Map<string, Move> {
  const preludes = cluster.hosts.map((host, place): Move => ({
    kind: host === undefined ? 'start' : 'backup',
    place,
  }));
  const losses = cluster.packets.filter(({ stage }) => stage !== 'held').map(lossOf);
  const moves = [
    ...choicesIn(cluster, FULL_BUDGET, Infinity).map(({ move }) => move),
    ...losses,
    ...preludes,
  ];
  return new Map(moves.map((move) => [wordOf(cluster, move), move]));
}
