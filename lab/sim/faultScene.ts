import { majorityOf } from '../../src/raft/config.js';
import type { EntryId, NodeId } from '../../src/raft/types.js';
import type { DiskCopy } from './simDisk.js';
import type { SimNetwork } from './simNetwork.js';
import type { SimServer } from './simServer.js';

/** A server by its id, or whichever leads at that moment. */
export type Target = NodeId | 'leader';

/** A fault begins at `atMs` and ends after `forMs`. */
export interface FaultTimes {
  readonly atMs: number;
  readonly forMs: number;
}

/** The cluster as faults act on it. */
export interface FaultScene {
  readonly servers: readonly SimServer[];
  /** The servers, and after them the old processes of those that were started elsewhere. */
  readonly places: readonly SimServer[];
  readonly network: SimNetwork;
  /** A server that leads right now, if any. */
  currentLeader(): SimServer | undefined;
  /** The last entry that is committed so far; index 0 when there is none. */
  readonly lastCommitted: EntryId;
  /** Copies all disks at that moment, for this fault. */
  copyDisksAt(atMs: number, fault: FaultTimes): void;
  /** A disk that was copied for this fault. */
  copyFor(fault: FaultTimes, server: SimServer): DiskCopy | undefined;
  /** Puts a new server, on an empty disk, at the number of this one, whose process lives on at a place of its own. */
  replace(server: SimServer): SimServer;
  /** The opposite: the old process is started again at its number, and the new server is gone. */
  takeBack(old: SimServer, fresh: SimServer): void;
  /**
   * Leaves one process of each server whose new one the cluster has not admitted: the new one, or the old one where the
   * cluster could not do without. An old process that was replaced keeps running; one that has replaced the new one in its
   * turn gets its number back.
   */
  endTwins(mayLoseDisk: (server: SimServer) => boolean): void;
  /** Whether an admission, committed or not, has taken the vote from this server's directory. */
  isDisplaced(server: SimServer): boolean;
  /** Does something later; the returned function cancels it. */
  after(delayMs: number, run: () => void): () => void;
}

/** Undoes everything that any fault has done. */
export function healAll(scene: FaultScene): void {
  const { servers, network } = scene;
  network.heal();
  for (const server of servers) returnToDirectory(scene, server);
  scene.endTwins((server) => mayLoseDisk(scene, server));
  for (const server of servers) {
    server.disk.slownessMs = 0;
    server.resume();
    restartFailed(server);
    if (server.hasOldList || server.isOlder) server.kill();
    server.isOlder = false;
    server.start();
    server.process?.node.restore();
  }
}

/** No more disks are lost at a time than servers may be missing: otherwise nothing could save what was acknowledged. */
function mayLoseDisk(scene: FaultScene, server: SimServer): boolean {
  const { servers } = scene;
  const lost = servers.filter((each) => each !== server && !isEstablished(scene, each)).length;
  return lost + 1 <= servers.length - majorityOf(servers.length);
}

export function loseDisk(scene: FaultScene, fault: FaultTimes, server: SimServer): () => void {
  if (!mayLoseDisk(scene, server)) return () => undefined;
  const copy = scene.copyFor(fault, server);
  server.kill();
  server.replaceDisk(copy, scene.lastCommitted);
  return () => server.start();
}

/**
 * A server whose machine is out of reach starts elsewhere. Then the old process is back, and some servers find it in
 * place of the new one. At the end all find the new one again, while the old one keeps running beside it; or the old
 * one is started again and stays, and the new one is gone.
 */
export function startElsewhere(
  scene: FaultScene,
  {
    awayMs,
    misled,
    isOldKept,
  }: { readonly awayMs: number; readonly misled: readonly NodeId[]; readonly isOldKept: boolean },
  old: SimServer,
): () => void {
  if (!old.isAlive || old.withDirectory !== undefined || !mayLoseDisk(scene, old)) return () => undefined;
  const { network, servers } = scene;
  const { id } = old;
  const fresh = scene.replace(old);
  const others = servers.map((server) => server.id).filter((other) => other !== id);
  const finders = others.filter((other) => misled.includes(other));
  for (const other of others) {
    network.cutLink(other, old.place);
    network.cutLink(old.place, other);
  }
  fresh.start();
  const cancel = scene.after(awayMs, () => {
    for (const other of others) {
      network.joinLink(other, old.place);
      network.joinLink(old.place, other);
    }
    for (const finder of finders) network.mislead(finder, id, old.place);
  });
  return () => {
    cancel();
    for (const finder of finders) network.mislead(finder, id, id);
    if (isOldKept && servers[id] === fresh && mayLoseDisk(scene, fresh)) scene.takeBack(old, fresh);
    else scene.endTwins((server) => mayLoseDisk(scene, server));
  };
}

/** A server is restarted without `--data-dir`. Its directory stays intact, and is used again at the end. */
export function startDiskless(scene: FaultScene, server: SimServer): () => void {
  const hasTwin = scene.places.some((each) => each !== server && each.id === server.id && each.process);
  if (hasTwin || !isEstablished(scene, server) || !mayLoseDisk(scene, server)) return () => undefined;
  server.kill();
  const diskless = scene.replace(server);
  diskless.withDirectory = server;
  diskless.start();
  return () => returnToDirectory(scene, diskless);
}

function returnToDirectory(scene: FaultScene, server: SimServer): void {
  if (server.withDirectory !== undefined) scene.takeBack(server.withDirectory, server);
}

/** How a server gets to its new address: with its disk, on an empty one, or on an empty one while the old process runs on. */
export const moveWays = ['withDisk', 'emptyDisk', 'besideOld'] as const;

/** A move, and the restarts after it: the servers of `order`, one every `everyMs`. */
interface Move {
  readonly way: (typeof moveWays)[number];
  readonly joins: boolean;
  readonly order: readonly NodeId[];
  readonly everyMs: number;
}

/**
 * A server of a cluster that has all its voters starts at another address. The others get the new cluster file as they are
 * started again, for this or any other reason; at the end, all of them.
 */
export function moveServer(
  scene: FaultScene,
  { way, joins, order, everyMs }: Move,
  old: SimServer,
): () => void {
  const { network, servers } = scene;
  if (!old.isAlive || !servers.every((each) => isEstablished(scene, each))) return () => undefined;
  if (way !== 'besideOld') old.kill();
  if (way === 'emptyDisk') old.replaceDisk(undefined, scene.lastCommitted);
  const moved = way === 'besideOld' ? scene.replace(old) : old;
  network.move(old.id, moved === old ? undefined : old.place);
  moved.joins = joins;
  moved.start();
  const restart = (server: SimServer | undefined): void => {
    if (server?.isAlive !== true || !server.hasOldList) return;
    server.kill();
    server.start();
  };
  const cancels = order.map((id, turn) => scene.after((turn + 1) * everyMs, () => restart(servers[id])));
  return () => {
    for (const cancel of cancels) cancel();
    servers.forEach(restart);
    if (moved !== old) scene.endTwins((server) => mayLoseDisk(scene, server));
  };
}

/** A server that failed ends its process; its operator starts it again on the same disk. */
export function restartFailed(server: SimServer): void {
  server.disk.repair();
  if (server.process?.node.status.lifecycle !== 'failed') return;
  server.kill();
  server.start();
}

/** Begins something on each target; the returned function ends it on all. */
export function onEach(
  scene: FaultScene,
  targets: readonly Target[],
  begin: (server: SimServer) => () => unknown,
): () => void {
  const ends = targets.flatMap((target) => {
    const server = target === 'leader' ? scene.currentLeader() : scene.servers[target];
    return server === undefined ? [] : [begin(server)];
  });
  return () => {
    for (const end of ends) end();
  };
}

export function cutLinks(
  { servers, network }: FaultScene,
  isCut: (from: NodeId, to: NodeId) => boolean,
): () => void {
  const cut: [NodeId, NodeId][] = [];
  for (const { id: from } of servers) {
    for (const { id: to } of servers) {
      if (from === to || !isCut(from, to)) continue;
      network.cutLink(from, to);
      cut.push([from, to]);
    }
  }
  return () => {
    for (const [from, to] of cut) network.joinLink(from, to);
  };
}

export function slowLinks({ servers, network }: FaultScene, id: NodeId, extraMs: number): () => void {
  const peers = servers.filter((server) => server.id !== id);
  const slow = (byMs: number): void => {
    for (const peer of peers) {
      network.slowLink(id, peer.id, byMs);
      network.slowLink(peer.id, id, byMs);
    }
  };
  slow(extraMs);
  return () => slow(-extraMs);
}

/** Whether a majority may rest on it: its disk was not lost, and the cluster has it among its voters. */
function isEstablished(scene: FaultScene, server: SimServer): boolean {
  return !server.isLost && server.disk.durableStanding === 'voter' && !scene.isDisplaced(server);
}
