import type { FileState, RecordedValue, Operation } from './history.js';

/** The format's name, on the first line. */
const format = 'surfstore-history';
const formatVersion = 1;
const headerLine = JSON.stringify({ format, version: formatVersion });

const ADD_HEADER = `make this the first line: ${headerLine}`;
const ONE_PER_LINE =
  "write one JSON object per line, without comments, trailing commas or NaN (jq -c . converts indented JSON, and jq -c '.[]' an array)";

/** Thrown for a text that is not a valid history. The message names the line and the problem. */
export class HistoryFormatError extends Error {
  override readonly name = 'HistoryFormatError';

  /**
   * @param line counted from 1
   * @param fix how to correct the line
   */
  constructor(
    readonly line: number,
    readonly problem: string,
    readonly fix = 'docs/reference/chaos.md lists the members of each kind of operation',
  ) {
    super(`line ${line}: ${problem}`);
  }
}

/** The history as JSON Lines (`docs/reference/chaos.md`): a header, then one operation per line, each line ended. */
export function encodeHistory(operations: readonly Operation[]): string {
  return `${headerLine}\n${operations.map((operation) => `${JSON.stringify(operation)}\n`).join('')}`;
}

/**
 * Parses a history in JSON Lines. Blank lines and unknown members are ignored.
 *
 * @throws HistoryFormatError at the first line that is wrong
 */
export function decodeHistory(text: string): Operation[] {
  const operations: Operation[] = [];
  const ids = new Set<number>();
  let isHeaderRead = false;
  for (const [index, line] of text.split(/\r*\n|\r/).entries()) {
    if (line.trim() === '') continue;
    try {
      const value = parseLine(line.trim());
      if (!isHeaderRead) {
        checkHeader(value);
        isHeaderRead = true;
        continue;
      }
      const operation = operationIn(value);
      must(!ids.has(operation.id), `id ${operation.id} was used before`, 'give each operation its own id');
      ids.add(operation.id);
      operations.push(operation);
    } catch (error) {
      if (error instanceof Wrong) throw new HistoryFormatError(index + 1, error.message, error.fix);
      throw error;
    }
  }
  if (!isHeaderRead) throw new HistoryFormatError(1, `the header of a ${format} is missing`, ADD_HEADER);
  return operations;
}

class Wrong extends Error {
  constructor(
    problem: string,
    readonly fix?: string,
  ) {
    super(problem);
  }
}

type Members = Readonly<Record<string, RecordedValue | undefined>>;

function must(condition: boolean, problem: string, fix?: string): asserts condition {
  if (!condition) throw new Wrong(problem, fix);
}

function parseLine(line: string): Members {
  let value: RecordedValue;
  try {
    value = JSON.parse(line) as RecordedValue;
  } catch {
    throw new Wrong('not JSON', ONE_PER_LINE);
  }
  return members(value, 'the line', ONE_PER_LINE);
}

function checkHeader(header: Members): void {
  must(header['format'] === format, `the header of a ${format} is missing`, ADD_HEADER);
  must(
    header['version'] === formatVersion,
    `only version ${formatVersion} of the format is supported`,
    ADD_HEADER,
  );
}

function operationIn(line: Members): Operation {
  must(line['format'] !== format, 'a second header', 'check each history separately');
  const id = integer(line, 'id');
  const client = text(line, 'client');
  const invokedAt = time(line, 'invokedAt');
  const returnedAt = line['returnedAt'] === null ? null : time(line, 'returnedAt');
  must(
    returnedAt === null || returnedAt >= invokedAt,
    'returnedAt is before invokedAt',
    'take both times from one monotonic clock',
  );
  const outcome = members(line['outcome'], 'outcome');
  const status = text(outcome, 'status');
  must(
    status === 'ok' || status === 'failed' || status === 'unknown',
    `no such status: ${JSON.stringify(status)}`,
    'use ok, failed or unknown',
  );
  must(
    status === 'unknown' || returnedAt !== null,
    'only an unknown outcome may lack returnedAt',
    'give the time of the answer, or the status unknown',
  );
  const timed = { id, client, invokedAt, returnedAt };
  return { ...timed, ...callIn(line), outcome: outcomeIn(text(line, 'kind'), status, outcome) } as Operation;
}

function callIn(line: Members): object {
  const kind = text(line, 'kind');
  switch (kind) {
    case 'update':
      return {
        kind,
        file: text(line, 'file'),
        version: integer(line, 'version'),
        content: text(line, 'content'),
      };
    case 'readFile':
    case 'readVersion':
      return { kind, file: text(line, 'file') };
    case 'readMap':
      return { kind };
    case 'kvPut':
    case 'kvAppend':
      must(line['value'] !== undefined, 'value is missing');
      return { kind, key: text(line, 'key'), value: line['value'] };
    case 'kvDelete':
    case 'kvGet':
      return { kind, key: text(line, 'key') };
    default:
      throw new Wrong(
        `no such kind: ${JSON.stringify(kind)}`,
        'use update, readFile, readVersion, readMap, kvPut, kvAppend, kvDelete or kvGet',
      );
  }
}

function outcomeIn(kind: string, status: 'ok' | 'failed' | 'unknown', outcome: Members): object {
  if (status === 'ok') return { status, ...resultIn(kind, outcome) };
  return outcome['reason'] === undefined ? { status } : { status, reason: text(outcome, 'reason') };
}

function resultIn(kind: string, outcome: Members): object {
  switch (kind) {
    case 'update': {
      const applied = outcome['applied'];
      must(typeof applied === 'boolean', 'applied must be true or false');
      return { applied };
    }
    case 'readFile': {
      const version = versionIn(outcome, 0);
      if (version > 0) return { version, content: text(outcome, 'content') };
      must(outcome['content'] === null, 'content must be null at version 0');
      return { version, content: null };
    }
    case 'readVersion':
      return { version: versionIn(outcome, 0) };
    case 'readMap':
      return { files: filesIn(members(outcome['files'], 'files')) };
    case 'kvDelete': {
      const existed = outcome['existed'];
      must(typeof existed === 'boolean', 'existed must be true or false');
      return { existed };
    }
    case 'kvGet':
      return outcome['value'] === undefined ? {} : { value: outcome['value'] };
    default:
      return {};
  }
}

function filesIn(files: Members): Record<string, FileState> {
  return Object.fromEntries(
    Object.entries(files).map(([name, value]) => {
      const state = members(value, `the state of file ${JSON.stringify(name)}`);
      return [name, { version: versionIn(state, 1), content: text(state, 'content') }];
    }),
  );
}

function members(value: RecordedValue | undefined, what: string, fix?: string): Members {
  must(
    typeof value === 'object' && value !== null && !Array.isArray(value),
    `${what} must be an object`,
    fix,
  );
  return value as Members;
}

function text(from: Members, name: string): string {
  const value = from[name];
  must(
    typeof value === 'string',
    `${name} must be a string`,
    fixOf(name, value, 'put its value in double quotes'),
  );
  return value;
}

function time(from: Members, name: string): number {
  const value = from[name];
  must(
    typeof value === 'number' && Number.isFinite(value),
    `${name} must be a number`,
    fixOf(name, value, 'write the time without quotes, in one unit throughout'),
  );
  return value;
}

function integer(from: Members, name: string): number {
  const value = from[name];
  must(
    typeof value === 'number' && Number.isSafeInteger(value),
    `${name} must be a whole number`,
    fixOf(name, value, 'write it without quotes or a fraction'),
  );
  return value;
}

function fixOf(name: string, value: RecordedValue | undefined, ifPresent: string): string {
  return value === undefined ? `add the member "${name}"` : ifPresent;
}

function versionIn(from: Members, least: number): number {
  const version = integer(from, 'version');
  must(version >= least, `version must be at least ${least}`);
  return version;
}
