import assert from 'node:assert/strict';
import { chmodSync, chownSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { temporaryFolder } from '../cluster/cluster.js';
import { Program, root } from '../cluster/program.js';
import { within } from '../cluster/waiting.js';
import type { Labels, PodTemplate, ProbeName, Volume } from './objects.js';

/** What a pod gets from its cluster. */
export interface PodHost {
  readonly resolverFile: string;
  dataOf(kind: 'ConfigMap' | 'Secret', name: string): Labels;
  folderOfClaim(name: string): string;
}

/** The layout of packaging/Dockerfile, on the host's system directories. */
const IMAGE = [
  ...['/usr', '/bin', '/lib', '/lib64'].flatMap((path) => ['--ro-bind-try', path, path]),
  ...['/etc', '/opt/surfstore', '/var/lib', '/var/backups'].flatMap((path) => ['--dir', path]),
  ...['dist', 'node_modules', 'package.json'].flatMap((name) => [
    '--ro-bind',
    join(root, name),
    `/opt/surfstore/${name}`,
  ]),
  ...['--tmpfs', '/usr/local/bin', '--ro-bind', process.execPath, '/usr/local/bin/node'],
  ...['--symlink', '/opt/surfstore/dist/src/cli/main.js', '/usr/local/bin/surfstore'],
  ...['--proc', '/proc', '--dev', '/dev', '--clearenv', '--setenv', 'PATH', '/usr/local/bin:/usr/bin:/bin'],
];

/** A pod's container as pid 1 of its own namespaces, without privileges, on a read-only root. */
export class Pod {
  readonly program: Program;
  /** The result of the last readiness probe. */
  isReady = false;
  private readonly env = new Map<string, string>();
  private readonly projections = temporaryFolder();

  constructor(
    readonly name: string,
    readonly template: PodTemplate,
    readonly address: string,
    private readonly host: PodHost,
  ) {
    const [{ command = ['surfstore'], args, env = [] }] = template.spec.containers;
    for (const { name: variable, value, valueFrom: { secretKeyRef: secret, fieldRef } = {} } of env) {
      const label = /^metadata\.labels\['(.+)'\]$/.exec(fieldRef?.fieldPath ?? '')?.[1] ?? '';
      const found =
        value ??
        (secret ? host.dataOf('Secret', secret.name)[secret.key] : template.metadata.labels?.[label]);
      this.env.set(variable, found ?? assert.fail(`${variable} has no value`));
    }
    const expanded = (word: string): string =>
      word.replaceAll(/\$\((\w+)\)/g, (all, key: string) => this.env.get(key) ?? all);
    this.program = this.exec(...[...command, ...args].map(expanded));
  }

  exec(...command: readonly string[]): Program {
    return new Program([...this.entrance(), ...command]);
  }

  /** The words that make the command after them run in the container. */
  entrance(): string[] {
    const { containers, volumes, securityContext: ids } = this.template.spec;
    const mounts = containers[0].volumeMounts.flatMap(({ name, mountPath, readOnly }) => [
      readOnly === true ? '--ro-bind' : '--bind',
      this.prepare(volumes.find((volume) => volume.name === name) ?? assert.fail(`no volume ${name}`)),
      mountPath,
    ]);
    return [
      ...['ip', 'netns', 'exec', this.address, 'bwrap', ...IMAGE, ...mounts],
      ...['--ro-bind', this.host.resolverFile, '/etc/resolv.conf', '--remount-ro', '/', '--chdir', '/'],
      ...['--unshare-pid', '--as-pid-1', '--unshare-uts', '--hostname', this.name],
      ...[...this.env].flatMap((variable) => ['--setenv', ...variable]),
      ...['setpriv', `--reuid=${ids.runAsUser}`, `--regid=${ids.runAsGroup}`, `--groups=${ids.fsGroup}`],
      ...['--inh-caps=-all', '--bounding-set=-all'],
    ];
  }

  /** Updates the files of ConfigMaps and Secrets. */
  refresh(): void {
    for (const volume of this.template.spec.volumes) this.prepare(volume);
  }

  /** Like the kubelet, it calls the pod's IP address, and does not verify the certificate. */
  async probe(name: ProbeName): Promise<{ readonly isPassed: boolean; readonly text: string }> {
    const [container] = this.template.spec.containers;
    assert.ok(this.program.isRunning, `${this.name} has ended: ${this.program.stderr}`);
    const { httpGet, timeoutSeconds } = container[name] ?? assert.fail(`no ${name}`);
    const port = container.ports?.find((each) => each.name === httpGet.port)?.containerPort ?? 0;
    const url = `${httpGet.scheme}://${this.address}:${port}${httpGet.path}`;
    const curl = new Program([
      'curl',
      '-sk',
      '--noproxy',
      '*',
      '--fail-with-body',
      '--max-time',
      String(timeoutSeconds),
      url,
    ]);
    const isPassed = (await curl.closed) === 0;
    if (name === 'readinessProbe') this.isReady = isPassed;
    return { isPassed, text: curl.stdout.trim() };
  }

  async terminate(): Promise<void> {
    const { pid, closed } = this.program;
    this.isReady = false;
    process.kill(Number.parseInt(readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8'), 10), 'SIGTERM');
    assert.equal(
      await within(
        closed,
        1_000 * this.template.spec.terminationGracePeriodSeconds,
        `the end of ${this.name}`,
      ),
      0,
    );
  }

  /** Returns the volume's folder, which belongs to root and to the pod's `fsGroup`. */
  private prepare({ name, projected, persistentVolumeClaim: claim }: Volume): string {
    const folder = claim ? this.host.folderOfClaim(claim.claimName) : join(this.projections, name);
    mkdirSync(claim ? join(folder, 'lost+found') : folder, { recursive: true });
    chownSync(folder, 0, this.template.spec.securityContext.fsGroup);
    chmodSync(folder, 0o2775);
    for (const { configMap, secret } of projected?.sources ?? []) {
      const source = configMap ?? secret ?? assert.fail(`${name} has an unknown source`);
      const data = this.host.dataOf(configMap ? 'ConfigMap' : 'Secret', source.name);
      for (const { key, path } of source.items ??
        Object.keys(data).map((each) => ({ key: each, path: each }))) {
        const file = join(folder, path);
        mkdirSync(dirname(file), { recursive: true });
        writeFileSync(`${file}.new`, data[key] ?? assert.fail(`no key ${key}`), {
          mode: projected?.defaultMode,
        });
        renameSync(`${file}.new`, file);
      }
    }
    return folder;
  }
}
