/** The status codes of gRPC that are in use. */
export const GRPC = {
  ok: 0,
  canceled: 1,
  unknown: 2,
  invalidArgument: 3,
  deadlineExceeded: 4,
  notFound: 5,
  permissionDenied: 7,
  resourceExhausted: 8,
  failedPrecondition: 9,
  outOfRange: 11,
  unimplemented: 12,
  internal: 13,
  unavailable: 14,
  unauthenticated: 16,
} as const;

/** Ends a call with this status. */
export class GrpcError extends Error {
  override readonly name = 'GrpcError';

  constructor(
    readonly code: (typeof GRPC)[keyof typeof GRPC],
    message: string,
  ) {
    super(message);
  }
}
