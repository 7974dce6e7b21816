import { committedFor, wholeLog } from './checks.js';
import type { ClusterState } from './cluster.js';
import type { Place } from './model.js';
import { endsOf } from './notation.js';
import type { ReplayedTrace } from './trace.js';
import type { LinkedServer, LinkedTrace } from './traceLink.js';

/**
 * A trace as the Raft page displays it. The page has no duplicate processes, so one is shown as an additional server.
 */
export function linkedTraceOf({ start, lines, broken }: ReplayedTrace): LinkedTrace {
  const { servers } = start.space.model;
  const end = lines.at(-1)?.after ?? start;
  const places = end.hosts.flatMap((host) => host?.place ?? []);
  const drawnAs = (place: Place): number => Math.min(place, servers);
  const duplicate = places[servers];
  const note =
    duplicate === undefined
      ? ''
      : `; server ${servers} stands for ${duplicate - servers}b, the second process of server ${duplicate - servers}`;
  const pictureOf = (cluster: ClusterState, text: string): LinkedTrace['pictures'][number] => ({
    text,
    servers: places.map((place) => serverAt(cluster, place)),
    flights: cluster.packets.flatMap((packet) => {
      if (packet.message === undefined) return [];
      const [from, to] = endsOf(packet, servers).map(drawnAs);
      // The page shows nothing of directories, and their ids would double the length of the link.
      const fields = Object.entries(packet.message).filter(([name]) => !ABOUT_DIRECTORIES.includes(name));
      return [{ ...Object.fromEntries(fields), from, to }];
    }),
  });
  return {
    pictures: [
      pictureOf(start, `the initial state${note}`),
      ...lines.map(({ after, text, effects }) => pictureOf(after, [text, ...effects].join('; '))),
    ],
    broken: broken === undefined ? null : { rule: broken.rule, message: broken.message },
  };
}

const ABOUT_DIRECTORIES = [
  'sender',
  'met',
  'addressee',
  'retired',
  'configuration',
  'lives',
  'acknowledged',
  'acknowledgements',
];

function serverAt(cluster: ClusterState, place: Place): LinkedServer {
  const { core, submitted, durable, applied } = cluster.space.hostIn(cluster.hostAt(place));
  const committedEntries = committedFor(cluster.history, { submitted });
  const log = wholeLog(submitted, committedEntries);
  const stored = wholeLog(durable, committedEntries);
  const { role = null, leader = null, commitIndex = 0, peers = [] } = core?.status ?? {};
  return {
    ...submitted.hardState,
    role,
    leader,
    commitIndex,
    applied: applied.index,
    snapshotIndex: submitted.snapshot?.last.index ?? 0,
    firstIndex: submitted.base.index + 1,
    durable: log.filter(({ term }, position) => stored[position]?.term === term).length,
    log: log.map(({ term, kind }) => [term, kind]),
    peers: peers.map(({ id, matchIndex, nextIndex }) => [id, matchIndex, nextIndex]),
  };
}
