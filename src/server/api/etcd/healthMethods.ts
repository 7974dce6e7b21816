// The standard health service of gRPC (https://github.com/grpc/grpc/blob/master/doc/health-checking.md). As in etcd, it
// reports whether this server is running, and does not ask for a majority.
import { GRPC, GrpcError } from '../../../wire/grpc/status.js';
import type { EtcdContext, EtcdMethod, EtcdParts, Inlet, Outlet } from './method.js';

interface HealthRequest {
  /** Only the empty name, which stands for the whole server, is known. */
  readonly service: string;
}

const SERVING = 1;
const NOT_SERVING = 2;
const SERVICE_UNKNOWN = 3;

export function healthMethods(parts: EtcdParts): EtcdMethod[] {
  return [
    {
      name: 'Health/Check',
      paths: [],
      needs: 'open',
      run: (request: HealthRequest) => {
        const status = statusOf(parts, request);
        if (status === SERVICE_UNKNOWN) throw new GrpcError(GRPC.notFound, 'unknown service');
        return { status };
      },
    },
    {
      name: 'Health/Watch',
      paths: [],
      needs: 'open',
      open: (outlet, context) => watch(parts, outlet, context),
    },
  ];
}

function statusOf({ cluster }: EtcdParts, { service }: HealthRequest): number {
  if (service !== '') return SERVICE_UNKNOWN;
  return cluster.isRunning ? SERVING : NOT_SERVING;
}

/** Sends the status at once, and again whenever it has changed. */
function watch(parts: EtcdParts, outlet: Outlet, { caller }: EtcdContext): Inlet<HealthRequest> {
  let request: HealthRequest | undefined;
  let sent: number | undefined;
  const update = (): void => {
    const status = request && statusOf(parts, request);
    if (status === sent || outlet.isFull) return;
    sent = status;
    outlet.send({ status });
  };
  caller.onHangUp(parts.cluster.follow(update));
  return {
    receive: ({ service }) => {
      request ??= { service };
      update();
    },
    drained: update,
  };
}
