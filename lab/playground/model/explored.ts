import type { LinkedServer, LinkedTrace } from '../../explore/traceLink.js';
import type { Message } from '../../../src/raft/types.js';
import { brokenRuleOf } from './reasons.js';
import { Recording, type Frame } from './recording.js';
import type { RunEvent, ServerPicture } from './view.js';

/** No time passes in a trace of the model checker. Its moves are shown this far apart. */
const MOVE_MS = 200;

const nothing: ReadonlySet<string> = new Set();

/** A trace of the model checker as a recording, with one frame for each move. @param link the link that contains it */
export function recordingOfTrace({ pictures, broken }: LinkedTrace, link: string): Recording {
  const line = (kind: RunEvent['kind'], text: string, position: number): RunEvent => ({
    position,
    atMs: position * MOVE_MS,
    kind,
    server: null,
    text,
  });
  const events = pictures.map(({ text }, position) => line('step', text, position));
  if (broken !== null) events.push(line('broken', broken.message, pictures.length - 1));
  let number = 0;
  const frames = pictures.map(({ servers, flights }, position): Frame => {
    const atMs = position * MOVE_MS;
    return {
      atMs,
      servers: servers.map(pictureOf),
      flights: flights.map((message, order) => {
        // Messages wait on their way, each at a place of its own.
        const leftMs = atMs - (MOVE_MS * (order + 1)) / (flights.length + 1);
        number += 1;
        return {
          number,
          message: message as Message,
          leftMs,
          arrivesMs: leftMs + MOVE_MS,
          heldMs: null,
          isCopy: false,
        };
      }),
      delivered: position,
      cut: nothing,
      slow: nothing,
      events: position + 1 === pictures.length ? events.length : position + 1,
      calls: 0,
      firstCall: 0,
      isSeen: true,
      hash: '',
    };
  });
  return new Recording({
    origin: { link, servers: pictures[0]?.servers.length ?? 0 },
    clients: [],
    frames,
    events,
    calls: [],
    violation: broken === null ? undefined : brokenRuleOf(broken),
  });
}

function pictureOf({ role, applied, log, peers, ...same }: LinkedServer, id: number): ServerPicture {
  return {
    ...same,
    id,
    condition: role === null ? 'stopped' : 'running',
    role: role ?? 'follower',
    lastApplied: applied,
    lastIndex: log.length,
    log: log.map(([term, kind], before) => ({ term, kind, index: before + 1, command: 'x' })),
    peers: peers.map(([peer, match, next]) => ({ id: peer, match, next })),
    timeoutMs: 0,
    elapsedMs: 0,
    waitingCalls: 0,
    value: undefined,
  };
}
