// Faults in which servers without a data directory restart. They may lose what the workloads rely on, so they run without
// one, and check a single key themselves.
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { LONG_TIMEOUT_MS } from '../../cluster/cluster.js';
import { surfstore, type Program } from '../../cluster/program.js';
import { until } from '../../cluster/waiting.js';
import type { Testbed } from '../testbed.js';
import { needsDisks, variantOf, type Fault } from './fault.js';

const PATH = '/keys/forgetful';
/** Longer than a new cluster takes to elect a leader. */
const FORMING_MS = 5_000;

/** A majority is killed and begins anew while the other servers are away. Afterwards all must give the same answer. */
export const restartedMajority: Fault = {
  planNeeds: { workloads: [], inMemory: true },
  prepare: (bed) => whyNotAlone(bed) ?? (bed.plan.inMemory ? undefined : 'it needs --in-memory'),
  async inject(context) {
    const { bed, prng, turn, say } = context;
    const restarted = prng.shuffle(bed.members);
    const survivors = restarted.splice(0, bed.minority);
    await write(bed, restarted, `old ${turn}`);
    await readAll(bed);
    const way = variantOf(context, ['crashed', 'cut off']);
    say(`servers ${survivors.join(', ')} are ${way}, and the others are killed`);
    const heal = way === 'cut off' ? bed.isolate(...survivors) : undefined;
    if (heal === undefined) await bed.cluster.crash(...survivors);
    await bed.cluster.kill(...restarted);
    await bed.start(...restarted);
    await write(bed, restarted, `new ${turn}`);
    if (heal === undefined) await bed.cluster.restore(...survivors);
    else heal();
    for (const answer of await readAll(bed))
      assert.ok(answer.includes(`new ${turn}`), `a linearizable read has returned ${answer}`);
  },
};

/** One server of a new cluster lacks its directory. A write that the cluster acknowledges must survive a power failure. */
export const missingDirectory: Fault = {
  planNeeds: { workloads: [], servers: 3 },
  prepare: (bed) =>
    whyNotAlone(bed) ?? needsDisks(bed) ?? (bed.plan.servers === 3 ? undefined : 'it needs three servers'),
  async inject({ bed, prng, say }) {
    const { cluster, members, plan } = bed;
    const [holder = 0, lagging = 1, forgetful = 2] = prng.shuffle(members);
    const startInMemory = async (): Promise<Program> => {
      const server = surfstore(['server', cluster.configFile, String(forgetful)], { main: plan.main });
      await server.firstLine(LONG_TIMEOUT_MS);
      return server;
    };
    await cluster.kill(...members);
    for (const id of members) bed.wipe(id);
    let server = await startInMemory();
    await bed.start(holder, lagging);
    await sleep(FORMING_MS);
    await cluster.kill(lagging);
    const isAcknowledged = await attemptFor(FORMING_MS, () => tryWrite(bed, holder, 'acknowledged'));
    say(`with server ${forgetful} in memory, the write is ${isAcknowledged ? '' : 'not '}acknowledged`);
    await Promise.all([cluster.kill(holder), server.kill()]);
    server = await startInMemory();
    await bed.start(lagging);
    await sleep(FORMING_MS);
    await bed.start(holder);
    const answer = isAcknowledged ? await read(bed, lagging) : 'acknowledged';
    assert.ok(answer.includes('acknowledged'), `both disks have survived, but the key is lost: ${answer}`);
    await server.kill();
    await bed.start(forgetful);
  },
};

function whyNotAlone({ plan }: Testbed): string | undefined {
  const isAlone = plan.workloads.length + plan.during.length === 0 && !plan.secure && plan.servers >= 3;
  return isAlone ? undefined : 'it needs three or more plain servers, no workload, and no fault during it';
}

async function attemptFor(ms: number, attempt: () => Promise<boolean>): Promise<boolean> {
  for (const endsAt = performance.now() + ms; performance.now() < endsAt;) if (await attempt()) return true;
  return false;
}

async function tryWrite({ access }: Testbed, id: number, value: string): Promise<boolean> {
  const body = { type: 'PUT', value: [value] };
  return (await access.request(id, `${PATH}?timeout_ms=1000`, { body })).status < 300;
}

function write(bed: Testbed, [id = 0]: readonly number[], value: string): Promise<unknown> {
  return until(`server ${id} acknowledges a write`, () => tryWrite(bed, id, value), LONG_TIMEOUT_MS);
}

/** The first answer of the server to a linearizable read. */
function read({ access }: Testbed, id: number): Promise<string> {
  const attempt = async (): Promise<string | undefined> => {
    const { status, body } = await access.request(id, PATH);
    return status < 500 ? `${status} ${body.toString().trim()}` : undefined;
  };
  return until(`server ${id} answers a read`, attempt, LONG_TIMEOUT_MS);
}

function readAll(bed: Testbed): Promise<string[]> {
  return Promise.all(bed.members.map((id) => read(bed, id)));
}
