import { Prng } from '../kit/prng.js';
import {
  directoryStarts,
  diskKinds,
  granularities,
  modelWith,
  startNames,
  type ClusterModel,
} from './model.js';

const FAULTS = [
  'crashes',
  'kills',
  'losses',
  'duplicates',
  'stalls',
  'reads',
  'snapshots',
  'handovers',
] as const;

/**
 * The faults and membership changes of a bootstrapped cluster. A rollback is left out, because it reaches a known gap
 * that the manual lists.
 */
const IDENTITY_FAULTS: readonly Partial<ClusterModel>[] = [
  { twin: true },
  { stranger: true },
  { wipes: 1, directories: true },
  { wipes: 1, join: true },
  { moved: true },
  { echoes: 1 },
  { diskless: 1 },
  { changes: 2 },
  { changes: 1, wipes: 1 },
  { changes: 1, legacy: true },
];

/**
 * Generates a model from a seed: an initial state, a granularity, and two or three kinds of action besides elections
 * and writes.
 */
export function randomModel(seed: number): ClusterModel {
  const random = new Prng(seed);
  const grain = random.pick(granularities);
  const start = random.pick(startNames);
  const terms = random.between(start === 'empty' ? 1 : 0, grain === 'message' ? 2 : 3);
  const extras = random.shuffle(FAULTS).slice(0, random.between(2, 3));
  return modelWith({
    servers: random.chance(0.8) ? 3 : 4,
    start,
    grain,
    terms,
    timeouts: terms + random.between(0, 1),
    heartbeats: random.between(0, 2),
    entries: random.between(0, 2),
    ...Object.fromEntries(extras.map((name) => [name, random.between(1, 2)])),
    disks: grain === 'message' ? random.pick(diskKinds) : 'instant',
    driver: grain === 'message' && random.chance(0.25) ? 'node' : 'core',
    directories: random.chance(0.3),
    large: random.chance(0.1),
    ...(start !== 'empty' && !directoryStarts.includes(start) && random.chance(0.6)
      ? random.pick(IDENTITY_FAULTS)
      : {}),
    window: random.chance(0.25) ? 2 : 1,
  });
}
