import {
  checkFiles,
  checkKeyValues,
  isFileOperation,
  type RecordedValue,
  type Operation as HistoryOperation,
  type Verdict,
  keyValueModel,
  type KeyOperation,
} from '../kit/linearizability/index.js';
import { isWrite, markOf, type RequestOutcome, type SimOperation } from './requests.js';
import { SafetyViolation } from './safety.js';
import { withoutPadding } from './simClient.js';

/** `searched`: for some key the log order was not a valid linearization, but a search found another order that is. */
export type HistoryResult = 'linearizable' | 'searched';

/** The search budget for a key on which the log order is not a valid linearization. */
const BUDGET_STEPS = 100_000;

/**
 * Checks that the clients' history is linearizable. That covers the version rule, the value of each key, and the
 * reported outcomes: a write that was reported as failed is never seen, and an acknowledged one is never missing. A key
 * counts as a violation if neither the log order nor the search yields a linearization.
 *
 * @param effects the marks of the writes that took effect, in the order of the log
 * @throws SafetyViolation with the operations that show it
 */
export function checkClientHistory(
  operations: readonly SimOperation[],
  effects: readonly string[],
): HistoryResult {
  checkOnce(operations);
  require(checkFiles(operations.map(toHistory)));
  const places = new Map(effects.map((mark, place) => [mark, place]));
  let result: HistoryResult = 'linearizable';
  for (const placed of byKey(operations, places).values()) {
    if (isExplainedBy(placed)) continue;
    const history = placed.map(({ operation }) => operation);
    require(checkKeyValues(history, { budgetSteps: BUDGET_STEPS }));
    result = 'searched';
  }
  return result;
}

function require(verdict: Verdict): void {
  if (verdict.ok === true) return;
  const shown =
    verdict.ok === 'unknown' ? [] : verdict.operations.map((operation) => JSON.stringify(operation));
  throw new SafetyViolation('linearizability', [verdict.reason, ...shown].join('\n  '));
}

function byKey(
  operations: readonly SimOperation[],
  places: ReadonlyMap<string, number>,
): Map<string, PlacedOperation[]> {
  const keys = new Map<string, PlacedOperation[]>();
  for (const each of operations) {
    const operation = toHistory(each);
    if (isFileOperation(operation)) continue;
    const { request } = each;
    const placed = { operation, place: isWrite(request) ? places.get(markOf(request)) : undefined };
    const known = keys.get(operation.key);
    if (known === undefined) keys.set(operation.key, [placed]);
    else known.push(placed);
  }
  return keys;
}

/** No client ever saw an item twice in one list; needs no search. */
function checkOnce(operations: readonly SimOperation[]): void {
  for (const { id, outcome } of operations) {
    if (outcome?.kind !== 'got' || !Array.isArray(outcome.value)) continue;
    const items = outcome.value as readonly RecordedValue[];
    if (new Set(items).size < items.length)
      throw new SafetyViolation('no item is in a list twice', `op ${id}: ${JSON.stringify(items)}`);
  }
}

/** An operation of a run in the form that histories have everywhere. */
function toHistory({ id, client, request, invokedAt, returnedAt, outcome }: SimOperation): HistoryOperation {
  const timed = { id, client: String(client), invokedAt, returnedAt };
  switch (request.kind) {
    case 'update':
      return outcome?.kind === 'updated'
        ? { ...timed, ...request, outcome: { status: 'ok', applied: outcome.applied } }
        : { ...timed, ...request, outcome: withoutResult(outcome) };
    case 'readMap':
      return outcome?.kind === 'read'
        ? { ...timed, ...request, outcome: { status: 'ok', files: Object.fromEntries(outcome.files) } }
        : { ...timed, ...request, outcome: withoutResult(outcome) };
    case 'kvPut':
    case 'kvAppend': {
      const value = shortened(request.value);
      return outcome?.kind === 'written'
        ? { ...timed, ...request, value, outcome: { status: 'ok' } }
        : { ...timed, ...request, value, outcome: withoutResult(outcome) };
    }
    case 'kvDelete':
      return outcome?.kind === 'removed'
        ? { ...timed, ...request, outcome: { status: 'ok', existed: outcome.existed } }
        : { ...timed, ...request, outcome: withoutResult(outcome) };
    case 'kvGet': {
      if (outcome?.kind !== 'got') return { ...timed, ...request, outcome: withoutResult(outcome) };
      const seen = outcome.value === undefined ? {} : { value: shortened(outcome.value) };
      return { ...timed, ...request, outcome: { status: 'ok', ...seen } };
    }
  }
}

/** Long items would make the search slow, and tell it nothing. */
function shortened(value: RecordedValue): RecordedValue {
  if (typeof value === 'string') return withoutPadding(value);
  return Array.isArray(value) ? (value as readonly RecordedValue[]).map(shortened) : value;
}

function withoutResult(outcome: RequestOutcome | null): { status: 'failed' | 'unknown'; reason: string } {
  if (outcome?.kind === 'failed') return { status: 'failed', reason: outcome.reason };
  return { status: 'unknown', reason: outcome?.kind === 'unknown' ? outcome.reason : 'never answered' };
}

/** An operation on a key, and the place of its command among those that took effect; undefined: it is not there. */
export interface PlacedOperation {
  readonly operation: KeyOperation;
  readonly place: number | undefined;
}

/**
 * Whether one order of the writes on a key, that of the log, explains all that clients saw of it. Then the history of
 * the key is linearizable, and this order shows it; the search for any order takes exponential time when many outcomes
 * are unknown. No value may be written twice: then each read has one place between the writes, and it remains to find a
 * moment for each write, none before that of the previous one. Only the absence of the key may be seen at several
 * places: such a read belongs to the last one that begins before the read has its answer, because it holds up fewer
 * writes there.
 */
export function isExplainedBy(placed: readonly PlacedOperation[]): boolean {
  const inOrder = placed.filter(tookEffect).sort((a, b) => a.place - b.place);
  const isMissing = (each: PlacedOperation): boolean =>
    !isAnsweredRead(each) && each.operation.outcome.status === 'ok' && each.place === undefined;
  if (placed.some(isMissing) || inOrder.some(({ operation: { outcome } }) => outcome.status === 'failed'))
    return false;
  const texts = statesAfter(inOrder);
  if (texts === undefined) return false;
  const reads = readsByPlace(texts, inOrder, placed.filter(isAnsweredRead));
  if (reads === undefined) return false;
  return linearizationPoints(texts.length, inOrder, reads) !== undefined;
}

type Reads = ReadonlyMap<number, readonly KeyOperation[]>;
type InOrder = readonly (PlacedOperation & { readonly place: number })[];

/**
 * The states before, between and after the writes, as texts; undefined when a write got a result that is impossible.
 */
function statesAfter(inOrder: InOrder): string[] | undefined {
  let state = keyValueModel.init;
  const texts = [keyValueModel.key(state)];
  for (const { operation } of inOrder) {
    const [isLegal, next] = keyValueModel.step(state, operation);
    if (!isLegal) return undefined;
    state = next;
    texts.push(keyValueModel.key(state));
  }
  return texts;
}

/** The earliest moment of each state, after its reads are begun; undefined when a write or a read has no moment. */
function linearizationPoints(states: number, inOrder: InOrder, reads: Reads): number[] | undefined {
  const points: number[] = [];
  let pointAt = Number.NEGATIVE_INFINITY;
  for (let index = 0; index < states; index += 1) {
    const write = inOrder[index - 1]?.operation;
    if (write !== undefined) {
      pointAt = Math.max(pointAt, write.invokedAt);
      if (write.outcome.status === 'ok' && pointAt > endOf(write)) return undefined;
    }
    points.push(pointAt);
    const seen = reads.get(index) ?? [];
    if (seen.some((read) => pointAt > endOf(read))) return undefined;
    for (const { invokedAt } of seen) pointAt = Math.max(pointAt, invokedAt);
  }
  return points;
}

/** Each read at the place where it belongs; undefined when there is none, or when those with one place have no moment. */
function readsByPlace(
  texts: readonly string[],
  inOrder: InOrder,
  reads: readonly PlacedOperation[],
): Reads | undefined {
  const byPlace = new Map<number, KeyOperation[]>();
  const put = (read: KeyOperation, place: number): void => {
    byPlace.set(place, [...(byPlace.get(place) ?? []), read]);
  };
  const several: { read: KeyOperation; places: number[] }[] = [];
  const placesOf = new Map<string, number[]>();
  for (const [place, text] of texts.entries()) placesOf.set(text, [...(placesOf.get(text) ?? []), place]);
  for (const { operation } of reads) {
    const places = placesOf.get(textSeenBy(operation)) ?? [];
    const [first, ...others] = places;
    if (first === undefined) return undefined;
    if (others.length === 0) put(operation, first);
    else several.push({ read: operation, places });
  }
  const points = linearizationPoints(texts.length, inOrder, byPlace);
  if (points === undefined) return undefined;
  for (const { read, places } of several) {
    const place = places.findLast((candidate) => (points[candidate] ?? Infinity) <= endOf(read));
    if (place === undefined) return undefined;
    put(read, place);
  }
  return byPlace;
}

function tookEffect(placed: PlacedOperation): placed is PlacedOperation & { readonly place: number } {
  return placed.place !== undefined;
}

/** A delete that found nothing to delete counts as a read. */
function isAnsweredRead({ operation: { kind, outcome } }: PlacedOperation): boolean {
  if (outcome.status !== 'ok') return false;
  return kind === 'kvGet' || (kind === 'kvDelete' && 'existed' in outcome && !outcome.existed);
}

function textSeenBy(operation: KeyOperation): string {
  const { kind, outcome } = operation;
  return keyValueModel.key(kind === 'kvGet' && outcome.status === 'ok' ? outcome.value : undefined);
}

function endOf({ returnedAt }: KeyOperation): number {
  return returnedAt ?? Infinity;
}
