import { equal } from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { Cluster, LONG_TIMEOUT_MS, temporaryFolder } from '../cluster/cluster.js';
import { root } from '../cluster/program.js';

/** Installs the package outside the checkout, from `npm pack` and from the last commit, and calls it with etcdctl. */
export async function checkInstalled(): Promise<void> {
  const packed = temporaryFolder();
  const archive = run(root, 'npm', 'pack', '--silent', '--ignore-scripts', '--pack-destination', packed);
  const gitUrl = `git+${pathToFileURL(root).href}#${run(root, 'git', 'rev-parse', 'HEAD')}`;
  for (const source of [join(packed, archive), gitUrl]) {
    const project = temporaryFolder();
    writeFileSync(join(project, 'package.json'), '{}');
    run(project, 'npm', 'install', '--prefer-offline', '--no-audit', '--no-update-notifier', source);
    const main = join(project, 'node_modules', '.bin', 'surfstore');
    const cluster = await Cluster.start(1, {
      main,
      flags: ['--etcd', '--in-memory'],
    });
    await cluster.leader(LONG_TIMEOUT_MS);
    const etcdctl = (...args: string[]): string =>
      run(project, 'etcdctl', `--endpoints=127.0.0.1:${cluster.port(0)}`, ...args);
    // The id of a lease needs all 64 bits.
    const [, lease = ''] = etcdctl('lease', 'grant', '60').split(' ');
    equal(etcdctl('put', 'key', 'value', '--lease', lease), 'OK');
    equal(etcdctl('get', 'key'), 'key\nvalue');
    await cluster.stop(0);
    console.log(`installed from ${source}: serves etcdctl on Node.js ${process.version}`);
  }
}

function run(cwd: string, program: string, ...args: string[]): string {
  return execFileSync(program, args, { cwd, encoding: 'utf8' }).trim();
}
