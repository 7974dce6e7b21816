// One thread of a search. It expands a level whenever it is told to, and answers with its report.
import { parentPort, workerData } from 'node:worker_threads';
import { Search, type SearchPlan } from './search.js';
import { VisitedSet } from './visited.js';

export interface WorkerSetup {
  readonly plan: SearchPlan;
  readonly table: SharedArrayBuffer;
  readonly thread: number;
  readonly threads: number;
}

export interface WorkerOrder {
  /** Whether the threads divide this level among them. */
  readonly shares: boolean;
  /** The number of states that this thread may add to the table. */
  readonly capacity: number;
}

const { plan, table, thread, threads } = workerData as WorkerSetup;
const shared = new VisitedSet(table);
const search = new Search(plan, thread === 0 ? shared : new VisitedSet());

parentPort?.on('message', ({ shares, capacity }: WorkerOrder) => {
  if (shares) search.share(thread, threads, shared);
  parentPort?.postMessage(search.expandLevel(capacity));
});
