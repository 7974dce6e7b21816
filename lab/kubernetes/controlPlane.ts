import { temporaryFile } from '../cluster/cluster.js';
import { Program } from '../cluster/program.js';
import { startApiServer } from '../etcd/kubernetes.js';
import { outputOf } from '../etcd/store.js';
import type { PodObject } from './objects.js';

const CONTROLLERS = ['statefulset', 'job', 'serviceaccount', 'pvc-protection'];
const PODS = '/api/v1/namespaces/surfstore/pods';

/** A real API server and real controllers, with the calls that a scheduler and a kubelet make. */
export class ControlPlane {
  private constructor(
    private readonly api: { curl(path: string, ...flags: readonly string[]): Program },
    readonly kubeconfigFile: string,
    readonly controllers: Program,
  ) {}

  static async start(): Promise<ControlPlane> {
    const { api } = await startApiServer();
    const file = temporaryFile('kubeconfig', api.kubeconfig);
    const controllers = new Program([
      ...['kube-controller-manager', `--kubeconfig=${file}`, `--controllers=${CONTROLLERS.join()}`],
      ...['--leader-elect=false', '--secure-port=0'],
    ]);
    return new ControlPlane(api, file, controllers);
  }

  async pods(selector: string): Promise<readonly PodObject[]> {
    const list = await this.call('GET', `?labelSelector=${encodeURIComponent(selector)}`);
    return (JSON.parse(list) as { items: PodObject[] }).items;
  }

  /** A pod without a node would be deleted at once, without waiting for its process to end. */
  async bind({ metadata: { name } }: PodObject): Promise<void> {
    await this.call('POST', `/${name}/binding`, { metadata: { name }, target: { name: 'node' } });
  }

  async report(
    { metadata: { name, uid, labels }, spec }: PodObject,
    isReady: boolean,
    restartCount = 0,
  ): Promise<void> {
    const ready = { type: 'Ready', status: isReady ? 'True' : 'False', lastTransitionTime: new Date() };
    const status = {
      phase: 'Running',
      conditions: [ready],
      containerStatuses: [{ name: spec.containers[0].name, ready: isReady, restartCount }],
    };
    await this.call('PUT', `/${name}/status`, { metadata: { name, uid, labels }, spec, status });
  }

  /** Confirms that the process of a deleted pod has ended. */
  async remove({ metadata: { name } }: PodObject): Promise<void> {
    await this.call('DELETE', `/${name}?gracePeriodSeconds=0`);
  }

  private call(method: string, path: string, body?: object): Promise<string> {
    const data = body === undefined ? [] : ['-d', JSON.stringify(body)];
    return outputOf(this.api.curl(`${PODS}${path}`, '--fail-with-body', '-X', method, ...data));
  }
}
