import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseAllDocuments } from 'yaml';
import { root } from './program.js';

/** The flags that name the pod's own files, or that need them or `surfstore init`. */
const SITE_FLAG = /^--(?:data-dir|join|tokens|tls)/;

interface Container {
  readonly args: readonly string[];
  readonly env: readonly { readonly name: string; readonly value?: string }[];
  readonly resources: { readonly limits: { readonly memory: string } };
}

interface Manifest {
  readonly kind: string;
  readonly spec: { readonly template: { readonly spec: { readonly containers: readonly Container[] } } };
}

/** How the Kubernetes manifests run a server. */
export interface Pod {
  readonly heapMib: number;
  readonly memoryMib: number;
  /** The flags of Node.js, other than the size of the heap. */
  readonly nodeFlags: readonly string[];
  /** The flags of the server that apply anywhere. */
  readonly flags: readonly string[];
}

export function readPod(file = join(root, 'packaging', 'kubernetes', 'servers.yaml')): Pod {
  const manifests = parseAllDocuments(readFileSync(file, 'utf8')).map(
    (document) => document.toJS() as Manifest,
  );
  const container = manifests.find(({ kind }) => kind === 'StatefulSet')?.spec.template.spec.containers[0];
  assert.ok(container !== undefined, `${file} has no StatefulSet`);
  const options = container.env.find(({ name }) => name === 'NODE_OPTIONS')?.value ?? '';
  const [heapFlag, heap] = /--max-old-space-size=(\d+)/.exec(options) ?? assert.fail(`${file} sets no heap`);
  const [, amount, unit] =
    /^(\d+)([MG])i$/.exec(container.resources.limits.memory) ??
    assert.fail(`${file} has no limit in Mi or Gi`);
  return {
    heapMib: Number(heap),
    memoryMib: Number(amount) * (unit === 'G' ? 1_024 : 1),
    nodeFlags: options.split(' ').filter((flag) => flag !== heapFlag),
    flags: container.args.filter((arg) => arg.startsWith('--') && !SITE_FLAG.test(arg)),
  };
}
