import { readFileSync } from 'node:fs';

/** Fewer file descriptors than this are not enough to serve the largest cluster and its clients. */
export const DESCRIPTORS_MIN = 256;

/** How a server's file descriptors are divided. */
interface DescriptorShares {
  /** Concurrent client connections. */
  readonly clientsMax: number;
  /** Additional connections, for peers and for callers that have not yet identified themselves as peers. */
  readonly sparesMax: number;
  /** Connections to each peer for forwarded calls. */
  readonly forwardedMax: number;
}

/** Limit on concurrent forwarded calls to one peer, however many descriptors there are. */
const FORWARDED_MAX = 1_000;
/** Connections per peer: one append, a few heartbeats and a few timed-out requests may be in flight. */
const PER_PEER = 8;
/** Spare connections for unidentified callers, whose first request is read before they are rejected. */
const UNIDENTIFIED_CONNECTIONS = 8;
/** Descriptors reserved for the files of the program, its log and its data directory. */
const FILES_MIN = 40;
const FILES_MAX = 1_024;

/** The number of files and connections this process may have open; Infinity when nothing limits it or nothing is known. */
export function descriptorLimit(): number {
  const found = /^Max open files\s+(\d+)/m.exec(limitsOfLinux() ?? '');
  if (found !== null) return Number(found[1]);
  const { userLimits } = process.report.getReport() as {
    userLimits?: { open_files?: { soft?: number | string } };
  };
  const soft = userLimits?.open_files?.soft;
  return typeof soft === 'number' ? soft : Infinity;
}

/**
 * Divides the descriptors. On a follower each client call may take two: its own connection, and the one on which it is
 * forwarded. The shares for peers and files are reserved first.
 */
export function sharesOf(limit: number, peers: number): DescriptorShares {
  const sparesMax = PER_PEER * peers + UNIDENTIFIED_CONNECTIONS;
  if (limit === Infinity) return { clientsMax: Infinity, sparesMax, forwardedMax: FORWARDED_MAX };
  const files = Math.min(FILES_MAX, Math.max(FILES_MIN, Math.floor(limit / 8)));
  const rest = limit - files - PER_PEER * peers - sparesMax;
  if (peers === 0) return { clientsMax: rest, sparesMax, forwardedMax: 1 };
  const forwardedMax = Math.min(FORWARDED_MAX, Math.max(2, Math.floor(rest / (4 * peers))));
  return {
    clientsMax: Math.max(UNIDENTIFIED_CONNECTIONS, rest - forwardedMax * peers),
    sparesMax,
    forwardedMax,
  };
}

/** The text of `/proc/self/limits`. */
export function limitsOfLinux(): string | undefined {
  try {
    return readFileSync('/proc/self/limits', 'utf8');
  } catch {
    return undefined;
  }
}
