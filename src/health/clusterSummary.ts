import { majorityOf } from '../raft/config.js';
import type { ConfigurationSample, ServerView } from '../protocol/sample.js';

/** A disk with less free space than this is nearly full. */
export const LOW_DISK_BYTES = 512 * 1024 * 1024;
/** A disk is full when its free space is below both limits: the next log segment may not fit, which is fatal. */
const FULL_DISK_BYTES = 16 * 1024 * 1024;
const FULL_DISK_SHARE = 0.05;
/** A follower that is silent for this long is out of contact, unless the election timeout is longer. */
export const LOST_MS = 1_500;

export type Sample = NonNullable<ServerView['sample']>;

/** Servers grouped by availability. */
export interface ClusterSummary {
  /** The members. */
  readonly all: readonly ServerView[];
  /** The leader's configuration, or without a leader the newest; undefined if the cluster has none. */
  readonly configuration: ConfigurationSample | undefined;
  /** The servers with a voter slot, vacant or not. */
  readonly voters: readonly number[];
  /** Running, whether or not they can reach other servers. */
  readonly up: readonly Sample[];
  /** Running and connected to the leader in both directions; if there is no leader, running and not isolated. */
  readonly inTouch: readonly Sample[];
  /** Stopped by the `crash` hook. */
  readonly crashed: readonly number[];
  /** Unreachable or failed. */
  readonly gone: readonly ServerView[];
  /** Partitioned from all other servers by fault injection, whether or not they are running. */
  readonly isolated: readonly number[];
  readonly majority: number;
  readonly leader: Sample | undefined;
}

export function summarize(views: readonly ServerView[]): ClusterSummary {
  const configuration = configurationIn(views);
  const all = views.filter(
    ({ id }) => configuration?.isReconfigured !== true || configuration.members.some((one) => one.id === id),
  );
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
    .filter(
      ({ id, unreachableFrom }) =>
        all.length > 1 && all.every((other) => other.id === id || unreachableFrom.includes(other.id)),
    )
    .map(({ id }) => id);
  const leaders = up.filter(({ role, hasQuorum }) => role === 'leader' && hasQuorum);
  const [leader] = leaders.sort((a, b) => b.term - a.term);
  const inTouch = up.filter((sample) =>
    leader === undefined ? !isolated.includes(sample.id) : hearEachOther(leader, sample),
  );
  const voters = (configuration?.members.filter(({ state }) => state !== 'learner') ?? all).map(
    ({ id }) => id,
  );
  const majority = majorityOf(voters.length);
  return { all, configuration, voters, up, inTouch, crashed, gone, isolated, majority, leader };
}

function configurationIn(views: readonly ServerView[]): ConfigurationSample | undefined {
  const leadsIn = ({ failure, sample }: ServerView): number =>
    failure === null && sample?.lifecycle === 'running' && sample.hasQuorum ? sample.term : -1;
  const indexOf = ({ sample }: ServerView): number => sample?.configuration?.index ?? 0;
  const [newest] = [...views].sort((a, b) => leadsIn(b) - leadsIn(a) || indexOf(b) - indexOf(a));
  return newest?.sample?.configuration;
}

/** The ids of the members that are in this state; none if the cluster has no configuration. */
export function membersIn({ configuration }: ClusterSummary, state: 'learner' | 'vacant'): number[] {
  return configuration?.members.flatMap((member) => (member.state === state ? member.id : [])) ?? [];
}

/** Whether the server runs in memory in a cluster that has a configuration, where only data directories vote. */
export function isDiskless({ configuration }: ClusterSummary, { disk }: Sample): boolean {
  return configuration !== undefined && disk === null;
}

/** Whether the server counts towards the majority. */
export function mayVote(cluster: ClusterSummary, sample: Sample): boolean {
  const { id, isLearner, isJoining } = sample;
  const hasSlot = cluster.voters.includes(id) && !membersIn(cluster, 'vacant').includes(id);
  return hasSlot && !isLearner && !isJoining && !isDiskless(cluster, sample);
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

/** The servers to which this server's links are cut, excluding those that are isolated from all others. */
export function ignoredBy({ id, unreachableFrom }: Sample, isolated: readonly number[]): number[] {
  return isolated.includes(id) ? [] : unreachableFrom.filter((other) => !isolated.includes(other));
}

/** `server 1`, `servers 1 and 2`, `servers 0, 1 and 2`. */
export function serverNames(ids: readonly number[]): string {
  const sorted = [...ids].sort((a, b) => a - b).map(String);
  const last = sorted.pop() ?? '';
  return sorted.length === 0 ? `server ${last}` : `servers ${sorted.join(', ')} and ${last}`;
}
