// Runs the procedures for packaging/kubernetes in private network and mount namespaces, which have no route to the host.
import { spawnSync } from 'node:child_process';
import { readlinkSync } from 'node:fs';
import { Command } from 'commander';
import { runAndCleanUp } from '../cluster/interrupts.js';
import { install, SKIPPED } from '../etcd/installation.js';
import { runProcedures } from './procedures.js';

new Command('kubernetes').description('checks the Kubernetes manifests; needs Linux and root').parse();

const UNSHARE = ['--net', '--mount'];
const OUTER = 'SURFSTORE_OUTER_NAMESPACE';
const outer = process.env[OUTER];

if (outer !== undefined && outer !== readlinkSync('/proc/self/ns/net')) {
  await runAndCleanUp(runProcedures);
} else {
  const advice =
    spawnSync('unshare', [...UNSHARE, 'true']).status === 0
      ? install(['bubblewrap', 'curl', 'iproute2', 'kubernetes-client', 'kubernetes-server'])
      : ['run it as root on Linux'];
  if (advice.length > 0) {
    console.log(`skipped: ${advice.join('; ')}`);
    process.exit(SKIPPED);
  }
  const command = [...UNSHARE, process.execPath, ...process.execArgv, import.meta.filename];
  const env = { ...process.env, [OUTER]: readlinkSync('/proc/self/ns/net') };
  process.exitCode = spawnSync('unshare', command, { env, stdio: 'inherit' }).status ?? 1;
}
