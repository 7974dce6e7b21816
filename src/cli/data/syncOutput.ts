import type { SafetyCheck } from '../../sync/plan/safetyChecks.js';
import type { AnyOperation, SyncEvent } from '../../sync/plan/plan.js';
import type { SyncResult } from '../../sync/syncOptions.js';
import { print, terminalText, warn } from '../shared/command.js';
import { progressBar } from '../shared/progress.js';
import { coloured } from '../shared/table.js';

/** How a sync is reported: to people, or as JSON lines to programs. */
export interface SyncReport {
  event(event: SyncEvent): void;
  waiting(reason: string | undefined): void;
  safetyCheck(safetyCheck: SafetyCheck): void;
  result(result: SyncResult, exitCode: number): void;
  note(text: string): void;
  end(): void;
}

const done: Readonly<Record<AnyOperation['kind'], string>> = {
  adopt: 'already equal',
  upload: 'uploaded',
  download: 'downloaded',
  conflict: 'kept both',
  deleteRemote: 'deleted in the store',
  deleteLocal: 'deleted here',
  makeFolder: 'folder made here',
  removeFolder: 'folder removed here',
  sendAttributes: 'attributes sent',
  setAttributes: 'attributes set here',
};

interface Counts {
  up: number;
  down: number;
  spared: number;
}

/** Each event as one line of JSON on stdout. */
export function jsonReport(): SyncReport {
  const counts: Counts = { up: 0, down: 0, spared: 0 };
  const write = (line: Readonly<Record<string, unknown>>): void => {
    print(JSON.stringify(line));
  };
  let lastReason: string | undefined;
  return {
    event: (event) => {
      count(counts, event);
      if (event.kind === 'planned')
        write({ event: 'planned', operations: event.operations.length, bytes: event.bytes });
      if (event.kind === 'done') write({ event: 'done', ...operationFields(event.operation) });
    },
    waiting: (reason) => {
      if (reason !== lastReason) write({ event: 'waiting', reason: reason ?? null });
      lastReason = reason;
    },
    safetyCheck: ({ kind, reason, advice }) => write({ event: 'brake', kind, reason, advice }),
    result: ({ operations, left }, exitCode) => {
      for (const { name, reason } of left) write({ event: 'left', name, reason });
      write({ event: 'summary', ...countsOf(operations), left: left.length, ...counts, exitCode });
    },
    note: (text) => write({ event: 'note', text }),
    end: () => undefined,
  };
}

/** Lines on stdout, and on a terminal a progress bar on stderr. @param isVerbose print a line for every file */
export function textReport(isVerbose: boolean, isDryRun: boolean): SyncReport {
  const counts: Counts = { up: 0, down: 0, spared: 0 };
  const bar = process.stderr.isTTY
    ? progressBar({ format: '{bar} {value}/{total} files, {bytes}', hideCursor: true })
    : undefined;
  let isBarShown = false;
  let isWaitingShown = false;
  let planned = 0;
  let finished = 0;
  const hideBar = (): void => {
    if (isBarShown) bar?.stop();
    isBarShown = false;
  };
  const line = (text: string): void => {
    hideBar();
    print(text);
  };
  return {
    event: (event) => {
      count(counts, event);
      if (event.kind === 'planned') {
        planned = finished + event.operations.length;
        if (isDryRun) for (const operation of event.operations) line(plannedLine(operation));
        return;
      }
      if (event.kind === 'done') {
        finished += 1;
        const { operation } = event;
        if (operation.kind === 'conflict')
          line(
            `${coloured('yellow', done.conflict)}: ${shown(operation.name)}; yours is ${shown(operation.copy)}`,
          );
        else if (isVerbose) line(`${done[operation.kind]}: ${shown(operation.name)}`);
      }
      if (bar === undefined || planned === 0) return;
      const payload = { bytes: sizeText(counts.up + counts.down) };
      if (isBarShown) {
        bar.setTotal(planned);
        bar.update(finished, payload);
      } else bar.start(planned, finished, payload);
      isBarShown = true;
    },
    waiting: (reason) => {
      if (reason === undefined && !isWaitingShown) return;
      hideBar();
      isWaitingShown = reason !== undefined;
      if (process.stderr.isTTY)
        process.stderr.write(
          `\r\u001b[K${reason === undefined ? '' : `waiting: ${terminalText(reason, true)}`}`,
        );
      else if (reason !== undefined) warn(`waiting: ${reason}`);
    },
    safetyCheck: ({ kind, reason, advice }) => {
      hideBar();
      const override = `${adviceFor({ kind, reason })} (to sync nevertheless: --allow ${kind})`;
      warn(`stopped: ${reason}${advice === undefined ? override : `: ${advice}`}`);
    },
    result: ({ operations, left }) => {
      for (const { name, reason } of left)
        line(`${coloured('yellow', 'left alone')}: ${shown(name)}: ${shown(reason)}`);
      if (!isDryRun)
        line(summary(operations, counts) ?? (left.length === 0 ? 'in sync' : 'the rest is in sync'));
      else
        line(
          operations.length === 0 ? 'nothing to do' : `${operations.length} operations; nothing was changed`,
        );
    },
    note: (text) => {
      hideBar();
      warn(text);
    },
    end: hideBar,
  };
}

function count(counts: Counts, event: SyncEvent): void {
  if (event.kind === 'bytes') counts[event.direction] += event.bytes;
  if (event.kind === 'spared') counts.spared += event.bytes;
}

/** Operations of the tree profile are counted only if there are any. */
function countsOf(operations: readonly AnyOperation[]): Partial<Record<AnyOperation['kind'], number>> {
  const counts: ReturnType<typeof countsOf> = {
    ...{ adopt: 0, upload: 0, download: 0, conflict: 0, deleteRemote: 0, deleteLocal: 0 },
  };
  for (const { kind } of operations) counts[kind] = (counts[kind] ?? 0) + 1;
  return counts;
}

const summed = [
  ...['upload', 'download', 'conflict', 'deleteRemote', 'deleteLocal'],
  ...['makeFolder', 'removeFolder', 'sendAttributes', 'setAttributes'],
] as readonly AnyOperation['kind'][];

/** Undefined when nothing has changed. */
function summary(operations: readonly AnyOperation[], counts: Counts): string | undefined {
  const numbers = countsOf(operations);
  const parts = summed.flatMap((kind) => {
    const number = numbers[kind] ?? 0;
    const text = number === 1 ? done[kind] : done[kind].replace('folder', 'folders');
    return number === 0 ? [] : [`${number} ${text}`];
  });
  if (parts.length === 0) return undefined;
  return `${parts.join(', ')}; ${sizeText(counts.up)} sent, ${sizeText(counts.down)} received`;
}

function plannedLine(operation: AnyOperation): string {
  if (!('version' in operation)) return `${operation.kind} ${shown(operation.name)}`;
  const copy = operation.kind === 'conflict' ? ` (yours becomes ${shown(operation.copy)})` : '';
  return `${operation.kind} ${shown(operation.name)} v${operation.version}${copy}`;
}

function operationFields(operation: AnyOperation): Readonly<Record<string, unknown>> {
  if (!('version' in operation)) return { ...operation };
  const { kind, name, version } = operation;
  return { kind, name, version, ...(operation.kind === 'conflict' ? { copy: operation.copy } : {}) };
}

function shown(text: string): string {
  return terminalText(text);
}

function sizeText(bytes: number): string {
  const units = ['B', 'kB', 'MB', 'GB', 'TB'];
  let unit = 0;
  let amount = bytes;
  while (amount >= 1_000 && unit < units.length - 1) {
    amount = amount / 1_000;
    unit = unit + 1;
  }
  return `${unit === 0 ? amount : amount.toFixed(1)} ${units[unit] ?? ''}`;
}

/** Precedes the flag that overrides the check, which would spread a deletion. */
function adviceFor({ kind, reason }: SafetyCheck): string {
  if (kind === 'mass-deletion' && reason.endsWith('folder'))
    return '; a revert with --delete-newer may be the cause, and log --prefix shows what has happened';
  return kind === 'mass-deletion' || kind === 'empty-folder'
    ? '; to get the files back: --fetch-missing'
    : '';
}
