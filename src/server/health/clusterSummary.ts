import type { ServerView } from './sample.js';

/** A disk counts as nearly full from here on. */
export const LOW_DISK_BYTES = 512 * 1024 * 1024;
/** A disk counts as full below both of these: the next file of the log may not fit, which ends the server. */
const FULL_DISK_BYTES = 16 * 1024 * 1024;
const FULL_DISK_SHARE = 0.05;
/** A leader hears from its followers more often, unless its timers were set to be slower. */
export const LOST_MS = 1_500;

export type Sample = NonNullable<ServerView['sample']>;

/** The servers by what they are good for. */
export interface ClusterSummary {
  readonly all: readonly ServerView[];
  /** They run, whether or not anybody hears them. */
  readonly up: readonly Sample[];
  /** They run, and the leader (or, without one, anybody) hears them and is heard. */
  readonly inTouch: readonly Sample[];
  /** Held down by the crash hook. */
  readonly crashed: readonly number[];
  /** They do not answer, or have failed. */
  readonly gone: readonly ServerView[];
  /** They were told to ignore all other servers, whether or not they run. */
  readonly isolated: readonly number[];
  readonly majority: number;
  readonly leader: Sample | undefined;
}

export function summarize(all: readonly ServerView[]): ClusterSummary {
  const answering = all.filter(({ failure }) => failure === null);
  const samples = answering.flatMap(({ sample }) => sample ?? []);
  const up = samples.filter(({ lifecycle }) => lifecycle === 'running');
  const crashed = samples.flatMap(({ id, lifecycle }) =>
    lifecycle === 'crashed' || lifecycle === 'restoring' ? id : [],
  );
  const gone = all.filter(
    ({ id, sample, failure }) =>
      failure !== null || (sample !== null && !crashed.includes(id) && sample.lifecycle !== 'running'),
  );
  const isolated = samples
    .filter(({ unreachableFrom }) => all.length > 1 && unreachableFrom.length === all.length - 1)
    .map(({ id }) => id);
  const leaders = up.filter(({ role, hasQuorum }) => role === 'leader' && hasQuorum);
  const [leader] = leaders.sort((a, b) => b.term - a.term);
  const inTouch = up.filter((sample) =>
    leader === undefined ? !isolated.includes(sample.id) : hearEachOther(leader, sample),
  );
  const majority = Math.floor(all.length / 2) + 1;
  return { all, up, inTouch, crashed, gone, isolated, majority, leader };
}

export function hearEachOther(one: Sample, other: Sample): boolean {
  return !one.unreachableFrom.includes(other.id) && !other.unreachableFrom.includes(one.id);
}

/** Whether this leader has not heard from the follower lately. */
export function hasLost({ peers, electionTimeoutMs }: Sample, follower: number): boolean {
  const contactMs = peers.find(({ id }) => id === follower)?.contactMs;
  return contactMs === null || (contactMs ?? 0) >= Math.max(LOST_MS, electionTimeoutMs);
}

export function isLow({ disk }: Sample): boolean {
  return (disk?.freeBytes ?? Infinity) < LOW_DISK_BYTES;
}

export function isFull(sample: Sample | null): boolean {
  const { freeBytes = null, totalBytes = null } = sample?.disk ?? {};
  return (
    freeBytes !== null && freeBytes < Math.min(FULL_DISK_BYTES, (totalBytes ?? Infinity) * FULL_DISK_SHARE)
  );
}

/** The servers that this one ignores, apart from those that are cut off from all others. */
export function ignoredBy({ id, unreachableFrom }: Sample, isolated: readonly number[]): number[] {
  return isolated.includes(id) ? [] : unreachableFrom.filter((other) => !isolated.includes(other));
}

/** `server 1`, `servers 1 and 2`, `servers 0, 1 and 2`. */
export function serverNames(ids: readonly number[]): string {
  const sorted = [...ids].sort((a, b) => a - b).map(String);
  const last = sorted.pop() ?? '';
  return sorted.length === 0 ? `server ${last}` : `servers ${sorted.join(', ')} and ${last}`;
}
