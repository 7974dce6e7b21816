import type { Message } from '../../../src/raft/types.js';
import { checkClientHistory } from '../../sim/historyCheck.js';
import { describeFault } from '../../sim/faults.js';
import type { Request, RequestOutcome, SimOperation } from '../../sim/requests.js';
import { type Run, type RunResult, runPlan } from '../../sim/run.js';
import type { LinkedRun } from '../../sim/runLink.js';
import { clientName } from './calls.js';
import { EventLog } from './eventLog.js';
import { brokenRuleOf } from './reasons.js';
import { type Frame, Recording } from './recording.js';
import { TICK_MS } from './setup.js';
import type { CallPicture, Flight } from './view.js';

/** How long a slice may last, in real time: between slices the page can be used. */
const SLICE_MS = 12;

/**
 * Plays a run of the simulator, as `npm run sim` does, and takes pictures of it.
 *
 * @param shouldContinue called between slices with the simulated time. When it returns false, the run stops, and the
 *   promise never settles
 */
export async function recordRun(
  run: LinkedRun,
  shouldContinue: (nowMs: number) => boolean,
): Promise<Recording> {
  let recorder: Recorder | undefined;
  const result = await runPlan(run.plan, {
    checkHistory: checkClientHistory,
    bug: run.bug,
    record: (observed) => {
      recorder = new Recorder(observed);
      return pacedBy(recorder, observed, shouldContinue);
    },
  });
  if (recorder === undefined) throw new Error('the run was not watched');
  return recorder.finish(run, result);
}

/** Takes a picture after each event, and lets others have the processor now and then. */
function pacedBy(
  recorder: Recorder,
  run: Run,
  shouldContinue: (nowMs: number) => boolean,
): () => Promise<void> | undefined {
  let sliceBegan = performance.now();
  return () => {
    recorder.look();
    if (performance.now() - sliceBegan < SLICE_MS) return undefined;
    if (!shouldContinue(run.nowMs)) return new Promise(() => undefined);
    return new Promise((resolve) =>
      setTimeout(() => {
        sliceBegan = performance.now();
        resolve();
      }),
    );
  };
}

/** Takes the pictures of one run. */
class Recorder {
  private readonly frames: Frame[] = [];
  private readonly eventLog: EventLog;
  private flights: readonly Flight[] = [];
  private sent = 0;
  /** The changes that the last picture shows. */
  private shown = 0;
  private begun = 0;
  private waiting: number[] = [];

  constructor(private readonly run: Run) {
    const { cluster } = run;
    this.eventLog = new EventLog(cluster.servers, () => ({
      position: this.frames.length,
      nowMs: run.nowMs,
    }));
    cluster.observer = {
      travels: (message, arrivesMs) => this.travels(message, arrivesMs),
      lost: (message) => this.eventLog.lost(message),
      traced: (id, records) => this.eventLog.traced(id, records),
      committed: (id, entry) => this.eventLog.committed(id, entry),
      snapshotTaken: (id, index) => this.eventLog.snapshotTaken(id, index),
      lifecycle: (id, state) => this.eventLog.lifecycle(id, state),
      faultBegins: (fault) => this.eventLog.note('fault', null, describeFault(fault)),
      faultEnds: (fault) => this.eventLog.note('fault', null, `over: ${describeFault(fault)}`),
      healed: () => this.eventLog.note('fault', null, 'all faults end: the cluster must now recover'),
    };
  }

  /** After an event: a picture is taken when something has changed, and at every tick of the clocks. */
  look(): void {
    this.lookAtCalls();
    const last = this.frames.at(-1);
    const isSeen = this.eventLog.changes > this.shown;
    if (isSeen || last === undefined || this.run.nowMs >= last.atMs + TICK_MS) this.take(isSeen, last);
  }

  /** The run is over: the last picture shows how it ended. */
  finish(run: LinkedRun, { violation }: RunResult): Recording {
    this.lookAtCalls();
    const broken = violation === null ? undefined : brokenRuleOf(violation);
    if (broken !== undefined) this.eventLog.broken(broken.text);
    this.take(true, this.frames.at(-1));
    const { events } = this.eventLog;
    const calls = this.run.operations.map(callOf);
    const clients = run.plan.clients.map((_, id) => ({ id, name: clientName(id), session: null }));
    const { frames } = this;
    return new Recording({ origin: { run }, clients, frames, events, calls, violation: broken });
  }

  private take(isSeen: boolean, last: Frame | undefined): void {
    const { cluster, nowMs, traceHash } = this.run;
    if (isSeen) this.eventLog.explain();
    this.shown = this.eventLog.changes;
    if (this.flights.some(({ arrivesMs }) => arrivesMs <= nowMs))
      this.flights = this.flights.filter(({ arrivesMs }) => arrivesMs > nowMs);
    this.frames.push({
      atMs: nowMs,
      servers: this.eventLog.pictures(),
      flights: this.flights,
      delivered: this.sent - this.flights.length,
      cut: this.links(last?.cut, (from, to) => cluster.network.isCut(from, to)),
      slow: this.links(last?.slow, (from, to) => cluster.network.extraMs(from, to) > 0),
      events: this.eventLog.events.length,
      calls: this.begun,
      firstCall: 0,
      isSeen,
      hash: traceHash,
    });
  }

  private travels(message: Message, arrivesMs: number): void {
    this.sent += 1;
    this.eventLog.changes += 1;
    const { nowMs: leftMs } = this.run;
    this.flights = [
      ...this.flights,
      { number: this.sent, message, leftMs, arrivesMs, heldMs: null, isCopy: false },
    ];
  }

  private lookAtCalls(): void {
    const { operations } = this.run;
    for (; this.begun < operations.length; this.begun += 1) {
      this.waiting.push(this.begun);
      this.noteCall(this.begun, 'call', ({ label }) => ` asks for ${label}`);
    }
    this.waiting = this.waiting.filter((number) => {
      if (operations[number]?.outcome === null) return true;
      this.noteCall(number, 'answer', ({ label, text }) => `, ${label}: ${text}`);
      return false;
    });
  }

  private noteCall(number: number, kind: 'call' | 'answer', words: (call: CallPicture) => string): void {
    const operation = this.run.operations[number];
    if (operation === undefined) return;
    this.eventLog.note(kind, null, `client ${clientName(operation.client)}${words(callOf(operation))}`);
  }

  /** The links of which something holds; those of the last picture when they are the same. */
  private links(
    last: ReadonlySet<string> | undefined,
    holds: (from: number, to: number) => boolean,
  ): ReadonlySet<string> {
    const ids = this.run.cluster.servers.map(({ id }) => id);
    const links = ids.flatMap((from) => ids.filter((to) => holds(from, to)).map((to) => `${from} ${to}`));
    return last?.size === links.length && links.every((link) => last.has(link)) ? last : new Set(links);
  }
}

/** The most of a value that is shown. */
const SHOWN_CHARS = 24;

/** An operation of a client of the simulator; `endMs` null: it is in flight. */
function callOf(operation: SimOperation): CallPicture {
  const { id, client, request, invokedAt, returnedAt, outcome } = operation;
  return {
    number: id + 1,
    client,
    server: null,
    kind: request.kind === 'readMap' || request.kind === 'kvGet' ? 'read' : 'write',
    label: requestWords(request),
    atMs: invokedAt,
    endMs: returnedAt,
    ...answerOf(outcome),
  };
}

function requestWords(request: Request): string {
  switch (request.kind) {
    case 'update':
      return `${request.file} v${request.version}`;
    case 'kvPut':
      return `${request.key}=${shown(request.value)}`;
    case 'kvAppend':
      return `${request.key}+=${shown(request.value)}`;
    case 'kvDelete':
      return `-${request.key}`;
    case 'kvGet':
      return `read ${request.key}`;
    case 'readMap':
      return 'read files';
  }
}

function answerOf(outcome: RequestOutcome | null): Pick<CallPicture, 'outcome' | 'text'> {
  switch (outcome?.kind) {
    case undefined:
      return { outcome: 'waiting', text: 'waits' };
    case 'updated':
      return outcome.applied
        ? { outcome: 'done', text: 'done' }
        : { outcome: 'refused', text: 'another version is there' };
    case 'written':
      return { outcome: 'done', text: 'done' };
    case 'removed':
      return { outcome: 'done', text: outcome.existed ? 'done' : 'there was no such key' };
    case 'read': {
      const files = [...outcome.files].map(([name, { version }]) => `${name} v${version}`);
      return { outcome: 'done', text: files.length === 0 ? 'no files' : files.join(', ') };
    }
    case 'got':
      return { outcome: 'done', text: outcome.value === undefined ? 'not there' : shown(outcome.value) };
    case 'failed':
      return { outcome: 'refused', text: outcome.reason };
    case 'unknown':
      return { outcome: 'unknown', text: outcome.reason };
  }
}

/** The end of a value, where lists grow. */
function shown(value: unknown): string {
  const text = JSON.stringify(value);
  return text.length > SHOWN_CHARS ? `…${text.slice(1 - SHOWN_CHARS)}` : text;
}
