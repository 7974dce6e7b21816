import { describeFencing } from '../protocol/levels.js';
import { slowDiskText } from '../driver/peerProblems.js';
import { backupWarnings, latestReport } from './backupNotes.js';
import { exhaustedBudgetText } from './budgetNotes.js';
import { expiresSoon, expiryText, renewalAdvice } from './certificateNotes.js';
import {
  hasLost,
  hearEachOther,
  ignoredBy,
  isDiskless,
  isFull,
  isLow,
  membersIn,
  serverNames,
  type ClusterSummary,
  type Sample,
} from './clusterSummary.js';
import { RECENT_MINUTES } from './electionLog.js';
import { largerHeapText, toMiB } from '../protocol/memory.js';
import type { ClusterElection, ServerView } from '../protocol/sample.js';
import { sharedPrefixWarning } from '../protocol/blockCollection.js';

/** A follower is reported as lagging from either of these thresholds on. */
const LAG_ENTRIES = 1_000;
const LAG_SECONDS = 5;
/** Event loop delays of this length are reported, because they exceed the leader's heartbeat interval. */
const STALL_MS = 250;
/** The fraction of `--state-bytes-max` from which a server is reported as nearly full. */
const NEARLY_FULL = 0.9;
const DAY_MS = 24 * 60 * 60 * 1000;
/** More unplanned elections than this within `RECENT_MINUTES` trigger a warning. */
const ELECTIONS_MAX = 3;

/** A problem, and the servers that it affects. */
interface Note {
  readonly about: readonly number[];
  readonly text: string;
}

/** All problems that make it unsafe to stop a server now. */
export function notesOf(cluster: ClusterSummary): Note[] {
  const { all, up, crashed, gone, isolated, leader } = cluster;
  const on = (id: number, texts: readonly string[]): Note[] => texts.map((text) => ({ about: [id], text }));
  return [
    ...crashed.flatMap((id) => on(id, [`server ${id} was crashed by its crash hook`])),
    ...gone.flatMap((view) => on(view.id, notesOfGone(view))),
    ...notesOfTokens(up),
    ...isolated.flatMap((id) =>
      on(id, [`server ${id} is cut off: fault injection isolates it from all other servers`]),
    ),
    ...up.flatMap((sample) => on(sample.id, notesOfMembership(sample, cluster))),
    ...notesOfConfiguration(cluster),
    ...(leader === undefined ? [] : all.flatMap((view) => on(view.id, notesOfFollower(view, leader)))),
    ...up.flatMap((sample) => on(sample.id, notesOfResources(sample))),
    ...up.flatMap((sample) => on(sample.id, notesOfRestart(sample, up))),
    ...notesOfResults(up),
  ];
}

function notesOfGone({ id, failure, isDenied, sample }: ServerView): string[] {
  if (isDenied === true) return [`server ${id} cannot be judged: this command has no access to it`];
  const notes = [`server ${id} does not answer: ${failure ?? `it is ${sample?.lifecycle ?? 'gone'}`}`];
  if (sample !== null && isLow(sample))
    notes.push(
      `server ${id} had ${isFull(sample) ? 'a full disk' : 'little room'} when it last answered: ${freeSpaceText(sample)}`,
    );
  return notes;
}

function notesOfMembership(sample: Sample, cluster: ClusterSummary): string[] {
  const { id, estranged, isLearner, isJoining, concerns, whyNoBootstrap, slowWriteMs } = sample;
  const notes: string[] = [];
  const ignored = ignoredBy(sample, cluster.isolated);
  if (ignored.length > 0)
    notes.push(`server ${id} ignores ${ignored.join(', ')}: fault injection has cut the link`);
  for (const { reason } of estranged) notes.push(`server ${id}: ${reason}`);
  if (isJoining) notes.push(`server ${id} waits for its cluster (--join)`);
  if (whyNoBootstrap !== undefined) notes.push(`server ${id}: ${whyNoBootstrap}`);
  if (isLearner && slowWriteMs !== undefined) notes.push(`server ${id}: ${slowDiskText(slowWriteMs)}`);
  if (isDiskless(cluster, sample))
    notes.push(
      `server ${id} runs without --data-dir, so it never votes: it would forget its votes and its log`,
    );
  else if (!cluster.voters.includes(id)) return notes;
  else if (isLearner) notes.push(`server ${id} has a new directory and is not a voter yet`);
  else if (concerns.isFetchingBlocks)
    notes.push(`server ${id} has not finished fetching the blocks that it lacks`);
  return notes;
}

/** The members that do not count, whether or not they are running. */
function notesOfConfiguration(cluster: ClusterSummary): Note[] {
  const { voters, up } = cluster;
  const learners = membersIn(cluster, 'learner');
  // A running server reports its new directory itself.
  const vacant = membersIn(cluster, 'vacant').filter(
    (id) => !up.some((one) => one.id === id && one.isLearner),
  );
  const oneDisk = `writes rest on one disk, that of ${serverNames(voters)}, until the other servers have caught up`;
  return [
    ...learners
      .filter((id) => !up.some((one) => one.id === id && isDiskless(cluster, one)))
      .map((id) => ({
        about: [id],
        text: `server ${id} is a learner: it votes once it has caught up`,
      })),
    ...vacant.map((id) => ({
      about: [id],
      text: `the voter slot of server ${id} is vacant until a new directory of that server has caught up`,
    })),
    ...(voters.length === 1 && learners.length > 0 ? [{ about: learners, text: oneDisk }] : []),
  ];
}

/** The first reason why this server does not keep up with the leader. */
function notesOfFollower({ id, lag, sample, failure }: ServerView, leader: Sample): string[] {
  if (failure !== null || sample?.lifecycle !== 'running' || id === leader.id) return [];
  if (sample.role === 'leader' && sample.term < leader.term)
    return [`server ${id} still considers itself the leader of term ${sample.term}; it reaches no majority`];
  const { fencedPeers, clusterLevel } = leader.concerns;
  if (fencedPeers.includes(id)) return [`server ${id} ${describeFencing(clusterLevel)}`];
  // A link that was cut on purpose is reported separately.
  if (hearEachOther(leader, sample)) {
    if (hasLost(leader, id)) return [`server ${id} runs, but the leader does not hear from it`];
    if (sample.leader === null) return [`server ${id} knows no leader yet`];
  }
  if (lag !== null && lag.entries > 0 && (lag.entries >= LAG_ENTRIES || lag.seconds >= LAG_SECONDS))
    return [`server ${id} is ${entriesText(lag.entries)} behind (${lag.seconds.toFixed(0)} s)`];
  return [];
}

function notesOfResources(sample: Sample): string[] {
  const { id, eventLoopMs, stateBytes, stateBytesMax, memory } = sample;
  const notes: string[] = [];
  if (isFull(sample))
    notes.push(`server ${id} has a full disk, and will exit when a write fails: ${freeSpaceText(sample)}`);
  else if (isLow(sample)) notes.push(`server ${id} has ${freeSpaceText(sample)}`);
  if (eventLoopMs !== null && eventLoopMs >= STALL_MS)
    notes.push(`server ${id} stalls: its event-loop lag was ${Math.round(eventLoopMs)} ms`);
  if (stateBytes >= stateBytesMax * NEARLY_FULL)
    notes.push(`server ${id} is nearly full: files and keys take ${percent(stateBytes, stateBytesMax)}`);
  if (memory.isFull)
    notes.push(
      `server ${id} has a full heap, so writes that add data are refused: ${toMiB(memory.heapBytes)} of ${toMiB(memory.heapBytesMax)} MiB are in use`,
    );
  // Open connections outlive a certificate, so the cluster works until a server is restarted.
  if (certificateMs(sample) <= 0)
    notes.push(
      `the certificate of server ${id} has expired, so restart no server: ${renewalAdvice(sample.concerns.authorityEndsAtMs, sample.atMs)}`,
    );
  return notes;
}

/** Names the servers that differ from the most others: a line that was removed may still be valid there. Lines that the cluster has imported or revoked are not compared. */
function notesOfTokens(up: readonly Sample[]): Note[] {
  const reports = (one: Sample, other: Sample): boolean =>
    one.concerns.differingTokenPeers.includes(other.id);
  const differences = up.map((one) => ({
    id: one.id,
    others: up.filter((other) => reports(one, other) || reports(other, one)).map(({ id }) => id),
  }));
  const most = Math.max(1, ...differences.map(({ others }) => others.length));
  return differences
    .filter(({ others }) => others.length === most)
    .map(({ id, others }) => ({
      about: [id],
      text: `server ${id} has other tokens than ${serverNames(others)}: copy the same tokens file to all servers`,
    }));
}

/** Problems that would surface at the next restart or election. A server that is down is reported separately. */
function notesOfRestart(
  { id, concerns, failedCalls = [], checkFailure }: Sample,
  up: readonly Sample[],
): string[] {
  const { restartProblems, blockStoreProblem } = concerns;
  return [
    ...restartProblems.map((problem) => `server ${id} cannot be restarted safely: ${problem}`),
    ...(blockStoreProblem === null ? [] : [`server ${id} cannot use its block store: ${blockStoreProblem}`]),
    ...failedCalls
      .filter((call) => up.some((peer) => peer.id === call.id))
      .map((call) => `server ${id} cannot call server ${call.id} over a new connection: ${call.reason}`),
    ...(checkFailure === undefined ? [] : [`server ${id} did not finish its restart check: ${checkFailure}`]),
  ];
}

/**
 * Reports diverging state checksums. Servers compute the same results from the same entries, barring a bug or a
 * hardware fault.
 */
function notesOfResults(up: readonly Sample[]): Note[] {
  const byIndex = new Map<number, Map<string, number[]>>();
  for (const { id, concerns } of up)
    for (const { index, crc } of concerns.checksums) {
      const byCrc = byIndex.get(index) ?? new Map<string, number[]>();
      byIndex.set(index, byCrc.set(crc, [...(byCrc.get(crc) ?? []), id]));
    }
  const [first] = [...byIndex].filter(([, byCrc]) => byCrc.size > 1).sort(([a], [b]) => a - b);
  if (first === undefined) return [];
  const [index, byCrc] = first;
  const sides = [...byCrc.values()].sort((a, b) => a.length - b.length);
  const text =
    `results differ by entry ${count(index)}, ${sides.map(serverNames).join(' against ')}: ` +
    'save a backup, then replace the directories of the minority';
  return [{ about: sides.flat(), text }];
}

/** Warnings that do not block a restart; restarting clears most of them. */
export function warningsOf(
  { up, configuration, voters, leader }: ClusterSummary,
  elections: readonly ClusterElection[],
): string[] {
  const even = configuration?.isReconfigured === true ? evenVotersWarning(voters.length) : undefined;
  const warnings = even === undefined ? [] : [even];
  for (const { id, recorded, inUse } of leader?.unusedAddresses ?? [])
    warnings.push(
      `server ${id} answers at ${inUse}, but its recorded address is ${recorded}: unless it is about to move there, ` +
        `write ${inUse} into the cluster file, and run surfstore member move ${id}`,
    );
  const warn = (
    applies: (sample: Sample) => boolean,
    text: (names: string, all: Sample[]) => string,
  ): void => {
    const all = up.filter(applies);
    if (all.length > 0) warnings.push(text(serverNames(all.map(({ id }) => id)), all));
  };
  warn(
    (sample) => certificateMs(sample) > 0 && expiresSoon(certificateMs(sample), 0),
    (names, all) => {
      const first = all.reduce((a, b) => (certificateMs(b) < certificateMs(a) ? b : a));
      return `a certificate of ${names} ${expiryText(certificateMs(first), 0)}: ${renewalAdvice(first.concerns.authorityEndsAtMs, first.atMs)}`;
    },
  );
  warn(
    ({ concerns }) => concerns.hasOpenHooks,
    (names) => `anybody on the network can crash ${names}: use --no-chaos-hooks or --tokens`,
  );
  warn(
    ({ concerns }) => concerns.isOpenToWrites,
    (names) => `anybody on the network can write to ${names}: use --tokens, without a * above level read`,
  );
  warn(
    ({ concerns }) => concerns.acceptsPlainTokens,
    (names) =>
      `tokens may cross the network in plain text to ${names}: use --tls without --allow-plain, then rotate them`,
  );
  warn(
    ({ concerns }) => concerns.guessableTokenLines.length > 0,
    (names, all) =>
      `a token of ${names} can be guessed: replace it in line ${[...new Set(all.flatMap(({ concerns }) => concerns.guessableTokenLines))].join(', ')} of the tokens file`,
  );
  warn(
    ({ concerns }) => concerns.expiringTokens !== undefined,
    (_names, all) => expiringTokensText(all),
  );
  warn(
    ({ concerns }) => !concerns.isFetchingBlocks && concerns.blocksMissing > 0,
    (names) => `blocks that files need are missing on ${names}: run surfstore blocks verify`,
  );
  warn(
    ({ memory }) => memory.heapBytesNeeded > memory.heapBytesMax,
    (names, all) =>
      largerHeapText(names, toMiB(Math.max(...all.map(({ memory }) => memory.heapBytesNeeded)))),
  );
  for (const budget of new Set(up.flatMap(({ concerns }) => concerns.exhaustedBudgets)))
    warn(
      ({ concerns }) => concerns.exhaustedBudgets.includes(budget),
      (names) => exhaustedBudgetText(names, budget),
    );
  for (const of of ['files', 'keys'] as const) {
    const advice = adviseOnBudget(of, up);
    if (of === 'files' && up.some(({ concerns }) => concerns.isRetentionUnmet))
      warnings.push(
        `the history of files is full, and discards versions before their retention time: ${advice}`,
      );
    else if (up.some(({ concerns }) => concerns.retentionAtRisk.includes(of)))
      warnings.push(
        `at the recent rate of changes, the history of ${of} does not cover its retention time: ${advice}, or make room if a disk is nearly full`,
      );
  }
  // A server's own list of elections goes back only to its start, so use the count shared between peers too.
  const unplanned = Math.max(
    recentUnplanned(elections, Math.max(...up.map(({ atMs }) => atMs))),
    ...up.map(({ concerns }) => concerns.recentLeadersLost),
  );
  if (up.length > 0 && unplanned > ELECTIONS_MAX)
    warnings.push(
      `${unplanned} elections without a leadership transfer within ${RECENT_MINUTES} minutes: surfstore status --trace ${(leader ?? up[0])?.id ?? 0} says why`,
    );
  const sharing = new Set(up.flatMap(({ concerns }) => concerns.otherClusters ?? []));
  if (sharing.size > 0) warnings.push(sharedPrefixWarning([...sharing]));
  const versions = [...new Set(up.map(({ version }) => version))];
  if (versions.length > 1) warnings.push(`the servers run different versions: ${versions.join(', ')}`);
  return [...warnings, ...backupWarnings(latestReport(up.map(({ concerns }) => concerns.backup)))];
}

/** Advises only a budget that fits into the heap of every server, beside a full store. */
function adviseOnBudget(of: 'files' | 'keys', up: readonly Sample[]): string {
  const spareMiB = Math.floor(Math.min(...up.map(({ memory }) => memory.spareBytes)) / 2 ** 20);
  if (spareMiB < 1) return 'give the servers a larger heap, which has no room for more history';
  return `raise its budget with surfstore history keep --${of} SIZE (the heap has room for ${spareMiB} MiB more)`;
}

/** Undefined for an odd number. */
export function evenVotersWarning(voters: number): string | undefined {
  if (voters % 2 === 1) return undefined;
  return voters === 2
    ? 'a cluster of two voters stops when either of them fails: add a third server, or remove one'
    : `${voters} voters tolerate no more failures than ${voters - 1}: add or remove a server`;
}

/**
 * Counts recent leader losses. Records without a previous leader are skipped: a server that has just started discovers
 * a leader that may have been elected long ago.
 */
function recentUnplanned(elections: readonly ClusterElection[], nowMs: number): number {
  return elections.filter(
    ({ previous, isHandedOver, atMs }) =>
      previous !== null && isHandedOver !== true && nowMs - atMs <= RECENT_MINUTES * 60_000,
  ).length;
}

/** The time that its certificate has left. */
function certificateMs({ concerns, atMs }: Sample): number {
  return (concerns.certificateEndsAtMs ?? Infinity) - atMs;
}

function expiringTokensText(samples: readonly Sample[]): string {
  const texts = samples
    .flatMap(({ concerns, atMs }) =>
      (concerns.expiringTokens ?? []).map((token) => ({
        name: token.name,
        days: (token.atMs - atMs) / DAY_MS,
      })),
    )
    .sort((one, other) => one.days - other.days)
    .map(({ name, days }) => `${name === '' ? 'one without a name' : name} ${daysText(days)}`);
  return `tokens that are in use expire (${[...new Set(texts)].join(', ')}): give their clients new ones, and remove these`;
}

function daysText(days: number): string {
  return days <= 1 ? 'within a day' : `within ${Math.ceil(days)} days`;
}

function freeSpaceText({ disk }: Sample): string {
  return `${Math.floor((disk?.freeBytes ?? 0) / 1024 / 1024)} MiB left in ${disk?.directory ?? ''}`;
}

function entriesText(entries: number): string {
  return entries === 1 ? '1 entry' : `${count(entries)} entries`;
}

function count(value: number): string {
  return value.toLocaleString('en-US');
}

function percent(part: number, whole: number): string {
  return `${Math.round((100 * part) / whole)} % of --state-bytes-max`;
}
