import type { HttpCall } from '../../../wire/http/httpCall.js';
import type { Replica } from '../../replica/replica.js';
import { jsonPage, servePage, versionOf } from '../http/pages.js';
import { ETCD_VERSION } from './clusterMethods.js';

const HEALTH_TIMEOUT_MS = 1_000;

/** etcd's paths outside the gateway. They need no token. */
export class EtcdPages {
  /** Concurrent health checks share one read, so that callers without a token cannot fill the queue of waiting calls. */
  private check: Promise<boolean> | undefined;

  constructor(private readonly replica: Pick<Replica, 'router' | 'status'>) {}

  /** False if the request is for another path. */
  answers(call: HttpCall): boolean {
    if (call.path === '/version') {
      const versions = { etcdserver: ETCD_VERSION, etcdcluster: ETCD_VERSION.replace(/\d+$/, '0') };
      servePage(call, () => jsonPage({ ...versionOf(this.replica.status), ...versions }));
    } else if (call.path === '/health') {
      this.check ??= this.canRead().finally(() => (this.check = undefined));
      void this.check.then((isHealthy) =>
        servePage(call, () => ({
          ...jsonPage({ health: String(isHealthy) }),
          status: isHealthy ? 200 : 503,
        })),
      );
    } else if (call.path.startsWith('/v2/'))
      call.text(404, "SurfStore does not implement etcd's v2 API; configure the client for v3.", {
        Connection: 'close',
      });
    else return false;
    return true;
  }

  private async canRead(): Promise<boolean> {
    try {
      await this.replica.router.read(HEALTH_TIMEOUT_MS).promise;
      return true;
    } catch {
      return false;
    }
  }
}
