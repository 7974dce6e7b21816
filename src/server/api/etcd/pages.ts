import { Deadline } from '../../../driver/deadline.js';
import type { HttpCall } from '../../../wire/http/httpCall.js';
import type { StatusSource } from '../../replica/statusSource.js';
import type { ClusterService } from '../../service/clusterService.js';
import { queryOf } from '../http/jsonCall.js';
import { jsonPage, servePage, versionOf } from '../http/pages.js';
import { ETCD_VERSION, MINOR_VERSION, hasNoSpaceAlarm } from './clusterMethods.js';

const HEALTH_TIMEOUT_MS = 1_000;

/** etcd's paths outside the gateway. They need no token. */
export class EtcdPages {
  constructor(
    private readonly status: StatusSource,
    private readonly cluster: ClusterService,
  ) {}

  /** False if the request is for another path. */
  answers(call: HttpCall): boolean {
    if (call.path === '/version') {
      const versions = { etcdserver: ETCD_VERSION, etcdcluster: MINOR_VERSION };
      servePage(call, () => jsonPage({ ...versionOf(this.status), ...versions }));
    } else if (call.path === '/health')
      void this.whyUnhealthy(call).then((reason) =>
        servePage(call, () => ({
          ...jsonPage({ health: String(reason === undefined), reason }),
          status: reason === undefined ? 200 : 503,
        })),
      );
    else if (call.path.startsWith('/v2/'))
      call.text(404, "SurfStore does not implement etcd's v2 API; configure the client for v3.", {
        Connection: 'close',
      });
    else return false;
    return true;
  }

  /** The parameters and the reasons are etcd's. */
  private async whyUnhealthy(call: HttpCall): Promise<string | undefined> {
    const { status, cluster } = this;
    const query = queryOf(call);
    if (!cluster.isRunning) return 'RANGE ERROR:etcdserver: server stopped';
    if (hasNoSpaceAlarm(status) && !query.getAll('exclude').includes('NOSPACE')) return 'ALARM NOSPACE';
    if (query.get('serializable') === 'true') return undefined;
    return cluster.linearizableRead({ caller: call, deadline: new Deadline(HEALTH_TIMEOUT_MS) }).then(
      () => undefined,
      () => 'RAFT NO LEADER',
    );
  }
}
