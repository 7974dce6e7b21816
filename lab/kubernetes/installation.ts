import assert from 'node:assert/strict';
import { cpSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { temporaryFile, temporaryFolder } from '../cluster/cluster.js';
import { Program, root, surfstoreCommand } from '../cluster/program.js';
import { outputOf, whileRunning } from '../etcd/store.js';
import type { PodNetwork } from './network.js';
import type { ApiObject, Labels, PodTemplate, Specs } from './objects.js';
import { Pod, type PodHost } from './pod.js';

const NAME = 'surfstore';
const PROBE_MS = 250;

/** A copy of the manifests on a real API server. This class does the work of the controllers and of the cluster's DNS. */
export class Installation implements PodHost {
  readonly folder = temporaryFolder();
  readonly resolverFile: string;
  private readonly pods = new Map<number, Pod>();
  private readonly claims = temporaryFolder();
  private readonly env: Labels;
  private objects: readonly ApiObject[] = [];

  constructor(
    readonly network: PodNetwork,
    kubeconfig: string,
  ) {
    cpSync(join(root, 'packaging', 'kubernetes'), this.folder, { recursive: true });
    this.env = { KUBECONFIG: temporaryFile('kubeconfig', kubeconfig), HOME: temporaryFolder() };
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

  /** Starts the pods that the StatefulSet lacks, and stops those that it no longer has. */
  async reconcile(): Promise<void> {
    const { replicas, podManagementPolicy } = this.statefulSet;
    await this.stop(...[...this.pods.keys()].filter((index) => index >= replicas));
    for (let index = 0; index < replicas; index += 1) {
      if (!this.pods.has(index)) await this.start(index);
      if (podManagementPolicy !== 'Parallel') await this.ready(index);
    }
  }

  async start(index: number, address?: string): Promise<void> {
    const { template, volumeClaimTemplates } = this.statefulSet;
    const name = `${NAME}-${index}`;
    const claims = volumeClaimTemplates.map(({ metadata }) => ({
      name: metadata.name,
      persistentVolumeClaim: { claimName: `${metadata.name}-${name}` },
    }));
    const metadata = {
      labels: { ...template.metadata.labels, 'apps.kubernetes.io/pod-index': String(index) },
    };
    const spec = { ...template.spec, volumes: [...template.spec.volumes, ...claims] };
    this.pods.set(index, await this.run(name, { metadata, spec }, address));
  }

  async run(name: string, template: PodTemplate, address = this.network.newAddress()): Promise<Pod> {
    await this.admit(name, template.spec);
    return new Pod(name, template, address, this);
  }

  async stop(...indexes: readonly number[]): Promise<void> {
    await Promise.all(indexes.map((index) => this.pod(index).terminate()));
    for (const index of indexes) this.pods.delete(index);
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

  /** kubectl validates strictly by default. Here a warning is an error too. */
  private shell(script: string): Promise<string> {
    const prelude =
      'program=("$@"); surfstore() { "${program[@]}" "$@"; }; kubectl() { command kubectl --warnings-as-errors "$@"; }';
    const command = ['bash', '-eo', 'pipefail', '-c', `${prelude}\n${script}`, 'bash', ...surfstoreCommand];
    return outputOf(new Program(command, { cwd: this.folder, env: this.env }));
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
