import assert from 'node:assert/strict';
import { cpSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { temporaryFile, temporaryFolder } from '../cluster/cluster.js';
import { Program, root, surfstoreCommand } from '../cluster/program.js';
import { OpenCall } from '../cluster/waiting.js';
import { outputOf, whileRunning } from '../etcd/store.js';
import type { ControlPlane } from './controlPlane.js';
import type { PodNetwork } from './network.js';
import type { ApiObject, Labels, PodObject, PodTemplate, Specs } from './objects.js';
import { Pod, type PodHost } from './pod.js';

const NAME = 'surfstore';
const SERVERS = `app.kubernetes.io/name=${NAME}`;
const PROBE_MS = 250;
const SCRIPT_MS = 600_000;

/** kubectl validates strictly by default. Here a warning is an error too. Without a kubelet, `exec` needs a substitute. */
const PRELUDE = `program=("$@")
surfstore() { "\${program[@]}" "$@"; }
kubectl() {
  if [ "\${3-}" != exec ]; then command kubectl --warnings-as-errors "$@"; return; fi
  mapfile -t entrance <"$ENTRANCES/\${4#pod/}" && "\${entrance[@]}" "\${@:6}"
}`;

/** A copy of the manifests on a real control plane. This class does the work of the kubelet and of the cluster's DNS. */
export class Installation implements PodHost {
  readonly folder = temporaryFolder();
  readonly resolverFile: string;
  private readonly pods = new Map<number, Pod>();
  private readonly claims = temporaryFolder();
  /** A file for each running pod, with the words that run a command in it. */
  private readonly entrances = temporaryFolder();
  private readonly env: Labels;
  private objects: readonly ApiObject[] = [];

  constructor(
    readonly network: PodNetwork,
    readonly plane: ControlPlane,
  ) {
    cpSync(join(root, 'packaging', 'kubernetes'), this.folder, { recursive: true });
    this.env = { KUBECONFIG: plane.kubeconfigFile, HOME: temporaryFolder(), ENTRANCES: this.entrances };
    this.resolverFile = network.resolverFile;
    network.resolve = (name) => this.resolve(name);
  }

  get statefulSet(): Specs['StatefulSet'] {
    return this.get('StatefulSet', NAME).spec;
  }

  get<Kind extends keyof Specs>(kind: Kind, name: string): ApiObject<Specs[Kind]> {
    const found = this.objects.find((object) => object.kind === kind && object.metadata.name === name);
    return (found ?? assert.fail(`there is no ${kind} ${name}`)) as ApiObject<Specs[Kind]>;
  }

  dataOf(kind: 'ConfigMap' | 'Secret', name: string): Labels {
    const { data = {} } = this.get(kind, name);
    return kind === 'ConfigMap'
      ? data
      : Object.fromEntries(Object.entries(data).map(([key, value]) => [key, atob(value)]));
  }

  folderOfClaim(name: string): string {
    return join(this.claims, name);
  }

  pod(index: number): Pod {
    return this.pods.get(index) ?? assert.fail(`pod ${index} is not running`);
  }

  /** Runs the operator's commands, and reads the resulting objects. */
  async change(script: string): Promise<void> {
    await this.shell(script);
    const list = await this.shell(`kubectl -n ${NAME} get statefulset,service,job,configmap,secret -o json`);
    this.objects = (JSON.parse(list) as { items: ApiObject[] }).items;
    for (const pod of this.pods.values()) pod.refresh();
  }

  /** @throws unless the namespace admits such a pod */
  async admit(name: string, spec: object): Promise<void> {
    const file = temporaryFile(
      'pod.json',
      JSON.stringify({ apiVersion: 'v1', kind: 'Pod', metadata: { name }, spec }),
    );
    await this.shell(`kubectl -n ${NAME} create --dry-run=server --validate=strict -f '${file}'`);
  }

  /** Runs all pods of the StatefulSet, once the controller has created and deleted as many as it needs to. */
  async reconcile(): Promise<void> {
    const { replicas } = this.statefulSet;
    await whileRunning(this.plane.controllers, `${replicas} pods`, async () => {
      await this.tendPods();
      return (await this.plane.pods(SERVERS)).filter(({ spec }) => spec.nodeName).length === replicas;
    });
    await this.tendPods();
    for (let index = 0; index < replicas; index += 1) if (!this.pods.has(index)) await this.start(index);
  }

  /**
   * Like {@link change}, while the pods follow the controller. A pod that was stopped stays down until it is replaced.
   *
   * @throws if a pod is deleted while another one is not ready
   */
  async rollOut(script: string): Promise<void> {
    const call = new OpenCall(this.change(script));
    const requireOthers = async (index: number): Promise<void> => {
      for (let other = 0; other < this.statefulSet.replicas; other += 1) {
        const isReady = (await this.pods.get(other)?.probe('readinessProbe'))?.isPassed;
        assert.ok(other === index || isReady, `pod ${index} is deleted while pod ${other} is not ready`);
      }
    };
    do await this.tendPods(requireOthers);
    while (call.isWaiting);
    await this.tendPods(requireOthers);
    await call.value(SCRIPT_MS);
  }

  async start(index: number, address = this.network.newAddress()): Promise<void> {
    const object = (await this.plane.pods(SERVERS)).find((each) => indexOf(each) === index);
    const pod = new Pod(`${NAME}-${index}`, object ?? assert.fail(`no pod ${index}`), address, this);
    writeFileSync(join(this.entrances, pod.name), pod.entrance().join('\n'));
    this.pods.set(index, pod);
  }

  async run(name: string, template: PodTemplate): Promise<Pod> {
    await this.admit(name, template.spec);
    return new Pod(name, template, this.network.newAddress(), this);
  }

  async stop(...indexes: readonly number[]): Promise<void> {
    await Promise.all(indexes.map((index) => this.pod(index).terminate()));
    for (const index of indexes) {
      rmSync(join(this.entrances, this.pod(index).name));
      this.pods.delete(index);
    }
  }

  loseVolumes(...indexes: readonly number[]): void {
    for (const index of indexes) rmSync(this.folderOfClaim(`data-${NAME}-${index}`), { recursive: true });
  }

  async ready(...indexes: readonly number[]): Promise<void> {
    for (const pod of indexes.map((index) => this.pod(index)))
      for (const probe of ['startupProbe', 'livenessProbe', 'readinessProbe'] as const)
        await whileRunning(
          pod.program,
          `the ${probe} of ${pod.name}`,
          async () => (await pod.probe(probe)).isPassed || sleep(PROBE_MS, false),
        );
  }

  /** One pass of a kubelet: it starts new pods, ends deleted ones, and reports which are ready. */
  private async tendPods(onDeleted?: (index: number) => Promise<void>): Promise<void> {
    const { plane, pods } = this;
    for (const object of await plane.pods(SERVERS)) {
      const index = indexOf(object);
      if (object.metadata.deletionTimestamp !== undefined) {
        await onDeleted?.(index);
        if (pods.has(index)) await this.stop(index);
        await plane.remove(object);
      } else if (object.spec.nodeName === undefined) {
        await plane.bind(object);
        await this.start(index);
      } else {
        const isReady = (await pods.get(index)?.probe('readinessProbe'))?.isPassed === true;
        const wasReady = object.status.conditions?.find(({ type }) => type === 'Ready')?.status === 'True';
        if (isReady !== wasReady) await plane.report(object, isReady);
      }
    }
    await sleep(PROBE_MS);
  }

  private shell(script: string): Promise<string> {
    const command = ['bash', '-eo', 'pipefail', '-c', `${PRELUDE}\n${script}`, 'bash', ...surfstoreCommand];
    return outputOf(new Program(command, { cwd: this.folder, env: this.env }), SCRIPT_MS);
  }

  /** There is no proxy, so the name of any Service resolves to its pods. */
  private resolve(name: string): string[] {
    const [, host, service = ''] = /^(?:([^.]+)\.)?([^.]+)\.surfstore\.svc$/.exec(name) ?? [];
    if (service === '' || (host !== undefined && service !== this.statefulSet.serviceName)) return [];
    const { selector, publishNotReadyAddresses = false } = this.get('Service', service).spec;
    return [...this.pods.values()]
      .filter(({ template }) =>
        Object.entries(selector).every(([key, value]) => template.metadata.labels?.[key] === value),
      )
      .filter((pod) => (host ?? pod.name) === pod.name && (pod.isReady || publishNotReadyAddresses))
      .map(({ address }) => address);
  }
}

function indexOf({ metadata }: PodObject): number {
  return Number(metadata.labels['apps.kubernetes.io/pod-index']);
}
