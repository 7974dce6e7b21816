// Pins the reads and writes that each command and each method of the library sends. After an intended change, run this
// file with UPDATE_SCRIPTS=1, and review the difference in requests.txt.
import { createHash } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { expect } from 'chai';
import {
  atEnd,
  Cluster,
  stopEverything,
  temporaryFolder,
  writeClusterFile,
} from '../../lab/cluster/cluster.js';
import { until } from '../../lab/cluster/waiting.js';
import { connect, KeyValueClient, MetadataClient, SurfStoreClient } from '../../src/client/index.js';
import { startRecordingProxy } from '../support/recordingProxy.js';
import { runScript } from './shell.js';
import { callSurfstore } from '../../lab/cluster/inProcess.js';
import { surfstore } from '../../lab/cluster/program.js';

type Steps = Readonly<Record<string, () => Promise<unknown>>>;

const EXPECTED = join(import.meta.dirname, 'requests.txt');
/** No renewal is due during the test. */
const TTL_MS = 3_600_000;
const BLOCK = Buffer.from('block');
const HASH = createHash('sha256').update(BLOCK).digest('hex');

const COMMANDS = `
  update course.txt 1 a b
  update course.txt 1 c
  files --prefix course
  get course.txt
  get none.txt
  version course.txt
  put local.txt cli.txt
  cat cli.txt
  cat none.txt
  mv cli.txt moved.txt
  rm moved.txt
  undelete moved.txt
  log moved.txt
  revert moved.txt --to 1 --dry-run
  kv put pets cat owl
  kv append pets dog
  kv set mode fast --ttl 1h
  kv get pets
  kv get none
  kv list
  kv log mode
  kv delete pets
  kv delete --prefix mode
  lease grant 1h
  lease list
  lock fair --ttl 1h --value me -- true
  sync --flat --prefix synced/ first
  sync --flat --prefix synced/ second
  history status
  history keep --keys 1MiB
  forget --older-than 1h
  blocks stat
  blocks verify
  blocks gc --dry-run
  backup save backups
  history compact --all
  health --wait 60s
  restore 0`;

async function drain(items: AsyncIterable<unknown>): Promise<void> {
  for await (const item of items) expect(item).to.not.equal(undefined);
}

async function first(items: AsyncIterableIterator<unknown>): Promise<void> {
  await items.next();
  await items.return?.();
}

function stepsOfFileMap(client: SurfStoreClient): Steps {
  const update = { request: 'two', name: 'b', version: 1, hashList: [HASH], epoch: undefined };
  return {
    putBlock: () => client.putBlock(0, BLOCK),
    getBlock: () => client.getBlock(0, HASH),
    hasBlocks: () => client.hasBlocks(0, [HASH]),
    updateFile: () => client.updateFile('a', 1, [HASH]),
    updateFileNamed: () => client.updateFileNamed('one', 'a', 2, [HASH]),
    updateFilesNamed: () => client.updateFilesNamed([update]),
    getFileInfoMap: () => client.getFileInfoMap(),
    forgetDeleted: () => client.forgetDeleted(TTL_MS),
    getForgotten: () => client.getForgotten(),
    versionAt: () => client.versionAt(0, 'a'),
    trace: () => client.trace(0),
    isLeader: () => client.isLeader(0),
    isCrashed: () => client.isCrashed(0),
    restore: () => client.restore(0),
    transfer: () => client.transfer(0),
    findLeader: () => client.findLeader(),
    removeMember: () => client.removeMember(7, { index: 0 }).catch(() => undefined),
  };
}

function stepsOfKeys(client: KeyValueClient): Steps {
  return {
    put: () => client.put('list', ['a']),
    'put with a condition': () => client.put('once', 1, { ifRevision: 0, ttlMs: TTL_MS }),
    append: () => client.append('list', 'b'),
    get: () => client.get('list'),
    list: () => client.list({ prefix: 'l' }),
    keys: () => drain(client.keys('l')),
    delete: () => client.delete('list'),
    'delete with a condition': () => client.delete('absent', { ifRevision: 0 }),
  };
}

function stepsOfRecords(client: MetadataClient, lines: readonly string[]): Steps {
  return {
    keepHistory: () => client.keepHistory({ keys_bytes: 2 ** 20 }),
    transact: () => client.transact([{ key: 'app/a', value: 1 }]),
    'transact with an id': () => client.transact([{ key: 'app/b', value: 2 }], { request: 'three' }),
    getRecords: () => client.getRecords({ keys: ['app/a'], files: ['a'] }),
    getChanges: () => client.getChanges({ of: 'keys', name: 'app/a', limit: 5 }),
    watch: () => first(client.watch({ of: 'keys', prefix: 'app/' })),
    getVersions: () => client.getVersions({ of: 'keys', name: 'app/a' }),
    getActivity: () => client.getActivity({ of: 'keys' }),
    previewForget: () => client.previewForget(TTL_MS),
    holdHistory: async () => client.holdHistory({ of: 'keys', at: (await client.getHistory()).revision }),
    deletePrefix: () => client.deletePrefix('app/'),
    compactHistory: () => client.compactHistory({ of: 'files' }),
    lease: async () => (await client.lease(TTL_MS)).revoke(),
    renewLease: async () => client.renewLease((await client.grantLease(TTL_MS)).id),
    getLeases: () => client.getLeases({ limit: 5 }),
    lock: async () => {
      const lock = await client.lock('lock', { ttlMs: TTL_MS });
      await until(
        "the search for etcd's contenders",
        () => lines.some((line) => line.includes('lock/')) || undefined,
      );
      await lock.release();
    },
  };
}

function stepsOfConnect(client: ReturnType<typeof connect>): Steps {
  const { keys, files } = client;
  return {
    'keys.set': () => keys.set('k', 'v', { ttlMs: TTL_MS }),
    'keys.get': () => keys.get('k'),
    'keys.update': () => keys.update('k', () => Buffer.of(255)),
    'keys.list': () => drain(keys.list('k')),
    'keys.watch': () => first(keys.watch('k', { exact: true })),
    'keys.versions': () => drain(keys.versions('k')),
    'keys.delete': () => keys.delete('k'),
    'files.write': () => files.write('f', 'content'),
    'files.read': () => files.read('f'),
    'files.createReadStream': () => text(files.createReadStream('f')),
    'files.move': () => files.move('f', 'g'),
    transact: () => client.transact([{ key: 'k', value: 1 }]),
    lease: async () => (await client.lease(TTL_MS)).revoke(),
    lock: async () => {
      const lock = await client.lock('queue', { ttlMs: TTL_MS });
      await keys.set('k', 'locked', { lock });
      await lock.release();
    },
    revert: async () => {
      const to = await files.write('r', 'old');
      await files.write('r', 'new');
      await client.revert('r', { of: 'files', to });
    },
  };
}

describe('the requests of the commands and of the library', function () {
  this.timeout(300_000);
  after(stopEverything);

  it('are those of requests.txt', async () => {
    const { cluster } = await Cluster.startWithLeader(1, { durable: true, inProcess: true });
    const { port, lines } = await startRecordingProxy(cluster.port(0));
    const options = { servers: [{ id: 0, host: '127.0.0.1', port }] };
    const own = <Client extends { close(): void }>(client: Client): Client => {
      atEnd(() => client.close());
      return client;
    };
    const shell = { cwd: temporaryFolder(), env: { SURFSTORE_CLUSTER: writeClusterFile([port]) } };
    await runScript('mkdir first second; echo local >local.txt; echo synced >first/a.txt', shell);
    const commands = COMMANDS.trim().split(/\n */);
    // `lock` handles the signals of its process.
    const start = (line: string) =>
      (line.startsWith('lock') ? surfstore : callSurfstore)(line.split(' '), shell);
    const groups: Readonly<Record<string, Steps>> = {
      SurfStoreClient: stepsOfFileMap(own(new SurfStoreClient(options))),
      KeyValueClient: stepsOfKeys(own(new KeyValueClient(options))),
      MetadataClient: stepsOfRecords(own(new MetadataClient(options)), lines),
      connect: stepsOfConnect(own(connect(options))),
      surfstore: Object.fromEntries(
        commands.map((line) => [line, async () => lines.push(`exit code ${await start(line).closed}`)]),
      ),
    };
    let recorded = '';
    for (const [group, steps] of Object.entries(groups))
      for (const [name, run] of Object.entries(steps)) {
        await run();
        // Concurrent requests arrive in any order.
        recorded += `${[`${group} ${name}`, ...lines.splice(0).sort()].join('\n  ')}\n`;
      }
    if (process.env['UPDATE_SCRIPTS'] === '1') writeFileSync(EXPECTED, recorded);
    expect(recorded).to.equal(readFileSync(EXPECTED, 'utf8'));
  });
});
