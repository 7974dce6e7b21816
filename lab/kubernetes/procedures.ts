// The procedures of docs/teams/kubernetes.md, while a client writes.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { KeyValueClient } from '../../src/client/index.js';
import type { HealthStatus } from '../../src/protocol/sample.js';
import { atEnd } from '../cluster/cluster.js';
import { root } from '../cluster/program.js';
import { OpenCall, timed, until, within } from '../cluster/waiting.js';
import { outputOf } from '../etcd/store.js';
import { ControlPlane } from './controlPlane.js';
import { Installation } from './installation.js';
import { PodNetwork } from './network.js';
import type { Pod } from './pod.js';

const ALL = [0, 1, 2];
const STEP_MS = 180_000;
const FILE = '/usr/bin/setpriv';

/** Appends rising numbers to a list, through the Service for clients. */
class Load {
  acknowledged = 0;
  isRunning = true;
  readonly call: OpenCall;

  constructor(private readonly site: Installation) {
    this.call = new OpenCall(this.run(this.newClient()));
  }

  async verify(): Promise<void> {
    if (!this.call.isWaiting) await this.call.value(STEP_MS);
    const { acknowledged, site } = this;
    const list = await this.newClient().get<readonly number[]>('load');
    assert.deepEqual(
      list?.slice(0, acknowledged),
      Array.from({ length: acknowledged }, (_none, at) => at),
    );
    await outputOf(site.pod(0).exec('sh', '-c', `surfstore cat file | cmp - ${FILE}`));
  }

  private newClient(): KeyValueClient {
    const { operate: token = '' } = this.site.dataOf('Secret', 'surfstore-tokens');
    const { 'ca.crt': ca = '' } = this.site.dataOf('Secret', 'surfstore-tls');
    const client = new KeyValueClient('surfstore.surfstore.svc:9001', { token, ca, deadlineMs: STEP_MS });
    atEnd(() => client.close());
    return client;
  }

  private async run(client: KeyValueClient): Promise<void> {
    while (this.isRunning) {
      await client.append('load', this.acknowledged);
      this.acknowledged += 1;
      await sleep(10);
    }
  }
}

export async function runProcedures(): Promise<void> {
  const network = new PodNetwork();
  const site = new Installation(network, await ControlPlane.start());
  await install(site);
  const load = new Load(site);
  for (const procedure of [
    upgradeWithServerDown,
    upgrade,
    swappedAddresses,
    scaleUp,
    scaleDown,
    lostVolume,
    slowResolver,
    silentResolver,
    lostMajorityAndRestore,
  ]) {
    const { tookMs } = await timed(() => procedure(site, load));
    await site.ready(...ALL);
    await surfstore(site.pod(0), 'health', '--wait', '2m');
    const { acknowledged } = load;
    await until('the client writes', () => load.acknowledged > acknowledged || !load.call.isWaiting, STEP_MS);
    await load.verify();
    console.log(
      `${procedure.name}: ${Math.round(tookMs / 1_000)} s; healthy, with all ${acknowledged} acknowledged writes`,
    );
  }
}

function surfstore(pod: Pod, ...args: readonly string[]): Promise<string> {
  return outputOf(pod.exec('surfstore', ...args), STEP_MS);
}

async function runJob(site: Installation, name: string): Promise<string> {
  return outputOf((await site.run(name, site.get('Job', name).spec.template)).program, STEP_MS);
}

/** The first block of commands under a heading of the manual. A script of the manifests runs with our `kubectl`. */
function commandsUnder(heading: string, ...scriptArguments: readonly string[]): string {
  const [, section = ''] = readFileSync(join(root, 'docs/teams/kubernetes.md'), 'utf8').split(`${heading}\n`);
  const commands = /```sh\n(.*?)```/s.exec(section)?.[1] ?? assert.fail(`no commands under ${heading}`);
  return commands.replace('sh roll.sh', `(set -- ${scriptArguments.join(' ')}; . ./roll.sh)`);
}

/** The controller counts the Job's pod as ready only if it has not given up on the Job. */
async function outlastsFailures(site: Installation, job: string): Promise<void> {
  const pod = await until(
    'the pod of the Job',
    async () => (await site.plane.pods(`job-name=${job}`))[0],
    STEP_MS,
  );
  await site.plane.report(pod, true, 1_000);
  await site.change(`kubectl -n surfstore wait job/${job} --for 'jsonpath={.status.ready}=1'
    test -z "$(kubectl -n surfstore get job/${job} -o 'jsonpath={.status.conditions}')"`);
}

async function install(site: Installation): Promise<void> {
  await site.change(commandsUnder('# On Kubernetes'));
  await site.reconcile();
  await assert.rejects(
    site.admit('plain', { containers: [{ name: 'plain', image: 'plain' }] }),
    /violates PodSecurity "restricted/,
  );
  await outlastsFailures(site, 'surfstore-init');
  const [first, second] = await Promise.all([runJob(site, 'surfstore-init'), runJob(site, 'surfstore-init')]);
  await site.ready(...ALL);
  await surfstore(site.pod(1), 'put', FILE, 'file');
  // The pod's user is unknown to the system, and has no home directory.
  await outputOf(
    site
      .pod(1)
      .exec('sh', '-c', 'cd /var/lib/surfstore && mkdir folder && surfstore sync folder && rm -r folder'),
  );
  console.log(`installed, with two init Jobs at once: ${first}; ${second}`);
}

/** The StatefulSet has the default strategy at first, as it had in release 0.5. */
async function upgradeWithServerDown(site: Installation): Promise<void> {
  await site.change(`sed -i.new '/^  updateStrategy:/d' servers.yaml
    kubectl apply -k .
    mv servers.yaml.new servers.yaml
    kubectl -n surfstore wait statefulset/surfstore --for 'jsonpath={.spec.updateStrategy.rollingUpdate.partition}=0'
    sed -i 's/newTag: [^ ]*/newTag: next/' kustomization.yaml`);
  await site.stop(0);
  await assert.rejects(site.rollOut(commandsUnder('## Update the pods', '5s')), /ended with 1/);
  // The script stops at the first pod if that one is down, and at the health check if another one is.
  await site.start(0);
  await site.ready(0);
  await site.stop(1);
  await assert.rejects(site.rollOut(commandsUnder('## Update the pods', '5s')), /degraded/);
  await site.start(1);
}

async function upgrade(site: Installation): Promise<void> {
  await site.rollOut(commandsUnder('## Update the pods'));
  for (const index of ALL) assert.match(site.pod(index).template.spec.containers[0].image, /:next$/);
}

/** The names lead to the wrong pods for the first seconds. */
async function swappedAddresses(site: Installation): Promise<void> {
  const { network } = site;
  const { resolve } = network;
  const before = ALL.map((index) => site.pod(index));
  network.resolve = (name) =>
    before.filter((pod) => name.startsWith(`${pod.name}.`)).map(({ address }) => address);
  await site.stop(...ALL);
  await Promise.all(ALL.map((index) => site.start(index, before.at(index - 1)?.address)));
  await sleep(5_000);
  network.resolve = resolve;
  await site.ready(...ALL);
}

async function scaleUp(site: Installation): Promise<void> {
  await site.change(`sed -i 's/^M: 3/M: 5/; s/count: 3/count: 5/' cluster.txt kustomization.yaml
    for id in 3 4; do echo "metadata$id: surfstore-$id.surfstore-peers.surfstore.svc:9001"; done >>cluster.txt
    surfstore certs cluster.txt secrets/servers/tls --renew
    kubectl -n surfstore create secret generic surfstore-tls --from-file=secrets/servers/tls --dry-run=client -o yaml | kubectl replace -f -
    kubectl apply -k .`);
  await site.reconcile();
  assert.match(await runJob(site, 'surfstore-init'), /nothing was changed/);
  await surfstore(site.pod(4), 'member', 'add', '3', '4');
  await site.ready(3, 4);
}

async function scaleDown(site: Installation): Promise<void> {
  for (const id of ['4', '3']) await surfstore(site.pod(0), 'member', 'remove', id);
  await site.change(`sed -i 's/^M: 5/M: 3/; s/count: 5/count: 3/; /^metadata[34]/d' cluster.txt kustomization.yaml
    kubectl apply -k .`);
  await site.reconcile();
  await surfstore(site.pod(0), 'blocks', 'verify');
  site.loseVolumes(3, 4);
}

async function lostVolume(site: Installation): Promise<void> {
  await site.stop(1);
  site.loseVolumes(1);
  await site.reconcile();
  await site.ready(1);
}

async function slowResolver(site: Installation): Promise<void> {
  for (const delayMs of [1_200, 2_500]) {
    site.network.delayMs = delayMs;
    await Promise.all([
      expectNoWaitForLookups(site.pod(0), delayMs),
      surfstore(site.pod(1), 'kv', 'get', 'load', '--timeout', '20s'),
    ]);
  }
  site.network.delayMs = 0;
}

/** A busy machine may stall a server too, but for less time than a lookup takes. */
async function expectNoWaitForLookups(pod: Pod, delayMs: number): Promise<void> {
  const health = pod.exec('surfstore', 'health', '-o', 'json');
  await within(health.closed, STEP_MS, 'the end of health');
  const { level, notes } = JSON.parse(health.stdout) as HealthStatus;
  const isShortStall = (note: string): boolean =>
    Number(/ stalls: .* (\d+) ms$/.exec(note)?.[1]) < delayMs / 2;
  assert.ok(notes.length === 0 ? level === 'healthy' : notes.every(isShortStall), health.stdout);
}

/** The leader still has the address of a restarted follower, which cannot look up the leader's. */
async function silentResolver(site: Installation): Promise<void> {
  const { address } = site.pod(2);
  await site.stop(2);
  site.network.delayMs = Infinity;
  await site.start(2, address);
  await until(
    'the follower reports that it cannot call the leader',
    async () => {
      const { isPassed, text } = await site.pod(2).probe('readinessProbe');
      assert.ok(!isPassed, 'the follower is ready');
      return text.includes('cannot call server');
    },
    STEP_MS,
  );
  await assert.rejects(surfstore(site.pod(0), 'kv', 'get', 'load', '--timeout', '2s'), /DNS resolver/);
  site.network.delayMs = 0;
}

async function lostMajorityAndRestore(site: Installation, load: Load): Promise<void> {
  await site.change('kubectl -n surfstore create job backup --from=cronjob/surfstore-backup');
  await runJob(site, 'backup');
  load.isRunning = false;
  await load.call.value(STEP_MS);
  await runJob(site, 'backup');

  await site.stop(...ALL);
  site.loseVolumes(0, 1);
  for (const index of [0, 1]) await site.start(index);
  await assert.rejects(runJob(site, 'surfstore-init'), /ended with 3: .*nothing was changed/);
  for (const index of [0, 1])
    assert.match((await site.pod(index).probe('readinessProbe')).text, /^waiting for its cluster/);
  await site.start(2);
  assert.match(await runJob(site, 'surfstore-init'), /already belongs/);

  await site.change('kubectl -n surfstore scale statefulset/surfstore --replicas 0');
  await site.reconcile();
  site.loseVolumes(...ALL);
  await site.change(`kubectl -n surfstore delete pvc -l app.kubernetes.io/name=surfstore
    kubectl apply -f restore.yaml`);
  await runJob(site, 'surfstore-restore');
  await site.change(`kubectl -n surfstore delete job surfstore-restore
    kubectl -n surfstore scale statefulset/surfstore --replicas 3`);
  await site.reconcile();
}
