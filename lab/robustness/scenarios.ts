import { defaultOptions } from '../../src/config/options.js';
import { FAR_FOLLOWER, SLOW_FOLLOWERS } from './faults/unequalFollowers.js';
import type { Plan } from './plan.js';

export interface Scenario {
  readonly about: string;
  /** A plan, or the arguments of `npm run check` for a system test that has a script of its own. */
  readonly run: Partial<Plan> | string;
  /** Long rows take turns in the nightly checks. */
  readonly isLong?: boolean;
}

/** The fault `snapshot` must write `snapshotEntries` large entries, which is slow on a full store. */
function underFull(full: Plan['full']): Partial<Plan> {
  return { full, snapshotEntries: 20 };
}

/** Times are measured with the servers' usual interval between snapshots. */
const TIMED = { workloads: ['writes'], snapshotEntries: defaultOptions.snapshotEntries } as const;

export const scenarios = {
  kills: {
    about: 'one, some or all servers are killed',
    run: { workloads: ['files', 'appends'], faults: ['kill'], rounds: 8 },
  },
  hardware: {
    about: 'links and disks are slow, a disk fills up, and clocks jump',
    run: {
      workloads: ['files', 'blocks', 'revisions'],
      faults: ['slow-link', 'slow-disk', 'full-disk', 'clock-jump'],
      rounds: 2,
    },
  },
  'in-memory': {
    about: 'servers without data directories fail one at a time',
    run: {
      workloads: ['files', 'appends', 'revisions'],
      faults: ['crash', 'pause', 'partition', 'kill', 'transfer'],
      inMemory: true,
    },
  },
  'lost-disks': {
    about: 'disks are wiped or rolled back while the servers with the latest writes are away',
    run: { workloads: ['files', 'appends'], faults: ['stale-majority'], rounds: 2 },
  },
  'restarted-majority': {
    about: 'servers in memory give one answer after their majority has begun anew',
    run: { workloads: [], faults: ['restarted-majority'], inMemory: true, rounds: 2 },
  },
  'missing-directory': {
    about: 'a new cluster in which one server lacks its directory loses no acknowledged write',
    run: { workloads: [], faults: ['missing-directory'], servers: 3 },
  },
  moves: {
    about: 'each server moves to another address',
    run: { workloads: ['files', 'blocks'], faults: ['move'], rounds: 3 },
  },
  rotation: {
    about: 'a plain cluster switches to TLS, then gets a new CA, certificate and tokens',
    run: { workloads: ['files'], faults: ['enable-tls', 'rotation'] },
  },
  upgrade: {
    about: 'a rolling upgrade from the last release, and a downgrade',
    run: { workloads: ['files', 'revisions', 'etcd', 'sync'], faults: ['upgrade'], rounds: 2 },
  },
  'mixed-releases': {
    about: 'upgrades from the last release and downgrades, with lost disks while the releases are mixed',
    run: { workloads: ['files', 'appends'], faults: ['mixed-releases'] },
  },
  etcd: {
    about: "etcd's Go client under failures of servers and links",
    run: { workloads: ['etcd'], faults: ['kill', 'pause', 'partition', 'crash', 'snapshot'], rounds: 2 },
  },
  'etcd-snapshot': {
    about: 'a watcher keeps its stream while its server installs a snapshot',
    run: { workloads: ['etcd'], faults: ['snapshot'], expect: ['unbroken-watches'] },
  },
  cancellations: {
    about: 'no transaction runs twice while its connection cancels streams',
    run: { workloads: ['etcd'], transactions: 10_000, inMemory: true },
  },
  undo: {
    about: 'reverts and reads of the past, while clocks jump, servers fail and blocks are collected',
    run: { workloads: ['undo'], faults: ['clock-jump', 'kill', 'collection', 'pause'], rounds: 2 },
  },
  authors: {
    about: 'every server knows who sent each change, after retries, restarts and snapshots',
    run: { workloads: ['authors'], faults: ['kill', 'snapshot', 'partition', 'transfer'], secure: true },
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
  },
  mutexes: {
    about: "locks exclude etcdctl, Go's mutex and those of the last release, while servers fail",
    run: { workloads: ['mutexes'], faults: ['kill', 'pause', 'partition'] },
  },
  full: {
    about: 'a store that is full of text survives a refill and a kill, under health checks and backups',
    run: { ...underFull('text'), workloads: ['files', 'appends'], faults: ['snapshot', 'kill'] },
  },
  'full-random': {
    about: 'a store that is full of random bytes loses a disk, and changes its members',
    run: { ...underFull('random'), workloads: ['appends'], faults: ['lost-disk', 'add', 'remove'] },
    isLong: true,
  },
  'full-zeros': {
    about: 'a store that is full of zeros is refilled, and its disks are slow or full',
    run: { ...underFull('zeros'), workloads: ['appends'], faults: ['snapshot', 'slow-disk', 'full-disk'] },
    isLong: true,
  },
  'full-keys': {
    about: 'a store that is full of tiny keys is refilled, paused and killed',
    run: { ...underFull('tiny-keys'), workloads: ['revisions'], faults: ['snapshot', 'pause', 'kill'] },
    isLong: true,
  },
  'full-hashes': {
    about: 'a store that is full of long hash lists is refilled, and its blocks are collected',
    run: {
      ...underFull('hash-lists'),
      workloads: ['appends'],
      faults: ['snapshot', 'collection', 'transfer'],
    },
    isLong: true,
  },
  'full-in-memory': {
    about: 'full servers without data directories are refilled, crashed and killed',
    run: {
      ...underFull('text'),
      workloads: ['appends'],
      faults: ['snapshot', 'crash', 'kill'],
      inMemory: true,
    },
    isLong: true,
  },
  locks: {
    about: '`surfstore lock` from four shells, while holders and servers fail',
    run: { workloads: ['locks'], faults: ['partition', 'kill'], seconds: 120 },
    isLong: true,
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
    isLong: true,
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
    isLong: true,
  },
  shapes: {
    about: 'under partial connectivity, a majority commits within 5 s',
    run: { ...TIMED, faults: ['partial-partition'], servers: 5, rounds: 12, inMemory: true },
    isLong: true,
  },
  'shapes-of-seven': {
    about: 'the same for seven servers',
    run: { ...TIMED, faults: ['partial-partition'], servers: 7, rounds: 10, inMemory: true },
    isLong: true,
  },
  idle: {
    about: 'the traffic of idle servers',
    run: { ...TIMED, faults: ['idle'], proxies: true, inMemory: true },
    isLong: true,
  },
  'slow-disk': {
    about: 'with slow syncs, a leader is replaced within 5 s',
    run: { ...TIMED, faults: ['leader-crash', 'leader-kill'], syncMs: 300, rounds: 5 },
    isLong: true,
  },
  'slow-links': {
    about: 'large values cross slow links without an election',
    run: { ...TIMED, faults: ['large-values'], servers: 5, mbit: 50, rounds: 3, clients: 1, inMemory: true },
    isLong: true,
  },
  'slow-followers': {
    about: 'a write waits for few syncs of distant followers whose disks are slow',
    run: { ...TIMED, faults: ['steady-writes'], ...SLOW_FOLLOWERS },
  },
  'far-follower': {
    about: 'a distant follower catches up with one snapshot, under writes of 2 MB/s',
    run: { ...TIMED, faults: ['distant-refill'], ...FAR_FOLLOWER },
  },
  failover: {
    about: 'the time of a failover',
    run: { ...TIMED, faults: ['leader-crash', 'leader-kill', 'leader-pause'], servers: 5, rounds: 6 },
    isLong: true,
  },
  handover: {
    about: 'graceful restarts leave no write with an unknown outcome',
    run: { ...TIMED, faults: ['leader-restart', 'follower-restart'], servers: 5, rounds: 5, pauseMs: 0 },
    isLong: true,
  },
  noise: {
    about: 'faults around a healthy leader cause no election',
    run: { ...TIMED, faults: ['noise'], proxies: true, seconds: 60, clients: 3, pauseMs: 60 },
    isLong: true,
  },
  crowd: {
    about: 'bursts of TLS handshakes do not depose the leader',
    run: { ...TIMED, faults: ['handshakes'], secure: true, rounds: 2, clients: 1, pauseMs: 0 },
  },
  'wiped-majority': {
    about: 'after two of three disks are lost, no client sees both histories',
    run: 'field wiped-majority',
  },
  reverts: {
    about: 'randomly damaged trees are found in the log, and reverted',
    run: 'field reverts --seeds 30',
  },
  languages: {
    about: 'XML-RPC clients in six languages, with a token and a private CA',
    run: 'field languages',
  },
  'sync-folders': {
    about: 'two folders with conflicting edits, whose clients are killed',
    run: 'sync-folders --kills 15 --chaos',
    isLong: true,
  },
  backup: {
    about: 'three servers are saved under load, and restored as five',
    run: 'field backup --clients 8 --megabytes 20',
    isLong: true,
  },
  rescue: {
    about: 'one revert restores a damaged tree while the leader is killed',
    run: 'field rescue --files 1000 --gc',
    isLong: true,
  },
  bounds: {
    about: 'the largest uses of prefixes, leases and streams',
    run: 'field bounds --cases prefix leases stream',
    isLong: true,
  },
} as const satisfies Record<string, Scenario>;
