import { mismatchesOf } from '../../../driver/peerProblems.js';
import type { TracedEvent } from '../../../driver/traceRing.js';
import { toMiB } from '../../../protocol/memory.js';
import type { XmlRpcValue } from '../../../wire/xmlrpc/index.js';
import { type StatusSource, addressOrNothing } from '../../replica/statusSource.js';

/**
 * The status of one server as an XML-RPC struct. Integers throughout; -1 stands for "not known" (leader, vote)
 * and "never" (last contact). `peers` is filled in by the leader alone.
 */
export function statusStruct(source: StatusSource): XmlRpcValue {
  const { id, members, node, tickMs, version } = source;
  const { core, lifecycle, lastApplied, waitingCalls, unreachableFrom } = node.status;
  const { resultSums, ...levels } = source.levels();
  const peers = core.peers.map((peer) =>
    struct({
      id: peer.id,
      address: addressOrNothing(members.addressOf(peer.id)),
      matchIndex: peer.matchIndex,
      nextIndex: peer.nextIndex,
      lastContactMs:
        peer.contactTicks === undefined ? (source.silentMs?.(peer.id) ?? -1) : peer.contactTicks * tickMs,
    }),
  );
  return struct({
    id,
    address: addressOrNothing(members.addressOf(id)),
    role: core.role,
    crashed: node.isCrashed,
    lifecycle,
    term: core.term,
    leader: core.leader ?? -1,
    hasQuorum: core.hasQuorum,
    votedFor: core.votedFor ?? -1,
    commitIndex: core.commitIndex,
    lastApplied,
    lastIndex: core.lastIndex,
    snapshotIndex: core.snapshotIndex,
    logLength: core.lastIndex - core.firstIndex + 1,
    waitingCalls,
    unreachableFrom,
    cluster: core.cluster ?? '',
    standing: core.standing ?? '',
    ...(core.isWaiting ? { isJoining: true } : {}),
    learners: [...core.learners],
    configurationIndex: core.configuration.index,
    members: members.list.map((member) => struct({ ...member })),
    estranged: mismatchesOf(core, source.misconfiguredPeers).map(struct),
    ...source.counts(),
    ...memoryMembers(source),
    ...backupMembers(source),
    bodyBytesMax: source.bodyBytesMax,
    ...levels,
    resultSums: resultSums.map(({ index, crc }) => struct({ index, crc })),
    uptimeSeconds: source.uptimeSeconds(),
    version,
    peers,
  });
}

/** In MiB, because a heap in bytes exceeds the 32 bits that every XML-RPC client can read. */
function memoryMembers({ memory }: StatusSource): Readonly<Record<string, number>> {
  const { bytes, heapBytesMax, heapBytesNeeded } = memory.sample;
  return { memoryMiB: toMiB(bytes), heapMiB: toMiB(heapBytesMax), heapNeededMiB: toMiB(heapBytesNeeded) };
}

function backupMembers({ backup }: StatusSource): Readonly<Record<string, number>> {
  const ageMs = backup?.report?.ageMs;
  return ageMs === undefined ? {} : { backupAgeSeconds: Math.min(Math.round(ageMs / 1000), 2 ** 31 - 1) };
}

/** An event of the trace as an XML-RPC struct. */
export function traceStruct({ atMs, kind, text }: TracedEvent): XmlRpcValue {
  return struct({ time: new Date(atMs).toISOString(), kind, text });
}

export function struct(members: Readonly<Record<string, XmlRpcValue>>): XmlRpcValue {
  return new Map(Object.entries(members));
}
