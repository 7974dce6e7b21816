import { defaultOptions } from '../../src/config/options.js';
import { shapes } from './faults/shapes.js';
import { FAR_FOLLOWER, SLOW_FOLLOWERS } from './faults/unequalFollowers.js';
import type { Plan } from './plan.js';
import { etcdFloods } from './scripts/etcdFloods.js';
import { fullHeaps } from './scripts/fullHeaps.js';
import { largeRanges } from './scripts/largeRanges.js';
import { revisionLoads } from './scripts/revisionLoads.js';
import { slowClients } from './scripts/slowClients.js';

export interface Scenario {
  readonly about: string;
  /** Each scripted fault of the plan is a run of its own. */
  readonly run: Partial<Plan>;
  /** About how long one run takes on two cores. */
  readonly seconds: number;
  /** Every night, with `--programs`, or only by its name and with `--all`. By default, it takes turns in the nights. */
  readonly when?: 'nightly' | 'programs' | 'on request';
}

/** The fault `snapshot` must write `snapshotEntries` large entries, which is slow on a full store. */
function underFull(full: Plan['full']): Partial<Plan> {
  return { full, snapshotEntries: 20 };
}

function countShapes(size: number): number {
  return shapes.filter(({ servers }) => servers === size).length;
}

/** Times are measured with the servers' usual interval between snapshots. */
const TIMED = { workloads: ['writes'], snapshotEntries: defaultOptions.snapshotEntries } as const;

export const scenarios = {
  kills: {
    about: 'one, some or all servers are killed',
    run: { workloads: ['files', 'appends'], faults: ['kill'], rounds: 8 },
    seconds: 50,
    when: 'nightly',
  },
  hardware: {
    about: 'links and disks are slow, a disk fills up, and clocks jump',
    run: {
      workloads: ['files', 'blocks', 'revisions'],
      faults: ['slow-link', 'slow-disk', 'full-disk', 'clock-jump'],
      rounds: 2,
    },
    seconds: 60,
  },
  'in-memory': {
    about: 'servers without data directories fail one at a time',
    run: {
      workloads: ['files', 'appends', 'revisions'],
      faults: ['crash', 'pause', 'partition', 'kill', 'transfer'],
      inMemory: true,
    },
    seconds: 30,
    when: 'nightly',
  },
  pauses: {
    about: 'servers are paused for longer than an election, and no read is stale',
    run: { workloads: ['files', 'appends'], faults: ['pause'], rounds: 6 },
    seconds: 25,
    when: 'nightly',
  },
  'lost-disks': {
    about: 'disks are wiped or rolled back while the servers with the latest writes are away',
    run: { workloads: ['files', 'appends'], faults: ['stale-majority'], rounds: 2 },
    seconds: 40,
    when: 'nightly',
  },
  'restarted-majority': {
    about: 'servers in memory give one answer after their majority has begun anew',
    run: { workloads: [], faults: ['restarted-majority'], inMemory: true, rounds: 2 },
    seconds: 15,
  },
  'missing-directory': {
    about: 'a new cluster in which one server lacks its directory loses no acknowledged write',
    run: { workloads: [], faults: ['missing-directory'], servers: 3 },
    seconds: 25,
  },
  moves: {
    about: 'each server moves to another address',
    run: { workloads: ['files', 'blocks'], faults: ['move'], rounds: 3 },
    seconds: 45,
  },
  rotation: {
    about: 'a plain cluster switches to TLS, then gets a new CA, certificate and tokens',
    run: { workloads: ['files'], faults: ['enable-tls', 'rotation'] },
    seconds: 85,
  },
  tokens: {
    about:
      'tokens are added and revoked, and no server that is behind accepts an old one or refuses a new one',
    run: {
      workloads: ['tokens', 'appends'],
      faults: ['kill', 'partition', 'pause', 'snapshot'],
      rounds: 3,
      secure: true,
    },
    seconds: 70,
  },
  upgrade: {
    about: 'a rolling upgrade from the last release, and a downgrade',
    run: { workloads: ['files', 'revisions', 'sync'], faults: ['upgrade'], rounds: 2 },
    seconds: 80,
  },
  'etcd-upgrade': {
    about: "the same under etcd's Go client",
    run: { workloads: ['etcd'], faults: ['upgrade'], rounds: 2 },
    seconds: 45,
    when: 'programs',
  },
  'mixed-releases': {
    about: 'upgrades from the last release and downgrades, with lost disks while the releases are mixed',
    run: { workloads: ['files', 'appends'], faults: ['mixed-releases'] },
    seconds: 50,
  },
  etcd: {
    about: "etcd's Go client under failures of servers and links",
    run: { workloads: ['etcd'], faults: ['kill', 'pause', 'partition', 'crash', 'snapshot'], rounds: 2 },
    seconds: 70,
    when: 'programs',
  },
  'etcd-snapshot': {
    about: 'a watcher keeps its stream while its server installs a snapshot',
    run: { workloads: ['etcd'], faults: ['snapshot'], expect: ['unbroken-watches'] },
    seconds: 25,
    when: 'programs',
  },
  cancellations: {
    about: 'no transaction runs twice while its connection cancels streams',
    run: { workloads: ['etcd'], transactions: 10_000, inMemory: true },
    seconds: 30,
    when: 'programs',
  },
  undo: {
    about: 'reverts and reads of the past, while clocks jump, servers fail and blocks are collected',
    run: { workloads: ['undo'], faults: ['clock-jump', 'kill', 'collection', 'pause'], rounds: 2 },
    seconds: 50,
  },
  authors: {
    about: 'every server knows who sent each change, after retries, restarts and snapshots',
    run: { workloads: ['authors'], faults: ['kill', 'snapshot', 'partition', 'transfer'], secure: true },
    seconds: 35,
  },
  follow: {
    about:
      'a continuous backup restores what readers saw, while servers and its follower are killed, and gc and prune run',
    run: {
      workloads: ['follow'],
      faults: ['kill', 'collection', 'partition', 'snapshot'],
      rounds: 2,
      secure: true,
    },
    seconds: 70,
  },
  mutexes: {
    about: "locks exclude etcdctl, Go's mutex and those of the last release, while servers fail",
    run: { workloads: ['mutexes'], faults: ['kill', 'pause', 'partition'] },
    seconds: 40,
    when: 'programs',
  },
  full: {
    about: 'a store that is full of text survives a refill and a kill, under health checks and backups',
    run: { ...underFull('text'), workloads: ['files', 'appends'], faults: ['snapshot', 'kill'] },
    seconds: 140,
    when: 'nightly',
  },
  'full-random': {
    about: 'a store that is full of random bytes loses a disk, and changes its members',
    run: { ...underFull('random'), workloads: ['appends'], faults: ['lost-disk', 'add', 'remove'] },
    seconds: 140,
  },
  'full-zeros': {
    about: 'a store that is full of zeros is refilled, and its disks are slow or full',
    run: { ...underFull('zeros'), workloads: ['appends'], faults: ['snapshot', 'slow-disk', 'full-disk'] },
    seconds: 140,
  },
  'full-keys': {
    about: 'a store that is full of tiny keys is refilled, paused and killed',
    run: { ...underFull('tiny-keys'), workloads: ['revisions'], faults: ['snapshot', 'pause', 'kill'] },
    seconds: 140,
  },
  'full-hashes': {
    about: 'a store that is full of long hash lists is refilled, and its blocks are collected',
    run: {
      ...underFull('hash-lists'),
      workloads: ['appends'],
      faults: ['snapshot', 'collection', 'transfer'],
    },
    seconds: 140,
  },
  'full-in-memory': {
    about: 'full servers without data directories are refilled, crashed and killed',
    run: {
      ...underFull('text'),
      workloads: ['appends'],
      faults: ['snapshot', 'crash', 'kill'],
      inMemory: true,
    },
    seconds: 95,
  },
  locks: {
    about: '`surfstore lock` from four shells, while holders and servers fail',
    run: { workloads: ['locks'], faults: ['partition', 'kill'], seconds: 120 },
    seconds: 135,
  },
  blocks: {
    about: 'uploads during collections and changes of the members, each with a second fault',
    run: {
      workloads: ['blocks'],
      faults: ['collection', 'remove', 'collection', 'add'],
      during: ['partition', 'kill', 'slow-disk'],
      servers: 5,
      seconds: 180,
    },
    seconds: 200,
  },
  resize: {
    about: 'with TLS and tokens: 1, 3, 5 and 3 servers, until no original server is left',
    run: {
      workloads: ['files', 'revisions', 'sync'],
      faults: ['add', 'add', 'add', 'remove', 'remove', 'add', 'remove', 'move', 'lost-disk'],
      servers: 1,
      secure: true,
      expect: ['quiet-sync', 'unbroken-lock'],
    },
    seconds: 300,
  },
  shapes: {
    about: 'under partial connectivity, a majority commits within 5 s',
    run: { ...TIMED, faults: ['partial-partition'], servers: 5, rounds: 12, inMemory: true },
    seconds: 45,
  },
  'shapes-of-three': {
    about: 'the same for three servers',
    run: { ...TIMED, faults: ['partial-partition'], rounds: countShapes(3), inMemory: true },
    seconds: 20,
  },
  'shapes-of-four': {
    about: 'the same for four servers',
    run: { ...TIMED, faults: ['partial-partition'], servers: 4, rounds: countShapes(4), inMemory: true },
    seconds: 10,
  },
  'shapes-of-seven': {
    about: 'the same for seven servers',
    run: { ...TIMED, faults: ['partial-partition'], servers: 7, rounds: 10, inMemory: true },
    seconds: 45,
  },
  idle: {
    about: 'an idle server receives at most ten requests a second',
    run: { ...TIMED, faults: ['idle'], proxies: true, inMemory: true },
    seconds: 15,
    when: 'nightly',
  },
  'idle-of-ten': {
    about: 'the same for ten servers',
    run: { ...TIMED, faults: ['idle'], servers: 10, proxies: true, inMemory: true },
    seconds: 20,
  },
  'slow-disk': {
    about: 'with slow syncs, a leader is replaced within 5 s',
    run: { ...TIMED, faults: ['leader-crash', 'leader-kill'], syncMs: 700, rounds: 2 },
    seconds: 40,
  },
  'slow-links': {
    about: 'large values cross slow links without an election',
    run: { ...TIMED, faults: ['large-values'], servers: 5, mbit: 50, rounds: 3, clients: 1, inMemory: true },
    seconds: 40,
  },
  'slow-followers': {
    about: 'a write waits for few syncs of distant followers whose disks are slow',
    run: { ...TIMED, faults: ['steady-writes'], ...SLOW_FOLLOWERS },
    seconds: 25,
  },
  'far-follower': {
    about: 'a distant follower catches up with one snapshot, under writes of 2 MB/s',
    run: { ...TIMED, faults: ['distant-refill'], ...FAR_FOLLOWER },
    seconds: 35,
  },
  failover: {
    about: 'the time of a failover',
    run: { ...TIMED, faults: ['leader-crash', 'leader-kill', 'leader-pause'], servers: 5, rounds: 6 },
    seconds: 30,
    when: 'nightly',
  },
  handover: {
    about: 'graceful restarts leave no write with an unknown outcome',
    run: { ...TIMED, faults: ['leader-restart', 'follower-restart'], servers: 5, rounds: 5, pauseMs: 0 },
    seconds: 30,
  },
  noise: {
    about: 'faults around a healthy leader cause no election',
    run: { ...TIMED, faults: ['noise'], proxies: true, seconds: 60, clients: 3, pauseMs: 60 },
    seconds: 80,
  },
  crowd: {
    about: 'bursts of TLS handshakes do not depose the leader',
    run: { ...TIMED, faults: ['handshakes'], secure: true, rounds: 2, clients: 1, pauseMs: 0 },
    seconds: 20,
  },
  'wiped-majority': {
    about: 'after two of three disks are lost, no client sees both histories',
    run: { faults: ['wiped-majority'] },
    seconds: 12,
  },
  reverts: {
    about: 'randomly damaged trees are found in the log, and reverted',
    run: { faults: ['reverts'], rounds: 30 },
    seconds: 25,
  },
  languages: {
    about: 'XML-RPC clients in six languages, with a token and a private CA',
    run: { faults: ['languages'] },
    seconds: 20,
    when: 'programs',
  },
  'sync-folders': {
    about: 'two folders with conflicting edits, whose clients are killed',
    run: { workloads: ['folders'], faults: ['crash'], rounds: 10 },
    seconds: 70,
  },
  backup: {
    about: 'three servers are saved under load, and restored as five',
    run: { faults: ['backup'], clients: 8, dataMib: 20 },
    seconds: 50,
  },
  rescue: {
    about: 'one revert restores a damaged tree while the leader is killed',
    run: { faults: ['rescue'], files: 1_000 },
    seconds: 35,
  },
  bounds: {
    about: 'the largest uses of prefixes, leases and streams',
    run: { faults: ['largest-prefix', 'many-leases', 'largest-stream'] },
    seconds: 45,
  },
  growth: {
    about: 'memory and disk level off under a million overwrites, and under appends',
    run: { faults: ['endless-overwrites', 'endless-appends'] },
    seconds: 300,
    when: 'on request',
  },
  'large-ranges': {
    about: 'with the heap of the manifests, the largest deletions and reads cause no election',
    run: { faults: Object.keys(largeRanges) },
    seconds: 28,
  },
  overload: {
    about: 'bursts and stalled clients of every operation, in a small heap',
    run: { faults: ['bursts'], rounds: 10 },
    seconds: 70,
    when: 'nightly',
  },
  'overload-starved': {
    about: 'the same beside busy loops',
    run: { faults: ['starved-bursts'], rounds: 4 },
    seconds: 50,
  },
  'overload-paused': {
    about: 'the same while a follower is paused',
    run: { faults: ['paused-bursts'], rounds: 4 },
    seconds: 35,
  },
  'overload-mixed': {
    about: 'a slow client costs only itself, and a silent one makes room',
    run: { faults: ['mixed-clients'], rounds: 6 },
    seconds: 50,
  },
  'overload-slow-clients': {
    about: 'small calls pass beside 1,000 slow clients, and beside slow lists',
    run: { faults: ['slow-crowd', 'slow-lists'], heap: 320, memory: 512 },
    seconds: 40,
  },
  'overload-cases': {
    about: 'particular overloads of lists, downloads and writes',
    run: {
      faults: ['listed-snapshot', 'starved-forwarding', 'half-empty-pages', 'long-lists', 'write-burst'],
    },
    seconds: 50,
  },
  'overload-sweep': {
    about: 'a burst of each write in each size, and of every other operation',
    run: { faults: ['every-burst'] },
    seconds: 1500,
    when: 'on request',
  },
  'slow-clients': {
    about: 'particular slow transfers delay no fast call',
    run: { faults: Object.keys(slowClients) },
    seconds: 12,
  },
  'etcd-floods': {
    about: 'under bad input and floods, the etcd API stays bounded, and serves other clients',
    run: { faults: Object.keys(etcdFloods) },
    seconds: 13,
  },
  'small-heaps': {
    about: 'a server whose heap is too small drops versions, refuses or waits, and never aborts',
    run: { faults: Object.keys(fullHeaps) },
    seconds: 22,
  },
  'two-states': {
    about: 'a follower catches up in a heap that cannot hold its state twice',
    run: { faults: ['two-states'] },
    seconds: 60,
  },
  'revision-loads': {
    about: '1,000 waiting readers get a large value, and a lock expires after a flood of expiring keys',
    run: { faults: Object.keys(revisionLoads) },
    seconds: 20,
  },
} as const satisfies Record<string, Scenario>;
