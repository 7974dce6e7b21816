import { GRPC, GrpcError } from '../../../wire/grpc/status.js';

/** Each pattern matches the paths of both gRPC and the gateway. */
const ADVICE: readonly (readonly [RegExp, string])[] = [
  [/\bcluster\/member\/?(?:add|remove|update|promote)$/i, 'change the members with: surfstore member'],
  [
    /\bauth\/(?:auth|user|role|enable|disable|status)/i,
    'users and permissions are lines in the file of: surfstore server --tokens',
  ],
  [/\bmaintenance\/snapshot$/i, 'take a backup with: surfstore backup'],
  [/\bmaintenance\/hash(?:kv)?$/i, 'the servers compare their checksums themselves; see: surfstore health'],
  [/\bmaintenance\/downgrade$/i, 'a downgrade is possible for the time of: surfstore server --level-after'],
  [/\bkv\/rangestream$/i, 'use Range with a limit, or: surfstore kv list'],
];

/** The error for a method that etcd has and SurfStore lacks; undefined for any other path. */
export function unimplemented(path: string): GrpcError | undefined {
  const found = ADVICE.find(([pattern]) => pattern.test(path));
  return (
    found &&
    new GrpcError(GRPC.unimplemented, `SurfStore does not implement this method of etcd; ${found[1]}`)
  );
}
