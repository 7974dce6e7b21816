import type { Entry, NodeId } from '../../src/raft/types.js';
import type { CommandResult } from '../../src/protocol/command.js';
import { recordsOf } from '../../src/server/stateMachine/chunks.js';
import { decodeCommand } from '../../src/server/stateMachine/entry/forms.js';
import { ServiceState, type StateLimits } from '../../src/server/stateMachine/serviceState.js';
import { completed } from '../../src/util/slices/sliced.js';
import { isAsReference, Reference, sorted } from './reference.js';
import { isSuccess, isWrite, markOf, type RequestOutcome, type Request } from './requests.js';
import { plainTextOf } from '../../src/protocol/records.js';
import { SafetyViolation } from './safety.js';

/** Everything in a state machine as one text. Its records come in no particular order, so they are sorted. */
export function contentsOf(state: ServiceState): string {
  // The first long value begins a second chunk, whatever the size of a chunk is.
  const reader = state.snapshot(Number.POSITIVE_INFINITY);
  return sorted([...{ [Symbol.iterator]: () => reader }].flatMap((chunk) => completed(recordsOf(chunk))));
}

/**
 * Checks the effects of the log's entries: every server gets the reference's results, each write takes effect at most
 * once, and the answers to clients are true.
 */
export class Effects {
  /** Called when the reference has applied the next entry. */
  onFirstApplied: (entry: Entry, result: CommandResult) => void = () => undefined;
  readonly reference: Reference;
  /** Entry i at position i - 1. */
  private readonly results: CommandResult[] = [];
  private readonly effective = new Set<string>();

  constructor(sessionsMax: number, removedMax?: number) {
    this.reference = new Reference(sessionsMax, removedMax);
  }

  /** The servers begin with these entries committed. */
  beginsWith(committed: readonly Entry[]): void {
    for (const entry of committed) this.firstApplied(entry);
  }

  /** A server has applied an entry; some server has applied every entry before it. */
  applied(id: NodeId, entry: Entry, result: CommandResult): void {
    if (entry.index > this.results.length) this.firstApplied(entry);
    const wanted = this.results[entry.index - 1];
    if (result === wanted) return;
    throw new SafetyViolation(
      'an entry has the result that the log gives it',
      `entry ${entry.index} is "${result}" on server ${id}, not "${wanted ?? ''}"`,
    );
  }

  /** Whether a server that has applied everything holds what the reference holds. */
  isHeldBy(state: ServiceState): boolean {
    return state.lastApplied === this.results.length && isAsReference(state, this.reference);
  }

  /** The marks of the writes that took effect, in the order of the log. */
  get inOrder(): readonly string[] {
    return [...this.effective];
  }

  /** All keys that were ever written, by name. */
  get keys(): readonly string[] {
    return [...this.reference.keys.keys()].sort();
  }

  /** Requires that acknowledged writes took effect, and that failed or refused ones did not. */
  checkOutcome(request: Request, outcome: RequestOutcome | null): void {
    if (!isWrite(request) || outcome === null || outcome.kind === 'unknown') return;
    const mark = markOf(request);
    const tookEffect = this.effective.has(mark);
    if (isSuccess(outcome) && !tookEffect) throw new SafetyViolation('acknowledged writes are kept', mark);
    if (isSuccess(outcome) || !tookEffect) return;
    const rule =
      outcome.kind === 'failed' ? 'failed writes have no effect' : 'refused updates have no effect';
    throw new SafetyViolation(rule, mark);
  }

  private firstApplied(entry: Entry): void {
    const { result, isEffective } = this.reference.apply(entry);
    this.results.push(result);
    this.onFirstApplied(entry, result);
    const mark = isEffective ? markOfCommand(entry.command) : undefined;
    if (mark === undefined) return;
    if (this.effective.has(mark))
      throw new SafetyViolation(
        'a write takes effect once',
        `${mark} takes effect again in entry ${entry.index}`,
      );
    this.effective.add(mark);
  }
}

/** A snapshot must equal the state after the entries that it covers. */
export function checkSnapshot(
  id: NodeId,
  state: ServiceState,
  sessionsMax: number,
  covered: readonly Entry[],
  limits?: StateLimits,
): void {
  const replayed = new ServiceState(sessionsMax, limits);
  for (const entry of covered) replayed.apply(entry);
  if (contentsOf(state) === contentsOf(replayed)) return;
  throw new SafetyViolation(
    'a snapshot is what its entries make',
    `server ${id} installs a snapshot that differs from the state after entry ${covered.length}`,
  );
}

function markOfCommand(text: string): string | undefined {
  const command = decodeCommand(text);
  switch (command?.type) {
    case 'updateFile':
      return markOf({
        kind: 'update',
        file: command.name,
        version: command.version,
        content: plainTextOf(command.hashList),
      });
    case 'kvPut':
      return JSON.stringify(command.value);
    case 'kvAppend':
      return JSON.stringify(command.items[0]);
    case 'kvDelete':
      return markOf({ kind: command.type, key: command.key });
    case 'transact':
    case 'kvTxn':
      return command.request && `transaction ${command.request.clientId} ${command.request.sequence}`;
    case 'openSession':
    case 'raiseEpoch':
    case 'raiseLevel':
    case 'dateDeletions':
    case 'forgetFiles':
    case 'expireKeys':
    case 'beginTimeline':
    case 'kvDeletePrefix':
    case 'offerHistory':
    case 'keepHistory':
    case 'compact':
    case 'trimHistory':
    case 'holdHistory':
    case 'dateHistory':
    case 'dateChanges':
    case 'retainHistory':
    case 'compactForEtcd':
    case 'grantLease':
    case 'renewLeases':
    case 'revokeLease':
    case 'expireLeases':
    case 'addTokens':
    case 'revokeTokens':
    case undefined:
      return undefined;
  }
}
