import { Argument, Command } from 'commander';
import { runAndCleanUp } from '../cluster/interrupts.js';
import { runPlan } from '../robustness/run.js';
import { scenarios } from '../robustness/scenarios.js';
import { exitOnBadUsage, wholeNumber } from '../kit/flagValues.js';
import { checkClients } from './clients.js';
import { checkCompare } from './compare.js';
import { checkEtcdctl } from './etcdctl.js';
import { checkHttp2Tools } from './http2Tools.js';
import { checkInstalled } from './installed.js';
import { checkKubernetes } from './kubernetes.js';
import { checkPatroni } from './patroni.js';
import { checkPerf } from './perf.js';
import { checkSpeed, type SpeedOptions } from './speed.js';
import { checkEtcd3gw, checkTooz } from './suites.js';
import { checkTraefik } from './traefik.js';
import { checkVault } from './vault.js';
import { type Package, provide } from './installation.js';

interface Options extends SpeedOptions {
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
  cancellations: { needs: ['golang-go', 'golang-etcd-server-dev'], run: checkCancellations },
  monkey: { needs: ['golang-go', 'golang-etcd-server-dev'], run: checkMonkey },
  speed: { needs: ['etcd-client', 'etcd-server', 'golang-go', 'golang-etcd-server-dev'], run: checkSpeed },
} satisfies Record<string, { needs: readonly Package[]; run: (options: Options) => Promise<void> }>;

type Name = keyof typeof checks;

async function checkCancellations({ seed, calls = 100_000 }: Options): Promise<void> {
  console.log(await runPlan({ ...scenarios.cancellations.run, seed, transactions: calls }));
}

async function checkMonkey({ seed, seconds = 600 }: Options): Promise<void> {
  console.log(await runPlan({ ...scenarios['etcd-snapshot'].run, seed }, console.log));
  console.log(await runPlan({ ...scenarios.etcd.run, seed, seconds }, console.log));
}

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
  .option('--seconds <n>', 'duration of "monkey", and of each case of "speed"', wholeNumber)
  .option('--calls <n>', 'number of calls of "compare" and "cancellations"', wholeNumber)
  .option('--values', '"speed" with 4 KB and 100 KB, of random bytes and of JSON text')
  .option(
    '--cases <list>',
    '"speed" with only these cases, each as CALL:CLIENTS:BYTES[:cold], such as put:16:850',
  )
  .option('--cold', '"speed" with the first calls of a new cluster, for each kind of call')
  .option('--keys <n>', 'other keys in the store during "speed"', wholeNumber)
  .option('--plain', '"speed" without TLS and logins')
  .option('--leader', '"speed" with clients that know only the leader')
  .option('--round-trip-ms <ms>', '"speed" with a relay between the servers', wholeNumber)
  .option('--rounds <n>', 'rounds of "speed"', wholeNumber)
  .option('--against <main.js>', '"speed" also measures this other build')
  .option('--cpu-profile <dir>', '"speed" writes CPU profiles of our servers there')
  .exitOverride(exitOnBadUsage)
  .parse();

for (const name of command.args.length > 0 ? command.args : Object.keys(checks))
  await runAndCleanUp(() => runCheck(name as Name, command.opts<Options>()));
