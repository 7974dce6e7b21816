import { setTimeout as sleep } from 'node:timers/promises';
import type { ServerAddress } from '../src/config/clusterFile.js';
import type { FileState } from '../lab/kit/linearizability/index.js';
import { areEqual } from './checks/replicasEqual.js';
import { LAST_READER, type IdleTraffic, type Replica, type Replicas } from './checks/facts.js';
import { Prng } from '../lab/kit/prng.js';
import { Client } from './clients/client.js';
import type { ClientLog } from './clients/workload.js';
import { KeyClient } from './clients/keyClient.js';
import { KeyServer } from './calls/keyServer.js';
import { Server } from './calls/server.js';
import type { Cluster } from './cluster/cluster.js';
import { StallWatch } from './machine.js';
import type { ServerId } from '../lab/kit/runRecord.js';

const EQUAL_MS = 10_000;
/** The time that replicas get to converge before the last read. Slower ones are checked after all reads. */
const SPREAD_MS = 3_000;
const POLL_INTERVAL_MS = 100;
const IDLE_MS = 3_000;
const READ_MS = 5_000;
const RETRY_MS = 7_000;

/**
 * The map as the leader returns it; part of the history. Undefined: no server returned it.
 *
 * @param findLeader needed for other implementations, whose followers may answer with whatever they happen to have
 */
export async function finalRead(
  cluster: Cluster,
  log: ClientLog,
  files: readonly string[],
  findLeader: () => Promise<ServerId | undefined>,
): Promise<Readonly<Record<string, FileState>> | undefined> {
  const { dialect, allowance = 1 } = cluster;
  let { servers } = cluster;
  if (dialect !== 'own') {
    await finalReplicas(cluster, files, [], SPREAD_MS);
    const leader = await findLeader();
    if (leader === undefined) return undefined;
    servers = servers.filter(({ id }) => id === leader);
  }
  const client = new Client(LAST_READER, { servers, dialect, allowance }, log, {
    timeoutMs: READ_MS * allowance,
    retryMs: RETRY_MS * allowance,
  });
  const map = await client.read(files);
  client.hangUp();
  return map;
}

/** Reads every key at every server, which must answer just like the leader; part of the history. */
export async function finalKeyReads(
  cluster: Cluster,
  log: ClientLog,
  keys: readonly string[],
): Promise<void> {
  await Promise.all(
    cluster.servers.map(async (address) => {
      const client = new KeyClient(LAST_READER, [address], log, {
        ...{ deadlineMs: 3_000, timeoutMs: 5_000, retryMs: 2_000 },
        ...{ leader: () => undefined, prng: new Prng(0) },
      });
      for (const key of keys) if (!(await client.get(key))) break;
      client.hangUp();
    }),
  );
}

/**
 * Polls the applied state of all servers until it is the same, or the time is up. Servers that have died are not waited
 * for, and a stall of the machine does not count as time.
 */
export async function finalReplicas(
  cluster: Cluster,
  files: readonly string[],
  keys: readonly string[],
  withinMs = EQUAL_MS,
): Promise<Replicas> {
  const readers = cluster.servers.map((address) => new ReplicaReader(address, cluster));
  const since = performance.now();
  const stalls = new StallWatch();
  for (;;) {
    const states = await Promise.all(readers.map((reader) => reader.state(files).catch(() => undefined)));
    const afterMs = performance.now() - since;
    const answered = states.filter((state) => state !== undefined);
    const isLastPoll = afterMs - stalls.totalMs >= withinMs * (cluster.allowance ?? 1);
    if (areEqual(answered) || isLastPoll) {
      const replicas = await Promise.all(
        readers.map((reader, server) => reader.withLists(states[server], keys).catch(() => undefined)),
      );
      const answering = replicas.filter((replica) => replica !== undefined);
      const someEnded = (cluster.processes?.deaths().length ?? 0) > 0;
      const areAllEqual = areEqual(someEnded ? answering : replicas);
      if (areAllEqual || isLastPoll) {
        for (const reader of readers) reader.hangUp();
        stalls.close();
        return { afterMs, replicas };
      }
    }
    await sleep(POLL_INTERVAL_MS);
  }
}

class ReplicaReader {
  private readonly server: Server;
  private readonly keyServer: KeyServer;

  constructor(address: ServerAddress, { dialect, allowance }: Cluster) {
    this.server = new Server(address, dialect, allowance);
    this.keyServer = new KeyServer(address);
  }

  async state(files: readonly string[]): Promise<Replica> {
    const { commitIndex, lastApplied, stateBytes } = await this.server.status();
    const versions: Record<string, number> = {};
    for (const file of files) versions[file] = await this.server.version(file);
    return { server: this.server.id, commitIndex, lastApplied, stateBytes, versions, lists: {} };
  }

  async withLists(state: Replica | undefined, keys: readonly string[]): Promise<Replica | undefined> {
    if (state === undefined) return undefined;
    const lists: Record<string, readonly string[] | null> = {};
    for (const key of keys) lists[key] = (await this.keyServer.localList(key)) ?? null;
    return { ...state, lists };
  }

  hangUp(): void {
    this.server.hangUp();
    this.keyServer.hangUp();
  }
}

/** Counts the messages between the servers while no client is active; undefined where they cannot be counted. */
export async function countIdle(cluster: Cluster): Promise<IdleTraffic | undefined> {
  const before = cluster.messageCounts();
  if (before === undefined) return undefined;
  const since = performance.now();
  await sleep(IDLE_MS);
  const after = cluster.messageCounts() ?? before;
  const received = cluster.servers.map(({ id }) => (after.get(id) ?? 0) - (before.get(id) ?? 0));
  return { durationMs: performance.now() - since, received };
}
