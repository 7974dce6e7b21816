// The table of cases. The figures in docs/internals/performance.md use these defaults, unless it gives a flag.
import { readPod } from '../cluster/pod.js';
import { type Benchmark, defineBenchmark } from './benchmark.js';
import { measureCapacity } from './cases/capacity/capacity.js';
import { compareWithEtcd } from './cases/etcd/speed.js';
import { measureFollowCost } from './cases/followCost.js';
import { measureFootprint } from './cases/footprint.js';
import { measureLargeStore } from './cases/largeStore.js';
import { compareLibraries } from './cases/libraries/libraries.js';
import { measureRestarts } from './cases/restarts.js';
import { soak } from './cases/soak.js';
import { compareSyncSpeed } from './cases/syncSpeed.js';
import { measureThroughput } from './cases/throughput.js';
import { measureWatchCost } from './cases/watchCost.js';

const pod = readPod();
const BRIEFLY = { rounds: 1, seconds: 0.2, warmUpSeconds: 0.1 };

export const DEFAULT_BENCHMARK = 'throughput';

export const benchmarks: Readonly<Record<string, Benchmark>> = {
  throughput: defineBenchmark({
    about: 'rates and latencies of XML-RPC and HTTP, by default with 1, 16 and 64 clients',
    defaults: { servers: 3, rounds: 5, seconds: 3, warmUpSeconds: 1.5 },
    optional: [
      'clients',
      'cases',
      'values',
      'against',
      'secure',
      'bothSecure',
      'limited',
      'revisions',
      'allAddresses',
      'roundTripMs',
      'disksMs',
      'linksMs',
      'openLoop',
      'cpuProfile',
    ],
    smoke: [{ ...BRIEFLY, clients: [4] }],
    run: measureThroughput,
  }),
  etcd: defineBenchmark({
    about:
      "the etcd API beside etcd, through etcd's Go client; a row is CALL:CLIENTS:BYTES[:cold], such as put:16:1000",
    defaults: { rounds: 5, seconds: 1, warmUpSeconds: 4, keys: 100_000, secure: true, allAddresses: true },
    optional: ['warmUpRounds', 'cases', 'values', 'cold', 'against', 'roundTripMs', 'cpuProfile'],
    needs: () => ['etcd-server', 'golang-go', 'golang-etcd-server-dev'],
    smoke: [{ ...BRIEFLY, keys: 100, cases: ['put:1:200:cold', 'put:4:1000', 'range:4:1000'] }],
    run: compareWithEtcd,
  }),
  libraries: defineBenchmark({
    about: 'our libraries and the command beside clients of etcd; a row is CLIENT [FEATURE [BYTES [TASKS]]]',
    defaults: { rounds: 5, seconds: 3, warmUpSeconds: 3 },
    optional: ['cases', 'cold', 'secure', 'against', 'roundTripMs', 'cpuProfile'],
    needs: () => ['etcd-server', 'etcd-client', 'python3-etcd3', 'python3-aiohttp'],
    smoke: [
      {
        ...BRIEFLY,
        cases: ['typescript', 'python', 'asyncio', 'command'].map((client) => `${client} set 200`),
      },
    ],
    run: compareLibraries,
  }),
  restarts: defineBenchmark({
    about: 'the pause in writes during graceful restarts of leaders and followers',
    defaults: { servers: 5, rounds: 30, clients: [64] },
    smoke: [{ servers: 3, rounds: 1, clients: [4] }],
    run: measureRestarts,
  }),
  footprint: defineBenchmark({
    about: 'memory, disk writes and restart time after many new files',
    defaults: { servers: 3, rounds: 5, files: 100_000 },
    optional: ['against'],
    smoke: [{ servers: 1, rounds: 1, files: 200 }],
    run: measureFootprint,
  }),
  'large-store': defineBenchmark({
    about: 'restart, listing and the cost of one change on a server with many files',
    defaults: { files: 100_000, largeFiles: 2_750 },
    smoke: [{ files: 500, largeFiles: 2 }],
    run: measureLargeStore,
  }),
  capacity: defineBenchmark({
    about: 'memory, disk and pauses of a large store under maintenance; fails on a lost write or an election',
    defaults: { size: 200, history: 64, heap: pod.heapMib, memory: pod.memoryMib },
    optional: ['against', 'etcd'],
    needs: ({ etcd }) => (etcd === true ? ['etcd-server', 'etcd-client'] : []),
    smoke: [
      { size: 8, history: 4 },
      { size: 2, history: 1, etcd: true },
    ],
    run: measureCapacity,
  }),
  soak: defineBenchmark({
    about: 'memory over many updates, a restart of all servers and a replaced disk; fails on a lost update',
    defaults: { servers: 3, updates: 1_000_000, files: 1_000, memory: 512 },
    optional: ['snapshotEntries', 'inMemory'],
    smoke: [{ updates: 6_000, snapshotEntries: 1_000 }],
    run: soak,
  }),
  'follow-cost': defineBenchmark({
    about: 'the cost of a continuous backup, and the time of its restore',
    defaults: { rounds: 3, seconds: 15, rate: 2_000, changes: [1_000_000, 10_000_000] },
    smoke: [{ rounds: 1, seconds: 0.5, rate: 200, changes: [1_000] }],
    run: measureFollowCost,
  }),
  'sync-speed': defineBenchmark({
    about: "the time of a sync into Ceph's radosgw, beside rclone and rsync",
    defaults: { files: 10_000, largeMib: 1_024 },
    needs: () => ['rclone', 'rsync', 'radosgw', 'ceph-mon', 'ceph-osd', 'ceph-common', 'curl'],
    smoke: [{ files: 20, largeMib: 8 }],
    run: compareSyncSpeed,
  }),
  'watch-cost': defineBenchmark({
    about: 'the cost of one change in a watched folder, beside Syncthing',
    defaults: {
      trees: [5_000, 50_000],
      from: '/usr/share',
      bytesMax: 16_384,
      rounds: 5,
      idleSeconds: 60,
      seed: 1,
      syncthing: true,
    },
    optional: ['cases'],
    needs: ({ syncthing }) => (syncthing ? ['syncthing'] : []),
    smoke: [{ trees: [20], from: import.meta.dirname, cases: ['edit'], rounds: 1, idleSeconds: 0.5 }],
    run: measureWatchCost,
  }),
};
