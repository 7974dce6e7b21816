import type { AssignmentName } from './assertion.js';

/** Failures that can cause others. */
interface Consequence {
  readonly of: readonly string[];
  readonly are: readonly string[];
  /** Whether the cause only delays answers, and so cannot explain a wrong one. */
  readonly isDelay?: true;
}

const waits = ['update-waits', 'map-waits', 'refusal-waits', 'no-early-answers', 'even-update-waits'];
const losses = ['survives-leader', 'keeps-all', 'nothing-lost', 'old-terms'];
const wrongState = [...losses, 'linearizable', 'replicas-equal'];
const elects = ['third-elects', 'leader-remains', 'stable', 'next-leader'];
const wrongLeaders = ['alone', 'two-of-five', 'no-majority-no-leader', 'even-number', 'restored-follows'];
const versions = ['versions-count', 'versions-checked', 'one-of-concurrent'];

const surfstore: readonly Consequence[] = [
  {
    of: elects,
    are: [
      ...[...elects, 'restored-is-quiet', 'killed-leaders', 'even-number', 'one-of-one', 'leader-in-time'],
      ...['first-update', 'replicated', 'catches-up', 'waiting-ends', 'calls-answered', ...losses, ...waits],
    ],
    isDelay: true,
  },
  { of: ['others-served'], are: ['waiting-ends', 'calls-answered', 'leader-in-time'], isDelay: true },
  {
    of: wrongLeaders,
    are: [...wrongLeaders, ...elects, 'killed-leaders', 'one-leader', ...waits, ...wrongState],
  },
  {
    of: ['crash-state', 'restored-answers', 'stands-still'],
    are: ['crashed-refuses', 'stands-still', 'catches-up', 'next-leader', ...wrongLeaders, ...waits],
  },
  { of: ['version-form'], are: [...versions, 'replicated', 'catches-up', 'replicas-equal'] },
  { of: ['map-form'], are: ['hashes-returned'] },
  { of: ['followers-refuse'], are: ['crashed-refuses', 'linearizable'] },
  { of: versions, are: [...versions, 'survives-leader', 'keeps-all', 'nothing-lost', 'linearizable'] },
  { of: ['replicated', 'catches-up'], are: ['catches-up', ...wrongState] },
  { of: waits, are: [...waits, 'linearizable', 'calls-answered'] },
  { of: ['update-waits', 'even-update-waits'], are: wrongState },
  { of: [...losses, 'replicas-equal'], are: wrongState },
];

const keysKept = ['keeps-acknowledged', 'catches-up', 'nothing-lost', 'reads-plausible', 'linearizable'];
const keys: readonly Consequence[] = [
  { of: ['one-leader', 'next-leader'], are: ['next-leader', 'two-serve', 'returns-quietly', 'serves-again'] },
  {
    of: ['put-replaces', 'append', 'append-creates'],
    are: ['append-creates', 'concurrent-appends', ...keysKept],
  },
  { of: ['put-reaches-all', 'concurrent-appends', ...keysKept], are: ['concurrent-appends', ...keysKept] },
  { of: ['any-server'], are: ['two-serve', 'concurrent-appends', 'serves-again'] },
  { of: ['minority-no-leader'], are: ['minority-no-writes', 'minority-no-reads'] },
];

const messagesKept = ['kept', 'newest-kept', 'second-leader', 'nothing-lost', 'linearizable'];
const messages: readonly Consequence[] = [
  { of: ['put-replaces', 'same-answers', ...messagesKept], are: ['concurrent-puts', ...messagesKept] },
  { of: ['every-server'], are: ['same-answers', 'concurrent-puts', 'all-succeed'] },
  { of: ['new-leader'], are: ['kept', 'newest-kept', 'second-leader', 'calls-end', 'succeeds-again'] },
];

export const consequences: Readonly<Record<AssignmentName, readonly Consequence[]>> = {
  surfstore,
  keys,
  messages,
};
