// Installs the programs that a check lacks. A program that is on PATH is used as it is.
import { spawnSync } from 'node:child_process';
import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { delimiter, join } from 'node:path';

/** For each package, a shell command that succeeds if the package is not needed. */
const DEBIAN = {
  bubblewrap: 'command -v bwrap',
  curl: 'command -v curl',
  'etcd-client': 'command -v etcdctl',
  'etcd-server': 'command -v etcd',
  'golang-etcd-server-dev': 'test -d /usr/share/gocode/src/go.etcd.io/etcd',
  'golang-go': 'command -v go',
  iproute2: 'command -v ip',
  'nghttp2-client': 'command -v h2load',
  nginx: 'test -x /usr/sbin/nginx',
  patroni: 'command -v patroni',
  postgresql: 'ls /usr/lib/postgresql/*/bin/postgres',
  'python3-etcd': '/usr/bin/python3 -c "import etcd"',
  'python3-etcd3': '/usr/bin/python3 -c "import etcd3"',
  'python3-etcd3gw': '/usr/bin/python3 -c "import etcd3gw"',
  'python3-oslotest': '/usr/bin/python3 -c "import oslotest"',
  'python3-tooz': '/usr/bin/python3 -c "import tooz"',
};
const CONDA_FORGE = {
  'kubernetes-client': 'command -v kubectl',
  'kubernetes-server': 'command -v kube-apiserver',
  traefik: 'command -v traefik',
  vault: 'command -v vault',
};
const PROBES = { ...DEBIAN, ...CONDA_FORGE };

export type Package = keyof typeof PROBES;

/** The exit status if no check has failed, but a check cannot run on this machine. */
export const SKIPPED = 77;

const CACHE = join(process.env['XDG_CACHE_HOME'] ?? join(homedir(), '.cache'), 'surfstore-checks');
const DOWNLOAD_MS = 600_000;
/** Debian's packages start their services, unless this program exits with `FORBIDDEN`. */
const SERVICE_POLICY = '/usr/sbin/policy-rc.d';
const FORBIDDEN = 101;

/** Returns advice for each package that is still missing afterwards. Extends the PATH of this process. */
export function install(packages: readonly Package[]): string[] {
  const missing = packages.filter(isMissing);
  installFromDebian(missing.filter((name) => name in DEBIAN));
  for (const name of missing) if (name in CONDA_FORGE) installFromCondaForge(name);
  return missing
    .filter(isMissing)
    .map((name) =>
      name in DEBIAN
        ? `install the Debian package ${name}`
        : `put ${name} from conda-forge on PATH, or install micromamba`,
    );
}

/** Whether the packages are there after {@link install}. If not, prints why the check is skipped, and sets the exit code. */
export function provide(check: string, packages: readonly Package[]): boolean {
  const advice = install(packages);
  if (advice.length === 0) return true;
  console.log(`${check}: skipped, because programs are missing: ${advice.join('; ')}`);
  process.exitCode ??= SKIPPED;
  return false;
}

function isMissing(name: Package): boolean {
  return spawnSync('sh', ['-c', PROBES[name]]).status !== 0;
}

function installFromDebian(names: readonly Package[]): void {
  if (names.length === 0 || process.getuid?.() !== 0) return;
  const hasPolicy = existsSync(SERVICE_POLICY);
  // The administrator's own policy is never replaced.
  if (hasPolicy && spawnSync(SERVICE_POLICY, ['etcd', 'start']).status !== FORBIDDEN) return;
  const args = ['install', '-y', '-qq', '--no-install-recommends', ...names];
  run('apt-get', ['update', '-qq'], DOWNLOAD_MS);
  if (!run('apt-get', [...args, '--download-only'], DOWNLOAD_MS)) return;
  if (!hasPolicy) writeFileSync(SERVICE_POLICY, `#!/bin/sh\nexit ${FORBIDDEN}\n`, { mode: 0o755 });
  // No time limit: an interrupted installation leaves the packages of the machine in disorder.
  run('apt-get', [...args, '--no-download']);
  if (!hasPolicy) rmSync(SERVICE_POLICY);
}

function installFromCondaForge(name: Package): void {
  const prefix = join(CACHE, name);
  process.env['PATH'] = [process.env['PATH'], join(prefix, 'bin')].join(delimiter);
  if (isMissing(name))
    run('micromamba', ['create', '-y', '-q', '-p', prefix, '-c', 'conda-forge', name], DOWNLOAD_MS);
}

function run(program: string, args: readonly string[], timeout?: number): boolean {
  console.log(program, ...args);
  const env = { ...process.env, DEBIAN_FRONTEND: 'noninteractive' };
  return spawnSync(program, args, { env, timeout, stdio: ['ignore', 'ignore', 'inherit'] }).status === 0;
}
