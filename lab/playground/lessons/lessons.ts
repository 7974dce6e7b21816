import { logLessons } from './logLessons.js';
import { linksOf, partition } from '../model/actions.js';
import { leaderIn } from '../model/script.js';
import {
  all,
  allFollow,
  areAlike,
  areAllUp,
  hasLeader,
  healAll,
  isStopped,
  play,
  waitForLeader,
  writesIn,
  type Story,
  type StoryStep,
} from './storyParts.js';

const read: Story = {
  id: 'read',
  title: 'A deposed leader is read from',
  setup: { seed: 34, servers: 5, mode: 'paper' },
  about: 'Server 0 led, and is cut off. It does not know that server 1 leads the others.',
  open: (script) => {
    script.elect(0).settled().request(0).answered().cutOff(0).elect(1).leader();
  },
  prediction: {
    question: 'A client reads from server 0. What is it told?',
    answers: ['The old value', 'The new value', 'Nothing, for now'],
    right: 2,
  },
  steps: [
    {
      text: 'Client B writes: click server 1, then Write. Play until it is done.',
      isDone: (world) => writesIn(world).some(({ client, outcome }) => client === 1 && outcome === 'done'),
      demo: (world) =>
        writesIn(world).some(({ client }) => client === 1) ? [] : [{ kind: 'request', server: 1, client: 1 }],
    },
    {
      text: 'Client C reads: click server 0, then Read.',
      isDone: ({ calls }) => calls.all.some(({ client, kind }) => client === 2 && kind === 'read'),
      demo: () => [{ kind: 'read', server: 0, client: 2 }],
    },
    play('Play for a second.', ({ calls, nowMs }) => {
      const asked = calls.all.find(({ client }) => client === 2);
      return asked !== undefined && nowMs > asked.atMs + 1000;
    }),
    {
      text: 'Save the figure.',
      figure: 'deposed_read.png',
      caption:
        'Server 0 still believes that it leads. No majority confirms that, so client C gets no stale answer.',
    },
    healAll,
    play('Play until client C has an answer.', ({ calls }) =>
      calls.all.every(({ client, outcome }) => client !== 2 || outcome !== 'waiting'),
    ),
  ],
  check: {
    question: 'Why does server 0 not answer from what it has?',
    answers: [
      'Its disk is too slow',
      'It cannot know that it still leads until a majority confirms it',
      'Reads must be written to the log',
    ],
    right: 1,
  },
  task: '“Break it: A leader reads without asking” shows the other way. Why is its answer worse than none?',
};

const returning: readonly StoryStep[] = [
  waitForLeader,
  {
    text: 'Cut one follower off.',
    isDone: (world) =>
      all.some((id) => all.every((to) => id === to || (world.isCut(id, to) && world.isCut(to, id)))),
    demo: (world) => linksOf('cut', ((leaderIn(world)?.id ?? 0) + 1) % 5, all),
  },
  play('Play for five seconds, and watch its term.', ({ events, nowMs }) => {
    const cut = events.findLast(({ kind }) => kind === 'fault');
    return cut !== undefined && nowMs > cut.atMs + 5000;
  }),
  { ...healAll, text: 'Heal its links.' },
  play('Play for a second.', ({ events, nowMs }) => {
    const healed = events.findLast(({ kind }) => kind === 'fault');
    return healed !== undefined && nowMs > healed.atMs + 1000;
  }),
  play('Play until all follow one leader.', allFollow),
];

const prevoteQuestion = {
  question: 'A follower is cut off for a while and comes back. What does that cost the others?',
  answers: ['Nothing', 'An election', 'Entries'],
};

const prevotePaper: Story = {
  id: 'prevote-paper',
  title: 'A follower comes back, as in the paper',
  setup: { seed: 35, servers: 5, mode: 'paper' },
  prediction: { ...prevoteQuestion, right: 1 },
  steps: [
    ...returning,
    {
      text: 'Save the figure.',
      figure: 'return_paper.png',
      caption:
        'The follower came back with a higher term. The leader had to step down, and a new election followed.',
    },
  ],
  check: {
    question: 'Whose term do all have in the end?',
    answers: ['The leader’s, as before', 'That of the follower, or a later one', 'Each has its own'],
    right: 1,
  },
  task: 'Which rule made the leader step down, although it was never in trouble?',
};

const prevoteShipped: Story = {
  id: 'prevote-shipped',
  title: 'A follower comes back, as shipped',
  setup: { seed: 35, servers: 5, mode: 'shipped' },
  prediction: { ...prevoteQuestion, right: 0 },
  steps: [...returning, { text: 'Save the figure.', figure: 'return_shipped.png' }],
  check: {
    question: 'Why has the term of the follower not risen?',
    answers: [
      'It noticed that its links were cut',
      'Nobody granted it a pre-vote, and without that a term is not raised',
      'Its timer stood still',
    ],
    right: 1,
  },
  task: 'Compare with the story before: what do clients notice there, and not here?',
};

const partitionStory: Story = {
  id: 'partition',
  title: 'A partition, with clients on both sides',
  setup: { seed: 36, servers: 5, mode: 'paper' },
  about: 'Server 0 leads, and all are well.',
  open: (script) => {
    script.elect(0).settled();
  },
  prediction: {
    question: 'Servers 0 and 1 are cut off from 2, 3 and 4. Which clients get answers?',
    answers: ['Those of the old leader', 'Those of the larger side', 'All', 'Nobody'],
    right: 1,
  },
  steps: [
    {
      text: 'Cut servers 0 and 1 off from the others: click server 0, then More, Cut off together with 1.',
      isDone: (world) => [0, 1].every((a) => [2, 3, 4].every((b) => world.isCut(a, b) && world.isCut(b, a))),
      demo: () => partition('cut', [0, 1], 5),
    },
    {
      text: 'Client A writes to server 0.',
      isDone: (world) => writesIn(world).some(({ client, server }) => client === 0 && server === 0),
      demo: () => [{ kind: 'request', server: 0, client: 0 }],
    },
    play('Play until the other side has a leader.', (world) => (leaderIn(world)?.id ?? 0) > 1),
    {
      text: 'Client B writes to the new leader. Play until it is told that it is done.',
      isDone: (world) => writesIn(world).some(({ client, outcome }) => client === 1 && outcome === 'done'),
      demo: (world) =>
        writesIn(world).some(({ client }) => client === 1)
          ? []
          : [{ kind: 'request', server: leaderIn(world)?.id ?? 2, client: 1 }],
    },
    {
      text: 'Save the figure.',
      figure: 'partition.png',
      caption:
        'Two leaders, but only the side with a majority commits: client B is told “done”, and client A waits.',
    },
    healAll,
    play(
      'Play until client A has an answer, too, and all logs are alike.',
      (world) => areAlike(world) && world.calls.all.every(({ outcome }) => outcome !== 'waiting'),
    ),
  ],
  check: {
    question: 'What was client A told?',
    answers: ['done', 'refused: it has had no effect', 'unknown: it may have had an effect'],
    right: 2,
  },
  task: 'Why can the smaller side not answer, and why is “unknown” the honest word?',
};

const snapshot: Story = {
  id: 'snapshot',
  title: 'A snapshot takes the place of the log',
  setup: { seed: 37, servers: 3, mode: 'paper', snapshotEvery: 4 },
  about: 'These servers take a snapshot after four entries. Server 0 leads, and server 2 is stopped.',
  open: (script) => {
    script.elect(0).settled().stop(2);
  },
  prediction: {
    question: 'Server 2 will miss five writes. What will it be sent when it comes back?',
    answers: ['The five entries', 'A snapshot', 'Everything from the first entry on'],
    right: 1,
  },
  steps: [
    {
      text: 'Send the leader five requests.',
      isDone: (world) => writesIn(world).length >= 5 && world.committedCount >= 6,
      demo: (world) => (writesIn(world).length >= 5 ? [] : [{ kind: 'request', server: 0 }]),
    },
    play(
      'Play until the leader has a snapshot: the block in its log.',
      (world) => (world.views()[0]?.firstIndex ?? 1) > 1,
    ),
    { text: 'Save the figure.', figure: 'snapshot_1.png' },
    { text: 'Resume server 2.', isDone: areAllUp, demo: () => [{ kind: 'start', server: 2 }] },
    play('Play until server 2 has the snapshot, and the same value as the others.', (world) => {
      const [first, , last] = world.views();
      return (last?.firstIndex ?? 1) > 1 && first?.value === last?.value;
    }),
    { text: 'Save the figure.', figure: 'snapshot_2.png' },
  ],
  check: {
    question: 'Why did the leader not send the entries?',
    answers: ['A snapshot is always quicker', 'It no longer has them', 'Server 2 asked for a snapshot'],
    right: 1,
  },
  task: 'What must a snapshot hold besides the files and keys, so that a retry stays harmless?',
};

const once: Story = {
  id: 'once',
  title: 'Once, however often it is sent',
  setup: { seed: 38, servers: 5, mode: 'paper' },
  about: 'Server 0 leads. Client A will lose its answer, and try again.',
  open: (script) => {
    script.elect(0).settled();
  },
  prediction: {
    question:
      'A client with a session was told nothing, and sends its write again. How often is it carried out?',
    answers: ['Once', 'Twice', 'It depends'],
    right: 0,
  },
  steps: [
    {
      text: 'Client A opens a session: click the leader, then More, Session. Play until it has one.',
      isDone: ({ calls }) => calls.clients[0]?.session !== null,
      demo: ({ calls }) => (calls.all.length > 0 ? [] : [{ kind: 'session', server: 0, client: 0 }]),
    },
    {
      text: 'Client A writes.',
      isDone: (world) => writesIn(world).length > 0,
      demo: () => [{ kind: 'request', server: 0, client: 0 }],
    },
    play('Play until the entry is on the disks of two others, and no further.', (world) => {
      const length = world.views()[0]?.lastIndex ?? 0;
      return world.views().filter(({ id, durable }) => id !== 0 && durable >= length).length >= 2;
    }),
    {
      text: 'Stop server 0 before it hears of that.',
      isDone: (world) => isStopped(world, 0) && writesIn(world).at(-1)?.outcome === 'unknown',
      setback: (world) =>
        writesIn(world).at(-1)?.outcome === 'done' ? 'Too late: client A has its answer.' : undefined,
      demo: () => [{ kind: 'stop', server: 0 }],
    },
    play('Play until there is a new leader.', hasLeader),
    {
      text: 'Client A tries again at the new leader: More, Retry. Play until it is done.',
      isDone: (world) => writesIn(world).length >= 2 && writesIn(world).at(-1)?.outcome === 'done',
      demo: (world) =>
        writesIn(world).length >= 2 ? [] : [{ kind: 'retry', server: leaderIn(world)?.id ?? 1, client: 0 }],
    },
    {
      text: 'Save the figure.',
      figure: 'exactly_once.png',
      caption:
        'The write is in the log twice. The servers know its session and number, and skip the second one.',
    },
  ],
  check: {
    question: 'The write is in the log twice. How often was it carried out?',
    answers: ['Once: the servers remember the last request of a session', 'Twice', 'Not at all'],
    right: 0,
  },
  task: 'Do the same without a session. What could client B notice if it had written in between?',
};

/** The stories beyond the assignment. */
export const lessons: readonly Story[] = [
  ...logLessons,
  read,
  prevotePaper,
  prevoteShipped,
  partitionStory,
  snapshot,
  once,
];
