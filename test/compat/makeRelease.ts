// Keeps a release for the tests of later ones: its programs, the data directories of three servers, and what a client
// read before they stopped. A second set of directories also holds leases, locks, binary and long values and a history
// with authors, and comes with a synced folder, a backup, a continuous backup and an export.
//
//   npm run keep-release -- COMMIT          writes test/compat/COMMIT/
//   npm run keep-release -- COMMIT FOLDER   the same with a tree of that commit which is built already
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { chmodSync, mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import type * as Library from '../../src/client/index.js';
import { readCatalog } from '../../src/backup/catalog.js';
import { lastMomentOf } from '../../src/backup/changes/periods.js';
import {
  Cluster,
  LONG_TIMEOUT_MS,
  quickElections,
  stopEverything,
  temporaryFile,
  temporaryFolder,
} from '../../lab/cluster/cluster.js';
import { root, surfstore } from '../../lab/cluster/program.js';
import { newToken } from '../../lab/cluster/secrets.js';
import { until } from '../../lab/cluster/waiting.js';
import { bundlePrograms } from './bundle.js';
import {
  ask,
  filesOn,
  pack,
  packData,
  plain,
  post,
  toXmlRpc,
  type Json,
  type Query,
  type Reading,
  type SentMessage,
} from './release.js';

/** Few, so that a short story has a snapshot in it. */
const SNAPSHOT_ENTRIES = 40;

const DAY_MS = 86_400_000;

const tokens = { named: newToken(), unnamed: newToken() };
const tokensFile = `peer ${newToken()} servers\nwrite ${tokens.named} ci\nwrite ${tokens.unnamed}\noperate *\n`;
const authors = [{ token: tokens.named, note: 'build № 7' }, { token: tokens.unnamed }, { note: 'laptop' }];

const names = [
  'notes.txt',
  'naïve café.md',
  'Ωμέγα',
  'русский текст.doc',
  '日本語.txt',
  'العربية',
  'עברית',
  'हिन्दी',
  '😀 smile',
  'e\u0301',
  'é',
];
const oddNames = [' ', 'a/b/../c', '<&">', '__proto__', 'constructor', 'x'.repeat(300), '%2F', 'tab\there'];
const oddKeys = [
  'a/b',
  '/',
  ' ',
  '%00',
  '?x=1#y',
  '__proto__',
  'toString',
  '"',
  '\\',
  '日本語',
  '😀',
  'k'.repeat(1000),
];
const values: readonly Json[] = [
  ...['', 'text', 0, -1.5e-7, 1e21, true, null, [], {}, ['a', ['b', { c: [null] }]]],
  ...[{ __proto__x: 1, ключ: 'значение' }, '\ud83d\ude00 \u2028 \u0000', { '2': 'two', '1': 'one' }],
];

/** A client that numbers its writes, and what it must be answered when it repeats the last one. */
interface SessionClient {
  readonly clientId: string;
  sequence: number;
}

type Question = Omit<Query, 'answer'>;

/** Writes to the servers of one release, and notes what a later version has to know. */
class Story {
  readonly keys = new Set<string>();
  private readonly messages = new Map<string, Reading['messages'][number]>();
  private readonly updates = new Map<string, Reading['updates'][number]>();
  private readonly blocks: Record<string, string> = {};
  private readonly present: Question[] = [];
  private readonly past: Question[] = [];
  private readonly heldLocks: string[] = [];
  private binaryKeys = 0;

  constructor(
    private readonly cluster: Cluster,
    private leader: number,
  ) {}

  /** Continues with the next leader. */
  async follow(): Promise<number> {
    this.leader = await this.cluster.leader(20_000);
    return this.leader;
  }

  async client(): Promise<SessionClient> {
    const clientId = await this.cluster.call(this.leader, 'openSession');
    if (typeof clientId !== 'string') throw new Error('the id of a session is no text');
    return { clientId, sequence: 0 };
  }

  async write(
    type: SentMessage['type'],
    key: string,
    value?: Json,
    by?: SessionClient | string,
  ): Promise<void> {
    this.keys.add(key);
    const request = typeof by === 'object' ? { clientId: by.clientId, sequence: (by.sequence += 1) } : by;
    const payload = value === undefined ? { key } : { key, value };
    const sent = { type, payload, ...(request === undefined ? {} : { request }) };
    const answer = await ask(this.cluster, this.leader, sent);
    if (request !== undefined) this.messages.set(nameOf(by), { sent, answer });
  }

  async update(name: string, version: number, hashes: Json, by?: SessionClient | string): Promise<void> {
    const request = typeof by === 'object' ? { clientId: by.clientId, sequence: (by.sequence += 1) } : by;
    const params = [name, version, hashes, ...(request === undefined ? [] : [request])];
    const answer = plain(await this.cluster.call(this.leader, 'updatefile', params.map(toXmlRpc)));
    if (request !== undefined) this.updates.set(nameOf(by), { params, answer });
  }

  async block(text: string): Promise<string> {
    const hash = createHash('sha256').update(text).digest('hex');
    await this.cluster.call(this.leader, 'putblock', [Buffer.from(text)]);
    this.blocks[hash] = text;
    return hash;
  }

  /** Creates two keys in a transaction, one of which expires long after any test has ended. */
  async transact(prefix: string): Promise<void> {
    const steps = [
      { key: `${prefix}/permanent`, ifRevision: 0, value: 1 },
      { key: `${prefix}/expiring`, ifRevision: 0, value: 2, ttl_ms: DAY_MS },
    ];
    for (const { key } of steps) this.keys.add(key);
    await this.commit(...steps);
  }

  /** Gives the history settings that differ from the defaults. */
  async keepHistory(): Promise<void> {
    await this.post('/history/keep', {
      files_bytes: 1_000_000,
      keys_bytes: 2_000_000,
      files_for_ms: 3_650 * DAY_MS,
      keys_for_ms: 1_825 * DAY_MS,
    });
    this.present.push({ path: '/history', members: {} });
  }

  /** Grants a lease with two keys, and revokes another. Writes a binary value, and a key with a binary name. */
  async useLeases(prefix: string): Promise<void> {
    const grant = async (): Promise<string> =>
      ((await this.post('/leases/grant', { ttl_ms: DAY_MS })) as { readonly id: string }).id;
    const lease = await grant();
    const revoked = await grant();
    const leased = `${prefix}/leased`;
    const gone = `${prefix}/revoked`;
    const bytes = `${prefix}/bytes`;
    const binaryName = `${prefix}/\udcff\udc80`;
    await this.commit(
      { key: leased, value: 3, lease },
      { key: gone, value: 4, lease: revoked },
      { key: bytes, value: '/wD+', encoding: 'base64' },
      { key: binaryName, binary_name: true, value: 5, lease },
    );
    await this.post('/leases/renew', { id: lease });
    await this.post('/leases/revoke', { id: revoked });
    for (const key of [leased, gone]) this.keys.add(key);
    this.binaryKeys += 2;
    this.present.push(
      { path: '/records', members: { keys: [leased, gone, bytes, binaryName] } },
      { path: '/leases', members: { id: lease } },
      { path: '/leases', members: {} },
    );
  }

  /** Writes zero bytes as a text, as bytes that are valid UTF-8, and among bytes that are not. */
  async writeZeros(prefix: string): Promise<void> {
    await this.write('put', `${prefix}/zeros in text`, '\0a\0\0');
    const steps = [Buffer.alloc(300), Buffer.of(0, 0xff, 0, 0)].map((bytes, at) => ({
      key: `${prefix}/zeros ${at}`,
      value: bytes.toString('base64'),
      encoding: 'base64',
    }));
    await this.commit(...steps);
    this.binaryKeys += steps.length;
    this.present.push({ path: '/records', members: { keys: steps.map(({ key }) => key) } });
  }

  /** Writes a long text with a request id, and long bytes. */
  async writeLongValues(prefix: string): Promise<void> {
    await this.write('put', `${prefix}/long text`, 'é😀\0"'.repeat(300), await this.client());
    const key = `${prefix}/long bytes`;
    const bytes = Buffer.from(Array.from({ length: 2_000 }, (_, at) => at % 256));
    await this.commit({ key, value: bytes.toString('base64'), encoding: 'base64' });
    this.binaryKeys += 1;
    this.present.push({ path: '/records', members: { keys: [key] } });
  }

  /** Acquires a fair lock, and never releases it. */
  async holdLock(client: Library.Client, name: string): Promise<void> {
    const { fence } = await client.lock(name, { ttlMs: DAY_MS, value: 'the holder' });
    const keys = fence.map(({ key }) => key);
    for (const key of keys) this.keys.add(key);
    this.heldLocks.push(name);
    this.present.push({ path: '/records', members: { keys } });
  }

  /** Writes a file and a key twice, and deletes them. Only the history refers to the file's blocks afterwards. */
  async makeHistory(name: string): Promise<void> {
    this.keys.add(name);
    for (const text of [`the first version of ${name}\n`, `the second version of ${name}\n`]) {
      const at = await this.commit(
        { file: name, hashlist: [await this.block(text)] },
        { key: name, value: text },
      );
      this.past.push({ path: '/records', members: { files: [name], keys: [name], at } });
    }
    await this.commit({ file: name, hashlist: ['0'] }, { key: name, delete: true });
    for (const of of ['files', 'keys']) this.past.push({ path: '/versions', members: { of, name } });
    await until('the deletion has a timestamp', async () =>
      JSON.stringify(await this.post('/versions', { of: 'keys', name, limit: 1 })).includes('"time"'),
    );
  }

  /** Writes a key once through each of these clients, and so with their authors and notes. */
  async writeAs(clients: readonly Library.Client[], name: string): Promise<void> {
    this.keys.add(name);
    for (const [at, client] of clients.entries()) await client.keys.set(name, `by client ${at}`);
    this.past.push({ path: '/versions', members: { of: 'keys', name } });
  }

  /** Reads all that was written. */
  async read(behind: number): Promise<Reading> {
    const keys: [string, Json][] = [];
    const missingKeys: string[] = [];
    for (const key of this.keys) {
      const answer = (await ask(this.cluster, this.leader, {
        type: 'get',
        payload: { key },
      })) as unknown as Answer;
      if (answer.code === 'success') keys.push([key, answer.payload?.value ?? null]);
      else missingKeys.push(key);
    }
    const files = await filesOn(this.cluster, this.leader);
    return {
      behind,
      files,
      keys,
      missingKeys,
      blocks: this.blocks,
      messages: [...this.messages.values()],
      updates: [...this.updates.values()],
      ...(this.present.length > 0 && {
        binaryKeys: this.binaryKeys,
        present: await this.answers(this.present),
        past: await this.answers(this.past),
      }),
      ...(this.heldLocks.length > 0 && { heldLocks: this.heldLocks }),
    };
  }

  /** The answers lack what changes with the time, or with a restore: the store's revision and the history's extent. */
  private answers(questions: readonly Question[]): Promise<Query[]> {
    const changing = ['left_ms', 'bytes', 'changes', 'oldest', 'oldest_time'];
    return Promise.all(
      questions.map(async ({ path, members }) => {
        const whole = { ...((await this.post(path, members)) as object), revision: undefined };
        const text = JSON.stringify(whole, (name, value: unknown) =>
          changing.includes(name) ? undefined : value,
        );
        return { path, members, answer: JSON.parse(text) as Json };
      }),
    );
  }

  /** @returns the revision of the transaction */
  private async commit(...steps: readonly Json[]): Promise<number> {
    return ((await this.post('/transactions', { steps })) as { readonly revision: number }).revision;
  }

  private post(path: string, members: Json): Promise<Json> {
    return post(this.cluster, this.leader, path, members);
  }
}

interface Answer {
  readonly code: string;
  readonly payload?: { readonly value?: Json };
}

function nameOf(by: SessionClient | string | undefined): string {
  return typeof by === 'object' ? `client ${by.clientId}` : `request ${by ?? ''}`;
}

async function keepData(commit: string, main: string): Promise<void> {
  const flags = [...quickElections, '--snapshot-entries', String(SNAPSHOT_ENTRIES)];
  const { cluster, leader } = await Cluster.startWithLeader(3, { durable: true, flags, main });
  const story = new Story(cluster, leader);
  const early = await story.client();
  const digits = await story.client();
  for (const [at, name] of [...names, ...oddNames].entries())
    await story.update(name, 1, [`hash ${at}`], at % 3 === 0 ? early : undefined);
  for (const [at, key] of oddKeys.entries())
    await story.write('put', key, values[at] ?? at, at % 3 === 0 ? digits : undefined);
  for (const [at, value] of values.entries()) await story.write('put', `value ${at}`, value);
  const hash = await story.block('the content of a block\n');
  await story.update('with a block', 1, [hash], 'single update');
  await story.update('notes.txt', 2, '0');
  await story.update('numbers', 1, [1, 'two', ['three']]);
  await story.write('append', 'list', 'once', 'single append');
  await until(
    'there is a snapshot',
    async () => Number((await statusOf(cluster, leader))['snapshot_idx']) > 0,
  );

  // Several terms, each with a different leader.
  for (let term = 1; term <= 3; term += 1) {
    const old = await story.follow();
    await cluster.kill(old);
    await story.follow();
    await story.write('append', 'list', `term ${term}`);
    await cluster.restart(old);
  }

  // One is left behind; the last writes come after the last snapshot of the others.
  const last = await story.follow();
  const [behind = -1, other = -1] = cluster.others(last);
  await until('all have all', async () =>
    (await cluster.versions('notes.txt')).every((version) => version === 2),
  );
  await cluster.kill(behind);
  const late = await story.client();
  const lateUpdates = await story.client();
  await story.write('append', 'late', 'first', late);
  await story.write('append', 'late', 'second', late);
  await story.update('late.txt', 1, ['late'], lateUpdates);
  await story.update('late.txt', 7, ['refused'], lateUpdates);
  await story.write('delete', 'value 1');
  await story.write('delete', 'value 2', undefined, 'single delete');
  await story.write('append', 'value 1', 'x', 'refused or a new list');
  const single = await story.client();
  await story.write('append', 'late', 'third', single);

  const reading = await story.read(behind);
  await cluster.stop(other);
  await cluster.kill(last);
  packData(commit, cluster, reading);
  flags.push('--tokens', temporaryFile('tokens', tokensFile));
  await keepRaisedLevel(commit, cluster, story, [...flags, '--level-after', '0']);
}

/** Continues on the same directories: the feature level rises, a disk is replaced, a folder is synced and saved. */
async function keepRaisedLevel(
  commit: string,
  cluster: Cluster,
  story: Story,
  flags: readonly string[],
): Promise<void> {
  const run = async (...args: readonly string[]): Promise<string> => {
    const program = surfstore(args, { main: cluster.main });
    if ((await program.closed) !== 0) throw new Error(`${args.join(' ')}: ${program.stderr}`);
    return program.stdout;
  };
  await Promise.all(cluster.ids.map((id) => cluster.startServer(id, flags)));
  const leader = await story.follow();
  const level = await until('the level has risen', async () => {
    const { clusterLevel } = await cluster.status(leader);
    return clusterLevel === 0 ? undefined : Number(clusterLevel);
  });
  const [behind = -1, replaced = -1] = cluster.others(leader);
  await run('forget', cluster.configFile, '--older-than', '0s', '--ignore-retention');
  const holder = await clientOfRelease(cluster);
  const writers = await Promise.all(authors.map((each) => clientOfRelease(cluster, each)));
  const useLevel = async (prefix: string): Promise<void> => {
    await story.transact(prefix);
    await story.useLeases(prefix);
    await story.writeAs(writers, `${prefix}, with authors`);
    await story.makeHistory(`${prefix}, deleted`);
    await story.writeZeros(prefix);
    await story.writeLongValues(prefix);
    await story.holdLock(holder, `${prefix}, locked`);
  };
  await story.keepHistory();
  const stopFollower = await startFollower(cluster);
  await useLevel('in the snapshot');
  for (let count = 1; count <= SNAPSHOT_ENTRIES; count += 1) await story.write('put', 'counter', count);
  await cluster.kill(replaced);
  cluster.wipe(replaced);
  await cluster.startServer(replaced, flags);
  await run('health', cluster.configFile, '--wait', '2m');

  // The made-up hash lists of the story are no files that a folder could hold.
  for (const [name, version] of await filesOn(cluster, leader))
    if (name !== 'with a block' && !name.endsWith(', deleted')) await story.update(name, version + 1, ['0']);
  const synced = temporaryFolder();
  const saved = temporaryFolder();
  for (const name of ['report.txt', 'naïve.md']) {
    writeFileSync(join(synced, name), `the content of ${name}\n`);
    await story.block(`the content of ${name}\n`);
  }
  await run('sync', cluster.configFile, synced);
  // A copy of the folder would send the permissions of a file that has none in the store.
  chmodSync(join(synced, 'with a block'), 0o640);
  await run('sync', cluster.configFile, synced);
  story.keys.add('surfstore/cluster');

  await cluster.kill(behind);
  await story.write('append', 'late', 'fifth', await story.client());
  await useLevel('in the log');
  await run('backup', 'save', cluster.configFile, saved);
  const exported = await run('kv', 'export', cluster.configFile);
  const followed = await stopFollower();
  const reading = await story.read(behind);
  await cluster.stop(replaced);
  await cluster.kill(leader);
  for (const client of [holder, ...writers]) client.close();
  const name = join(commit, `level${level}`);
  packData(name, cluster, reading);
  pack(name, 'folder.tar.gz', synced);
  pack(name, 'backup.tar.gz', saved);
  pack(name, 'followed.tar.gz', followed);
  pack(name, 'export.tar.gz', dirname(temporaryFile('keys.jsonl', exported)));
}

/** Starts `backup follow`. Returns a function that stops it once it has recorded the present, and returns its directory. */
async function startFollower(cluster: Cluster): Promise<() => Promise<string>> {
  const directory = temporaryFolder();
  const follower = surfstore(['backup', 'follow', cluster.configFile, directory], { main: cluster.main });
  await until('the first base', () => follower.stdout.includes('is the base'), LONG_TIMEOUT_MS);
  return async () => {
    const { revision } = (await post(cluster, await cluster.leader(), '/history', {})) as {
      revision: number;
    };
    const isRecorded = () => (lastMomentOf(readCatalog(directory).periods)?.revision ?? 0) >= revision;
    await until('the present is recorded', isRecorded, LONG_TIMEOUT_MS);
    follower.signal('SIGTERM');
    await follower.output();
    return directory;
  };
}

/** A client from the library of the release that the cluster runs. */
async function clientOfRelease(
  { main = '', addresses }: Cluster,
  options: Library.ConnectOptions = {},
): Promise<Library.Client> {
  const library = pathToFileURL(join(dirname(main), '..', 'client', 'index.js'));
  return ((await import(library.href)) as typeof Library).connect(addresses, options);
}

async function statusOf(cluster: Cluster, id: number): Promise<Readonly<Record<string, Json>>> {
  const response = await fetch(`http://127.0.0.1:${cluster.port(id)}/admin/status`);
  return (await response.json()) as Readonly<Record<string, Json>>;
}

/** A built tree of the commit. */
function build(commit: string): string {
  const tree = join(temporaryFolder(), commit);
  mkdirSync(tree);
  const archive = execFileSync('git', ['archive', commit], { cwd: root, maxBuffer: 1e9 });
  execFileSync('tar', ['x', '-C', tree], { input: archive });
  for (const args of [['ci'], ['run', 'build']]) execFileSync('npm', args, { cwd: tree, stdio: 'inherit' });
  return tree;
}

const [given, folder, ...more] = process.argv.slice(2);
if (given === undefined || more.length > 0) {
  console.error('usage: npm run keep-release -- COMMIT [FOLDER]');
  process.exit(2);
}
const commit = execFileSync('git', ['rev-parse', '--short=7', given], { cwd: root, encoding: 'utf8' }).trim();
try {
  const tree = folder === undefined ? build(commit) : resolve(folder);
  await keepData(commit, join(tree, 'dist', 'src', 'cli', 'main.js'));
  await bundlePrograms(tree, join(import.meta.dirname, commit));
  pack(commit, 'python.tar.gz', join(tree, 'python'));
} finally {
  await stopEverything();
}
