import { expect } from 'chai';
import {
  Cluster,
  LONG_TIMEOUT_MS,
  slowElections,
  stopEverything,
  temporaryFile,
} from '../../lab/cluster/cluster.js';
import type { Message } from '../../lab/etcd/messages.js';
import { GatewayClient, GrpcClient, type RawClient } from '../../lab/etcd/rawClient.js';
import type { EtcdParts } from '../../src/server/api/etcd/method.js';
import { etcdMethods } from '../../src/server/api/etcd/methodTable.js';
import { ALL_TOKENS, tokenOf } from '../server/listener/access/guardedServer.js';
import { below, grant, put } from './etcdCalls.js';

const PLANTED = ['app-a', 'app-a0', 'app-b/planted'];
const INSIDE = ['app-a/x', 'app-a/../app-b/\xff'];
const OUTSIDE = ['app-a0', 'app-b', 'app-b/planted', 'app-a\xaf'];
const RANGES_INSIDE = [
  below('app-a'),
  { key: 'app-a/\xc3\xa8', range_end: 'app-a/\xc3\xaa' },
  { key: 'app-a/x' },
];
const RANGES_OUTSIDE = [
  ...['\0', 'app-a0\0', 'app-a1', 'app-b'].map((end) => ({ key: 'app-a/', range_end: end })),
  { key: 'app-a', range_end: 'app-a0' },
  { key: '\0', range_end: '\0' },
  { key: 'app-a' },
  below('app-b'),
];

type Requests<T> = Readonly<Record<string, (argument: T) => Message[]>>;

/** The operation in the branch that is taken, in the other branch, and in a nested transaction. */
function txnsWith(operation: Message): Message[] {
  return [
    { success: [operation] },
    { failure: [operation] },
    { failure: [{ request_txn: { failure: [operation] } }] },
  ];
}

const readsOfRange: Requests<Message> = {
  'KV/Range': (range) => [range, { ...range, count_only: true, serializable: true }],
  'KV/Txn': (range) => [
    { compare: [range] },
    { failure: [{ request_txn: { compare: [range] } }] },
    ...txnsWith({ request_range: range }),
  ],
  'Watch/Watch': (range) => [{ create_request: range }],
};
const writesOfRange: Requests<Message> = {
  'KV/DeleteRange': (range) => [{ ...range, prev_kv: true }],
  'KV/Txn': (range) => txnsWith({ request_delete_range: range }),
};
const writesOfName: Requests<string> = {
  'KV/Put': (key) => [{ key, prev_kv: true }],
  'KV/Txn': (key) => txnsWith({ request_put: { key } }),
  'Lock/Lock': (name) => [{ name: `${name}-lock` }],
  'Lock/Unlock': (key) => [{ key }],
  'Election/Campaign': (name) => [{ name }],
  'Election/Proclaim': (key) => [{ leader: { name: 'app-a/x', key } }],
  'Election/Resign': (key) => [{ leader: { name: 'app-a/x', key } }],
};
const readsOfName: Requests<string> = {
  'Election/Leader': (name) => [{ name }],
  'Election/Observe': (name) => [{ name }],
};
const usesOfLease: Requests<string> = {
  'KV/Put': (lease) => [{ key: 'app-a/k', lease }],
  'KV/Txn': (lease) => txnsWith({ request_put: { key: 'app-a/k', lease } }),
  'Lock/Lock': (lease) => [{ name: 'app-a/lock', lease }],
  'Election/Campaign': (lease) => [{ name: 'app-a/election', lease }],
  'Election/Proclaim': (lease) => [{ leader: { key: 'app-a/new', lease } }],
  'Lease/LeaseTimeToLive': (ID) => [{ ID, keys: true }],
  'Lease/LeaseRevoke': (ID) => [{ ID }],
};
const withoutKeys: Requests<string> = {
  'Auth/Authenticate': () => [{ password: tokenOf('app-a') }],
  'Cluster/MemberList': () => [{}],
  'Lease/LeaseGrant': () => [{ TTL: 600 }],
  'Lease/LeaseKeepAlive': (ID) => [{ ID }],
  'Lease/LeaseLeases': () => [{}],
  'Maintenance/Alarm': () => [{}],
  'Maintenance/Status': () => [{}],
};

describe('a token that is limited to app-a/, in the etcd API', () => {
  let cluster: Cluster;
  let leader: number;
  let admin: RawClient;
  let foreignLease: string;
  let planted: unknown;

  const allKeys = async (): Promise<unknown> =>
    (await admin.call('KV/Range', { key: '\0', range_end: '\0' }))['kvs'];

  async function expectAll<T>(
    client: RawClient,
    outcome: 'allowed' | 'denied',
    table: Requests<T>,
    values: readonly T[],
  ): Promise<void> {
    for (const [method, requestsFor] of Object.entries(table))
      for (const request of values.flatMap(requestsFor)) {
        const answer = await client.call(method, request);
        const what = `${method} ${JSON.stringify(request)}`;
        const error = answer.failed ?? answer['cancel_reason'];
        expect(JSON.stringify(answer), what).not.to.include('planted').and.not.include(foreignLease);
        if (outcome === 'allowed') expect(error, what).to.equal(undefined);
        else expect(error, what).to.match(/^(?:7|.*PermissionDenied desc =) etcdserver: permission denied$/);
      }
  }

  before(async () => {
    const limited = [
      `write:keys=app-a/ ${tokenOf('app-a')}`,
      `read:keys=app-a/,write:keys=other/ ${tokenOf('reader')}`,
    ];
    const tokens = temporaryFile('tokens', [...ALL_TOKENS, ...limited].join('\n'));
    cluster = await Cluster.start(3, {
      flags: ['--etcd', '--tokens', tokens, ...slowElections],
      inProcess: true,
    });
    leader = await cluster.leader(LONG_TIMEOUT_MS);
    admin = new GrpcClient(cluster.port(leader), { token: tokenOf('write') });
    foreignLease = await grant(admin, 3_600);
    for (const key of PLANTED) await put(admin, key, 'planted', foreignLease);
    planted = await allKeys();
  });
  after(stopEverything);
  afterEach(async () => {
    await admin.call('KV/DeleteRange', below('app-a'));
    expect(await allKeys())
      .to.have.length(PLANTED.length)
      .and.deep.equal(planted);
  });

  for (const role of ['leader', 'follower'])
    for (const transport of ['gRPC', 'the gateway'])
      describe(`on the ${role}, over ${transport}`, () => {
        function clientOf(holder: string): RawClient {
          const port = cluster.port(role === 'leader' ? leader : (leader + 1) % 3);
          const token = tokenOf(holder);
          return transport === 'gRPC'
            ? new GrpcClient(port, { token })
            : new GatewayClient(port, { authorization: token });
        }

        it('reaches no range that leaves the prefix', async () => {
          for (const table of [readsOfRange, writesOfRange]) {
            await expectAll(clientOf('app-a'), 'allowed', table, RANGES_INSIDE);
            await expectAll(clientOf('app-a'), 'denied', table, RANGES_OUTSIDE);
          }
        });

        it('reaches no other key, lock or election', async () => {
          for (const table of [writesOfName, readsOfName]) {
            await expectAll(clientOf('app-a'), 'allowed', table, INSIDE);
            await expectAll(clientOf('app-a'), 'denied', table, OUTSIDE);
          }
        });

        it('cannot write where it may only read', async () => {
          const client = clientOf('reader');
          await expectAll(client, 'allowed', readsOfRange, [below('app-a')]);
          await expectAll(client, 'denied', writesOfRange, [below('app-a')]);
          await expectAll(client, 'denied', writesOfName, ['app-a/x']);
        });

        it('can neither see, join nor revoke the lease of another prefix', async () => {
          const client = clientOf('app-a');
          const own = await grant(client);
          await expectAll(client, 'denied', usesOfLease, [foreignLease]);
          for (const table of [withoutKeys, usesOfLease]) await expectAll(client, 'allowed', table, [own]);
        });

        it('reads the time to live of any lease, without its keys', async () => {
          const answer = await clientOf('app-a').call('Lease/LeaseTimeToLive', { ID: foreignLease });
          expect(answer).to.include({ grantedTTL: '3600' }).and.not.have.property('keys');
        });

        it('is denied every other method of the server, such as Compact', async () => {
          const covered = [
            readsOfRange,
            writesOfRange,
            writesOfName,
            readsOfName,
            usesOfLease,
            withoutKeys,
          ].flatMap((table) => Object.keys(table));
          const rest = etcdMethods({} as EtcdParts)
            .map(({ name }) => name)
            .filter((name) => !covered.includes(name) && !name.startsWith('Health/'));
          expect(rest).to.include('KV/Compact');
          const revision = await put(admin, 'app-a/k');
          for (const method of rest)
            await expectAll(clientOf('app-a'), 'denied', { [method]: (request: Message) => [request] }, [
              { revision },
            ]);
        });
      });
});
