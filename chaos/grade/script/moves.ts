// Turns a part of a timeline into Python statements, which call the functions of runtime.ts.
import { majorityOf } from '../../../src/raft/config.js';
import { pythonText } from '../subject/reply.js';
import { faultsIn, leaderChanges, type Excerpt, type Period } from '../timeline/excerpt.js';
import { conditionsAt, type Fault, type TimedCall, type Timeline } from '../timeline/timeline.js';
import { fileOf, isPositive } from './evidence.js';

/** A shorter pause is not repeated, and faults that are closer than this are one statement. */
const PAUSE_MS_MIN = 50;
/** A call may take this much longer than in the grader's run. */
const MARGIN_MS = 3_000;
/** The longest time between two rounds of crashes by which the grader favours a candidate. */
const ROUND_MS = 600;

interface Move {
  readonly at: number;
  readonly untilAt: number;
  readonly code: string;
  /** Whether it waits for a condition, which replaces the pause before it. */
  readonly awaits?: boolean;
}

interface FaultGroup {
  readonly at: number;
  readonly kind: Fault['kind'];
  readonly servers: number[];
}

/**
 * The statements that start the servers, and then repeat the calls, faults and elections of this period.
 *
 * @param expected by the id of a call, the answer that it must get
 */
export function statementsOf(
  excerpt: Excerpt,
  period: Period,
  expected: ReadonlyMap<number, string>,
): string[] {
  const { timeline } = excerpt;
  const isInside = ({ sentAt }: TimedCall): boolean => sentAt >= period.from && sentAt <= period.to;
  const calls = selectCalls(timeline.calls.filter(isInside), expected);
  const { faults, size } = timeline;
  // A script looks for a leader only among the servers that are up, so it would wait in vain for a crashed one.
  const isElected = ({ server, sentAt, answer }: TimedCall): boolean =>
    answer?.leads === true && conditionsAt(sentAt, faults, size)[server] === 'up';
  const elections = leaderChanges(timeline).filter(
    (poll) => isInside(poll) && isElected(poll) && !expected.has(poll.id),
  );
  const others = faultMoves(groupFaults(faultsIn(timeline, period), calls), elections);
  const starts = [...others.map(({ at }) => at), ...calls.map(({ sentAt }) => sentAt)];
  const moves = [...others, ...calls.flatMap((call) => callMoves(call, starts, expected, excerpt))];
  return [...setUp(timeline, period.from, calls), ...withPauses(moves, period)];
}

/** Brings new servers into the state at the beginning, with the files that the calls need. */
function setUp(timeline: Timeline, from: number, calls: readonly TimedCall[]): string[] {
  const conditions = conditionsAt(from, timeline.faults, timeline.size);
  const forAll = (name: string, ...wanted: readonly string[]): string[] => {
    const servers = conditions.flatMap((condition, id) => (wanted.includes(condition) ? [id] : []));
    return servers.length === 0 ? [] : [`${name}(${servers.join(', ')})`];
  };
  const leader = timeline.calls.findLast(({ sentAt, answer }) => sentAt < from && answer?.leads === true);
  const canElect = conditions.filter((each) => each !== 'not running').length >= majorityOf(timeline.size);
  const files = new Set(calls.map(fileOf));
  const updates = timeline.calls.filter(
    (call) =>
      call.sentAt < from &&
      call.request?.method === 'updatefile' &&
      files.has(fileOf(call)) &&
      isPositive(call),
  );
  return [
    ...forAll('start', 'up', 'crashed', 'paused'),
    ...(leader === undefined || !canElect || conditions[leader.server] === 'not running'
      ? []
      : [
          `elect(${leader.server})`,
          ...updates.map((update) => `call(${argumentsOf({ ...update, server: leader.server })})`),
          'sleep(0.5)',
        ]),
    ...forAll('crash', 'crashed'),
    ...forAll('pause', 'paused'),
  ];
}

/** Of the polls, only those that are evidence, and the first that has found each version at each server. */
function selectCalls(calls: readonly TimedCall[], expected: ReadonlyMap<number, string>): TimedCall[] {
  const seen = new Set<string>();
  return calls.filter((call) => {
    const { id, kind, server, text, answer } = call;
    const isNew = seen.size < seen.add(`${server} ${text} ${answer?.text ?? ''}`).size;
    if (expected.has(id) || kind === 'call') return true;
    if (kind === 'crash' || kind === 'restore') return answer?.isResult === false;
    return kind === 'poll' && isNew && isPositive(call);
  });
}

/** @param starts the moments at which all moves begin */
function callMoves(
  call: TimedCall,
  starts: readonly number[],
  expected: ReadonlyMap<number, string>,
  { marked, to }: Excerpt,
): Move[] {
  const { id, kind, sentAt: at, answer } = call;
  const wanted = expected.get(id);
  const checked = (code: string): string =>
    wanted === undefined ? code : `expect(${code}, ${wanted})${marked.has(id) ? '  # marked' : ''}`;
  const untilAt = Math.min(answer?.at ?? Infinity, to);
  const reply = answer?.reply;
  if ((kind === 'poll' || kind === 'statePoll') && isPositive(call) && reply?.kind === 'value') {
    const code = checked(`poll(${argumentsOf(call)}, until=${pythonText(reply.value)})`);
    return [{ at, untilAt, code, awaits: !marked.has(id) }];
  }
  const marginMs = answer === undefined || reply?.kind === 'silent' ? 0 : MARGIN_MS;
  if (!starts.some((moment) => moment > at && moment < untilAt)) {
    const within = secondsText(Math.round((untilAt - at + marginMs) / 1_000) * 1_000);
    const limit = within === secondsText(MARGIN_MS) ? '' : `, within=${within === '0' ? '1' : within}`;
    return [{ at, untilAt, code: checked(`call(${argumentsOf(call)}${limit})`) }];
  }
  if (wanted === undefined) return [{ at, untilAt: at, code: `send(${argumentsOf(call)})` }];
  return [
    { at, untilAt: at, code: `call${id} = send(${argumentsOf(call)})` },
    { at: untilAt, untilAt, code: checked(`call${id}.wait(${secondsText(marginMs)})`) },
  ];
}

/** Faults stay apart if a call was sent or answered between them. */
function groupFaults(faults: readonly Fault[], calls: readonly TimedCall[]): FaultGroup[] {
  const moments = calls.flatMap(({ sentAt, answer }) => [sentAt, answer?.at ?? sentAt]);
  const areTogether = (first: number, second: number): boolean =>
    second - first < PAUSE_MS_MIN && !moments.some((moment) => moment > first && moment < second);
  const groups: FaultGroup[] = [];
  for (const { at, kind, server } of faults.filter((fault) => fault.kind !== 'exit')) {
    const last = groups.at(-1);
    if (last?.kind === kind && areTogether(last.at, at) && !last.servers.includes(server))
      last.servers.push(server);
    else groups.push({ at, kind, servers: [server] });
  }
  return groups;
}

/** An election takes another time in each run, so the rounds of crashes that have steered it become a loop. */
function faultMoves(groups: readonly FaultGroup[], elections: readonly TimedCall[]): Move[] {
  const moves: Move[] = [];
  const looped = new Set<FaultGroup>();
  for (const [place, { server, sentAt, answer }] of elections.entries()) {
    const since = elections[place - 1]?.sentAt ?? -Infinity;
    const rounds = lastRounds(groups.filter(({ at }) => at > since && at < sentAt));
    const [first, restore, second] = rounds;
    if (first && restore && second && !first.servers.includes(server)) {
      for (const group of rounds) looped.add(group);
      const code = `favour(${server}, ${pythonText(first.servers)}, up_for=${secondsText(second.at - restore.at)})`;
      moves.push({ at: first.at, untilAt: first.at, code });
    }
    moves.push({ at: sentAt, untilAt: answer?.at ?? sentAt, code: `elect(${server})`, awaits: true });
  }
  for (const { at, kind, servers } of groups.filter((group) => !looped.has(group)))
    moves.push({ at, untilAt: at, code: `${kind}(${servers.join(', ')})` });
  return moves;
}

/** The crashes and restores of the same servers, in quick turns, with which these faults end. */
function lastRounds(groups: readonly FaultGroup[]): FaultGroup[] {
  const serversOf = (group: FaultGroup | undefined): string | undefined => group?.servers.toSorted().join();
  let first = groups.length;
  for (;;) {
    const crash = groups[first - 2];
    const restore = groups[first - 1];
    if (crash?.kind !== 'crash' || restore?.kind !== 'restore') break;
    if ([crash, restore].some((group) => serversOf(group) !== serversOf(groups.at(-1)))) break;
    if ((groups[first] ?? restore).at - crash.at > ROUND_MS) break;
    first -= 2;
  }
  return groups.slice(first);
}

function withPauses(moves: readonly Move[], { from, to }: Period): string[] {
  const pause = (ms: number): string[] => (ms < PAUSE_MS_MIN ? [] : [`sleep(${secondsText(ms)})`]);
  const statements: string[] = [];
  let now = from;
  for (const { at, untilAt, code, awaits } of moves.toSorted((one, other) => one.at - other.at)) {
    statements.push(...(awaits === true ? [] : pause(at - now)), code);
    now = Math.max(now, untilAt);
  }
  return [...statements, ...pause(to - now)];
}

function argumentsOf({ server, request }: TimedCall): string {
  return [server, request?.method, ...(request?.params ?? [])].map(pythonText).join(', ');
}

function secondsText(ms: number): string {
  return String(Math.round(ms / 10) / 100);
}
