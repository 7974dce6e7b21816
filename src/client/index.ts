/**
 * {@link connect} returns one client for keys, files, locks, leases, undo and operating a cluster. Programs need nothing else. Three
 * lower-level clients correspond to the calls on the wire:
 *
 * - {@link KeyValueClient} stores JSON values under keys.
 * - {@link SurfStoreClient} reads and updates the file map, controls single servers, and changes the members.
 * - {@link MetadataClient} has transactions, watches and history, for both files and keys, and locks and leases.
 *
 * Each client takes [the address of any server](#addresses), finds the leader, and retries through leader changes until
 * the operation's deadline. A retried write takes effect only once. An operation that fails rejects with a
 * {@link ClientError}, which says whether a write may have taken effect. A `TypeError` means that an argument is invalid,
 * or that the answer did not come from a SurfStore server. An unknown option is invalid.
 *
 * A client follows [membership changes](../../docs/teams/members.md#add-and-remove-servers). It learns of a change
 * during its next call or, while it is idle, by asking once a minute. At least one of the servers that the client knows
 * must still be running at that time.
 *
 * A subclass of a client may give its own members any names that are not documented here, and a client works behind a
 * `Proxy`.
 *
 * Install the package with `npm install PATH_OF_THE_REPOSITORY`, and load it with `import` or `require`. With Jest's
 * defaults, use `require`: Jest itself refuses any `import()` without `--experimental-vm-modules`. Jest's fake timers do
 * not affect the clients.
 *
 * The examples are TypeScript, and use the servers of `myconfig.txt`. To run an example, save it as `example.mts`, and
 * type `npx tsx example.mts`. [Recipes](../../docs/teams/recipes.md) has longer examples, also in Python.
 *
 * @module surfstore
 */
// The reference lists the exports in this order.
export { SurfStoreClient } from './calls/surfStoreClient.js';
export type { NamedUpdate } from './api/fileMap.js';
export {
  KeyValueClient,
  type KeyValueClientOptions,
  type DeleteOptions,
  type PutOptions,
} from './calls/keyValueClient.js';
export type {
  Collection,
  Change,
  ReadOptions,
  WriteOptions,
  WatchOptions,
  Progress,
} from './api/collection.js';
export { connect, type Client, type RevertOptions } from './api/connect.js';
export {
  ClientError,
  isUnsupported,
  isCursorRefused,
  isCompacted,
  isLeaseNotFound,
  isConflict,
  isNotFound,
  type ClientErrorCode,
} from './cluster/errors.js';
export type { WatchBatch } from './api/feed.js';
export type { Files, FileContent } from './api/files.js';
export type { Cluster } from './api/cluster.js';
export type { Tokens } from './api/tokens.js';
export type { Keys, KeyEntry, SetOptions } from './api/keys.js';
export type { ServerInfo } from './cluster/leaderFinder.js';
export type { Lease } from './api/lease.js';
export type { LockOptions, Lock, FairLock } from './api/lock.js';
export type { Disposal } from './api/withMembers.js';
export { MetadataClient, type MetadataClientOptions } from './calls/metadataClient.js';
export type { ChangeQuery, HistoryQuery, TransactionOptions } from './api/queries.js';
export type { OperationOptions, MemberChangeOptions } from './cluster/operation.js';
export type {
  Addresses,
  ClusterLocation,
  ClientSettings,
  ConnectOptions,
  SurfStoreClientOptions,
} from './cluster/options.js';
export {
  hashesOf,
  type HashListInput,
  type FileInfo,
  type KeyPageQuery,
  type PeerInfo,
  type ServerStatus,
  type ForgottenNames,
  type TracedStep,
} from './cluster/values.js';
export type { BurstKind, Burst, Activity } from '../protocol/activity.js';
export type { Author, Attribution, AuthorFilter } from '../protocol/authors.js';
export type { JsonValue, HashList, KeyPage } from '../protocol/command.js';
export type {
  Moment,
  VersionPage,
  ArchivedNames,
  ArchiveUse,
  HistoryUsage,
  HistoryStatus,
  ForgetPreview,
  HistorySettings,
  GrantedLease,
  LeaseInfo,
  LeasePage,
} from '../protocol/history.js';
export type { OperationName, ArgumentOf, ResultOf } from '../protocol/operations/operations.js';
export type { TokenRecord, ListedToken, TokenList } from '../protocol/tokens.js';
export type { ClusterMember, ClusterMembers } from '../protocol/members.js';
export type {
  NameSpace,
  NamedRecord,
  Step,
  TransactionOutcome,
  UnchangedPrefix,
  RecordOf,
  FileRecord,
  KeyRecord,
  RemovedRecord,
  Records,
  ChangePage,
  FileStep,
  KeyStep,
} from '../protocol/records.js';
export type { RevertFlags } from '../revert/request.js';
export type { RevertResult } from '../revert/result.js';
