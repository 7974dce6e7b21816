import { SLOW_LEARNER_FIX } from '../driver/peerProblems.js';
import { latestReport } from './backupNotes.js';
import {
  summarize,
  hasLost,
  ignoredBy,
  isDiskless,
  isFull,
  isLow,
  mayVote,
  membersIn,
  serverNames,
  type ClusterSummary,
  type Sample,
} from './clusterSummary.js';
import { notesOf, warningsOf } from './notes.js';
import { NO_SAMPLE, type ClusterElection, type HealthStatus, type ServerView } from '../protocol/sample.js';

/** An election takes less than this, unless something is wrong. */
const ELECTION_MS = 5_000;

/** The part of a `ClusterSample` from which the health status is computed. */
export interface Evidence {
  readonly servers: readonly ServerView[];
  readonly elections: readonly ClusterElection[];
  /** How long there has been no leader, as far as the collector has seen; null while there is one. */
  readonly leaderlessMs: number | null;
}

type Summary = Pick<HealthStatus, 'level' | 'headline' | 'next'>;

/** Computes the cluster's health status and the recommended next step. */
export function healthOfCluster({ servers, elections, leaderlessMs }: Evidence): HealthStatus {
  const cluster = summarize(servers);
  const notes = notesOf(cluster).map(({ text }) => text);
  const summary = summaryOf(cluster, leaderlessMs, notes.length > 0);
  const mayNotStart =
    summary.next !== null && cluster.gone.some((view) => hasEnded(view) && !isFull(view.sample));
  const next = mayNotStart ? `${summary.next}; if a server does not start, its log says why` : summary.next;
  const memory = cluster.up.map((sample) => ({ id: sample.id, ...sample.memory }));
  const warnings = warningsOf(cluster, elections);
  const backup = latestReport(cluster.up.map(({ concerns }) => concerns.backup));
  return {
    ...summary,
    next,
    notes,
    warnings,
    ...(backup && { backupAgeMs: backup.ageMs }),
    ...(memory.length > 0 && { memory }),
  };
}

/** The health status of one server. While the cluster has a leader, problems of other servers are ignored. */
export function healthOfServer(evidence: Evidence, id: number): HealthStatus {
  const whole = healthOfCluster(evidence);
  const cluster = summarize(evidence.servers);
  const { leader } = cluster;
  if (leader === undefined || whole.level === 'unknown') return whole;
  const notes = notesOf(cluster).flatMap(({ about, text }) => (about.includes(id) ? text : []));
  if (notes.length > 0)
    return {
      ...whole,
      level: 'degraded',
      headline: `degraded: server ${id} is catching up or needs attention`,
      notes,
    };
  const role = leader.id === id ? 'leads' : `follows server ${leader.id}`;
  const headline = `healthy: server ${id} ${role} in term ${leader.term}`;
  return { ...whole, level: 'healthy', headline, next: null, notes };
}

function summaryOf(cluster: ClusterSummary, leaderlessMs: number | null, hasNotes: boolean): Summary {
  const unasked = cluster.all.filter(({ sample, failure }) => sample === null && failure === null);
  if (cluster.leader !== undefined) return led(cluster, cluster.leader, unasked, hasNotes);
  const unjudged = [...deniedOf(cluster), ...unreadableOf(cluster)];
  if (unjudged.length > 0 && cluster.inTouch.length + unjudged.length >= cluster.majority)
    return unknownHealth(cluster, unjudged);
  if (cluster.inTouch.length >= cluster.majority) return noLeader(cluster, leaderlessMs);
  if (unasked.length > 0) return { level: 'unknown', headline: asking(unasked), next: null };
  return noMajority(cluster);
}

/** Whether there is a leader that has recently heard from a majority. */
export function isLed(servers: readonly ServerView[]): boolean {
  return summarize(servers).leader !== undefined;
}

function led(
  cluster: ClusterSummary,
  leader: Sample,
  unasked: readonly ServerView[],
  hasNotes: boolean,
): Summary {
  const { all, up, inTouch, majority } = cluster;
  const leads = `server ${leader.id} leads in term ${leader.term}`;
  if (unasked.length > 0) return { level: 'unknown', headline: `${leads}; ${asking(unasked)}`, next: null };
  const present = inTouch.length;
  const verb = present < up.length ? 'in touch' : present === 1 ? 'answers' : 'answer';
  // A server with a full disk does not count towards fault tolerance.
  const full = inTouch.filter(isFull).length;
  const fullText = full === 0 ? '' : `${numberWord(full)} with a full disk, `;
  const counting = inTouch.filter((one) => !isFull(one) && mayVote(cluster, one) && !hasLost(leader, one.id));
  const spare = Math.max(0, counting.length - majority);
  const level = present === all.length && !hasNotes ? 'healthy' : 'degraded';
  const denied = deniedOf(cluster).length;
  const reserve = denied === 0 ? mayFail(spare, cluster) : `${numberWord(denied)} cannot be judged`;
  const headline = `${level}: ${leads}, ${present} of ${all.length} ${verb}, ${fullText}${reserve}`;
  return { level, headline, next: sentence(repairs(cluster)) };
}

/** The status when no accessible server is the leader, but a server that denies access or is not understood might be. */
function unknownHealth(cluster: ClusterSummary, unjudged: readonly ServerView[]): Summary {
  const named = unjudged.find(({ id }) => cluster.up.some(({ leader }) => leader === id));
  const headline =
    named === undefined
      ? `not judged: the leader may be ${serverNames(unjudged.map(({ id }) => id))}, which cannot be asked`
      : `not judged: server ${named.id} is said to lead, but cannot be asked`;
  return { level: 'unknown', headline, next: sentence(repairs(cluster)) };
}

function deniedOf({ gone }: ClusterSummary): ServerView[] {
  return gone.filter(({ isDenied }) => isDenied === true);
}

/** Servers of an older release may well form a majority among themselves. */
function unreadableOf({ gone }: ClusterSummary): ServerView[] {
  return gone.filter(({ failure }) => failure === NO_SAMPLE);
}

function hasEnded({ failure, isDenied }: ServerView): boolean {
  return isDenied !== true && failure?.includes('refused') === true;
}

function noMajority(cluster: ClusterSummary): Summary {
  const { voters, up, inTouch, gone, majority } = cluster;
  const present = inTouch.filter((sample) => mayVote(cluster, sample)).length;
  const calls = callsOf(up);
  const headline = `no majority: ${calls === 0 ? 'nothing can be written or read' : waitingText(calls)}`;
  const loss = afterLoss(cluster);
  if (loss !== undefined) return { level: 'down', headline, next: loss };
  const missing = missingOf(cluster);
  const needed = majority - present;
  const step =
    needed < missing.ids.length && gone.every((view) => hasEnded(view) && !isFull(view.sample))
      ? `${missing.verb} ${numberWord(needed)} of ${missing.ids.join(', ')}`
      : repairs(cluster).join('; ');
  const next = `${step} (${majority} of ${voters.length} are needed, ${numberWord(present)} ${present === 1 ? 'is' : 'are'} there)`;
  return { level: 'down', headline, next };
}

function noLeader(cluster: ClusterSummary, leaderlessMs: number | null): Summary {
  const { up, inTouch, all } = cluster;
  const since = leaderlessMs === null ? '' : ` for ${(leaderlessMs / 1000).toFixed(1)} s`;
  const headline = `no leader${since}: ${inTouch.length} of ${all.length} answer, ${waitingText(callsOf(up))}`;
  const voting = inTouch.filter((sample) => mayVote(cluster, sample));
  if (voting.length < cluster.majority)
    return { level: 'down', headline, next: afterLoss(cluster) ?? sentence(repairs(cluster)) };
  if (voting.filter(({ whyNoBootstrap }) => whyNoBootstrap === undefined).length < cluster.majority)
    return { level: 'down', headline, next: beforeBootstrap(cluster) };
  const wait = 'wait: a majority answers, and an election takes about a second';
  const stuck = 'look at the logs of the servers: a majority answers, so an election should be over';
  const isStuck = (leaderlessMs ?? 0) > ELECTION_MS || up.some((sample) => failsToCall(cluster, sample));
  return { level: 'down', headline, next: isStuck ? (sentence(repairs(cluster)) ?? stuck) : wait };
}

/** The advice for when empty directories refuse to bootstrap, so that no election will come by itself. */
function beforeBootstrap(cluster: ClusterSummary): string {
  const inMemory = cluster.up.filter((one) => one.disk === null && !isDiskless(cluster, one));
  const steps = repairs(cluster);
  if (inMemory.length > 0) steps.push(`restart ${serverNames(inMemory.map(({ id }) => id))} with --data-dir`);
  return sentence(steps) ?? 'do what the notes say: until then, the empty directories form no cluster';
}

/** The advice for when so many data directories are new that the others cannot form a majority; otherwise undefined. */
function afterLoss(cluster: ClusterSummary): string | undefined {
  const { voters, up, majority } = cluster;
  const idsOf = (applies: (sample: Sample) => boolean): number[] =>
    voters.filter(
      (id) => membersIn(cluster, 'vacant').includes(id) || up.some((one) => one.id === id && applies(one)),
    );
  const fresh = idsOf(({ isLearner, isJoining }) => isLearner || isJoining);
  if (voters.length - fresh.length >= majority) return undefined;
  const learners = idsOf(({ isLearner }) => isLearner).length;
  if (fresh.length === voters.length && learners === 0)
    return 'all servers wait with --join: for a new cluster, run surfstore init; an old one has lost all its directories: check --data-dir, or use surfstore backup restore';
  const lost = `a majority of the directories is lost (new on ${serverNames(fresh)}): use surfstore backup restore, or surfstore recover`;
  if (voters.length - learners < majority) return lost;
  // Unlike a learner, a server that waits with --join may be waiting for a server that was restored or recovered.
  return `${lost}; if that is done, ${sentence(repairs(cluster)) ?? 'wait'}; surfstore init is only for a new cluster`;
}

/** The unavailable voters, and the actions that would bring them back. */
function missingOf(cluster: ClusterSummary): { readonly ids: readonly number[]; readonly verb: string } {
  const { up, crashed, gone, isolated, voters } = cluster;
  const deaf = up.flatMap(({ id }) => (isolated.includes(id) ? id : []));
  const verbs = [
    ...(crashed.length > 0 ? ['restore'] : []),
    ...(gone.length > 0 ? ['start'] : []),
    ...(deaf.length > 0 ? ['heal'] : []),
  ];
  const ids = [...crashed, ...gone.map(({ id }) => id), ...deaf].sort((a, b) => a - b);
  const vacant = membersIn(cluster, 'vacant');
  return { ids: ids.filter((id) => voters.includes(id) && !vacant.includes(id)), verb: verbs.join(' or ') };
}

/** All steps needed to make the cluster fully healthy. */
function repairs(cluster: ClusterSummary): string[] {
  const { up, crashed } = cluster;
  const steps: string[] = [];
  const full = cluster.gone.flatMap(({ sample }) => (sample !== null && isFull(sample) ? sample : []));
  const gone = cluster.gone.filter(({ sample, isDenied }) => !isFull(sample) && isDenied !== true);
  const inState = (lifecycle: Sample['lifecycle']): ServerView[] =>
    gone.filter(({ sample, failure }) => failure === null && sample?.lifecycle === lifecycle);
  const failed = inState('failed');
  const replaced = inState('replaced');
  const ended = gone.filter(hasEnded);
  const unreadable = unreadableOf(cluster);
  const silent = gone.filter((view) => ![...failed, ...replaced, ...ended, ...unreadable].includes(view));
  for (const { id, failure } of deniedOf(cluster)) steps.push(`get access to server ${id}: ${failure ?? ''}`);
  if (crashed.length > 0) steps.push(`restore ${serverNames(crashed)}`);
  for (const { id, disk } of full)
    steps.push(`make room in ${disk?.directory ?? ''}, then start server ${id}`);
  if (ended.length > 0) steps.push(`start ${serverNames(ended.map(({ id }) => id))}`);
  if (silent.length > 0)
    steps.push(
      `see why ${serverNames(silent.map(({ id }) => id))} ${silent.length === 1 ? 'is' : 'are'} silent`,
    );
  if (unreadable.length > 0)
    steps.push(
      `check the release of ${serverNames(unreadable.map(({ id }) => id))}, and see "Upgrading" in the manual`,
    );
  if (failed.length > 0)
    steps.push(`look at the log of ${serverNames(failed.map(({ id }) => id))} and restart it`);
  if (replaced.length > 0)
    steps.push(
      `stop the replaced process of ${serverNames(replaced.map(({ id }) => id))}; to use its directory again, remove everything in it except blocks`,
    );
  const absent = membersIn(cluster, 'learner').filter((id) => gone.some((view) => view.id === id));
  if (absent.length > 0 && cluster.configuration?.isReconfigured === true)
    steps.push(
      `if ${serverNames(absent)} should not join, use ${absent.map((id) => `surfstore member remove ${id}`).join(' and ')}`,
    );
  const cut = serversToHeal(cluster.all);
  if (cut.length > 0) steps.push(`heal ${serverNames(cut)}`);
  for (const { id, disk } of up.filter(isLow))
    steps.push(`make room in ${disk?.directory ?? ''} for server ${id}`);
  for (const { id } of up.filter(({ memory }) => memory.isFull))
    steps.push(`delete keys or files, or give server ${id} a larger heap`);
  const namesOf = (applies: (sample: Sample) => boolean): string[] => {
    const ids = up.filter(applies).map(({ id }) => id);
    return ids.length === 0 ? [] : [serverNames(ids)];
  };
  for (const { id } of up.filter(({ isLearner, slowWriteMs }) => isLearner && slowWriteMs !== undefined))
    steps.push(`to have server ${id} promoted, ${SLOW_LEARNER_FIX}`);
  for (const names of namesOf((sample) => isDiskless(cluster, sample)))
    steps.push(`restart ${names} with --data-dir`);
  for (const names of namesOf(({ concerns }) => concerns.restartProblems.length > 0))
    steps.push(`correct the files of ${names}`);
  for (const names of namesOf(({ concerns }) => concerns.blockStoreProblem !== null))
    steps.push(`repair the block store of ${names}`);
  for (const names of namesOf((sample) => failsToCall(cluster, sample)))
    steps.push(
      `check the network, clock, certificates and tokens of ${names}; if a server has moved, restart ${names} with the new cluster file`,
    );
  return steps;
}

/** Whether the server's restart check could not call a server that is running. */
function failsToCall({ up }: ClusterSummary, { failedCalls = [] }: Sample): boolean {
  return failedCalls.some((call) => up.some(({ id }) => id === call.id));
}

/**
 * The servers that are isolated or have a cut link of their own. Healing an isolated server also heals the other
 * servers' links to it.
 */
export function serversToHeal(servers: readonly ServerView[]): number[] {
  const { up, isolated } = summarize(servers);
  return [...isolated, ...up.filter((sample) => ignoredBy(sample, isolated).length > 0).map(({ id }) => id)];
}

function callsOf(up: readonly Sample[]): number {
  return up.reduce((sum, { waiting }) => sum + waiting.calls, 0);
}

function waitingText(calls: number): string {
  if (calls === 0) return 'no call waits';
  return calls === 1 ? '1 call waits' : `${calls.toLocaleString('en-US')} calls wait`;
}

function mayFail(spare: number, { all, voters }: ClusterSummary): string {
  if (voters.length === 1)
    return `and it is ${all.length === 1 ? 'alone' : 'the only voter'}: it must not fail`;
  return `tolerates ${spare === 0 ? 'no further' : numberWord(spare)} failure${spare > 1 ? 's' : ''}`;
}

function asking(views: readonly ServerView[]): string {
  return `asking ${serverNames(views.map(({ id }) => id))} ...`;
}

function sentence(steps: readonly string[]): string | null {
  return steps.length === 0 ? null : steps.join('; ');
}

const words = ['none', 'one', 'two', 'three', 'four', 'five', 'six', 'seven', 'eight', 'nine', 'ten'];

function numberWord(value: number): string {
  return words[value] ?? String(value);
}
