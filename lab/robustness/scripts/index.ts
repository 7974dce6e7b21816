import type { Fault } from '../faults/fault.js';
import { backup } from './backup.js';
import { bounds } from './bounds.js';
import { etcdFloods } from './etcdFloods.js';
import { fullHeaps } from './fullHeaps.js';
import { languages } from './languages.js';
import { largeRanges } from './largeRanges.js';
import { overloadCases } from './overloadCases.js';
import { overloads } from './overloads.js';
import { rescue } from './rescue.js';
import { revisionLoads } from './revisionLoads.js';
import { slowClients } from './slowClients.js';
import { reverts } from './treeReverts.js';
import { twoStates } from './twoStates.js';
import { wipedMajority } from './wipedMajority.js';

export const scripts: Readonly<Record<string, Fault>> = {
  'wiped-majority': wipedMajority,
  backup,
  rescue,
  reverts,
  languages,
  ...bounds,
  ...largeRanges,
  ...overloads,
  ...overloadCases,
  ...slowClients,
  ...etcdFloods,
  ...fullHeaps,
  'two-states': twoStates,
  ...revisionLoads,
};
