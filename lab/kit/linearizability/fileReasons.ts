import { firstCall, versionName, type FileHistory } from './fileHistories.js';
import {
  violation,
  type AnsweredCall,
  type FileOperation,
  type ReadMap,
  type Update,
  type Violation,
} from './history.js';
import type { MapSnapshot, Moment } from './moments.js';

interface Part {
  readonly text: string;
  readonly operations: readonly FileOperation[];
}

/** A moment at which a file gets a version. */
interface FileVersion {
  readonly file: FileHistory;
  readonly version: number;
}

/** The way from what makes a moment late to that moment. */
interface Trace {
  /** The moment that an operation itself makes late. */
  readonly source: Moment;
  /** The first write on the way, the source if it is one. */
  readonly first: FileVersion | undefined;
  /** The first snapshot on the way after a write, and the first write after that. */
  readonly through: MapSnapshot | undefined;
  readonly second: FileVersion | undefined;
}

/**
 * Why this moment, later than it must be, shows that the history is not linearizable. The sentence has no times, whose unit
 * only the caller knows: "later" says that a call began after the one before it in the sentence was answered.
 */
export function explainFiles(conflict: Moment): Violation<FileOperation> {
  const late = lateness(conflict);
  const early = deadline(conflict, traceTo(conflict).first);
  if (early === undefined) return violation(late.text, late.operations);
  return violation(`${early.text}, but later ${late.text}`, [...early.operations, ...late.operations]);
}

/** The operation by whose answer the moment was there. */
function deadline({ latestBy }: Moment, subject: FileVersion | undefined): Part | undefined {
  if (latestBy === undefined) return undefined;
  return { text: described(latestBy, subject?.file), operations: [latestBy] };
}

/** Which operations show that the moment was not there before its earliest time. */
function lateness(moment: Moment): Part {
  const { source, first, through, second } = traceTo(moment);
  const cause = causeOf(source, first);
  // A snapshot moment ends a trace with an operation of its own, which `deadline` describes.
  if (through === undefined || moment.event.type !== 'write' || first === undefined) return cause;
  const read = through.firstReturned;
  const from = described(read, first.file);
  const to = second === undefined ? '' : ` and ${seenInMap(read, second.file.name)}`;
  return { text: `${cause.text}, and ${from}${to}`, operations: [...cause.operations, read] };
}

function traceTo(end: Moment): Trace {
  const way = [end];
  let source = end;
  while (source.cause.type === 'after') {
    source = source.cause.moment;
    way.push(source);
  }
  let first: FileVersion | undefined;
  let second: FileVersion | undefined;
  let through: MapSnapshot | undefined;
  for (const { event } of way.reverse()) {
    if (event.type === 'write') {
      first ??= event;
      if (through !== undefined) second ??= event;
    } else if (first !== undefined && source.event.type === 'write') through ??= event.snapshot;
  }
  return { source, first, through, second };
}

function causeOf({ cause, event }: Moment, subject: FileVersion | undefined): Part {
  switch (cause.type) {
    case 'refused':
      return causeOfRefusal(cause.update, cause.next);
    case 'invoked': {
      const [operation] = cause.by;
      if (operation === undefined || event.type !== 'write' || operation.kind !== 'update') {
        const text = operation === undefined ? '' : described(operation, subject?.file);
        return { text, operations: cause.by };
      }
      const time = firstCall(cause.by);
      const { client } = cause.by.find(({ invokedAt }) => invokedAt === time) ?? operation;
      const what = versionName(event.version, event.file.name);
      const text = `client ${client} sent the first update that can have written ${what}`;
      return { text, operations: [...cause.by, ...excluding(event)] };
    }
    case 'start':
    case 'after':
      return { text: '', operations: [] };
  }
}

/** The read that rules out other updates to the version, those with another content than it saw. */
function excluding({ file, version }: FileVersion): FileOperation[] {
  const claims = file.versions.get(version);
  const seen = claims?.content;
  if (claims === undefined || seen === undefined || claims.applied.length > 0) return [];
  return claims.open.some(({ content }) => content !== seen.text) ? [seen.by] : [];
}

function causeOfRefusal(update: AnsweredCall<Update>, next: Moment | undefined): Part {
  const call = `client ${update.client} was refused ${versionName(update.version, update.file)} without cause`;
  if (next === undefined) {
    return { text: `${call}: no update could have written that version`, operations: [update] };
  }
  const late = lateness(next);
  return { text: `${call}: later ${late.text}`, operations: [update, ...late.operations] };
}

function described(operation: FileOperation, file: FileHistory | undefined): string {
  const who = `client ${operation.client}`;
  switch (operation.kind) {
    case 'update':
      return `${who} was told "done" for ${versionName(operation.version, operation.file)}`;
    case 'readFile':
    case 'readVersion': {
      const seen = operation.outcome.status === 'ok' ? operation.outcome.version : 0;
      return seen === 0
        ? `${who} read that ${JSON.stringify(operation.file)} is not there`
        : `${who} read ${versionName(seen, operation.file)}`;
    }
    case 'readMap':
      return file === undefined
        ? `${who} read the map`
        : `${who} read a map ${seenInMap(operation, file.name)}`;
  }
}

function seenInMap({ outcome }: ReadMap, file: string): string {
  const seen =
    outcome.status === 'ok' && Object.hasOwn(outcome.files, file) ? outcome.files[file] : undefined;
  return seen === undefined ? `without ${JSON.stringify(file)}` : `with ${versionName(seen.version, file)}`;
}
