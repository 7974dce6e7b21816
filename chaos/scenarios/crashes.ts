import type { Scenario } from './scenario.js';

export const rollingLeaders: Scenario = {
  name: 'rolling-leaders',
  shows:
    'The leader is crashed and restored repeatedly: a new leader is elected each time, and nothing is lost.',
  serversMin: 3,
  needs: [],
  repeats: true,
  steps: [
    { expect: 'leader' },
    { crash: 'leader' },
    { expect: 'newLeader' },
    { wait: 1 },
    { restore: 'all' },
    { wait: 1 },
  ],
};

export const rollingCrashes: Scenario = {
  name: 'rolling-crashes',
  shows:
    'One server after another is crashed for a while: the others keep working, and the restored server catches up.',
  serversMin: 3,
  needs: [],
  repeats: true,
  steps: [
    { crash: 0 },
    { wait: 1.5 },
    { restore: 0 },
    { wait: 1 },
    { crash: 1 },
    { wait: 1.5 },
    { restore: 1 },
    { wait: 1 },
    { crash: 2 },
    { wait: 1.5 },
    { restore: 2 },
    { wait: 1 },
    { crash: 'minority' },
    { wait: 1.5 },
    { restore: 'all' },
    { wait: 1 },
  ],
};

export const majorityLost: Scenario = {
  name: 'majority-lost',
  shows:
    'The leader loses so many followers that no majority is left: updates wait, and are answered when the followers are back.',
  serversMin: 3,
  needs: [],
  repeats: true,
  steps: [
    { expect: 'leader' },
    { crash: 'enoughFollowers' },
    { expect: 'blocked' },
    { wait: 1 },
    { expect: 'sameLeader' },
    { restore: 'all' },
    { expect: 'answered' },
    { wait: 1 },
  ],
};

export const killEverything: Scenario = {
  name: 'kill-everything',
  shows:
    'All processes are killed at the same moment and restarted from their disks: nothing that was acknowledged is lost.',
  serversMin: 1,
  needs: ['kill'],
  needsDisk: true,
  repeats: true,
  steps: [
    { expect: 'leader' },
    { kill: 'leader' },
    { expect: 'newLeader' },
    { start: 'all' },
    { wait: 1 },
    { kill: 'all' },
    { wait: 0.5 },
    { start: 'all' },
    { expect: 'leader' },
    { wait: 2 },
  ],
};

export const pausedLeader: Scenario = {
  name: 'paused-leader',
  shows:
    'The leader is paused in the middle of its work and resumed after another one was elected: it must not answer from its stale state.',
  serversMin: 3,
  needs: ['pause'],
  repeats: true,
  steps: [
    { expect: 'leader' },
    { pause: 'leader' },
    { expect: 'newLeader' },
    { wait: 1 },
    { resume: 'all' },
    { wait: 1.5 },
  ],
};
