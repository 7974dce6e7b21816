/**
 * SurfStore as a library: clients for the file metadata and the key/value service. They find the leader of a cluster,
 * and retry without applying anything twice.
 */
export { SurfStoreClient, type NamedUpdate, type SurfStoreClientOptions } from './client.js';
export { KeyValueClient, type KeyValueClientOptions } from './client.js';
export type { OperationOptions } from './operation.js';
export { ClientError, type ClientErrorCode } from './errors.js';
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
export type { JsonValue, KeyPage } from '../protocol/command.js';
