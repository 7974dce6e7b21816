// Installs the programs that a check lacks. A program that is on PATH is used as it is.
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { homedir } from 'node:os';
import { delimiter, join } from 'node:path';
import { root } from '../cluster/program.js';

/** For each package, a shell command that succeeds if the package is not needed. */
const DEBIAN = {
  bubblewrap: 'command -v bwrap',
  'ceph-common': 'command -v ceph',
  'ceph-mon': 'command -v ceph-mon',
  'ceph-osd': 'command -v ceph-osd',
  curl: 'command -v curl',
  'etcd-client': 'command -v etcdctl',
  'etcd-server': 'command -v etcd',
  'golang-etcd-server-dev': 'test -d /usr/share/gocode/src/go.etcd.io/etcd',
  'golang-go': 'command -v go',
  iproute2: 'command -v ip',
  jq: 'command -v jq',
  'nghttp2-client': 'command -v h2load',
  nginx: 'test -x /usr/sbin/nginx',
  patroni: 'command -v patroni',
  postgresql: 'ls /usr/lib/postgresql/*/bin/postgres',
  'python3-aiohttp': '/usr/bin/python3 -c "import aiohttp"',
  'python3-etcd': '/usr/bin/python3 -c "import etcd"',
  'python3-etcd3': '/usr/bin/python3 -c "import etcd3"',
  'python3-etcd3gw': '/usr/bin/python3 -c "import etcd3gw"',
  'python3-oslotest': '/usr/bin/python3 -c "import oslotest"',
  'python3-tooz': '/usr/bin/python3 -c "import tooz"',
  ruby: 'command -v ruby',
  'ruby-xmlrpc': 'ruby -rxmlrpc/client -e1',
  'librpc-xml-perl': 'perl -MRPC::XML::Client -e1',
  'liblwp-protocol-https-perl': 'perl -MLWP::Protocol::https -e1',
  'php-cli': 'command -v php',
  'php-curl': 'php -r "curl_init();"',
  'php-xmlrpc': 'php -r "xmlrpc_encode(1);"',
  'default-jdk-headless': 'command -v javac',
  'libaxmlrpc-java': 'test -f /usr/share/java/axmlrpc.jar',
  'libxmlrpc-core-c3-dev': 'command -v xmlrpc-c-config',
  'libcurl4-openssl-dev': 'command -v curl-config',
  radosgw: 'command -v radosgw',
  rclone: 'command -v rclone',
  rsync: 'command -v rsync',
  syncthing: 'command -v syncthing',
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
const APT_INSTALL = join(root, 'scripts', 'aptInstall.sh');
const DOWNLOAD_MS = 600_000;
/** Debian's packages start their services, unless this program exits with `FORBIDDEN`. */
const SERVICE_POLICY = '/usr/sbin/policy-rc.d';
const FORBIDDEN = 101;

/** Returns advice for each package that is still missing afterwards. Extends the PATH of this process. */
export function install(packages: readonly Package[]): string[] {
  // Another check may be unpacking a package, and holds this lock meanwhile.
  spawnSync('flock', [APT_INSTALL, 'true']);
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
  const startsServices =
    existsSync(SERVICE_POLICY) && spawnSync(SERVICE_POLICY, ['etcd', 'start']).status !== FORBIDDEN;
  if (names.length > 0 && !startsServices) run('bash', [APT_INSTALL, ...names]);
}

function installFromCondaForge(name: Package): void {
  const prefix = join(CACHE, name);
  process.env['PATH'] = [process.env['PATH'], join(prefix, 'bin')].join(delimiter);
  if (isMissing(name))
    run('micromamba', ['create', '-y', '-q', '-p', prefix, '-c', 'conda-forge', name], DOWNLOAD_MS);
}

function run(program: string, args: readonly string[], timeout?: number): void {
  console.log(program, ...args);
  spawnSync(program, args, { timeout, stdio: ['ignore', 'ignore', 'inherit'] });
}
