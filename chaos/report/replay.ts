import { deflateRawSync } from 'node:zlib';
import type { RunOperation, RunRecord, ReplayedCall, Replay } from '../../lab/kit/runRecord.js';
import { injectedFaults, purposeOf } from './injected.js';
import { isWrite, outcomeClass } from './summary.js';
import { replyInWords, shortened } from './words.js';

/** The most of a value that is shown of a call. */
const VALUE_CHARS = 24;

/** Written beside the report, which links to moments of the replay. */
export const REPLAY_FILE = 'replay.html';

/** The element into which the Raft page renders. The run is embedded after it. */
const PLACE = '<div id="page"></div>';

/** The Raft page with an embedded run: one file that works offline. */
export function replayPage(page: string, record: RunRecord): string {
  if (!page.includes(PLACE)) throw new Error('the Raft page has no place to embed a run');
  const packed = deflateRawSync(JSON.stringify(replayOf(record))).toString('base64url');
  return page.replace(PLACE, `${PLACE}\n<script type="text/plain" id="replay">${packed}</script>`);
}

export function replayOf(record: RunRecord): Replay {
  const { scenario, seed, startedAt, durationMs, servers } = record;
  const shows = `${purposeOf(record)} ${injectedFaults(record)}`;
  const { steps, faults, samples, elections, checks } = record;
  const operations = [...record.operations].sort((one, other) => one.invokedAt - other.invokedAt);
  const clients = [...new Set(operations.map(({ client }) => client))].sort((one, other) =>
    one.localeCompare(other, 'en', { numeric: true }),
  );
  const places = new Map(clients.map((client, place) => [client, place]));
  const calls = operations.map((operation) => callOf(operation, places.get(operation.client) ?? 0));
  return {
    ...{ scenario, shows, seed, startedAt, durationMs, servers },
    ...{ steps, faults, samples, elections, checks, clients, calls },
  };
}

function callOf(operation: RunOperation, client: number): ReplayedCall {
  const { id, server, invokedAt, returnedAt } = operation;
  const found = outcomeClass(operation);
  return {
    client,
    id,
    server,
    isWrite: isWrite(operation),
    asked: callInShort(operation),
    told: replyInWords(operation),
    outcome: found === 'ok' ? 'done' : found === 'fault' ? 'refused' : found,
    startedAt: invokedAt,
    endedAt: returnedAt,
  };
}

function callInShort(operation: RunOperation): string {
  switch (operation.kind) {
    case 'update':
      return `${operation.file} v${operation.version}`;
    case 'readFile':
      return `read ${operation.file}`;
    case 'readVersion':
      return `version of ${operation.file}`;
    case 'readMap':
      return 'read files';
    case 'kvPut':
      return `${operation.key}=${shortened(JSON.stringify(operation.value), VALUE_CHARS)}`;
    case 'kvAppend':
      return `${operation.key}+=${shortened(JSON.stringify(operation.value), VALUE_CHARS)}`;
    case 'kvDelete':
      return `-${operation.key}`;
    case 'kvGet':
      return `read ${operation.key}`;
  }
}
