import { once } from 'node:events';
import { type IncomingMessage, request } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import { atEnd, Cluster, LONG_TIMEOUT_MS, slowElections, stopEverything } from '../../lab/cluster/cluster.js';
import { timed } from '../../lab/cluster/waiting.js';
import type { Message } from '../../lab/etcd/messages.js';
import { GatewayClient, GrpcClient } from '../../lab/etcd/rawClient.js';
import { KeyValueClient, MetadataClient, SurfStoreClient } from '../../src/client/index.js';
import type { EtcdParts } from '../../src/server/api/etcd/method.js';
import { etcdMethods } from '../../src/server/api/etcd/methodTable.js';
import { jsonOperations } from '../../src/server/api/jsonOperations.js';
import type { XmlRpcValue } from '../../src/wire/xmlrpc/index.js';

/** Below and above the 3 s for which a server waits for one entry of renewals. */
const TIMEOUTS_MS = [200, 4_000];
/** For a busy machine. A call that takes its timeout twice, or a timeout of its own, still misses this. */
const LATE_MS = 2_500;
const EARLY_MS = 20;
const TICK_MS = 50;
/** The id in the examples of the operations. */
const LEASE = '7587869213154821';

/** Makes a call on one server, and resolves to its answer as text. */
type Call = (cluster: Cluster, server: number, timeoutMs: number) => Promise<string>;

function http(
  method: string,
  path: (timeoutMs: number) => string,
  body?: (timeoutMs: number) => object,
): Call {
  return async (cluster, server, timeoutMs) => {
    const response = await fetch(`http://127.0.0.1:${cluster.port(server)}${path(timeoutMs)}`, {
      method,
      headers: { 'Content-Type': 'application/json', 'Surfstore-Forward': '1' },
      ...(body && { body: JSON.stringify(body(timeoutMs)) }),
    });
    return response.text();
  };
}

function structOf(value: unknown): XmlRpcValue {
  if (Array.isArray(value)) return value.map(structOf);
  if (typeof value !== 'object' || value === null) return value as XmlRpcValue;
  return new Map(
    Object.entries(value).map(([name, member]) => [
      name,
      name === 'value' ? JSON.stringify(member) : structOf(member),
    ]),
  );
}

const leader = { name: 'e', key: 'e/1', rev: 1 };
const etcdRequests: Record<string, Message> = {
  'KV/Range': { key: 'k' },
  'KV/Put': { key: 'k' },
  'KV/DeleteRange': { key: 'k' },
  'KV/Txn': { success: [{ request_put: { key: 'k' } }] },
  'KV/Compact': { revision: 1 },
  'Lease/LeaseGrant': { TTL: 60 },
  'Lease/LeaseRevoke': { ID: LEASE },
  'Lease/LeaseKeepAlive': { ID: '5' },
  'Lease/LeaseTimeToLive': { ID: LEASE },
  'Lease/LeaseLeases': {},
  'Lock/Lock': { name: 'l' },
  'Lock/Unlock': { key: 'l/1' },
  'Election/Campaign': { name: 'e' },
  'Election/Proclaim': { leader },
  'Election/Resign': { leader },
  'Election/Leader': { name: 'e' },
  'Election/Observe': { name: 'e' },
  'Cluster/MemberList': { linearizable: true },
};
const NEEDS_NO_MAJORITY = /^(?:Watch|Auth|Maintenance|Health)\//;

const calls = new Map<string, Call>();
for (const { name, path, example } of jsonOperations({} as never, 'all')) {
  // These servers have no --tokens, so they refuse that call at once.
  if (name === 'addtokens') continue;
  const argument = (timeoutMs: number): object => ({
    ...(JSON.parse(example) as object),
    timeout_ms: timeoutMs,
  });
  calls.set(
    `POST ${path}`,
    http('POST', () => path, argument),
  );
  calls.set(name, (cluster, server, timeoutMs) =>
    cluster.call(server, name, [structOf(argument(timeoutMs))], LONG_TIMEOUT_MS).then(JSON.stringify, String),
  );
}
for (const [method, path, body] of [
  ['GET', '/keys'],
  ['GET', '/keys/k'],
  ['POST', '/keys/k', { type: 'PUT', value: ['v'] }],
  ['POST', '/keys/k2', { type: 'APPEND', value: 'v' }],
  ['DELETE', '/keys/k'],
  ['POST', '/sessions'],
  ['GET', '/values/k'],
  ['PUT', '/values/k', {}],
  ['DELETE', '/values/k'],
  ['GET', '/files/f'],
  ['PUT', '/files/f', {}],
  ['DELETE', '/files/f'],
  ['GET', '/admin/backup'],
] as const)
  calls.set(
    `${method} ${path}`,
    http(method, (timeoutMs) => `${path}?timeout_ms=${timeoutMs}`, body && (() => body)),
  );
for (const [type, payload] of Object.entries({
  put: { key: 'k', value: 1 },
  append: { key: 'k2', value: 1 },
  delete: { key: 'k' },
  get: { key: 'k' },
  list: {},
  openSession: {},
}))
  calls.set(
    `message ${type}`,
    http(
      'POST',
      () => '/messages',
      (timeoutMs) => ({ type, payload, timeout_ms: timeoutMs }),
    ),
  );
for (const [method, request] of Object.entries(etcdRequests))
  for (const Client of [GrpcClient, GatewayClient])
    calls.set(`${method} by ${Client.name}`, async (cluster, server, timeoutMs) => {
      const client = new Client(cluster.port(server), { 'grpc-timeout': `${timeoutMs}m` });
      return String((await client.call(method, request)).failed);
    });

function library<Client extends { close(): void }>(
  Class: new (servers: string[]) => Client,
  call: (client: Client, options: { deadlineMs: number }) => Promise<unknown>,
): void {
  calls.set(`${Class.name} ${String(call)}`, (cluster, _server, timeoutMs) => {
    const client = new Class(cluster.addresses);
    return call(client, { deadlineMs: timeoutMs })
      .then(() => 'answered', String)
      .finally(() => client.close());
  });
}
library(SurfStoreClient, (client, options) => client.updateFile('f', 1, ['h'], options));
library(SurfStoreClient, (client, options) => client.getFileInfoMap(options));
library(KeyValueClient, (client, options) => client.put('k', 1, options));
library(MetadataClient, (client, options) => client.renewLease(LEASE, options));
library(MetadataClient, (client, options) => client.revokeLease(LEASE, options));

/** The servers share this event loop. The clock leaves out the time in which they get no CPU, but not a blocked loop. */
function startClock(): () => number {
  let clockMs = 0;
  let usage = process.cpuUsage();
  const computedMs = () => process.cpuUsage(usage).user / 1_000;
  const ticking = setInterval(() => {
    clockMs += Math.max(TICK_MS, computedMs());
    usage = process.cpuUsage();
  }, TICK_MS);
  atEnd(() => clearInterval(ticking));
  return () => clockMs + computedMs();
}

describe('without a majority, a call that takes a deadline', function () {
  afterEach(stopEverything);

  it('is in this table, if it is a method of the etcd API', () => {
    const names = etcdMethods({} as EtcdParts).map(({ name }) => name);
    expect(etcdRequests).to.have.keys(names.filter((name) => !NEEDS_NO_MAJORITY.test(name)));
  });

  for (const hasLease of [false, true])
    it(`fails at that deadline, in a cluster that ${hasLease ? 'has a lease and a history' : 'is new'}`, async () => {
      const cluster = await Cluster.start(3, {
        flags: ['--etcd', ...slowElections],
        inProcess: true,
      });
      const leader = await cluster.leader(LONG_TIMEOUT_MS);
      const servers = [leader, (leader + 1) % 3];
      if (hasLease) {
        await new GrpcClient(cluster.port(leader)).call('Lease/LeaseGrant', { ID: LEASE, TTL: 600 });
        for (const id of servers) await new GrpcClient(cluster.port(id)).call('KV/Range', { key: 'k' });
      }
      for (const id of cluster.ids) await cluster.call(id, 'makeUnreachableFrom', [cluster.others(id)]);
      const readClock = startClock();
      const wrong: string[] = [];
      const checks: Promise<void>[] = [];
      for (const [name, call] of calls)
        for (const server of servers) {
          const check = async (timeoutMs: number): Promise<void> => {
            const lateFromMs = readClock() + timeoutMs + LATE_MS;
            const { value, tookMs } = await timed(() => call(cluster, server, timeoutMs));
            const isTimeout = /noLeader|timedOut|deadline/.test(value);
            if (!isTimeout || tookMs < timeoutMs - EARLY_MS || readClock() > lateFromMs)
              wrong.push(`${name}, ${timeoutMs} ms: after ${Math.round(tookMs)} ms, ${value}`);
          };
          checks.push(...TIMEOUTS_MS.map(check));
          // The next calls begin when the server has received these, so that none waits in a queue.
          await cluster.call(server, 'ping');
        }
      await Promise.all(checks);
      expect(wrong).to.deep.equal([]);
    });
});

describe('the deadline of an upload', function () {
  after(stopEverything);

  it('does not count the time in which the body arrives', async () => {
    const { cluster } = await Cluster.startWithLeader(1, { inProcess: true });
    const upload = async (path: string): Promise<number | undefined> => {
      const url = `http://127.0.0.1:${cluster.port(0)}${path}?timeout_ms=${LATE_MS}`;
      const sent = request(url, { method: 'PUT', agent: false });
      const answered = once(sent, 'response') as Promise<[IncomingMessage]>;
      sent.write('the beginning, ');
      await sleep(LATE_MS + 500);
      sent.end('and the end');
      return (await answered)[0].resume().statusCode;
    };
    expect(await Promise.all(['/values/k', '/files/f'].map(upload))).to.deep.equal([204, 204]);
  });
});
