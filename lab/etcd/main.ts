import { Argument, Command } from 'commander';
import { runAndCleanUp } from '../cluster/interrupts.js';
import { exitOnBadUsage, wholeNumber } from '../kit/flagValues.js';
import { checkClients } from './clients.js';
import { checkCompare } from './compare.js';
import { checkEtcdctl } from './etcdctl.js';
import { checkHttp2Tools } from './http2Tools.js';
import { checkInstalled } from './installed.js';
import { checkKubernetes } from './kubernetes.js';
import { checkPatroni } from './patroni.js';
import { checkPerf } from './perf.js';
import { checkEtcd3gw, checkTooz } from './suites.js';
import { checkTraefik } from './traefik.js';
import { checkVault } from './vault.js';
import { type Package, provide } from './installation.js';

interface Options {
  readonly seed: number;
  readonly calls?: number;
}

/** Each check prints what it saw, and throws if it fails. */
const checks = {
  compare: { needs: ['etcd-server'], run: checkCompare },
  etcdctl: { needs: ['etcd-client', 'etcd-server'], run: checkEtcdctl },
  perf: { needs: ['etcd-client'], run: checkPerf },
  clients: { needs: ['python3-etcd3'], run: checkClients },
  http2: { needs: ['etcd-client', 'nghttp2-client', 'nginx'], run: checkHttp2Tools },
  etcd3gw: { needs: ['python3-etcd3gw', 'python3-oslotest'], run: checkEtcd3gw },
  tooz: { needs: ['python3-tooz', 'python3-etcd3', 'python3-etcd3gw', 'python3-oslotest'], run: checkTooz },
  vault: { needs: ['vault', 'etcd-client'], run: checkVault },
  kubernetes: { needs: ['kubernetes-server', 'etcd-client', 'curl'], run: checkKubernetes },
  patroni: { needs: ['patroni', 'postgresql', 'python3-etcd', 'etcd-client'], run: checkPatroni },
  traefik: { needs: ['traefik', 'etcd-client'], run: checkTraefik },
  installed: { needs: ['etcd-client'], run: checkInstalled },
} satisfies Record<string, { needs: readonly Package[]; run: (options: Options) => Promise<void> }>;

type Name = keyof typeof checks;

async function runCheck(name: Name, options: Options): Promise<void> {
  if (!provide(name, checks[name].needs)) return;
  const startedAt = performance.now();
  try {
    await checks[name].run(options);
    console.log(`${name}: passed in ${Math.round((performance.now() - startedAt) / 1000)} s`);
  } catch (error) {
    console.log(`${name}: FAILED with seed ${options.seed}:`, error);
    process.exitCode = 1;
  }
}

const command = new Command('etcd')
  .description(
    'checks the etcd API on loopback; installs missing programs from Debian (as root) and conda-forge (with micromamba)',
  )
  .addArgument(new Argument('[name...]', 'the checks to run; all by default').choices(Object.keys(checks)))
  .option('--seed <n>', 'fixes the random choices, but not the timing', wholeNumber, Date.now() % 2 ** 31)
  .option('--calls <n>', 'number of calls of "compare"', wholeNumber)
  .exitOverride(exitOnBadUsage)
  .parse();

for (const name of command.args.length > 0 ? command.args : Object.keys(checks))
  await runAndCleanUp(() => runCheck(name as Name, command.opts<Options>()));
