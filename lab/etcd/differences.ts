// Everything that the comparison with etcd 3.4 leaves out. The manual must list the same differences.
import { mapScalars, type Message } from './messages.js';

interface Difference {
  readonly text: string;
  /** These requests are not sent. @param compacted the compaction revision */
  readonly avoids?: (request: Message, compacted: number) => boolean;
  /** Only the presence of these fields is compared. Matched against the method and the path, as in `KV/Put.header`. */
  readonly masks?: RegExp;
  /** The order of this list in an answer is not compared. */
  readonly sorts?: string;
}

/** An entry that has only a text is outside of what the comparison generates or records. */
export const DIFFERENCES: readonly Difference[] = [
  {
    text: "Revisions have gaps. In a Txn, an operation before the first write reports the Txn's revision minus 1.",
  },
  {
    text: 'The ids of clusters and members, and the terms, are our own.',
    masks: /\.(?:cluster_id|member_id|raft_term)$/,
  },
  { text: 'The time that a lease has left depends on the clock.', masks: /^Lease\/LeaseTimeToLive\.TTL$/ },
  {
    text: "Campaign's header has the revision at which the call returns, not that at which it began.",
    masks: /^Election\/Campaign\.header\.revision$/,
  },
  { text: 'A Lock or Campaign whose key exists already writes that key again.' },
  { text: 'The gateway has its own texts for malformed JSON.' },
  { text: 'The keys of a lease are sorted; etcd returns them in random order.', sorts: 'keys' },
  { text: 'Leases are listed by id, not by expiry.', sorts: 'leases' },
  {
    text: 'A put that overlaps a delete in one Txn is always refused; etcd misses range_end "\\0" and some nested orders.',
    avoids: (request) => branchesOf(request).some(hasOverlapThatEtcdMayMiss),
  },
  {
    text: 'A sort target without an order sorts before the limit is applied; etcd sorts only the first keys.',
    avoids: (request) =>
      [request, ...requestsIn(branchesOf(request).flat(), 'request_range')].some(
        ({ sort_order: order, sort_target: target, limit }) =>
          order === 0 && target !== 0 && Number(limit) > 0,
      ),
  },
  {
    text: 'A watch from the compaction revision gets the deletions and the prev_kv of that revision; etcd loses them.',
    avoids: (request, compacted) => request['start_revision'] === compacted,
  },
  {
    text: 'A negative revision reads the present in a Txn as it does in Range; in a Txn, etcd can call it compacted.',
    avoids: (request) =>
      requestsIn(branchesOf(request).flat(), 'request_range').some(({ revision }) => Number(revision) < 0),
  },
  {
    text: 'The id of a watcher that compaction has canceled is free at once; etcd keeps it until the client cancels.',
    avoids: ({ watch_id: id, start_revision: start }, compacted) =>
      id !== undefined && Number(start) < compacted,
  },
  {
    text: 'Events are grouped into responses differently, and a header is never ahead of the delivered events.',
  },
  { text: 'Progress is reported as in etcd 3.5, behind all events, and every 5 seconds.' },
  { text: 'A watch ends once the client has sent its last request and no watcher remains.' },
  { text: 'Keys that are equal in the sort target are in the order of their names.' },
  { text: 'A Txn has at most 1,024 comparisons and operations, including the nested ones.' },
  { text: 'A key has at most 4,096 bytes.' },
  { text: 'A lease cannot be granted with a negative id.' },
  { text: 'Unknown values for sorting and in comparisons are refused.' },
];

export function isAvoided(request: Message, compacted: number): boolean {
  return DIFFERENCES.some(({ avoids }) => avoids?.(request, compacted));
}

export function comparablePart(method: string, answer: Message): Message {
  // A TTL of -1 means that the lease does not exist.
  const part = mapScalars(answer, (value, path) =>
    value !== '-1' && DIFFERENCES.some(({ masks }) => masks?.test(method + path)) ? typeof value : value,
  );
  for (const { sorts = '' } of DIFFERENCES)
    (part[sorts] as unknown[] | undefined)?.sort((a, b) => (JSON.stringify(a) < JSON.stringify(b) ? -1 : 1));
  return part;
}

function branchesOf({ success = [], failure = [] }: Message): Message[][] {
  return [success, failure] as Message[][];
}

function requestsIn(operations: readonly Message[], kind: string): Message[] {
  return operations.flatMap<Message>(({ request_txn: nested, [kind]: request = [] }) =>
    nested === undefined ? (request as Message) : requestsIn(branchesOf(nested as Message).flat(), kind),
  );
}

function hasOverlapThatEtcdMayMiss(branch: readonly Message[]): boolean {
  const keys = requestsIn(branch, 'request_put').map(({ key }) => String(key));
  return branch.some((operation) =>
    requestsIn([operation], 'request_delete_range').some((range) => {
      const { key: from, range_end: end = `${from}\0` } = range as { key: string; range_end?: string };
      return keys.some((key) => key >= from && (end === '\0' || ('request_txn' in operation && key < end)));
    }),
  );
}
