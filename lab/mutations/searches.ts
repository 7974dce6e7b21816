import { modelWith, type ClusterModel } from '../explore/model.js';
import type { SearchPlan } from '../explore/search.js';

/** A search that ends by itself or after a number of states, so that it finds the same on every machine. */
interface ListedSearch extends Pick<SearchPlan, 'model' | 'healEvery' | 'statesMax'> {
  readonly name: string;
  /** The mutations that it is known to find. It is tried first for these, which saves time and changes nothing else. */
  readonly finds: readonly string[];
}

function search(
  name: string,
  finds: string,
  bounds: Partial<ClusterModel> & Partial<Pick<SearchPlan, 'healEvery' | 'statesMax'>>,
): ListedSearch {
  const { healEvery = 1000, statesMax = Infinity, ...changes } = bounds;
  const model = modelWith({ terms: 0, entries: 0, ...changes });
  return { name, finds: finds.split(' '), model, healEvery, statesMax };
}

const instant = { disks: 'instant' } as const;
const exchanges = { ...instant, grain: 'exchange' } as const;
const dialogues = { ...instant, grain: 'dialogue' } as const;

/** The processor time of all searches for one mutation. */
export const SECONDS_MAX = 60;

/** The same for every mutation, the cheapest first. */
export const searches: readonly ListedSearch[] = [
  search('one server', 't10a t14 t16b t16c t29a t29b t43a s10', {
    servers: 1,
    terms: 2,
    entries: 1,
    crashes: 1,
    kills: 1,
  }),
  search('one candidate', 't04b t13b t18 t23b q10', { terms: 1 }),
  search('two candidates', 't17a t23a', { ...instant, terms: 1, timeouts: 2, statesMax: 5_000 }),
  search('two servers', 't13a t24a t24b', {
    ...instant,
    servers: 2,
    terms: 3,
    crashes: 1,
    losses: 2,
  }),
  search('writes', 'c01 c02 c11 c14 t32 t42b s17', {
    start: 'leader',
    entries: 1,
    reads: 1,
    disks: 'slow',
    losses: 1,
    statesMax: 20_000,
  }),
  search('large entries', 't10b', { ...dialogues, start: 'lagging', large: true, entries: 2, heartbeats: 1 }),
  search('long log', 't13c', { ...dialogues, start: 'lagging', entries: 7 }),
  search('late messages', 't07 t15', {
    ...instant,
    start: 'leader',
    entries: 2,
    duplicates: 1,
    statesMax: 5_000,
  }),
  search('a window', 'aw07', {
    ...instant,
    start: 'leader',
    window: 2,
    entries: 2,
    losses: 1,
    statesMax: 20_000,
  }),
  search('the node', 't11', { ...instant, driver: 'node', terms: 1, entries: 1, statesMax: 500 }),
  search('old leader', 't20 t34 t36', {
    ...exchanges,
    start: 'diverged',
    terms: 1,
    heartbeats: 1,
    reads: 1,
    statesMax: 3_000,
  }),
  search('figure 8', 't12', { ...exchanges, start: 'contested', terms: 2, heartbeats: 1, statesMax: 3_000 }),
  search('reads', 't33a t33b', {
    ...exchanges,
    start: 'leader',
    terms: 1,
    reads: 2,
    duplicates: 1,
    statesMax: 3_000,
  }),
  search('echoes', 't27 s04', { ...dialogues, start: 'reelected', terms: 1, reads: 1, echoes: 1 }),
  search('two elections', 't26', { ...exchanges, terms: 2, timeouts: 3, duplicates: 1, statesMax: 3_000 }),
  search('four servers', 't19b', {
    ...exchanges,
    servers: 4,
    terms: 1,
    timeouts: 2,
    duplicates: 2,
    statesMax: 3_000,
  }),
  search('four servers, writes', 't01', {
    ...instant,
    servers: 4,
    start: 'leader',
    entries: 2,
    duplicates: 1,
    statesMax: 5_000,
  }),
  search('slow disks', 'c15', {
    grain: 'exchange',
    disks: 'slow',
    start: 'leader',
    terms: 1,
    entries: 2,
    statesMax: 150_000,
  }),
  search('handover', 'ho01 ho02 ho03', {
    ...dialogues,
    start: 'leader',
    handovers: 1,
    kills: 1,
    entries: 1,
    statesMax: 2_000,
  }),
  search('snapshot', 's41 s47 s48 s49 s57 s63', {
    start: 'compacted',
    heartbeats: 1,
    duplicates: 1,
    statesMax: 5_000,
  }),
  search('old leader, snapshot', 's45 s46 s50', {
    ...dialogues,
    start: 'diverged',
    entries: 1,
    snapshots: 1,
    heartbeats: 1,
    statesMax: 2_000,
  }),
  search('two leaders, snapshots', 's42', {
    ...exchanges,
    start: 'compacted',
    terms: 1,
    snapshots: 1,
    heartbeats: 1,
  }),
  search('two snapshots', 's43 s75', {
    ...exchanges,
    start: 'compacted',
    entries: 1,
    snapshots: 1,
    heartbeats: 2,
    losses: 1,
    stalls: 1,
    statesMax: 30_000,
  }),
  search('four servers, snapshot', 's44', {
    ...dialogues,
    servers: 4,
    start: 'compacted',
    terms: 1,
    kills: 1,
    heartbeats: 1,
    statesMax: 10_000,
  }),
  search('lost log', 't05 t08 t46a t46b', { ...exchanges, start: 'leader', wipes: 1, heartbeats: 1 }),
  search('lost vote', 's13', { ...exchanges, terms: 1, timeouts: 2, wipes: 1 }),
  search('stranger', 'q23', { ...dialogues, start: 'lagging', terms: 1, stranger: true }),
  search('move', 'q21 mv08', { ...dialogues, start: 'leader', moved: true, kills: 1 }),
  search('two restarts', 'q29', { servers: 2, start: 'leader', directories: true, kills: 2, heartbeats: 2 }),
  search('restored copy', 'q25', { ...dialogues, start: 'restored', terms: 1 }),
  search('older copy', 'q26 q38 q39', {
    ...dialogues,
    start: 'restarted',
    terms: 1,
    rollbacks: 1,
    echoes: 1,
  }),
  // This can leave a cluster that needs its operator, so it does not heal.
  search('two lost disks', 'mv06', {
    ...dialogues,
    legacy: true,
    start: 'leader',
    terms: 1,
    wipes: 2,
    join: true,
    healEvery: 0,
  }),
  search('old directories', 'q05 mb40', {
    ...dialogues,
    legacy: true,
    start: 'lagging',
    terms: 1,
    twin: true,
    heartbeats: 1,
  }),
  search('a restart in memory', 'q68 q70', {
    ...dialogues,
    forgetful: true,
    start: 'lagging',
    terms: 1,
    timeouts: 2,
    entries: 1,
    wipes: 1,
    heartbeats: 1,
  }),
  search('second process, old leader', 't02 t03', {
    ...exchanges,
    start: 'diverged',
    twin: true,
    entries: 1,
    heartbeats: 1,
  }),
  search('second process, reads', 'q17 q18', {
    ...dialogues,
    start: 'leader',
    twin: true,
    terms: 1,
    reads: 1,
    heartbeats: 1,
    statesMax: 8_000,
  }),
  search('second process', 'c04 q20', {
    ...dialogues,
    start: 'leader',
    twin: true,
    terms: 1,
    heartbeats: 2,
    statesMax: 5_000,
  }),
];
