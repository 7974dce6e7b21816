/**
 * SurfStore as a library: clients for the file metadata and the key/value service. They find the leader of a cluster,
 * and retry without applying anything twice.
 */
export { SurfStoreClient, type NamedUpdate, type SurfStoreClientOptions } from './client.js';
export { KeyValueClient, type KeyValueClientOptions } from './client.js';
export type { OperationOptions } from './operation.js';
export { MetadataClient, type ChangeQuery, type MetadataClientOptions } from './metadataClient.js';
export type { RecordOf, WatchBatch } from './feed.js';
export type { Lock, LockOptions } from './lock.js';
export { ClientError, isCursorRefused, isUnsupported, type ClientErrorCode } from './errors.js';
export type { ServerInfo } from './leaderFinder.js';
export type {
  FileInfo,
  ForgottenNames,
  HashListInput,
  KeyPageQuery,
  PeerInfo,
  ServerStatus,
  TracedStep,
} from './values.js';
export type { HashList, JsonValue, KeyPage } from '../protocol/command.js';
export type {
  ChangePage,
  FileRecord,
  FileStep,
  KeyRecord,
  KeyStep,
  NamedRecord,
  NameSpace,
  Records,
  RemovedRecord,
  Step,
  TransactionOutcome,
} from '../protocol/records.js';
