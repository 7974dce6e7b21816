import type { Entry, NodeId } from '../../../src/raft/types.js';
import { entryLabel } from '../../../src/server/stateMachine/entry/label.js';
import { type Action, linksOf } from '../model/actions.js';
import type { ObservedCall } from '../model/calls.js';
import { type Script, leaderIn } from '../model/script.js';
import type { WorldSetup } from '../model/setup.js';
import type { World } from '../model/world.js';

/** The memory of a story: what later steps need of earlier ones. */
export interface StoryMemory {
  /** The leader that the story is about. */
  readonly leader: NodeId;
  readonly term: number;
  /** How many calls there were when the last step was done. */
  readonly calls: number;
  /** How many actions there were then. */
  readonly actions: number;
}

/** One thing to do or to wait for; the page sees by itself when it is done. */
export type StoryStep =
  | {
      readonly text: string;
      /** In the tour: the idea that the screen teaches before it asks for something. */
      readonly heading?: string;
      readonly idea?: string;
      readonly isDone: (world: World, memory: StoryMemory) => boolean;
      /** In an exercise: whether the step asks for this action. @default it asks for none */
      readonly asksFor?: (action: Action, memory: StoryMemory) => boolean;
      /** Says why the step can no longer be done, as when its moment has passed. */
      readonly setback?: (world: World, memory: StoryMemory) => string | undefined;
      /** Does the step for its reader, at once or whenever it has not come true; without it time alone is needed. */
      readonly demo?: (world: World, memory: StoryMemory) => readonly Action[];
    }
  /** Done when the figure is saved under the name that the assignment asks for. The narration shows the caption. */
  | { readonly text: string; readonly figure: string; readonly caption?: string };

export interface Quiz {
  readonly question: string;
  readonly answers: readonly string[];
  /** The index of the right answer. */
  readonly right: number;
}

export interface Story {
  readonly id: string;
  /** A link counts steps, so a story whose steps change gets a new edition, and the old one stays for old links. */
  readonly edition?: number;
  readonly title: string;
  readonly setup: WorldSetup;
  /**
   * An exercise has one path: an action that the due step does not ask for is a setback, unless it is harmless. So each
   * step can rely on the leader and the entries that the steps before it have left.
   */
  readonly isExercise?: boolean;
  /** The situation in which it begins, in words, and how it comes about. @default a new cluster */
  readonly about?: string;
  readonly open?: (script: Script) => void;
  /** Asked before anything happens, and compared with the outcome at the end. */
  readonly prediction?: Quiz;
  readonly steps: readonly StoryStep[];
  /** The steps from which on these panels are shown. Only the tour begins without them. */
  readonly reveals?: { readonly logs: number; readonly clients: number };
  /** Asked at the end; the exercises of the assignment have none. */
  readonly check?: Quiz;
  /** Said at the end: the question that the student is to answer, or the lesson. */
  readonly task: string;
}

export const hasLeader = (world: World): boolean => leaderIn(world) !== undefined;

export function isStopped(world: World, id: NodeId): boolean {
  return world.views()[id]?.condition !== 'running';
}

export function allFollow(world: World): boolean {
  const leader = leaderIn(world);
  return (
    leader !== undefined &&
    world.views().every((view) => view.leader === leader.id && view.term === leader.term)
  );
}

/** The writes that were not refused, from this call on. */
export function writesIn({ calls }: World, from = 0): ObservedCall[] {
  return calls.all.slice(from).filter(({ kind, outcome }) => kind === 'write' && outcome !== 'refused');
}

/** Whether the last write is committed on this many servers. */
export function isLastCommittedOn(world: World, servers: number): boolean {
  const label = writesIn(world).at(-1)?.label;
  const holders = world
    .views()
    .filter(({ log, commitIndex }) =>
      log.some((entry) => entryLabel(entry) === label && entry.index <= commitIndex),
    );
  return label !== undefined && holders.length >= servers;
}

/** Whether a client has sent the leader a write since the last step. */
export function hasNewRequest(world: World, { calls }: StoryMemory): boolean {
  const leader = leaderIn(world);
  return leader !== undefined && writesIn(world, calls).some(({ server }) => server === leader.id);
}

export function isSuccessorElected(world: World, memory: StoryMemory): boolean {
  const leader = leaderIn(world);
  return leader !== undefined && leader.id !== memory.leader && leader.term > memory.term;
}

/** Whether every vote for a running candidate has reached it. */
export function areVotesCounted(world: World): boolean {
  const views = world.views();
  return views.every(({ id, term, votedFor, condition }) => {
    const candidate = views[votedFor ?? -1];
    const isOpen = condition === 'running' && candidate?.role === 'candidate' && candidate.term === term;
    return !isOpen || candidate.votes?.includes(id) === true;
  });
}

export const waitForLeader: StoryStep = { text: 'Play until there is a leader.', isDone: hasLeader };

export function areAllUp(world: World): boolean {
  return world.views().every(({ condition }) => condition === 'running');
}

/** A request to the leader, if there is one. */
export function askLeader(world: World): Action[] {
  const leader = leaderIn(world);
  return leader === undefined ? [] : [{ kind: 'request', server: leader.id }];
}

/** Starts all servers that are stopped. */
export function startAll(world: World): Action[] {
  return world
    .views()
    .filter(({ condition }) => condition === 'stopped')
    .map(({ id }) => ({ kind: 'start', server: id }));
}

/** The ids of a cluster of five. */
export const all = [0, 1, 2, 3, 4];

/** A step that only needs time. */
export function play(text: string, isDone: (world: World, memory: StoryMemory) => boolean): StoryStep {
  return { text, isDone };
}

export function hasNoCuts(world: World): boolean {
  const ids = world.views().map(({ id }) => id);
  return ids.every((from) => ids.every((to) => !world.isCut(from, to)));
}

export function areAlike(world: World): boolean {
  const texts = world.views().map(({ log }) => log.map(({ term }) => term).join());
  return new Set(texts).size === 1;
}

export const entryAt = (world: World, server: number, index: number): Entry | undefined =>
  world.views()[server]?.log[index - 1];

/** A leader times out again and again until it leads: an election may fail. */
export const elect =
  (server: number) =>
  (world: World): Action[] =>
    leaderIn(world)?.id === server ? [] : [{ kind: 'timeout', server }];

export const start = (server: number): Action => ({ kind: 'start', server });

export const healAll: StoryStep = {
  text: 'Heal all links.',
  isDone: hasNoCuts,
  demo: () => all.flatMap((server) => linksOf('heal', server, all)),
};
