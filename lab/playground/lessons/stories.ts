import { entryLabel } from '../../../src/server/stateMachine/entry/label.js';
import type { Entry } from '../../../src/raft/types.js';
import { type Action, linksOf } from '../model/actions.js';
import {
  all,
  allFollow,
  areAllUp,
  areVotesCounted,
  askLeader,
  hasLeader,
  hasNewRequest,
  isLastCommittedOn,
  isStopped,
  isSuccessorElected,
  startAll,
  waitForLeader,
  writesIn,
  type Story,
  type StoryMemory,
  type StoryStep,
} from './storyParts.js';
import { lessons } from './lessons.js';
import { leaderIn } from '../model/script.js';
import { isElection } from '../model/view.js';
import type { World } from '../model/world.js';

function countRunning(world: World): number {
  return world.views().filter(({ condition }) => condition === 'running').length;
}

function isOnLinkOf(action: Action, server: number): boolean {
  return 'from' in action && (action.from === server || action.to === server);
}

function unlessStillLeading(world: World, { leader }: StoryMemory): string | undefined {
  return leaderIn(world)?.id === leader ? undefined : `Too late: server ${leader} no longer leads.`;
}

/** The last write that the story's leader took must stay in its log alone. */
function unlessEntryIsAlone(world: World, { leader }: StoryMemory): string | undefined {
  const label = writesIn(world).findLast(({ server }) => server === leader)?.label;
  const hasIt = (entries: readonly Entry[]): boolean => entries.some((entry) => entryLabel(entry) === label);
  if (world.views().some(({ id, log }) => id !== leader && hasIt(log)))
    return `Too late: ${label} has reached another server, so it may survive.`;
  // A stop still prevents the messages of this very moment.
  const isSent = world.flights.some(
    ({ message, leftMs }) =>
      leftMs < world.nowMs && message.type === 'appendEntries' && hasIt(message.entries),
  );
  return isSent ? `Too late: ${label} is on its way to another server, so it may survive.` : undefined;
}

const writeToLeader = {
  isDone: hasNewRequest,
  asksFor: ({ kind }: Action) => kind === 'request',
  demo: askLeader,
};

const resumeAll: StoryStep = {
  text: 'Resume all servers.',
  isDone: areAllUp,
  asksFor: ({ kind }) => kind === 'start',
  demo: startAll,
};

/** Stops three of five; shared by the two stories that differ in their rules only. */
const minority: readonly StoryStep[] = [
  {
    text: 'Play until there is a leader, and its first entry is committed on all five servers.',
    isDone: (world) => hasLeader(world) && world.views().every(({ commitIndex }) => commitIndex > 0),
  },
  {
    text: 'Stop the leader and two more servers, so that only two run.',
    isDone: (world) => countRunning(world) === 2,
    asksFor: ({ kind }) => kind === 'stop',
    setback: (world, { leader, term }) => {
      if (world.views().some((view) => view.term > term))
        return 'Too late: an election has begun. Stop all three before you play on.';
      if (countRunning(world) < 2) return 'This step needs exactly two running servers.';
      const isLeaderLeft = countRunning(world) === 2 && !isStopped(world, leader);
      return isLeaderLeft ? 'The leader still runs, but must be one of the three.' : undefined;
    },
    demo: (world, { leader }) =>
      all
        .map((step) => (leader + step) % 5)
        .filter((server) => !isStopped(world, server))
        .slice(0, -2)
        .map((server) => ({ kind: 'stop', server })),
  },
];

/** The number of stories, the first ones, that are the exercises of task 1 in a key/value assignment. */
export const EXERCISES = 3;

/** The exercises, two more about the same, then the others; the tour and the challenge stand apart. */
export const stories: readonly Story[] = [
  {
    id: 'q1',
    title: '1 · The first leader',
    setup: { seed: 11, servers: 5, mode: 'paper' },
    isExercise: true,
    prediction: {
      question: 'All five servers start as followers in term 0. How will the first leader be found?',
      answers: [
        'The server with the lowest number leads',
        'One times out first, and asks for votes',
        'All ask at once',
      ],
      right: 1,
    },
    steps: [
      {
        text: 'Play, and watch the rings run down, until the election timeout of one server has passed.',
        isDone: ({ events }) => events.some(({ kind }) => kind === 'campaign'),
      },
      {
        text: 'Step or play until a majority has voted and a leader is elected.',
        isDone: ({ events }) => events.some(isElection),
      },
      { text: 'Go on until all servers follow it. What makes their rings fill up again?', isDone: allFollow },
    ],
    task: 'Explain how the leader of the first term is elected. “Why?” beside each sentence names the rule.',
  },
  {
    id: 'q2',
    title: '2 · The leader stops',
    setup: { seed: 12, servers: 5, mode: 'paper' },
    isExercise: true,
    prediction: {
      question:
        'A leader has just got a request, and stops before anybody else has it. What becomes of that entry?',
      answers: [
        'It is committed later',
        'It vanishes, and another entry takes its place',
        'The cluster waits for it',
      ],
      right: 1,
    },
    steps: [
      waitForLeader,
      { text: 'Send a request to the leader: click it, then Write.', ...writeToLeader },
      {
        text: 'Play until the operation is committed on all five servers: solid borders everywhere.',
        isDone: (world) => isLastCommittedOn(world, 5),
      },
      { text: 'Send the leader a new request.', ...writeToLeader },
      { text: 'Save the figure.', figure: 'task1_q2_1.PNG' },
      {
        text: 'Stop the leader before its entry has reached anybody.',
        isDone: (world, { leader }) => isStopped(world, leader),
        asksFor: (action, { leader }) => action.kind === 'stop' && action.server === leader,
        setback: unlessEntryIsAlone,
        demo: (_world, { leader }) => [{ kind: 'stop', server: leader }],
      },
      { text: 'Play until there is a new leader.', isDone: isSuccessorElected },
      { text: 'Send the new leader a request.', ...writeToLeader },
      { ...resumeAll, text: 'Resume the leader of the earlier term.' },
      {
        text: 'Play until the new request is committed on all five servers.',
        isDone: (world) => isLastCommittedOn(world, 5),
      },
      { text: 'Save the figure.', figure: 'task1_q2_2.PNG' },
    ],
    task: 'How did the logs evolve? Explain what became of each entry, and what the client was told about each write.',
  },
  {
    id: 'q3',
    title: '3 · Two of five',
    setup: { seed: 13, servers: 5, mode: 'paper' },
    isExercise: true,
    prediction: {
      question: 'Three of five servers stop, the leader among them. What will the other two do?',
      answers: ['One of them leads', 'They try again and again, in vain', 'They do nothing'],
      right: 1,
    },
    steps: [
      ...minority,
      {
        text: 'Play until the terms of both have risen by three or more. Watch the candidate’s count of votes.',
        isDone: (world, { term }) =>
          world.views().every((view) => view.condition !== 'running' || view.term >= term + 3) &&
          areVotesCounted(world),
      },
      { text: 'Save the figure.', figure: 'task1_q3_1.PNG' },
      resumeAll,
      { text: 'Play until a leader is elected and all follow it.', isDone: allFollow },
      { text: 'Save the figure.', figure: 'task1_q3_2.PNG' },
    ],
    task: 'Explain why nobody could lead, what the terms tell, and who could be elected in the end.',
  },
  {
    id: 'q4',
    title: '4 · Cut off, not stopped',
    setup: { seed: 14, servers: 5, mode: 'shipped' },
    isExercise: true,
    prediction: {
      question: 'The leader runs on, but none of its messages arrives anywhere. Can there be two leaders?',
      answers: ['Never', 'Yes, in different terms', 'Yes, in one term'],
      right: 1,
    },
    steps: [
      waitForLeader,
      {
        text: 'Cut the leader off: click it, then Cut off.',
        isDone: (world, { leader }) =>
          world
            .views()
            .every(({ id }) => id === leader || (world.isCut(leader, id) && world.isCut(id, leader))),
        asksFor: (action, { leader }) => action.kind === 'cut' && isOnLinkOf(action, leader),
        setback: unlessStillLeading,
        demo: (_world, { leader }) => linksOf('cut', leader, all),
      },
      {
        text: 'Send the cut-off leader a request: it takes it, and its client waits.',
        isDone: (world, { calls, leader }) => writesIn(world, calls).some(({ server }) => server === leader),
        asksFor: (action, { leader }) => action.kind === 'request' && action.server === leader,
        setback: unlessStillLeading,
        demo: (_world, { leader }) => [{ kind: 'request', server: leader }],
      },
      { text: 'Play until the other four have a leader of their own.', isDone: isSuccessorElected },
      {
        text: 'Send the new leader a request, too, as client B.',
        isDone: hasNewRequest,
        asksFor: (action, { leader }) => action.kind === 'request' && action.server !== leader,
        demo: (world) => askLeader(world).map((action) => ({ ...action, client: 1 })),
      },
      { text: 'Play until it is committed on four servers.', isDone: (world) => isLastCommittedOn(world, 4) },
      {
        text: 'Heal the links of the old leader.',
        isDone: (world, { leader }) =>
          world.views().every(({ id }) => !world.isCut(leader, id) && !world.isCut(id, leader)),
        asksFor: ({ kind }) => kind === 'heal',
        demo: (_world, { leader }) => linksOf('heal', leader, all),
      },
      {
        text: 'Play until all five hold the same.',
        isDone: (world) => isLastCommittedOn(world, 5) && allFollow(world),
      },
    ],
    task: 'What was each of the two clients told, and why is neither a lie?',
  },
  {
    id: 'q5',
    title: '5 · Two of five, as shipped',
    setup: { seed: 13, servers: 5, mode: 'shipped' },
    isExercise: true,
    prediction: {
      question:
        'Once more three of five stop. The servers now ask for pre-votes before they raise their term. What changes?',
      answers: ['Nothing', 'The terms stay where they are', 'One of them leads'],
      right: 1,
    },
    steps: [
      ...minority,
      {
        text: 'Play for six seconds or more, and watch the terms.',
        isDone: ({ events, nowMs }) => {
          const stopped = events.findLast(({ kind }) => kind === 'fault');
          return stopped !== undefined && nowMs > stopped.atMs + 6000;
        },
      },
      resumeAll,
      { text: 'Play until all follow a leader.', isDone: allFollow },
    ],
    task: 'Compare with story 3: what does a server that comes back disturb there, and not here?',
  },
  ...lessons,
];
