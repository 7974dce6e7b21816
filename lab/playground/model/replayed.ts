import type { Replay } from '../../kit/runRecord.js';
import type { NodeId } from '../../../src/raft/types.js';
import { Recording, type Frame } from './recording.js';
import { seconds } from '../../../src/dashboard/format.js';
import {
  CALLS_SHOWN_MS,
  CALLS_TOLD,
  type CallPicture,
  type RunEvent,
  type ServerCondition,
  type ServerPicture,
} from './view.js';

type Fault = Replay['faults'][number];
type Sample = Replay['samples'][number];

/** Pictures are this far apart; the monkey looked less often. */
const FRAME_MS = 20;
/** A run of hours has pictures that are further apart. */
const FRAMES_MAX = 60_000;

/** The conditions in which faults leave a server, the strongest first. */
const conditions: readonly (readonly [Fault['kind'], ServerCondition])[] = [
  ['kill', 'stopped'],
  ['pause', 'paused'],
  ['crash', 'crashed'],
];

/**
 * A run of real servers as the page shows it: pictures made of what the chaos monkey saw and did. It saw no messages and no logs.
 */
export function recordingOf(replay: Replay): Recording {
  const events = eventsIn(replay);
  const calls = callsOf(replay);
  const frames = framesOf(replay, events, calls);
  const failed = replay.checks.find(({ verdict }) => verdict === 'fail');
  return new Recording({
    origin: { replay },
    clients: replay.clients.map((name, id) => ({ id, name, session: null })),
    frames,
    events: events.map((each) => ({ ...each, position: positionOf(frames, each.atMs) })),
    calls,
    violation: failed === undefined ? undefined : { property: null, rule: failed.name, text: failed.summary },
  });
}

function framesOf(replay: Replay, events: readonly RunEvent[], calls: readonly CallPicture[]): Frame[] {
  const { durationMs, samples } = replay;
  const stepMs = Math.max(FRAME_MS, durationMs / FRAMES_MAX);
  const inOrder = samples.toSorted((one, other) => one.at - other.at);
  const faults = new FaultsInTime(replay.faults);
  // Until a server was looked at, it is taken to be as it was then.
  const latest = replay.servers.map((_name, id) => inOrder.find(({ server }) => server === id));
  const frames: Frame[] = [];
  let sampled = 0;
  let happened = 0;
  let begun = 0;
  let firstCall = 0;
  for (let atMs = 0; atMs < durationMs + stepMs; atMs += stepMs) {
    const last = frames.at(-1);
    const before = happened;
    const known = sampled;
    for (let next = inOrder[sampled]; next !== undefined && next.at <= atMs; next = inOrder[sampled]) {
      latest[next.server] = next;
      sampled += 1;
    }
    while ((events[happened]?.atMs ?? Infinity) <= atMs) happened += 1;
    while ((calls[begun]?.atMs ?? Infinity) <= atMs) begun += 1;
    const goneMs = atMs - CALLS_SHOWN_MS;
    while (firstCall < begun - CALLS_TOLD && (calls[firstCall]?.endMs ?? Infinity) < goneMs) firstCall += 1;
    const areFaultsNew = faults.moveTo(atMs);
    const isNew = areFaultsNew || sampled > known || last === undefined;
    const servers = isNew
      ? latest.map((sample, id) => pictureOf(id, withLatestCommit(sample, latest), faults.of(id)))
      : last.servers;
    frames.push({
      atMs,
      servers,
      flights: [],
      delivered: 0,
      cut: areFaultsNew || last === undefined ? faults.cutLinks() : last.cut,
      slow: nothing,
      events: happened,
      calls: begun,
      firstCall,
      isSeen: happened > before || last === undefined || last.servers.some(differsFrom(servers)),
      hash: '',
    });
  }
  return frames;
}

const nothing: ReadonlySet<string> = new Set();

/** The faults that last, as time goes on. */
class FaultsInTime {
  private readonly coming: readonly Fault[];
  private active: readonly Fault[] = [];
  private begun = 0;

  constructor(faults: readonly Fault[]) {
    this.coming = faults.toSorted((one, other) => one.startedAt - other.startedAt);
  }

  /** @returns whether a fault has begun or ended */
  moveTo(atMs: number): boolean {
    const lasting = this.active.filter(({ endedAt }) => endedAt === null || endedAt > atMs);
    let isNew = lasting.length < this.active.length;
    for (
      let next = this.coming[this.begun];
      next !== undefined && next.startedAt <= atMs;
      next = this.coming[this.begun]
    ) {
      lasting.push(next);
      this.begun += 1;
      isNew = true;
    }
    this.active = lasting;
    return isNew;
  }

  of(server: NodeId): readonly Fault[] {
    return this.active.filter((fault) => fault.server === server);
  }

  cutLinks(): ReadonlySet<string> {
    return new Set(this.active.flatMap(({ server, from = [] }) => from.map((other) => `${other} ${server}`)));
  }
}

/** Followers learn of commits from their leader, so it has committed at least as much as one that was polled later. */
function withLatestCommit(
  sample: Sample | undefined,
  all: readonly (Sample | undefined)[],
): Sample | undefined {
  if (sample?.role !== 'leader') return sample;
  const { server, term, at } = sample;
  const later = all.flatMap((other) =>
    other?.leader === server && other.term === term && other.at > at ? [other.commitIndex] : [],
  );
  return { ...sample, commitIndex: Math.max(sample.commitIndex, ...later) };
}

function pictureOf(id: NodeId, sample: Sample | undefined, faults: readonly Fault[]): ServerPicture {
  const { role = 'none', term = 0, leader = null, commitIndex = 0, crashed = false } = sample ?? {};
  const [, done] = conditions.find(([kind]) => faults.some((fault) => fault.kind === kind)) ?? [];
  const seen = crashed ? 'crashed' : role === 'none' ? 'silent' : 'running';
  return {
    id,
    condition: done ?? seen,
    role: role === 'none' ? 'follower' : role,
    term,
    leader,
    commitIndex,
    votedFor: null,
    ...{ lastIndex: commitIndex, lastApplied: commitIndex, durable: commitIndex },
    ...{ timeoutMs: 0, elapsedMs: 0, waitingCalls: 0, peers: [], value: undefined },
    ...{ log: [], firstIndex: commitIndex + 1, snapshotIndex: 0 },
  };
}

/** Whether a server is something else than in these pictures; entries alone are nothing to stop at. */
function differsFrom(servers: readonly ServerPicture[]): (was: ServerPicture) => boolean {
  return ({ id, condition, role, term }) => {
    const is = servers[id];
    return is?.condition !== condition || is.role !== role || is.term !== term;
  };
}

function eventsIn({ steps, elections, checks, durationMs }: Replay): RunEvent[] {
  const line = (kind: RunEvent['kind'], atMs: number, server: NodeId | null, text: string): RunEvent => ({
    position: 0,
    atMs,
    kind,
    server,
    text,
  });
  return [
    ...steps.map(({ at, text }) => line('step', at, null, text)),
    ...elections.map(({ neededAt, electedAt, to, term }) =>
      line(
        'elected',
        electedAt,
        to,
        `leads term ${term}: there was no leader for ${seconds(electedAt - neededAt)}`,
      ),
    ),
    ...checks
      .filter(({ verdict }) => verdict === 'fail')
      .map(({ name, summary }) => line('broken', durationMs, null, `${name}: ${summary}`)),
  ].sort((one, other) => one.atMs - other.atMs);
}

function positionOf(frames: readonly Frame[], atMs: number): number {
  const place = frames.findIndex((frame) => frame.atMs >= atMs);
  return place < 0 ? frames.length - 1 : place;
}

/** A client does one thing after another: one that got no answer has given up by its next call. */
function callsOf({ calls }: Replay): CallPicture[] {
  const followedAt = new Map<number, number>();
  return calls
    .toReversed()
    .map((call): CallPicture => {
      const { id, client, server, isWrite, asked, told, outcome, startedAt } = call;
      const endMs = call.endedAt ?? followedAt.get(client) ?? null;
      followedAt.set(client, startedAt);
      return {
        ...{ number: id, client, server, kind: isWrite ? 'write' : 'read', label: asked },
        ...{ atMs: startedAt, endMs },
        ...(endMs === null ? { outcome: 'waiting', text: 'waits' } : { outcome, text: told }),
      };
    })
    .reverse();
}
