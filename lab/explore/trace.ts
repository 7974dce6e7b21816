import { traceText } from '../../src/raft/output.js';
import type { Entry, Message, RefusalReason } from '../../src/raft/types.js';
import { votersIn } from '../sim/voters.js';
import type { ClusterState, Move } from './cluster.js';
import type { Goal } from './goals.js';
import { heal, LIVENESS } from './healing.js';
import { flagsOf, type ClusterModel } from './model.js';
import { endNames, movesIn, placeName, wordOf } from './notation.js';
import { numbersIn } from './objects.js';
import type { Finding } from './search.js';
import { RuleBroken, StateSpace, type HostState, type HostStep } from './space.js';
import { startOf } from './starts.js';

/** One move of a trace. */
interface TraceStep {
  readonly word: string;
  readonly text: string;
  /** The consequences on the host that moved. */
  readonly effects: readonly string[];
  readonly after: ClusterState;
}

/** A list of moves that has been replayed. */
export interface ReplayedTrace {
  readonly start: ClusterState;
  readonly lines: readonly TraceStep[];
  /** The violation caused by the last move, or found by the liveness check after it. */
  readonly broken: RuleBroken | undefined;
}

/** Thrown when a step of a trace names a move that is not possible in the current state. */
export class ImpossibleMove extends Error {
  override readonly name = 'ImpossibleMove';
}

const TICK_MS = 10;
/** By `Host.generation`: `2b` is the directory of the second process of server 2, and `2c` that after a wipe. */
const DIRECTORY_LETTERS = ['', 'b', 'c', 'd', 'e', 'f'];

/**
 * Plays the moves from the start of the model on, without its bounds, until one breaks a rule.
 *
 * @param heals whether the check of liveness follows
 * @throws ImpossibleMove
 */
export function replayTrace(model: ClusterModel, words: readonly string[], heals: boolean): ReplayedTrace {
  const start = startOf(new StateSpace(model));
  const lines: TraceStep[] = [];
  let cluster = start;
  for (const word of words) {
    const move = moveNamed(cluster, word);
    const after = cluster.copy();
    const effects: string[] = [];
    const before = cluster.hostAt(move.place);
    after.observer = { stepped: (step) => effects.push(...effectsOf(cluster.space, before, step)) };
    const broken = brokenBy(() => after.make(move));
    lines.push({ word, text: moveText(cluster, move), effects, after });
    if (broken !== undefined) return { start, lines, broken };
    cluster = after;
  }
  return { start, lines, broken: heals ? brokenBy(() => heal(cluster.copy())) : undefined };
}

function moveNamed(cluster: ClusterState, word: string): Move {
  const moves = movesIn(cluster);
  const move = moves.get(word);
  if (move === undefined)
    throw new ImpossibleMove(
      `"${word}" is not possible at that point. Possible moves: ${[...moves.keys()].join(', ')}`,
    );
  return move;
}

function brokenBy(action: () => void): RuleBroken | undefined {
  try {
    action();
    return undefined;
  } catch (error) {
    if (error instanceof RuleBroken) return error;
    throw error;
  }
}

/**
 * Removes moves as long as the rest still violates the same rule, or reaches the goal. A search finds the fewest
 * actions, but the liveness check and coarse-grained actions consist of many moves, not all of which are needed.
 */
export function shorten(model: ClusterModel, { words, rule }: Finding, goal?: Goal): readonly string[] {
  const start = startOf(new StateSpace(model, goal));
  /** The moves that were made, if they reproduce the finding. Moves that have become impossible are skipped. */
  const tried = (fewer: readonly string[]): string[] | undefined => {
    const cluster = start.copy();
    const played: string[] = [];
    const broken = brokenBy(() => {
      for (const word of fewer) {
        const move = movesIn(cluster).get(word);
        if (move === undefined || cluster.reachedGoal) continue;
        played.push(wordOf(cluster, move));
        cluster.make(move);
      }
      if (rule === LIVENESS) heal(cluster);
    });
    return broken?.rule === rule && (rule !== undefined || cluster.reachedGoal) ? played : undefined;
  };
  let shortest = words;
  for (let length = Infinity; shortest.length < length;) {
    length = shortest.length;
    for (let at = length - 1; at >= 0; at -= 1) shortest = tried(shortest.toSpliced(at, 1)) ?? shortest;
  }
  return shortest;
}

/** The trace for human readers: its numbered moves, and the final state of the servers. */
export function traceReport({ start, lines }: ReplayedTrace): string {
  const told = lines.map(({ text, effects }, position) =>
    [`${String(position + 1).padStart(3)}. ${text}`, ...effects.map((effect) => `       ${effect}`)].join(
      '\n',
    ),
  );
  const end = lines.at(-1)?.after ?? start;
  const legend =
    'Final state (entry@term; | follows the last committed entry; (not durable); [snapshot index@term]):';
  return [...told, '', legend, ...serverLines(end).map((line) => `     ${line}`)].join('\n');
}

/** The trace as a script for test/interaction/explored: each move, and the text that it must print. */
export function traceScript(title: string, played: ReplayedTrace): string {
  const { start, lines } = played;
  const blocks = [
    [`explore ${flagsOf(start.space.model).join(' ')}`, '----', ...serverLines(start)],
    ...lines.map(({ word, text, effects }) => [word, '----', text, ...effects]),
    ['status', '----', ...serverLines(lines.at(-1)?.after ?? start)],
  ];
  return `# ${title}\n${blocks.map((block) => block.join('\n')).join('\n\n')}\n`;
}

/** One line for each process: its role, and its log with `|` after the last committed entry. */
function serverLines({ hosts, space }: ClusterState): string[] {
  return hosts.flatMap((state) => {
    if (state === undefined) return [];
    const { core, submitted, durable } = space.hostIn(state);
    const name = placeName(state.place, space.model.servers);
    if (core === undefined) return [`${name} has stopped`];
    const { role, term, commitIndex, standing } = core.status;
    const { base, entries } = submitted;
    const isDurable = ({ index, term: its }: Entry): boolean =>
      durable.entries[index - durable.base.index - 1]?.term === its;
    const log = entries.map((entry) => (isDurable(entry) ? entryText(entry) : `(${entryText(entry)})`));
    log.splice(commitIndex - base.index, 0, '|');
    if (base.index > 0) log.unshift(`[${base.index}@${base.term}]`);
    return [`${name} ${role}${standing === 'learner' ? ', learner,' : ''} in term ${term}: ${log.join(' ')}`];
  });
}

/** A configuration is shown as its voter slots, such as `{0,1,_}` with a vacant slot, followed by its learners. */
function entryText(entry: Entry): string {
  const { kind, command, term } = entry;
  if (kind === 'configuration') {
    const { slots, members } = votersIn(entry);
    const voters = [...slots].map(([id, directory]) =>
      typeof directory === 'string' ? `${id}${DIRECTORY_LETTERS[numbersIn(directory)[1] ?? 0] ?? '*'}` : '_',
    );
    const learners = members.filter((id) => !slots.has(id)).map((id) => `+${id}`);
    return `{${voters.join()}}${learners.join('')}@${term}`;
  }
  return `${kind === 'command' ? command : kind}@${term}`;
}

function effectsOf(space: StateSpace, before: HostState, { next, input }: HostStep): string[] {
  const host = space.hostIn(before);
  const { commitIndex = 0, standing } = host.core?.status ?? {};
  const { outputs } = host.perform(input);
  const traced = outputs.flatMap(({ trace }) =>
    trace.filter(({ kind }) => !['role', 'newerTerm', 'campaign'].includes(kind)),
  );
  const effects = traced.map((record) => traceText(record, TICK_MS));
  const now = host.core?.status;
  if (now === undefined) return before.role === 'down' ? [] : ['stops, because its directory was replaced'];
  if (before.role !== 'down' && (next.role !== before.role || next.term !== before.term))
    effects.push(`is now ${next.role} in term ${next.term}`);
  if (standing !== undefined && now.standing !== null && now.standing !== standing)
    effects.push(`is now a ${now.standing}`);
  if (outputs.some(({ dropped }) => dropped.length > 0)) effects.push('rejects its pending requests');
  if (now.commitIndex > commitIndex) effects.push(`commits up to entry ${now.commitIndex}`);
  return [
    ...effects,
    ...outputs.flatMap(({ readable }) => readable.map(({ index }) => `may answer a read at entry ${index}`)),
  ];
}

const localTexts: Readonly<Record<Exclude<Move, { packet: object }>['kind'], string>> = {
  write: 'completes a write to its disk',
  stage: 'finishes writing a snapshot',
  timeout: 'reaches its election timeout',
  heartbeat: 'reaches its heartbeat timeout',
  pause: 'sends entries without waiting any longer for its own disk',
  stuck: 'finds its disk stuck',
  silence: 'has had no response from its followers for two seconds',
  handover: 'is asked to transfer its leadership',
  overdue: 'reaches the timeout of its leadership transfer',
  propose: 'receives a client write',
  read: 'receives a client read',
  snapshot: 'takes a snapshot',
  crash: 'is crashed and restored',
  kill: 'is killed, and restarts from its durable state',
  start: 'starts on an empty directory',
  wipe: 'is killed, and restarts on an empty disk',
  backup: 'has its directory backed up',
  rollback: 'is killed, and restarts on the backup of its directory',
  diskless: 'is killed, and restarts without --data-dir',
  add: 'is asked to add a server',
  remove0: 'is asked to remove server 0',
  remove1: 'is asked to remove server 1',
  remove2: 'is asked to remove server 2',
  remove3: 'is asked to remove server 3',
  remove4: 'is asked to remove server 4',
  upgrade: 'finds that all servers can read a configuration',
};

function moveText({ space }: ClusterState, move: Move): string {
  if (move.packet === undefined)
    return `${placeName(move.place, space.model.servers)} ${localTexts[move.kind]}`;
  const [from, to] = endNames(move, space.model.servers);
  const { stage, message } = move.packet;
  const what =
    message === undefined
      ? stage === 'held'
        ? 'a response that is waiting for the disk'
        : 'the call has failed'
      : messageText(message);
  const fate = {
    deliver: '',
    duplicate: ', and a copy stays in flight',
    lose: ', lost',
    giveUp: ', timed out but still in flight',
    echo: ', delivered again',
  }[move.kind];
  return `${from} -> ${to}${fate}: ${what}`;
}

const refusalTexts: Readonly<Record<RefusalReason, string>> = {
  roster: 'different peer list',
  cluster: 'different cluster id',
  history: 'divergent log',
  lineage: 'unknown leadership',
};

function messageText(message: Message): string {
  const head = `${message.type} of term ${message.term}`;
  switch (message.type) {
    case 'preVote':
    case 'requestVote':
      return `${head}, log ends with ${message.lastLogIndex}@${message.lastLogTerm}`;
    case 'preVoteResponse':
    case 'requestVoteResponse':
      return `${head}, ${message.granted ? 'granted' : 'refused'}`;
    case 'appendEntries': {
      const { entries, prevLogIndex, prevLogTerm, leaderCommit, commitOnceStored } = message;
      const conditional = commitOnceStored === undefined ? '' : ` (${commitOnceStored} once stored)`;
      return `${head}, [${entries.map(entryText).join(' ')}] after ${prevLogIndex}@${prevLogTerm}, commit ${leaderCommit}${conditional}`;
    }
    case 'appendEntriesResponse':
      return `${head}, ${message.success ? `matches up to ${message.matchIndex}` : 'rejected'}`;
    case 'heartbeat': {
      const { commit, commitOnceStored, handOver } = message;
      const conditional = commitOnceStored === undefined ? '' : ` (${commitOnceStored} once stored)`;
      return `${head}, commit ${commit.index}${conditional}${handOver === undefined ? '' : ', leadership transfer (TimeoutNow)'}`;
    }
    case 'heartbeatResponse':
      return `${head}, commit ${message.commitIndex}`;
    case 'installSnapshot':
      return `${head}, chunk ${message.chunk} of the snapshot up to ${message.last.index}@${message.last.term}`;
    case 'installSnapshotResponse':
      return `${head}, ${message.matchIndex > 0 ? `matches up to ${message.matchIndex}` : `wants chunk ${message.nextChunk}`}`;
    case 'refusal':
      return `${head}, ${refusalTexts[message.reason]}`;
  }
}
