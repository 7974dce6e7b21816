import { bugs } from '../../sim/bugs.js';
import { pack, PREFIX, packStart } from '../../../src/protocol/pageLinks.js';
import { unpack } from '../../sim/unpackLink.js';
import { isIntegerIn, unpackStart } from './linkedStart.js';
import { type Action, CLIENTS, actionKinds, subjectOf } from './actions.js';
import type { PlacedAction } from './history.js';
import type { WorldSetup } from './setup.js';

/** The server, link or message whose menu is open. */
export type Selection =
  | { readonly kind: 'server'; readonly id: number }
  | { readonly kind: 'link'; readonly from: number; readonly to: number }
  | { readonly kind: 'message'; readonly number: number };

/** Everything that leads back to a moment. */
export interface LinkedMoment extends WorldSetup {
  readonly position: number;
  readonly actions: readonly PlacedAction[];
  readonly selection?: Selection;
  readonly story?: LinkedStory;
  /** The bug that the page talks about, also while it shows servers without it, and whether the run is its film. */
  readonly topic?: Topic;
}

export interface Topic {
  readonly bug: string;
  readonly isFilm: boolean;
}

/** How far its reader has come in a story. */
export interface LinkedStory {
  readonly id: string;
  readonly edition?: number;
  /** The position at which each step was done. */
  readonly marks: readonly number[];
  /** The index of an answer; null before one is given, and -1 for a guess that was left out. */
  readonly guess: number | null;
  readonly answer: number | null;
}

/** The part of a moment that most links lack. */
interface Extras {
  /** A server, the two of a link, or the number of a message behind a -1. */
  readonly s?: readonly number[];
  readonly bug?: string;
  readonly spares?: true;
  readonly snapshots?: number;
  readonly start?: readonly unknown[];
  readonly story?: LinkedStory;
  readonly topic?: Topic;
}
/** The address of a moment in a run of real servers, whose page holds the run: its seconds follow. */
export const MOMENT_PREFIX = '#at=';
const SERVERS_MAX = 10;
/** A run that long takes a while to be run again; a link that asks for more was not made by this page. */
export const POSITION_MAX = 500_000;
const ACTIONS_MAX = 10_000;
const MESSAGES_MAX = 10_000_000;

/** The part of an address after `#` that opens the page at this moment. */
export async function linkTo(moment: LinkedMoment): Promise<string> {
  const { seed, servers, mode, position, actions } = moment;
  const rows = actions.map(({ at, action: { kind, ...on } }) => [
    at,
    actionKinds.indexOf(kind),
    ...Object.values(on as Readonly<Record<string, number>>),
  ]);
  const extras = extrasOf(moment);
  const packed = await pack([
    seed,
    servers,
    mode === 'paper' ? 1 : 0,
    position,
    rows,
    ...(Object.keys(extras).length === 0 ? [] : [extras]),
  ]);
  return PREFIX + packed;
}

function extrasOf({
  selection,
  bug,
  sparesLeader,
  snapshotEvery,
  start,
  story,
  topic,
}: LinkedMoment): Extras {
  return {
    ...(selection === undefined ? {} : { s: numbersOf(selection) }),
    ...(bug === undefined ? {} : { bug }),
    ...(sparesLeader && { spares: true }),
    ...(snapshotEvery === undefined ? {} : { snapshots: snapshotEvery }),
    ...(start === undefined ? {} : { start: packStart(start) }),
    ...(story === undefined ? {} : { story }),
    ...(topic === undefined ? {} : { topic }),
  };
}

function numbersOf(selection: Selection): number[] {
  switch (selection.kind) {
    case 'server':
      return [selection.id];
    case 'link':
      return [selection.from, selection.to];
    case 'message':
      return [-1, selection.number];
  }
}

/** @throws Error that says what is wrong with the link */
export async function readLink(hash: string): Promise<LinkedMoment> {
  if (!hash.startsWith(PREFIX))
    throw new Error(`this link does not begin with ${PREFIX}: it is from another version`);
  const moment = momentIn(await unpack(hash.slice(PREFIX.length)));
  if (moment === undefined) throw new Error('this link does not contain a moment of a run');
  return moment;
}

function momentIn(parsed: unknown): LinkedMoment | undefined {
  if (!Array.isArray(parsed) || parsed.length < 5 || parsed.length > 6) return undefined;
  const [seed, servers, mode, position, rows, extras = {}] = parsed as unknown[];
  if (!isIntegerIn(seed, 0, 2 ** 32 - 1) || !isIntegerIn(servers, 1, SERVERS_MAX)) return undefined;
  if (!isIntegerIn(mode, 0, 1) || !isIntegerIn(position, 0, POSITION_MAX)) return undefined;
  if (!Array.isArray(rows) || rows.length > ACTIONS_MAX) return undefined;
  const actions = rows.map((row: unknown) => actionIn(row, servers));
  const more = extrasIn(extras, servers);
  if (!actions.every((action) => action !== undefined) || more === undefined) return undefined;
  return { seed, servers, mode: mode === 1 ? 'paper' : 'shipped', position, actions, ...more };
}

function extrasIn(
  value: unknown,
  servers: number,
): Omit<LinkedMoment, 'seed' | 'servers' | 'mode' | 'position' | 'actions'> | undefined {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return undefined;
  const {
    s: numbers,
    bug,
    spares,
    snapshots,
    start: packed,
    story,
    topic,
  } = value as Readonly<Record<string, unknown>>;
  const selection = numbers === undefined ? undefined : selectionIn(numbers, servers);
  if (numbers !== undefined && selection === undefined) return undefined;
  const planted = bugs.find(({ id }) => id === bug)?.id;
  if (bug !== undefined && planted === undefined) return undefined;
  if (snapshots !== undefined && !isIntegerIn(snapshots, 1, 1000)) return undefined;
  const start = packed === undefined ? undefined : unpackStart(packed, servers);
  if (packed !== undefined && start === undefined) return undefined;
  if ((story !== undefined && !isStory(story)) || (topic !== undefined && !isTopic(topic))) return undefined;
  return {
    ...(story === undefined ? {} : { story }),
    ...(topic === undefined ? {} : { topic }),
    ...(selection === undefined ? {} : { selection }),
    ...(planted === undefined ? {} : { bug: planted }),
    ...(spares === true && { sparesLeader: true }),
    ...(snapshots === undefined ? {} : { snapshotEvery: snapshots }),
    ...(start === undefined ? {} : { start }),
  };
}

function isStory(value: unknown): value is LinkedStory {
  const { id, marks, guess, answer } = (value ?? {}) as Readonly<Record<string, unknown>>;
  return (
    typeof id === 'string' &&
    Array.isArray(marks) &&
    marks.every((mark: unknown, step) => isIntegerIn(mark, Number(marks[step - 1] ?? 0), POSITION_MAX)) &&
    [guess, answer].every((index) => index === null || isIntegerIn(index, -1))
  );
}

function isTopic(value: unknown): value is Topic {
  const { bug, isFilm } = (value ?? {}) as Readonly<Record<string, unknown>>;
  return bugs.some(({ id }) => id === bug) && typeof isFilm === 'boolean';
}

function selectionIn(numbers: unknown, servers: number): Selection | undefined {
  if (!Array.isArray(numbers)) return undefined;
  const [one, other] = numbers as unknown[];
  if (one === -1) return isIntegerIn(other, 1, MESSAGES_MAX) ? { kind: 'message', number: other } : undefined;
  if (!isIntegerIn(one, 0, servers - 1)) return undefined;
  if (other === undefined) return { kind: 'server', id: one };
  return isIntegerIn(other, 0, servers - 1) ? { kind: 'link', from: one, to: other } : undefined;
}

function actionIn(row: unknown, servers: number): PlacedAction | undefined {
  if (!Array.isArray(row)) return undefined;
  const [at, number, one, other] = row as unknown[];
  const kind = isIntegerIn(number, 0, actionKinds.length - 1) ? actionKinds[number] : undefined;
  if (kind === undefined || !isIntegerIn(at, 0, POSITION_MAX)) return undefined;
  const action = actionOf(kind, one, other, servers);
  return action === undefined ? undefined : { at, action };
}

function actionOf(kind: Action['kind'], one: unknown, other: unknown, servers: number): Action | undefined {
  const subject = subjectOf(kind);
  if (subject === 'message')
    return isIntegerIn(one, 1, MESSAGES_MAX) ? ({ kind, message: one } as Action) : undefined;
  if (!isIntegerIn(one, 0, servers - 1)) return undefined;
  if (subject === 'server') return { kind, server: one } as Action;
  if (subject === 'link')
    return isIntegerIn(other, 0, servers - 1) ? ({ kind, from: one, to: other } as Action) : undefined;
  if (other === undefined) return { kind, server: one } as Action;
  return isIntegerIn(other, 0, CLIENTS - 1) ? ({ kind, server: one, client: other } as Action) : undefined;
}
