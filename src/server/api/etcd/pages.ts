import { Deadline } from '../../../node/deadline.js';
import type { HttpCall } from '../../../wire/http/httpCall.js';
import type { StatusSource } from '../../replica/statusSource.js';
import { NEVER_HANGS_UP } from '../../service/context.js';
import type { ReplicatedLog } from '../../service/replicatedLog.js';
import { jsonPage, servePage, versionOf } from '../http/pages.js';
import { ETCD_VERSION } from './clusterMethods.js';

const HEALTH_TIMEOUT_MS = 1_000;

/** etcd's paths outside the gateway. They need no token. */
export class EtcdPages {
  /** Concurrent health checks share one read, so that callers without a token cannot fill the queue of waiting calls. */
  private check: Promise<boolean> | undefined;

  constructor(
    private readonly status: StatusSource,
    private readonly log: ReplicatedLog,
  ) {}

  /** False if the request is for another path. */
  answers(call: HttpCall): boolean {
    if (call.path === '/version') {
      const versions = { etcdserver: ETCD_VERSION, etcdcluster: ETCD_VERSION.replace(/\d+$/, '0') };
      servePage(call, () => jsonPage({ ...versionOf(this.status), ...versions }));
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
      await this.log.linearizableRead({ caller: NEVER_HANGS_UP, deadline: new Deadline(HEALTH_TIMEOUT_MS) });
      return true;
    } catch {
      return false;
    }
  }
}
