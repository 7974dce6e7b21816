// Each scenario runs with every pair of clients, so the two languages can neither behave nor store differently.
import { expect } from 'chai';
import { Cluster, slowElections, stopEverything, temporaryFile } from '../../lab/cluster/cluster.js';
import { newToken } from '../../lab/cluster/secrets.js';
import { until } from '../../lab/cluster/waiting.js';
import { isConflict, MetadataClient } from '../../src/client/index.js';
import { type Driver, pythonDriver, typeScriptDriver } from './drivers.js';

/** A client, or something that a client has returned. */
class Remote {
  constructor(
    private readonly driver: Driver,
    readonly handle: unknown,
  ) {}

  call<T = unknown>(path: string, args: unknown[] = [], options: object = {}): Promise<T> {
    return this.driver(this.handle, path, args, options) as Promise<T>;
  }

  async open(path: string, args: unknown[], options?: object): Promise<Remote> {
    return new Remote(this.driver, await this.call(path, args, options));
  }

  /** The kind of the error. */
  failure(path: string, args: unknown[], options?: object): Promise<string | undefined> {
    return this.call(path, args, options).then(
      () => 'none',
      (error: unknown) => (error as Error).message.split(':')[0],
    );
  }
}

const tokens = { admin: newToken(), app: newToken() };
const named = (entries: { name: string }[]): string[] => entries.map(({ name }) => name);
const LINE = '2026-11-28T14:03:00.120Z';

/** `a` has the note `first`. `p` is a prefix of the scenario's own. */
const scenarios: Record<string, (a: Remote, b: Remote, p: string) => Promise<void>> = {
  async 'text and bytes keep their values'(a, b, p) {
    for (const text of ['', 'café 🌊', '42', '"quoted"', '\ufeff\0\r\n', '\ufffd']) {
      const revision = await a.call('keys.set', [p, text]);
      expect(await b.call('keys.entry', [p])).to.deep.equal({ name: p, revision, text });
      expect(await b.call('keys.getBytes', [p])).to.deep.equal(Buffer.from(text));
    }
    const bytes = Buffer.from('ff00e282', 'hex');
    await a.call('keys.set', [p, bytes]);
    expect(await b.call('keys.getBytes', [p])).to.deep.equal(bytes);
    expect(await b.call('keys.get', [`${p}missing`])).to.equal(undefined);
    expect(await a.failure('keys.set', [p, 42])).to.equal('usage');
  },

  async 'a value that was written as JSON reads as its JSON text'(a, b, p) {
    for (const value of [7, null, true, ['é', 1e-7, 0.00001, 1e21, 1.5], { b: { '\n': '\ud800' }, a: [] }]) {
      await a.call('transact', [[{ key: p, value }]]);
      expect(await b.call('keys.get', [p])).to.equal(JSON.stringify(value));
    }
    await a.call('keys.set', [p, '\ufeff{"port": 5432}']);
    expect(await b.call('keys.getJson', [p])).to.deep.equal({ port: 5432 });
  },

  async 'call makes any operation by its name'(a, b, p) {
    const { revision } = await a.call<{ revision: number }>('call', [
      'transact',
      { steps: [{ key: p, value: 1 }] },
    ]);
    const { keys } = await b.call<{ keys: object[] }>('call', ['getRecords', { keys: [p] }]);
    expect(keys[0]).to.include({ name: p, revision, value: 1 });
    expect(await a.failure('call', ['getrecord', {}])).to.equal('usage');
    expect(await a.failure('call', ['getRecords', []])).to.equal('usage');
    expect(await a.failure('call', ['getRecords', { timeout_ms: 1 }])).to.equal('usage');
    expect(await a.call('call', ['getChanges', { of: 'keys', name: p, wait_ms: null }])).to.include({
      more: false,
    });
  },

  async 'conditions hold, and update keeps the time to live'(a, b, p) {
    const revision = await a.call<number>('keys.set', [p, 'a'], { ifRevision: 0, ttlMs: 60_000 });
    expect(await b.failure('keys.set', [p, 'b'], { ifRevision: 0 })).to.equal('conflict');
    expect(await b.failure('keys.delete', [p], { ifRevision: revision + 1 })).to.equal('conflict');
    expect(await b.failure('keys.set', [p, 'b'], { ttlMs: 1 })).to.equal('usage');
    await Promise.all([a, b].map((client) => client.call('keys.update', [p, '+'])));
    expect(await b.call('keys.entry', [p])).to.include({ text: 'a++', ttlMs: 60_000 });
    await b.call('keys.delete', [p]);
    await b.call('keys.delete', [p]);
    expect(await a.call('keys.update', [p, 'new'])).to.equal('new');
  },

  async 'lists are in the order of bytes, include binary names, and read the past'(a, b, p) {
    const names = ['a', 'b/c', '\uffee', '🌊', '\udcff'].map((name) => p + name);
    for (const name of names.toReversed()) await a.call('keys.set', [name, 'old']);
    const at = await a.call('keys.set', [`${p}a`, 'then']);
    await a.call('keys.delete', [`${p}a`]);
    expect(named(await b.call('keys.list', [p]))).to.deep.equal(names.slice(1));
    expect(named(await b.call('keys.list', [p], { at }))).to.deep.equal(names);
    expect(await b.call('keys.get', [`${p}a`], { at })).to.equal('then');
    expect(await b.failure('keys.get', [`${p}a`], { at: '2001-01-01T00:00:00Z' })).to.equal('compacted');
  },

  async 'versions have their authors and notes'(a, b, p) {
    const revision = await a.call('keys.set', [p, 'one']);
    await b.call('keys.delete', [p]);
    const author = { kind: 'token', name: 'app' };
    const [deletion, write] = await b.call<object[]>('keys.versions', [p]);
    expect(deletion).to.deep.include({ type: 'delete', name: p, author }).and.not.have.property('note');
    expect(write).to.deep.include({ type: 'set', name: p, revision, text: 'one', author, note: 'first é%' });
  },

  async 'a watch lists, marks whole transactions, and can skip nothing'(a, b, p) {
    await a.call('keys.set', [`${p}a`, '1']);
    const watch = await b.open('keys.watch', [p], { progress: true });
    const all = await b.open('keys.watch', [`${p}a`], { exact: true, everyChange: true });
    const take = async (from: Remote, count: number): Promise<string[]> => {
      const taken = [];
      while (taken.length < count) {
        const { type, name = p, text = '' } = await from.call<Record<string, string | undefined>>('next');
        taken.push([type, name.slice(p.length), text].join(' ').trim());
      }
      return taken;
    };
    expect([await take(watch, 2), await take(all, 1)]).to.deep.equal([['set a 1', 'progress'], ['set a 1']]);
    await a.call('transact', [
      [
        { key: `${p}a`, delete: true },
        { key: `${p}ab`, value: '2' },
      ],
    ]);
    expect(await take(watch, 3)).to.deep.equal(['delete a', 'set ab 2', 'progress']);
    await a.call('keys.set', [`${p}a`, '3']);
    expect(await take(all, 2)).to.deep.equal(['delete a', 'set a 3']);
  },

  async 'a transaction applies all steps or none'(a, b, p) {
    const steps = [
      { key: p, ifRevision: 0, value: 'v' },
      { file: p, hashlist: [] },
    ];
    const revision = await a.call('transact', [steps]);
    expect(await b.failure('transact', [steps.toReversed()])).to.equal('conflict');
    expect(await b.call('files.entry', [p])).to.deep.equal({ name: p, revision, version: 1, hashlist: [] });
    expect(await b.failure('transact', [[{ key: p, if_revision: 0, value: 'typo' }]])).to.equal('refused');
  },

  async 'equal contents have equal hash lists'(a, b, p) {
    for (const content of [
      Buffer.alloc(0),
      Buffer.alloc(65_536, 'x'),
      Buffer.alloc(17 * 65_536 + 1, 'abc'),
    ]) {
      await a.call('files.write', [`${p}a`, content]);
      expect(content.equals(await b.call('files.read', [`${p}a`]))).to.equal(true);
      await b.call('files.write', [`${p}b`, content.toString()]);
      const [first, second] = await b.call<{ hashlist: string[] }[]>('files.list', [p]);
      expect(first?.hashlist).to.deep.equal(second?.hashlist);
    }
    expect(await a.failure('files.write', [`${p}a`, 'x'], { ifRevision: 0 })).to.equal('conflict');
    await a.call('files.delete', [`${p}a`]);
    expect([await b.call('files.read', [`${p}a`]), named(await b.call('files.list', [p]))]).to.deep.equal([
      undefined,
      [`${p}b`],
    ]);
    expect(
      (await b.call<{ type: string }[]>('files.versions', [`${p}a`])).map(({ type }) => type),
    ).to.deep.equal(['delete', 'set', 'set', 'set']);
    for (const hashlist of [['opaque'], ['0'.repeat(64)]]) {
      await a.call('transact', [[{ file: `${p}b`, hashlist }]]);
      expect(await b.failure('files.read', [`${p}b`])).to.equal('refused');
    }
  },

  async 'a move carries the attributes, and overwrites nothing'(a, b, p) {
    const entry = async (folder: string): Promise<string> =>
      String(await b.call('files.read', [`${p}${folder}.surfattributes`]));
    for (const name of ['old', 'taken']) await a.call('files.write', [p + name, name]);
    await a.call('files.write', [
      `${p}.surfattributes`,
      `600 ${LINE} 1 old\n755 - - sub/\n644 - - taken\nunknown line\n`,
    ]);
    const watch = await b.open('files.watch', [p]);
    expect(named([await watch.call('next'), await watch.call('next')])).to.deep.equal([
      `${p}old`,
      `${p}taken`,
    ]);
    expect(await a.failure('files.move', [`${p}old`, `${p}taken`])).to.equal('conflict');
    expect(await a.failure('files.move', [`${p}none`, `${p}new`])).to.equal('notFound');
    await a.call('files.delete', [`${p}taken`]);
    await a.call('files.move', [`${p}old`, `${p}taken`]);
    expect(await entry('')).to.equal(`755 - - sub/\n600 ${LINE} 3 taken\nunknown line\n`);
    await a.call('files.move', [`${p}taken`, `${p}sub/new`]);
    expect([await entry(''), await entry('sub/')]).to.deep.equal([
      '755 - - sub/\nunknown line\n',
      `600 ${LINE} 1 new\n`,
    ]);
    await a.call('files.move', [`${p}sub/new`, `${p}sub/aux.txt`]);
    expect([await entry('sub/'), String(await b.call('files.read', [`${p}sub/aux.txt`]))]).to.deep.equal([
      `600 ${LINE} 1 new\n`,
      'old',
    ]);
  },

  async 'the keys of a lease go with it'(a, b, p) {
    const lease = await a.open('lease', [60_000]);
    await a.call('keys.set', [p, 'up'], { lease: lease.handle });
    const id = await lease.call('id');
    expect(await b.call('keys.entry', [p])).to.include({ lease: id });
    expect([
      await lease.call('isHeld'),
      await lease.call('revoke'),
      await lease.call('isHeld'),
    ]).to.deep.equal([true, true, false]);
    expect([await b.call('keys.get', [p]), await lease.call('revoke')]).to.deep.equal([undefined, false]);
    expect(await b.failure('keys.set', [p, 'late'], { lease: id })).to.equal('notFound');
  },

  async 'a lock excludes, wakes its waiter, and fences its former holder'(a, b, p) {
    const name = `${p}lock`;
    const first = await a.open('lock', [name], { value: 'holder' });
    expect(await b.failure('lock', [name], { deadlineMs: 0 })).to.equal('conflict');
    expect(await b.call('keys.get', [name])).to.equal('holder');
    await until(
      'the failed attempt has left the queue',
      async () => (await a.call<unknown[]>('keys.list', [`${name}/`])).length < 2,
    );
    const waiting = b.open('lock', [name]);
    await until(
      'the waiter has queued',
      async () => (await a.call<unknown[]>('keys.list', [`${name}/`])).length > 1,
    );
    await a.call('keys.set', [p, 'first'], { lock: first.handle });
    expect(await first.call('release')).to.equal(true);
    const second = await waiting;
    expect(await second.call('revision')).to.be.above(await first.call<number>('revision'));
    expect(await a.failure('files.write', [p, 'late'], { lock: first.handle })).to.equal('conflict');
    await second.call('release');
    await a.call('keys.set', [`${name}/ordinary`, '']);
    expect(await b.failure('lock', [name])).to.equal('refused');
  },

  async 'a lock does not wait for a lock with a longer name, and refuses other leased keys'(a, b, p) {
    await a.open('lock', [`${p}lock/a`]);
    await (await b.open('lock', [`${p}lock`], { deadlineMs: 0 })).call('release');
    await a.call('keys.set', [`${p}lock/host`, ''], { lease: (await a.open('lease', [60_000])).handle });
    expect(await b.failure('lock', [`${p}lock`])).to.equal('refused');
  },

  async 'a holder learns that its key was taken away'(a, b, p) {
    const lock = await a.open('lock', [p], { ttlMs: 3_000 });
    await b.call('keys.delete', [p]);
    expect(await a.failure('keys.set', [`${p}k`, 'v'], { lock: lock.handle })).to.equal('conflict');
    await until('the lock is lost', async () => !(await lock.call<boolean>('isHeld')));
    expect(await lock.call('release')).to.equal(false);
    expect(await a.failure('files.write', [p, { a: 1 }])).to.equal('usage');
  },

  async 'a release reports a write to the key that has kept its lease'(a, b, p) {
    const lock = await a.open('lock', [p], { ttlMs: 600_000, value: 'a' });
    await b.call('keys.update', [p, '+']);
    expect(await lock.call('release')).to.equal(false);
    await (await b.open('lock', [p], { deadlineMs: 0 })).call('release');
  },

  async 'a token is limited to its prefix'(a) {
    expect(await a.failure('keys.set', ['elsewhere', 'v'])).to.equal('denied');
  },
};

interface Surroundings {
  readonly admin: MetadataClient;
  /** Opens another client in the same language, by default of the same cluster. */
  readonly open: (addresses?: readonly string[]) => Promise<Remote>;
}

const queued = (client: Remote, name: string, count: number): Promise<unknown> =>
  until(
    `${count} contenders`,
    async () => (await client.call<unknown[]>('keys.list', [`${name}/`])).length === count,
  );

/** A second language would add nothing to these scenarios, so they run once with each. */
const scenariosOfOne: Record<string, (a: Remote, p: string, surroundings: Surroundings) => Promise<void>> = {
  async 'concurrent updates lose nothing, and keep the lease'(a, p) {
    const lease = await a.open('lease', [60_000]);
    await a.call('keys.set', [p, ''], { lease: lease.handle });
    await Promise.all(Array.from({ length: 40 }, () => a.call('keys.update', [p, '+'])));
    expect(await a.call('keys.entry', [p])).to.include({
      text: '+'.repeat(40),
      lease: await lease.call('id'),
    });
  },

  async 'a value that is not UTF-8 has no text'(a, p) {
    const bytes = Buffer.from('"caf\xe9"', 'latin1');
    await a.call('keys.set', [p, bytes]);
    expect(await a.failure('keys.get', [p])).to.equal('refused');
    expect(await a.failure('keys.getJson', [p])).to.equal('refused');
    expect(await a.failure('keys.update', [p, '+'])).to.equal('refused');
    expect(await a.call('keys.getBytes', [p])).to.deep.equal(bytes);
  },

  async 'a generator that is empty, or shorter than its size, leaves the old version'(a, p) {
    await a.call('files.write', [p, 'old']);
    expect(await a.failure('files.write', [p, await a.call('generator', [])])).to.equal('usage');
    expect(await a.failure('files.write', [p, await a.call('generator', ['cut'])], { size: 4 })).to.equal(
      'usage',
    );
    expect(String(await a.call('files.read', [p]))).to.equal('old');
    await a.call('files.write', [p, await a.call('generator', [])], { size: 0 });
    expect(String(await a.call('files.read', [p]))).to.equal('');
  },

  async 'a mistake is refused before anything is written'(a, p) {
    for (const [path, args, options] of [
      ['keys.set', [p, { a: 1 }]],
      ['keys.set', [p, ''], { expires: 5 }],
      ['keys.set', [p, ''], { lock: 'name' }],
      ['keys.delete', [null]],
      ['files.delete', [[p]]],
      ['files.move', [p, null]],
      ['lock', ['']],
    ] as [string, unknown[], object?][])
      expect(await a.failure(path, args, options), path).to.equal('usage');
    expect(await a.call('keys.get', [p])).to.equal(undefined);
  },

  async 'a generator is stored whole, or the old version stays'(a, p) {
    const large = Buffer.alloc(1_200_000, 'abc');
    for (const [parts, options, failure] of [
      [['o', '', Buffer.from('ld')], {}, 'none'],
      [[large], { ifRevision: 0 }, 'conflict'],
      [[null], {}, 'crash'],
      [[large, null], {}, 'crash'],
    ] as [unknown[], object, string][]) {
      const source = await a.call('generator', parts);
      expect(await a.failure('files.write', [p, source], options)).to.equal(failure);
      expect(await a.failure('files.write', [p, source])).to.equal('usage');
      expect(String(await a.call('files.read', [p]))).to.equal('old');
    }
  },

  async 'a generator stays usable if the write fails before it reads'(a, p) {
    const source = await a.call('generator', ['whole']);
    expect(await a.failure('files.write', ['elsewhere', source])).to.equal('denied');
    expect(await a.failure('files.write', [p, source], { size: -1 })).to.equal('usage');
    await a.call('files.write', [p, source]);
    expect(String(await a.call('files.read', [p]))).to.equal('whole');
  },

  async 'only one of two concurrent writes stores a generator'(a, p) {
    const part = Buffer.alloc(1_200_000, 'abc');
    const source = await a.call('generator', [part, part]);
    const failures = await Promise.all([0, 1].map((at) => a.failure('files.write', [`${p}${at}`, source])));
    expect(failures).to.have.members(['none', 'usage']);
    expect((await a.call<Buffer>('files.read', [`${p}${failures.indexOf('none')}`])).length).to.equal(
      2 * part.length,
    );
  },

  async 'a watch reports the deletions that it has missed, and ends at close'(_a, p, { open }) {
    const cluster = await Cluster.start(1);
    const client = await open(cluster.addresses);
    await client.call('keys.set', [p, '1']);
    const watch = await client.open('keys.watch', [p], { progress: true });
    const takeTwo = async (): Promise<unknown[]> => [await watch.call('next'), await watch.call('next')];
    expect(await takeTwo()).to.containSubset([{ type: 'set', text: '1' }, { type: 'progress' }]);
    await cluster.kill(0);
    await cluster.startServer(0);
    expect(await takeTwo()).to.containSubset([{ type: 'delete', name: p }, { type: 'progress' }]);
    const rest = watch.call('next');
    await client.call('close');
    expect(await rest).to.equal(undefined);
  },

  async 'a lock serves its waiters in order'(a, p) {
    let lock = await a.open('lock', [p]);
    const waiters = [];
    while (waiters.length < 4) {
      waiters.push(a.open('lock', [p]));
      await queued(a, p, waiters.length + 1);
    }
    for (const waiter of waiters) {
      expect(await lock.call('release')).to.equal(true);
      lock = await waiter;
    }
  },

  async 'waiters beyond 32 wait in the client, where their deadlines and close apply'(a, p, { open }) {
    const ttlMs = 3_600_000;
    const lock = await a.open('lock', [p], { ttlMs });
    const crowd = await open();
    const waiters = Array.from({ length: 40 }, () => crowd.failure('lock', [p], { ttlMs }));
    await queued(a, p, 33);
    for (const deadlineMs of [0, 100])
      expect(await crowd.failure('lock', [p], { deadlineMs })).to.equal('conflict');
    expect(await a.call('keys.list', [`${p}/`])).to.have.length(33);
    await crowd.call('close');
    expect(new Set(await Promise.all(waiters))).to.deep.equal(new Set(['aborted']));
    await queued(a, p, 1);
    expect(await lock.call('release')).to.equal(true);
  },

  async 'each waiter of a crowd gets a lease of its own and a higher token'(a, p) {
    const holders: { revision: number; lease: string }[] = [];
    const take = async (): Promise<void> => {
      const lock = await a.open('lock', [p]);
      holders.push(await a.call('keys.entry', [p]));
      expect(await lock.call('release')).to.equal(true);
    };
    await Promise.all(Array.from({ length: 50 }, take));
    const revisions = holders.map(({ revision }) => revision);
    expect(revisions).to.deep.equal([...new Set(revisions)].sort((x, y) => x - y));
    expect(new Set(holders.map(({ lease }) => lease)).size).to.equal(50);
  },

  async "a lock waits for a plain lock and for etcd's contender, and excludes a plain lock"(a, p, { admin }) {
    const plain = await admin.lock(p, { ttlMs: 60_000 });
    expect(await a.failure('lock', [p], { deadlineMs: 0 })).to.equal('conflict');
    const waiter = a.open('lock', [p]);
    await plain.release();
    expect(await (await waiter).call('revision')).to.be.above(plain.revision);
    expect(await admin.lock(p, { ttlMs: 60_000, deadlineMs: 0 }).catch(isConflict)).to.equal(true);
    const { id } = await admin.grantLease(60_000);
    await a.call('keys.set', [`${p}etcd/${BigInt(id).toString(16)}`, ''], { lease: id });
    expect(await a.failure('lock', [`${p}etcd`], { deadlineMs: 0 })).to.equal('conflict');
  },

  async 'a waiter leaves the queue at its deadline and at close'(a, p, { open }) {
    const ttlMs = 3_600_000;
    await a.open('lock', [p]);
    expect(await a.failure('lock', [p], { ttlMs, deadlineMs: 0 })).to.equal('conflict');
    await queued(a, p, 1);
    const other = await open();
    const failure = other.failure('lock', [p], { ttlMs });
    await queued(a, p, 2);
    await other.call('close');
    expect(await failure).to.equal('aborted');
    await queued(a, p, 1);
  },

  async 'a waiter queues again when its lease is lost'(a, p, { admin }) {
    const lock = await a.open('lock', [p]);
    const waiter = a.open('lock', [p], { value: 'waiter' });
    await queued(a, p, 2);
    const queue = await a.call<{ text: string; lease: string }[]>('keys.list', [`${p}/`]);
    await admin.revokeLease(queue.find(({ text }) => text === 'waiter')?.lease ?? '');
    await lock.call('release');
    await a.call('keys.set', [`${p}guarded`, ''], { lock: (await waiter).handle });
  },

  async 'a holder learns that its key in the queue was taken away'(a, p) {
    const lock = await a.open('lock', [p], { ttlMs: 6_000 });
    await a.call('keys.delete', named(await a.call('keys.list', [`${p}/`])));
    expect(await a.failure('files.write', [p, ''], { lock: lock.handle })).to.equal('conflict');
    await until('the lock is lost', async () => !(await lock.call<boolean>('isHeld')));
    expect(await lock.call('release')).to.equal(false);
  },
};

/** A slow machine needs more than the default deadline for a crowd. */
const PATIENT = { deadlineMs: 240_000 };

describe('the clients in TypeScript and Python', () => {
  let cluster: Cluster;
  let admin: MetadataClient;
  let count = 0;

  before(async () => {
    const file = temporaryFile(
      'tokens',
      `peer ${tokens.admin}\nwrite:files=app/,write:keys=app/ ${tokens.app} app\n`,
    );
    cluster = await Cluster.start(3, {
      flags: ['--tokens', file, ...slowElections],
      inProcess: true,
    });
    admin = cluster.connect(MetadataClient, { ...PATIENT, token: tokens.admin });
    await admin.keepHistory({ files_bytes: 2 ** 22, keys_bytes: 2 ** 22 });
  });
  after(stopEverything);

  const languages = { TypeScript: () => typeScriptDriver, Python: pythonDriver };
  const asyncio = { asyncio: () => pythonDriver('surfstore.aio') };
  for (const [first, driverOfA] of Object.entries({ ...languages, ...asyncio }))
    for (const [second, driverOfB] of Object.entries(first in asyncio ? asyncio : languages))
      describe(`${first}, then ${second}`, () => {
        let a: Remote;
        let b: Remote;
        before(async () => {
          const [one, other] = cluster.addresses;
          a = await new Remote(driverOfA(), null).open('connect', [one], {
            ...PATIENT,
            token: tokens.app,
            note: 'first é%',
          });
          b = await new Remote(driverOfB(), null).open('connect', [`http://${other}/RPC2`], {
            ...PATIENT,
            token: `${tokens.app}\n`,
          });
        });
        after(() => Promise.all([a.call('close'), b.call('close')]));
        for (const [title, scenario] of Object.entries(scenarios))
          it(title, () => scenario(a, b, `app/${(count += 1)}/`));
        const open: Surroundings['open'] = (addresses = cluster.addresses) =>
          a.open('connect', [addresses], { ...PATIENT, token: tokens.app });
        if (first === second)
          for (const [title, scenario] of Object.entries(scenariosOfOne))
            it(title, () => scenario(a, `app/${(count += 1)}/`, { admin, open }));
      });
});
