import type { EntryId, NodeId } from '../../src/raft/types.js';
import type { Configurations } from './configurations.js';
import type { DiskCopy } from './simDisk.js';
import type { SimNetwork } from './simNetwork.js';
import type { SimServer } from './simServer.js';

/** A server id, or whichever server is the leader at that moment. */
export type Target = NodeId | 'leader';

/** A fault begins at `atMs` and ends after `forMs`. */
export interface FaultTimes {
  readonly atMs: number;
  readonly forMs: number;
}

/** The commands of `Operator` that faults use. Each returns a function that ends its retries. */
export interface MemberCommands {
  add(choice: number, startAfterMs: number | null, isOldKept: boolean): () => void;
  move(target: Target): () => void;
  remove(target: Target, isStopped: boolean): () => void;
  followMembers(): void;
}

/** The operations on the cluster that faults use. */
export interface FaultContext {
  readonly servers: readonly SimServer[];
  /** The servers, and after them the old processes of those that were started elsewhere. */
  readonly places: readonly SimServer[];
  readonly network: SimNetwork;
  readonly configurations: Configurations;
  readonly operator: MemberCommands;
  /** Whether all members are voters that have lost nothing, and no membership change is under way. */
  readonly isComplete: boolean;
  /** A server that leads right now, if any. */
  currentLeader(): SimServer | undefined;
  /** The last entry that is committed so far; index 0 when there is none. */
  readonly lastCommitted: EntryId;
  /** Copies all disks at that moment, for this fault. */
  copyDisksAt(atMs: number, fault: FaultTimes): void;
  /** A disk that was copied for this fault. */
  copyFor(fault: FaultTimes, server: SimServer): DiskCopy | undefined;
  /** Gives this server's address to a new server on an empty disk. The old process keeps running at another place. */
  replace(server: SimServer): SimServer;
  /** Undoes {@link replace}: the old server is restarted at its address, and the new server is killed. */
  takeBack(old: SimServer, fresh: SimServer): void;
  /**
   * Resolves duplicate processes. If the cluster has not promoted the new process, only one process remains: the new
   * one, or the old one if the cluster cannot afford to lose its disk. If the new one was promoted, the old process
   * keeps running, unless it has since been promoted again, in which case it gets its address back.
   */
  resolveDuplicates(mayLoseDisk: (server: SimServer) => boolean): void;
  /** Does something later; the returned function cancels it. */
  after(delayMs: number, run: () => void): () => void;
}

/** Undoes everything that any fault has done. */
export function healAll(context: FaultContext): void {
  const { servers, network } = context;
  network.heal();
  for (const server of servers) returnToDirectory(context, server);
  context.resolveDuplicates((server) => mayLoseDisk(context, server));
  // An old process that never campaigns would never learn that it is not needed, and its clients would wait.
  for (const old of context.places.slice(servers.length))
    if (old.disk.durableMemberStatus !== 'voter') old.kill();
  for (const server of servers) {
    server.disk.slownessMs = 0;
    server.resume();
    restartFailed(server);
    if (server.hasOldPeerList || server.isOlder) server.kill();
    server.isOlder = false;
    server.start();
    server.process?.node.restore();
  }
  context.operator.followMembers();
}

/** At most a minority of disks may be lost at a time; otherwise no algorithm could keep all acknowledged writes. */
function mayLoseDisk(context: FaultContext, server: SimServer): boolean {
  return context.configurations.haveQuorum((each) => each !== server && isEstablished(context, each));
}

export function loseDisk(context: FaultContext, fault: FaultTimes, server: SimServer): () => void {
  if (!mayLoseDisk(context, server)) return () => undefined;
  const copy = context.copyFor(fault, server);
  server.kill();
  server.replaceDisk(copy, context.lastCommitted);
  return () => server.start();
}

/**
 * Starts a server elsewhere while its machine is unreachable. Then the old process becomes reachable again, and some
 * servers are routed to it instead of the new one. When the fault ends, either all are routed to the new process while
 * the old one keeps running, or the old one is restarted and the new one is killed.
 */
export function startElsewhere(
  context: FaultContext,
  {
    awayMs,
    misled,
    isOldKept,
  }: { readonly awayMs: number; readonly misled: readonly NodeId[]; readonly isOldKept: boolean },
  old: SimServer,
): () => void {
  if (!old.isAlive || old.withDirectory !== undefined || !mayLoseDisk(context, old)) return () => undefined;
  const { network, servers } = context;
  const { id } = old;
  const fresh = context.replace(old);
  const others = servers.map((server) => server.id).filter((other) => other !== id);
  const finders = others.filter((other) => misled.includes(other));
  for (const other of others) {
    network.cutLink(other, old.place);
    network.cutLink(old.place, other);
  }
  fresh.start();
  const cancel = context.after(awayMs, () => {
    for (const other of others) {
      network.joinLink(other, old.place);
      network.joinLink(old.place, other);
    }
    for (const finder of finders) network.misroute(finder, id, old.place);
  });
  return () => {
    cancel();
    for (const finder of finders) network.misroute(finder, id, id);
    if (isOldKept && servers[id] === fresh && mayLoseDisk(context, fresh)) context.takeBack(old, fresh);
    else context.resolveDuplicates((server) => mayLoseDisk(context, server));
  };
}

/** A server is restarted without `--data-dir`. Its directory stays intact, and is used again at the end. */
export function startDiskless(context: FaultContext, server: SimServer): () => void {
  const hasDuplicate = context.places.some(
    (each) => each !== server && each.id === server.id && each.process,
  );
  if (hasDuplicate || !isEstablished(context, server) || !mayLoseDisk(context, server))
    return () => undefined;
  server.kill();
  const diskless = context.replace(server);
  diskless.withDirectory = server;
  diskless.start();
  return () => returnToDirectory(context, diskless);
}

function returnToDirectory(context: FaultContext, server: SimServer): void {
  if (server.withDirectory !== undefined) context.takeBack(server.withDirectory, server);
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
 * Moves a server to another address, provided that all servers are voters. Each other server reads the new cluster file
 * when it is restarted, for any reason. When the fault ends, those that still have the old file are restarted.
 */
export function moveServer(
  context: FaultContext,
  { way, joins, order, everyMs }: Move,
  old: SimServer,
): () => void {
  const { network, servers } = context;
  if (!old.isAlive || !context.isComplete || (way !== 'withDisk' && !mayLoseDisk(context, old)))
    return () => undefined;
  if (way !== 'besideOld') old.kill();
  if (way === 'emptyDisk') old.replaceDisk(undefined, context.lastCommitted);
  const moved = way === 'besideOld' ? context.replace(old) : old;
  network.move(old.id, moved === old ? undefined : old.place);
  moved.joins = joins;
  moved.start();
  const restart = (server: SimServer | undefined): void => {
    if (server?.isAlive !== true || !server.hasOldPeerList) return;
    server.kill();
    server.start();
  };
  const cancels = order.map((id, turn) => context.after((turn + 1) * everyMs, () => restart(servers[id])));
  return () => {
    for (const cancel of cancels) cancel();
    servers.forEach(restart);
    if (moved !== old) context.resolveDuplicates((server) => mayLoseDisk(context, server));
  };
}

/** Restarts a server that has failed on the same disk, as an operator would. */
export function restartFailed(server: SimServer): void {
  server.disk.repair();
  if (server.process?.node.status.lifecycle !== 'failed') return;
  server.kill();
  server.start();
}

/** Begins something on each target; the returned function ends it on all. */
export function onEach(
  context: FaultContext,
  targets: readonly Target[],
  begin: (server: SimServer) => () => unknown,
): () => void {
  const ends = targets.flatMap((target) => {
    const server = target === 'leader' ? context.currentLeader() : context.servers[target];
    return server === undefined ? [] : [begin(server)];
  });
  return () => {
    for (const end of ends) end();
  };
}

export function cutLinks(
  { servers, network }: FaultContext,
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

export function slowLinks({ servers, network }: FaultContext, id: NodeId, extraMs: number): () => void {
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

/** Whether the server counts towards a majority: its disk was not lost, and it is a voter. */
export function isEstablished(context: FaultContext, server: SimServer): boolean {
  return (
    !server.isLost &&
    server.disk.durableMemberStatus === 'voter' &&
    !context.configurations.isDisplaced(server)
  );
}
