import { type ErrorKind, RevokedTokenError, ServiceError } from '../../../protocol/errors.js';
import { REMOVED_KEYS_MAX } from '../../../protocol/history.js';
import { InputError } from '../../../protocol/inputError.js';
import { GRPC, GrpcError } from '../../../wire/grpc/status.js';
import { ObstacleError } from '../../service/keyRangeService.js';

/** Clients recognize etcd's errors by their exact text. */
const ERRORS = {
  emptyKey: [GRPC.invalidArgument, 'key is not provided'],
  noKey: [GRPC.invalidArgument, 'key not found'],
  valueProvided: [GRPC.invalidArgument, 'value is provided'],
  leaseProvided: [GRPC.invalidArgument, 'lease is provided'],
  tooManyOperations: [GRPC.invalidArgument, 'too many operations in txn request'],
  duplicateKey: [GRPC.invalidArgument, 'duplicate key given in txn request'],
  invalidSort: [GRPC.invalidArgument, 'invalid sort option'],
  requestTooLarge: [GRPC.invalidArgument, 'request is too large'],
  compacted: [GRPC.outOfRange, 'mvcc: required revision has been compacted'],
  future: [GRPC.outOfRange, 'mvcc: required revision is a future revision'],
  noSpace: [GRPC.resourceExhausted, 'mvcc: database space exceeded'],
  tooManyRequests: [GRPC.resourceExhausted, 'too many requests'],
  noLease: [GRPC.notFound, 'requested lease not found'],
  leaseExists: [GRPC.failedPrecondition, 'lease already exists'],
  ttlTooLarge: [GRPC.outOfRange, 'too large lease TTL'],
  noUser: [GRPC.invalidArgument, 'user name is empty'],
  wrongPassword: [GRPC.invalidArgument, 'authentication failed, invalid user ID or password'],
  noAuthentication: [GRPC.failedPrecondition, 'authentication is not enabled'],
  invalidToken: [GRPC.unauthenticated, 'invalid auth token'],
  permissionDenied: [GRPC.permissionDenied, 'permission denied'],
  noLeader: [GRPC.unavailable, 'no leader'],
  notLeader: [GRPC.failedPrecondition, 'not leader'],
  badTransferee: [GRPC.failedPrecondition, 'bad leader transferee'],
  stopped: [GRPC.unavailable, 'server stopped'],
  timedOut: [GRPC.unavailable, 'request timed out'],
  // etcd has no errors like these.
  noHistory: [
    GRPC.failedPrecondition,
    'the etcd API needs the history of keys; run: surfstore history keep --keys 64MiB',
  ],
  tooManyKeys: [
    GRPC.invalidArgument,
    `a request can compare or delete at most ${REMOVED_KEYS_MAX} keys, and a lease can have as many; use smaller ranges, or another lease`,
  ],
} as const;

const BY_KIND: Partial<Record<ErrorKind, keyof typeof ERRORS>> = {
  notAllowed: 'permissionDenied',
  leaseNotFound: 'noLease',
  noLeader: 'noLeader',
  notLeader: 'notLeader',
  overloaded: 'tooManyRequests',
  crashed: 'stopped',
  failed: 'stopped',
  stopped: 'stopped',
};

export function etcdError(name: keyof typeof ERRORS): GrpcError {
  const [code, text] = ERRORS[name];
  return new GrpcError(code, `etcdserver: ${text}`);
}

/** The status for whatever a method has thrown; undefined for an internal error. */
export function etcdErrorOf(error: unknown): GrpcError | undefined {
  if (error instanceof GrpcError) return error;
  if (error instanceof RevokedTokenError) return etcdError('invalidToken');
  if (error instanceof ObstacleError) return etcdError(error.obstacle);
  if (error instanceof InputError) return new GrpcError(GRPC.invalidArgument, error.message);
  if (!(error instanceof ServiceError)) return undefined;
  if (error.outcome === 'unknown') return etcdError('timedOut');
  const name = error.storeLimit === undefined ? BY_KIND[error.kind] : 'noSpace';
  return name === undefined ? new GrpcError(GRPC.unavailable, error.message) : etcdError(name);
}
