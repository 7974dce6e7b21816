import { linksOf, type Action } from '../model/actions.js';
import { lineAt } from '../model/narration.js';
import { leaderIn } from '../model/script.js';
import { areAllUp, hasNoCuts, isStopped, start, startAll, type Story } from './storyParts.js';
import { isElection, type RunEvent } from '../model/view.js';
import type { World } from '../model/world.js';

const three = [0, 1, 2];

function cutOff(world: World): number | undefined {
  return three.find((id) => three.every((to) => to === id || world.isCut(id, to)));
}

/** The write of a client, unless it has been sent. */
function write(world: World, client: number, server: number | undefined): Action[] {
  const isSent = world.calls.all.length > client;
  return isSent || server === undefined ? [] : [{ kind: 'request', server, client }];
}

/** Whether a server leads a term after this one, and a majority has applied all that it holds. */
function isLedAfter(world: World, term: number): boolean {
  const leader = leaderIn(world);
  if (leader === undefined || leader.term <= term) return false;
  return world.views().filter(({ lastApplied }) => lastApplied === leader.lastIndex).length >= 2;
}

function isRefusedVote({ record }: RunEvent): boolean {
  return record?.kind === 'ballot' && record.refusal === 'olderLog';
}

const ONE_COPY =
  'The entry x=1 is in the leader’s log alone, and would be gone with the leader. Its border is dotted: it is not committed. The client has to wait.';

/** The first five minutes: one idea a screen, and only the action that the screen asks for. */
export const tour: Story = {
  id: 'tour',
  edition: 2,
  title: 'The first five minutes',
  setup: { seed: 452, servers: 3, mode: 'paper' },
  reveals: { logs: 4, clients: 5 },
  steps: [
    {
      heading: 'New to Raft?',
      idea: 'Raft makes several servers agree on the same data, even when some of them fail. One leads, and the others follow. These three have no leader yet. Each waits for a random time: its outer ring is its timer.',
      text: 'Start the timers',
      isDone: ({ events }) => events.some(({ kind }) => kind === 'campaign'),
    },
    {
      heading: 'The first to time out asks for votes',
      idea: 'That server is a candidate now. It begins a new term, a numbered round with at most one leader, and votes for itself. Its dots count its votes, and the triangles are its requests. Yellow marks what the sentence below the picture speaks of.',
      text: 'Deliver the requests',
      isDone: (world) => world.views().every(({ votedFor }) => votedFor !== null),
    },
    {
      heading: 'One vote per server and term',
      idea: 'A server gives its one vote to the first candidate that asks (on a condition that comes later). To win takes a majority: 2 of 3. So two candidates can never win the same term.',
      text: 'Count the votes',
      isDone: ({ events }) => events.some(isElection),
    },
    {
      heading: 'A majority makes a leader',
      idea: 'The winner is no better than the others: it asked first, and its own vote and the first to arrive are a majority. Now it sends a message at short intervals, a heartbeat. Each one restarts a follower’s timer, so nobody begins another election.',
      text: 'Watch the heartbeats',
      isDone: ({ events, nowMs }) => nowMs > (events.find(isElection)?.atMs ?? nowMs) + 750,
    },
    {
      heading: 'Each server keeps a log',
      idea: 'The data here is one value, x. Programs that use it, the clients, send their changes to the leader. Each server lists the changes in a log on its disk. The empty first entry, a no-op, marks the start of a leader’s term.',
      text: 'Click the leader, then Write.',
      isDone: (world) => leaderIn(world)?.durable === 2,
      demo: (world) => write(world, 0, leaderIn(world)?.id),
    },
    {
      heading: 'One copy is not safe',
      idea: `${ONE_COPY} Let one follower miss the entry: are two servers enough?`,
      text: 'Click server 1, then Stop.',
      isDone: (world) => isStopped(world, 1) && world.views().filter(({ value }) => value === 1).length >= 2,
      demo: (world) => (isStopped(world, 1) ? [] : [{ kind: 'stop', server: 1 }]),
    },
    {
      heading: 'Stored on a majority: committed',
      idea: 'Two copies are a majority of three, so x=1 is committed: solid, and never to be undone. The leader told the client “done” without waiting for server 1. Does x=1 survive a crash of the leader?',
      text: 'Click the leader, then Stop.',
      isDone: (world, { leader }) => isStopped(world, leader),
      demo: (_world, { leader }) => [{ kind: 'stop', server: leader }],
    },
    {
      heading: 'No heartbeats, so a new election',
      idea: 'An election takes two of three, so server 1 must come back. But it lacks x=1, and as the leader it would erase that entry. Can it win?',
      text: 'Click server 1, then Resume.',
      isDone: (world, { term }) => world.events.some(isRefusedVote) || isLedAfter(world, term),
      demo: (world) => (isStopped(world, 1) ? [start(1)] : []),
    },
    {
      heading: 'No vote for a log that is behind',
      idea: 'Server 2 refuses, so server 1 has only its own vote. A voter refuses if the candidate’s log ends in an older term than its own, or in the same term and is shorter. Every majority includes a server that holds x=1.',
      text: 'Let the timers run',
      // The step ends once the narration has no more events to tell.
      isDone: (world, { term }) => isLedAfter(world, term) && lineAt(world, false)?.event === undefined,
    },
    {
      heading: 'The write has survived',
      idea: 'The new leader has x=1, and has added a no-op in the colour of its term. The stopped server lacks the no-op, but its log is on its disk, and the leader will send it the rest.',
      text: 'Click the stopped server, then Resume.',
      isDone: (world) =>
        areAllUp(world) &&
        world.views().every(({ durable, lastApplied }) => durable >= 3 && lastApplied >= 3),
      demo: startAll,
    },
    {
      heading: 'Worse than a crash',
      idea: 'All three logs are alike again. Now let the network fail instead: the leader runs on, and clients reach it, but the other servers do not. To them that looks like a crash.',
      text: 'Click the leader, then Cut off.',
      isDone: (world) => isLedAfter(world, world.views()[cutOff(world) ?? -1]?.term ?? Infinity),
      demo: (world) => (hasNoCuts(world) ? linksOf('cut', leaderIn(world)?.id ?? 0, three) : []),
    },
    {
      heading: 'Two leaders!',
      idea: 'The other two have elected a leader in a newer term. The old one has not heard of it, and still believes that it leads. Can it do harm?',
      text: 'Click the old leader, then Write.',
      isDone: ({ calls, nowMs }) => nowMs > (calls.all[1]?.atMs ?? nowMs) + 300,
      demo: (world) => write(world, 1, cutOff(world)),
    },
    {
      heading: 'Without a majority, no commit',
      idea: 'The old leader takes x=2, but one of three is no majority. The entry stays dotted, and client B is never told “done”. Nothing has been promised.',
      text: 'Click the new leader, then Write.',
      isDone: (world) => world.views().filter(({ value }) => value === 3).length >= 2,
      demo: (world) => write(world, 2, leaderIn(world)?.id),
    },
    {
      heading: 'Only one of them can commit',
      idea: 'The new leader reaches a majority, so x=3 is committed. Servers reject a leader of an older term, so the old one gets no majority again, which it needs even to answer a read. What happens when they meet?',
      text: 'Click the old leader, then Heal its links.',
      isDone: (world) => world.views().every(({ value }) => value === 3),
      demo: (world) => {
        const old = cutOff(world);
        return old === undefined ? [] : linksOf('heal', old, three);
      },
    },
    {
      heading: 'The newer term wins',
      idea: 'The old leader saw the newer term and stepped down. Its x=2 was never committed, and is replaced. Client B cannot see that, so its answer is “unknown”. It was never told “done”: no promise is broken.',
      text: 'Sum it up',
      isDone: ({ events, nowMs }) => nowMs > (events.at(-1)?.atMs ?? nowMs) + 450,
    },
  ],
  task: 'Now the page is yours: click any server, move through time below, or take a rule out with “Break it”. Remember:',
};

/** The tour of released versions, which their links continue: all three servers get x=1, so no vote is refused. */
export const firstTour: Story = {
  ...tour,
  edition: 1,
  setup: { ...tour.setup, seed: 86 },
  steps: tour.steps.toSpliced(
    5,
    4,
    {
      heading: 'One copy is not safe',
      idea: ONE_COPY,
      text: 'Copy it to the followers',
      isDone: (world) => world.views().every(({ value }) => value === 1),
    },
    {
      heading: 'Stored on a majority: committed',
      idea: 'x=1 was committed as soon as a majority had stored it, and the client was told “done”. By now all three servers know that: solid, and never to be undone. Does x=1 survive a crash?',
      text: 'Click the leader, then Stop.',
      isDone: (world) => !areAllUp(world),
      demo: (_world, { leader }) => [{ kind: 'stop', server: leader }],
    },
    {
      heading: 'No heartbeats, so a new election',
      idea: 'Two of three can still elect. Both hold x=1, so either can win: a voter would refuse a candidate whose log is behind its own.',
      text: 'Let the timers run',
      isDone: (world, { term }) => isLedAfter(world, term),
    },
  ),
};

/** Whether two servers have committed different entries at one index. */
function disagree(world: World): boolean {
  const views = world.views();
  return views.some((one) =>
    views.some(({ log, commitIndex }) =>
      log
        .slice(0, Math.min(commitIndex, one.commitIndex))
        .some(({ index, command }) => (one.log[index - 1]?.command ?? command) !== command),
    ),
  );
}

/** The last exercise: no steps, and no way to win in correct servers. */
export const challenge: Story = {
  id: 'challenge',
  title: 'The last challenge',
  setup: { seed: 39, servers: 3, mode: 'paper' },
  open: (script) => {
    script.elect(0).settled();
  },
  steps: [{ text: 'Make two servers commit different values.', isDone: disagree }],
  task: 'You did it: two servers have committed different values. Without the bug the same actions do no harm.',
};
