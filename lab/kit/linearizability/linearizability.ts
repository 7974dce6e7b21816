import { canonicalJson } from './canonicalJson.js';
import { FileHistories } from './fileHistories.js';
import { explainFiles } from './fileReasons.js';
import {
  isFileOperation,
  type FileOperation,
  type FileState,
  type KeyOperation,
  type Operation,
  type RecordedValue,
  type Verdict,
} from './history.js';
import { explainKey, type KeyState } from './keyReasons.js';
import { momentsOf, settle, orderSnapshots } from './moments.js';
import { searchLinearization, type Model, type SearchOptions } from './wgl.js';

/**
 * Whether the operations on files (`updatefile`, reads of one file, reads of the whole map) are linearizable
 * in the sense of Herlihy & Wing 1990; operations on keys are ignored. Exact, for every history, and without
 * search: about `n log n` for `n` operations, plus the number of files per map read.
 *
 * The general problem is NP-complete (Gibbons & Korach, "Testing shared memories", 1997). It is easy here because
 * a version is written at most once and versions grow by one, so the order of the writes of a file is
 * known, and only their times w(f,1) <= w(f,2) <= ... are to be found. The argument:
 *
 * 1. An order exists exactly when each operation can be given an instant between call and return, where
 *    operations at one instant may be put in any order. (From an order: give each operation the latest call so far.)
 * 2. Who wrote: version v of f is written by the update acknowledged for it; else by one of those with
 *    an unknown outcome and the content that was seen. An unknown outcome leaves the end open, so of several the
 *    one called first serves best, and one that wrote nothing is no constraint. A version with no
 *    possible writer is never written (time infinity). Operations that failed are left out.
 * 3. A read of f that saw v, from a to b, has an instant exactly when w(f,v) <= b and w(f,v+1) >= a: bounds
 *    on single moments. An acknowledged update from a to b: a <= w(f,v) <= b. A possible one: a <= w(f,v).
 * 4. Whole-map reads see vectors of versions; these must be totally ordered (`orderSnapshots`). For each vector
 *    there is a moment `begin`, after the writes of all versions in it and before all reads of it have
 *    returned, and a moment `end` after it, not before the last such read was called and before the writes of all
 *    next versions. As vectors are ordered these moments and the writes form a graph without cycles, and
 *    moments at one instant can be put in its order. A read of the vector has an instant exactly
 *    when those bounds hold, as in 3.
 * 5. A refused update of v, from a to b, has an instant exactly when w(f,v-1) >= a or w(f,v) <= b; that is,
 *    w(f,v) > b implies w(f,v-1) >= a. It changes nothing, so it constrains nothing else. With v < 1 there is always one.
 * 6. So all constraints are of the forms x >= a, x <= b, x <= y and (x > b implies y >= a). Those without the upper
 *    bounds x <= b are kept by the minimum of two solutions: they have a least solution, found by raising
 *    times until nothing moves (`settle`). Upper bounds hold in some solution exactly when they hold in the least one.
 *    This includes the refusals: no choice is ever made, so there is none to take back.
 *
 * Each earliest time remembers what set it, so a violation is told by the operations along one chain: without
 * refusals by two operations and perhaps a map read between them (where one of the two would be an update of
 * unknown outcome: by all that could have written the version).
 *
 * @returns never ok `unknown`; `operations` are enough to show the violation, whatever other updates did
 */
export function checkFiles(history: readonly Operation[]): Verdict<FileOperation> {
  const claims = FileHistories.of(history);
  if (!(claims instanceof FileHistories)) return claims;
  const snapshots = orderSnapshots(claims.mapReads, [...claims.files.keys()]);
  if (!Array.isArray(snapshots)) return snapshots;
  const conflict = settle(momentsOf(claims, snapshots));
  return conflict === undefined ? { ok: true } : explainFiles(conflict);
}

/**
 * Whether a history is linearizable: its operations on files and its operations on keys, which are separate objects.
 *
 * @param options the budget of the search on each key
 * @returns the first violation; else ok `unknown` if the budget ran out
 */
export function checkHistory(history: readonly Operation[], options?: SearchOptions): Verdict {
  const files = history.some(isFileOperation) ? checkFiles(history) : ({ ok: true } as const);
  return files.ok === true ? checkKeyValues(history, options) : files;
}

type Files = ReadonlyMap<string, FileState>;

/**
 * The file map as a sequential object: an update is applied exactly when its version is one above the stored
 * one, 0 for a file never written. For the general search, on small histories: `checkFiles` is exact too
 * and needs no search.
 */
export const fileMapModel: Model<Files, FileOperation> = {
  init: new Map(),
  step(files, operation) {
    switch (operation.kind) {
      case 'update': {
        const { file, version, content, outcome } = operation;
        const isApplied = version === versionOf(files, file) + 1;
        const isLegal = outcome.status !== 'ok' || outcome.applied === isApplied;
        return [isLegal, isApplied ? new Map(files).set(file, { version, content }) : files];
      }
      case 'readFile': {
        const { file, outcome } = operation;
        if (outcome.status !== 'ok') return [true, files];
        const isContent = (files.get(file)?.content ?? null) === outcome.content;
        return [outcome.version === versionOf(files, file) && isContent, files];
      }
      case 'readVersion': {
        const { file, outcome } = operation;
        return [outcome.status !== 'ok' || outcome.version === versionOf(files, file), files];
      }
      case 'readMap': {
        const { outcome } = operation;
        return [
          outcome.status !== 'ok' || textOfFiles(Object.entries(outcome.files)) === textOfFiles(files),
          files,
        ];
      }
    }
  },
  key: textOfFiles,
  isPassive: ({ kind, outcome }) =>
    kind !== 'update' || (outcome.status === 'ok' && 'applied' in outcome && !outcome.applied),
};

function versionOf(files: Files, file: string): number {
  return files.get(file)?.version ?? 0;
}

function textOfFiles(files: Iterable<readonly [string, FileState]>): string {
  const rows = Array.from(files, ([name, { version, content }]) => JSON.stringify([name, version, content]));
  return rows.sort().join();
}

/**
 * The value under one key as a sequential object, undefined when there is none. A put replaces it; an append
 * adds one item to a list, and acts as a put of a list of that one item when there is no value or an empty list.
 * A delete leaves no value, and tells whether there was one.
 * An append to what is no list is refused: it cannot be answered with success, and changes nothing.
 */
export const keyValueModel: Model<KeyState, KeyOperation> = {
  init: undefined,
  step(stored, operation) {
    const { outcome } = operation;
    switch (operation.kind) {
      case 'kvPut':
        return [true, operation.value];
      case 'kvAppend': {
        const list = stored ?? [];
        return Array.isArray(list)
          ? [true, [...(list as readonly RecordedValue[]), operation.value]]
          : [outcome.status !== 'ok', stored];
      }
      case 'kvDelete': {
        const existed = stored !== undefined;
        return [operation.outcome.status !== 'ok' || operation.outcome.existed === existed, undefined];
      }
      case 'kvGet': {
        if (operation.outcome.status !== 'ok') return [true, stored];
        return [textOf(operation.outcome.value) === textOf(stored), stored];
      }
    }
  },
  key: textOf,
  isPassive: ({ kind }) => kind === 'kvGet',
  explain: explainKey,
};

/**
 * Whether the operations on keys are linearizable. Each key is searched by itself, which is exact:
 * linearizability is local (Herlihy & Wing 1990, theorem 1). Operations on files are ignored.
 *
 * @param options the budget holds for each key
 * @returns the first violation; else ok `unknown` if the budget ran out on some key
 */
export function checkKeyValues(
  history: readonly Operation[],
  options?: SearchOptions,
): Verdict<KeyOperation> {
  let givenUp: Verdict<KeyOperation> | undefined;
  for (const [key, operations] of byKey(history)) {
    const verdict = searchLinearization(keyValueModel, operations, options);
    if (verdict.ok === false) return verdict;
    if (verdict.ok === 'unknown')
      givenUp ??= { ...verdict, reason: `key ${JSON.stringify(key)}: ${verdict.reason}` };
  }
  return givenUp ?? { ok: true };
}

function byKey(history: readonly Operation[]): Map<string, KeyOperation[]> {
  const keys = new Map<string, KeyOperation[]>();
  for (const operation of history) {
    if (isFileOperation(operation)) continue;
    const operations = keys.get(operation.key);
    if (operations === undefined) keys.set(operation.key, [operation]);
    else operations.push(operation);
  }
  return keys;
}

/** Texts of lists and objects, which one search asks for again and again. */
const texts = new WeakMap<object, string>();

function textOf(stored: KeyState): string {
  if (stored === undefined) return '';
  if (typeof stored !== 'object' || stored === null) return canonicalJson(stored);
  let text = texts.get(stored);
  if (text === undefined) {
    text = canonicalJson(stored);
    texts.set(stored, text);
  }
  return text;
}
