import type { Command } from 'commander';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  ClientError,
  type ClusterMember,
  type ServerStatus,
  type TracedStep,
  connect,
  type Cluster,
} from '../../client/index.js';
import { readConnectionCode, readKind } from '../../client/cluster/errorText.js';
import { serverOf, type ServerAddress } from '../../config/clusterFile.js';
import { addressOf } from '../../wire/net/connections.js';
import { cutOffText } from '../../protocol/errors.js';
import { largerHeapText } from '../../protocol/memory.js';
import { messageOf } from '../../util/errors.js';
import { backupWarnings } from '../../health/backupNotes.js';
import { serverNames } from '../../health/clusterSummary.js';
import { treatOutputAs } from '../../process/stdio.js';
import {
  CLUSTER_HELP,
  currentMembers,
  findMembers,
  FIND_MS,
  type FoundMembers,
} from '../shared/clusterArgument.js';
import { addOutputFlags, print, warn, CommandError, EXIT, terminalText } from '../shared/command.js';
import { parseDuration } from '../shared/duration.js';
import { levelNotes } from './levelNotes.js';
import { coloured, table } from '../shared/table.js';
import { startAdvice, withCluster } from '../shared/advice.js';

const WATCH_MS = 1_000;
const WAIT_STEP_MS = 100;
const TRACE_MS = 2_000;
/** How long a server may take to send its status. */
const STATUS_MS = 1_000;

const NOT_RUNNING = 'connection refused: it does not run, or not on this port';
const MISDIRECTED =
  "its answer does not match this cluster file: list the servers' own addresses, not that of a load balancer";

const STATE_NOTES: Readonly<Record<ClusterMember['state'], readonly string[]>> = {
  voter: [],
  learner: ['it is a learner, and does not vote; if that lasts, surfstore member list says why'],
  vacant: ['its voter slot is vacant until a new data directory has caught up'],
};

interface StatusFlags {
  readonly watch?: boolean;
  readonly output: 'table' | 'json';
  readonly waitLeader?: number;
  readonly trace?: string;
}

export function statusCommand(program: Command): void {
  addOutputFlags(program.command('status'))
    .description('show all servers of a cluster; exit code 3 when there is no leader with a majority')
    .argument('<config>', CLUSTER_HELP)
    .option('-w, --watch', 'refresh every second, until Ctrl-C')
    .option(
      '--wait-leader <duration>',
      'first wait for a leader, at most this time, such as 5s or 500ms',
      parseDuration,
    )
    .option(
      '--trace <id>',
      'show only what this server did recently, and why: elections, refused votes, repaired logs',
    )
    .action((config: string, flags: StatusFlags) => run(config, flags));
}

async function run(config: string, flags: StatusFlags): Promise<void> {
  let cluster = await findMembers(
    config,
    flags.watch === true ? Infinity : Math.max(FIND_MS, flags.waitLeader ?? 0),
  );
  const client = connect({ servers: cluster.servers });
  try {
    if (flags.trace !== undefined) {
      showTrace(
        await client.cluster.trace(serverOf(cluster, flags.trace).id, { deadlineMs: TRACE_MS }),
        flags,
      );
      return;
    }
    if (flags.waitLeader !== undefined)
      cluster = await waitForMembers(cluster, client.cluster, flags.waitLeader);
    if (flags.watch === true) await watch(cluster, client.cluster, flags);
    const views = await viewCluster(cluster, client.cluster);
    show(views, flags);
    requireAccess(views);
    if (views.every(({ reason }) => reason === NOT_RUNNING)) warn(`no server is running: ${startAdvice()}`);
    if (!canServe(views)) process.exitCode = EXIT.noLeader;
  } finally {
    client.close();
  }
}

/** Waits for a leader, and returns the members by then: the servers may not have been running before. */
async function waitForMembers(
  first: FoundMembers,
  client: Cluster,
  timeoutMs: number,
): Promise<FoundMembers> {
  let cluster = first;
  const view = async (): Promise<ServerAnswer[]> =>
    viewCluster((cluster = await currentMembers(cluster)), client);
  await waitForLeader(view, timeoutMs);
  return currentMembers(cluster);
}

async function watch(first: FoundMembers, client: Cluster, flags: StatusFlags): Promise<never> {
  treatOutputAs('stream');
  for (let cluster = first; ; cluster = await currentMembers(cluster)) {
    const views = await viewCluster(cluster, client);
    if (process.stdout.isTTY) process.stdout.write('\u001b[H\u001b[2J');
    show(views, flags);
    await sleep(WATCH_MS);
  }
}

/** @throws CommandError when most servers deny access, so that it is unknown whether the cluster has a leader */
function requireAccess(views: readonly ServerAnswer[]): void {
  const denied = views.filter(({ isDenied }) => isDenied === true);
  if (!canServe(views) && 2 * denied.length > views.length) throw new CommandError(denied[0]?.reason ?? '');
}

/** @throws CommandError with exit code 3 when there is no leader in time, with 1 when most servers deny access */
export async function waitForLeader(
  view: () => Promise<readonly ServerAnswer[]>,
  timeoutMs: number,
  signal?: AbortSignal,
): Promise<readonly ServerAnswer[]> {
  const endsAt = performance.now() + timeoutMs;
  for (;;) {
    const views = await view();
    if (canServe(views)) return views;
    signal?.throwIfAborted();
    requireAccess(views);
    if (performance.now() >= endsAt) {
      throw new CommandError(`no leader was elected within ${timeoutMs / 1000} s`, EXIT.noLeader);
    }
    await sleep(WAIT_STEP_MS);
  }
}

function show(views: readonly ServerAnswer[], { output }: StatusFlags): void {
  const text = output === 'json' ? JSON.stringify(views.map(jsonView)) : clusterTable(views);
  print(text);
}

/** One line for each step, oldest first. */
function showTrace(steps: readonly TracedStep[], { output }: StatusFlags): void {
  if (output === 'json') print(JSON.stringify(steps));
  else for (const { time, text } of steps) process.stdout.write(`${time}  ${terminalText(text)}\n`);
}

function jsonView({ server, status, answers, reason, state }: ServerAnswer): object {
  return status === undefined
    ? { id: server.id, address: addressOf(server), reachable: answers, reason, state }
    : { reachable: true, ...status, state };
}

/** One server of a cluster, and its status unless it does not answer. */
export interface ServerAnswer {
  readonly server: ServerAddress;
  readonly status: ServerStatus | undefined;
  /** Whether the server answers at all. Another implementation may answer without supporting the status call. */
  readonly answers: boolean;
  /** Why there is no status. */
  readonly reason?: string;
  /** Whether the reason is a token or a certificate. */
  readonly isDenied?: boolean;
  /** Absent if the cluster has no configuration. */
  readonly state?: ClusterMember['state'];
}

/** Asks all servers at the same time. */
export async function viewCluster(
  { servers, newest }: FoundMembers,
  client: Pick<Cluster, 'status'>,
): Promise<ServerAnswer[]> {
  const members = newest === undefined || newest.index === 0 ? [] : newest.members;
  const views = await Promise.all(
    servers.map(async (server): Promise<ServerAnswer> => {
      try {
        return { server, status: await client.status(server.id, { deadlineMs: STATUS_MS }), answers: true };
      } catch (error) {
        const reason = reasonOf(server, error);
        if (error instanceof ClientError && error.code === 'denied')
          return { server, status: undefined, answers: true, reason, isDenied: true };
        const answers = !(error instanceof ClientError) || error.code === 'refused' || isOverloaded(reason);
        return { server, status: undefined, answers, reason };
      }
    }),
  );
  return views.map((view) => {
    const member = members.find(({ id }) => id === view.server.id);
    return member === undefined ? view : { ...view, state: member.state };
  });
}

/** A short reason why a server has no status, with advice where there is any. */
function reasonOf({ host }: ServerAddress, error: unknown): string {
  const text = messageOf(error instanceof ClientError ? (error.cause ?? error) : error).replace(
    /^\S+:\d+: /,
    '',
  );
  const code = readConnectionCode(text);
  if (code === undefined) return text;
  if (code === 'ECONNREFUSED') return NOT_RUNNING;
  return `the name ${host} cannot be found (${code}): correct the cluster file, or the name service`;
}

function isOverloaded(reason = ''): boolean {
  return readKind(reason) === 'overloaded';
}

/** Whether one of the servers is a leader with a majority. */
export function canServe(views: readonly ServerAnswer[]): boolean {
  return leaderOf(views)?.hasQuorum === true;
}

/** The status of the server that leads: if several claim to lead, the one with the highest term. */
export function leaderOf(views: readonly ServerAnswer[]): ServerStatus | undefined {
  const leaders = views.flatMap(({ status }) =>
    status?.role === 'leader' && !status.crashed ? [status] : [],
  );
  return leaders.sort((a, b) => b.term - a.term)[0];
}

/**
 * A table of all servers: the leader, each server's progress, and the time since the leader heard from it. Below it,
 * why a server has no status, and which servers ignore each other.
 */
export function clusterTable(views: readonly ServerAnswer[]): string {
  const leader = leaderOf(views);
  const heading = ['ID', 'ADDRESS', 'ROLE', 'TERM', 'COMMIT', 'APPLIED', 'LAG', 'CRASHED', 'LAST CONTACT'];
  const rows = table(
    heading,
    views.map((view) => {
      const { server, status } = view;
      const place = [String(server.id), addressOf(server)];
      if (status === undefined)
        return [...place, unknown(view), '', '', '', '', '', lastContact(server.id, leader)];
      const lag = leader === undefined ? '' : String(Math.max(0, leader.commitIndex - status.lastApplied));
      return [
        ...place,
        role(status, leader),
        String(status.term),
        String(status.commitIndex),
        String(status.lastApplied),
        lag,
        status.crashed ? coloured('red', 'yes') : 'no',
        lastContact(server.id, leader),
      ];
    }),
  );
  const notes = views.flatMap((view) =>
    [...notesOn(view, views), ...STATE_NOTES[view.state ?? 'voter']].map(
      (note) => `server ${view.server.id}: ${terminalText(withCluster(note))}`,
    ),
  );
  const statuses = views.flatMap(({ status }) => status ?? []);
  return [
    rows,
    ...notes,
    ...levelNotes(statuses, leader),
    ...listHeapWarnings(statuses),
    ...backupNotes(statuses),
  ].join('\n');
}

function backupNotes(statuses: readonly ServerStatus[]): string[] {
  const seconds = Math.min(...statuses.map(({ backupAgeSeconds = Infinity }) => backupAgeSeconds));
  if (seconds === Infinity) return [];
  const [warning] = backupWarnings({ ageMs: seconds * 1000, isReplacement: false });
  return [warning === undefined ? `the continuous backup is ${seconds} s behind` : withCluster(warning)];
}

/** One warning for all servers whose limit and budgets do not fit into their heap, or none. */
export function listHeapWarnings(statuses: readonly ServerStatus[]): string[] {
  const small = statuses.filter(({ heapMiB = 0, heapNeededMiB = 0 }) => heapNeededMiB > heapMiB);
  if (small.length === 0) return [];
  const neededMiB = Math.max(...small.map(({ heapNeededMiB = 0 }) => heapNeededMiB));
  return [largerHeapText(serverNames(small.map(({ id }) => id)), neededMiB)];
}

function notesOn({ server, status, reason }: ServerAnswer, views: readonly ServerAnswer[]): string[] {
  if (status !== undefined) {
    const { unreachableFrom, estranged, isJoining, memoryMiB = 0, heapMiB = 0 } = status;
    const isMisdirected = status.id !== server.id || status.leader > (views.at(-1)?.server.id ?? 0);
    return [
      ...(isMisdirected ? [MISDIRECTED] : []),
      ...(isJoining === true ? ['it waits for its cluster (--join): surfstore health says what to do'] : []),
      ...(unreachableFrom.length === 0 ? [] : [cutOffText(unreachableFrom)]),
      ...(2 * memoryMiB > heapMiB ? [`its data takes ${memoryMiB} MiB of a heap of ${heapMiB} MiB`] : []),
      ...estranged.map((each) => each.reason),
    ];
  }
  if (reason === undefined) return [];
  const followers = views
    .filter((other) => other.status?.leader === server.id)
    .map((other) => other.server.id);
  if (followers.length === 0 || leaderOf(views) !== undefined) return [reason];
  const who =
    followers.length === 1 ? `says server ${followers.join()}` : `say servers ${followers.join(', ')}`;
  return [`it leads, ${who}, but gives no status: ${reason}`];
}

function unknown({ answers, reason, isDenied }: ServerAnswer): string {
  if (isDenied === true) return coloured('red', 'denied');
  if (isOverloaded(reason)) return coloured('red', 'overloaded');
  return answers ? coloured('dim', 'answers, knows no status') : coloured('red', 'unreachable');
}

function role(status: ServerStatus, leader: ServerStatus | undefined): string {
  const { id, role: name, crashed, hasQuorum, lifecycle } = status;
  if (crashed) return coloured('dim', '-');
  if (lifecycle === 'replaced') return coloured('red', lifecycle);
  if (leader?.learners?.includes(id) === true) return coloured('yellow', 'learner');
  if (name !== 'leader') return name;
  return hasQuorum ? coloured('green', name) : coloured('red', 'leader, no majority');
}

function lastContact(id: number, leader: ServerStatus | undefined): string {
  if (leader === undefined || leader.id === id) return '';
  const peer = leader.peers.find((candidate) => candidate.id === id);
  if (peer === undefined || peer.lastContactMs < 0) return 'never';
  return peer.lastContactMs < 10_000
    ? `${peer.lastContactMs} ms ago`
    : `${Math.round(peer.lastContactMs / 1000)} s ago`;
}
