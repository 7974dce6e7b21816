import { randomBytes } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { PassThrough, Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { expect } from 'chai';
import { until } from '../../lab/cluster/waiting.js';
import { type Client, connect, isConflict, isNotFound } from '../../src/client/index.js';
import { HistoryServer } from './historyServer.js';
import { runScript } from './shell.js';

const failureOf = (call: Promise<unknown>) =>
  call.then(
    () => expect.fail('the call has succeeded'),
    (error: unknown) => error as Error,
  );

async function all<Item>(items: AsyncIterable<Item>) {
  const found: Item[] = [];
  for await (const item of items) found.push(item);
  return found;
}

describe('the client of connect(), with a limited token', () => {
  const server = new HistoryServer();
  const open = () => connect(`localhost:${server.port}`, { token: server.env['SURFSTORE_TOKEN'] });
  let client: Client;
  beforeEach(() => void (client = open()));
  afterEach(() => client.close());

  describe('keys', () => {
    it('refuses mistakes before it writes', async () => {
      for (const [value, options, message] of [
        [{ a: 1 }, {}, 'JSON.stringify'],
        ['', { ttl: 5 }, 'no option "ttl"'],
        ['', { ifRevision: undefined }, 'ifRevision must be'],
        ['', { lock: Promise.resolve() }, 'await client.lock'],
      ] as [never, never, string][])
        expect(await failureOf(client.keys.set('app/wrong', value, options)))
          .to.be.instanceOf(TypeError)
          .with.property('message')
          .include(message);
      expect(await client.keys.get('app/wrong')).to.equal(undefined);
    });

    it('refuses an argument of the wrong type before it changes anything', async () => {
      const to = await server.write({ key: 'app/t/a', value: 'old' });
      const revision = await server.write({ key: 'app/t/a', value: 'new' }, { key: 'app/t/b', value: 'new' });
      const revert = (options: object) => () =>
        client.revert('app/t/', { of: 'keys', prefix: true, to, ...options });
      const { keys, files } = client;
      for (const [call, message] of [
        [revert({ prefix: 'app/t/a' }), 'prefix must be true or false, not a string'],
        ...['deleteNewer', 'overwriteExpiring', 'partial'].map((flag) => [revert({ [flag]: 'false' }), flag]),
        [revert({ of: ['keys'] }), 'give a name, of and to'],
        [revert({ to: new Date(NaN) }), 'give a name, of and to'],
        [revert({ signal: new AbortController() }), 'signal must be an AbortSignal'],
        [() => keys.set('app/t/a', '', { lease: Promise.resolve() as never }), 'await client.lease'],
        [() => keys.delete(undefined as never), 'a key must be text, not undefined'],
        [() => files.delete(['app/t/a'] as never), 'name must be text, not an Array'],
        [() => files.move('app/t/a', undefined as never), 'name must be text'],
      ] as [() => Promise<unknown>, string][])
        expect(await failureOf(call()))
          .to.be.instanceOf(TypeError)
          .with.property('message')
          .include(message);
      expect(await revert({ prefix: 1, deleteNewer: 0, dryRun: 'yes' })()).to.include({ isComplete: true });
      expect((await all(keys.list('app/t/'))).map((key) => key.revision)).to.deep.equal([revision, revision]);
    });

    it('reverts to a Date', async () => {
      await client.keys.set('app/dated', 'old');
      const timeOfLatest = () =>
        until('the write has a time', async () => (await all(client.keys.versions('app/dated')))[0]?.time);
      const to = new Date(await timeOfLatest());
      await until('the moment has passed', () => Date.now() > to.getTime() + 1);
      await client.keys.set('app/dated', 'new');
      await timeOfLatest();
      await client.revert('app/dated', { of: 'keys', to });
      expect(await client.keys.get('app/dated')).to.equal('old');
    });

    it('reverts a prefix, and lists it in order', async () => {
      const to = await server.write({ key: 'app/r/b', value: 'b' }, { key: 'app/r/a', value: 'a' });
      await server.client.deletePrefix('app/r/');
      await client.revert('app/r/', { of: 'keys', prefix: true, to, dryRun: true });
      expect(await all(client.keys.list('app/r/'))).to.deep.equal([]);
      expect(await client.revert('app/r/', { of: 'keys', prefix: true, to })).to.include({
        isComplete: true,
      });
      expect((await all(client.keys.list('app/r/'))).map(({ text }) => text)).to.deep.equal(['a', 'b']);
      expect(await failureOf(client.revert('app/none', { of: 'keys', to }))).to.include({
        code: 'refused',
      });
    });
  });

  describe('files', () => {
    const content = randomBytes(40 * 65_536 + 7);

    it('stores text, bytes and streams as put does', async () => {
      const { files } = client;
      await files.write('app/f/empty', '');
      await files.write('app/f/bytes', content);
      await files.write('app/f/stream', Readable.from([content.subarray(0, 5), content.subarray(5)]));
      await server.output('surfstore cat app/f/stream | surfstore put - app/f/copy');
      const [bytes, copy, , stream] = await all(files.list('app/f/'));
      expect(bytes?.hashlist).to.deep.equal(copy?.hashlist).and.deep.equal(stream?.hashlist);
      expect(content.equals(await buffer(files.createReadStream('app/f/copy')))).to.equal(true);
      expect(await files.read('app/f/empty')).to.have.length(0);
    });

    it('gives the abort of a stream to a reader that starts later', async () => {
      const stream = client.files.createReadStream('app/f/bytes', { signal: AbortSignal.abort() });
      await new Promise((resolve) => stream.once('close', resolve));
      expect(await failureOf(buffer(stream))).to.include({ code: 'aborted' });
    });

    it('fails the stream of a missing file', async () => {
      expect(await failureOf(buffer(client.files.createReadStream('app/none')))).to.satisfy(isNotFound);
    });

    it('keeps the old version if the stream fails, or stalls until an abort or close', async () => {
      await client.files.write('app/kept', 'old');
      expect(await failureOf(client.files.write('app/kept', createReadStream('no such file')))).to.include({
        code: 'ENOENT',
      });
      for (const end of ['fail', 'abort', 'close']) {
        const source = new PassThrough();
        const controller = new AbortController();
        const own = open();
        const failure = failureOf(own.files.write('app/kept', source, { signal: controller.signal }));
        for (const chunk of [content, content]) await new Promise((resolve) => source.write(chunk, resolve));
        if (end === 'fail') source.destroy(new Error('broken'));
        else if (end === 'abort') controller.abort();
        else own.close();
        expect(await failure).to.include(
          end === 'fail' ? { message: 'broken' } : { code: 'aborted', outcome: 'notDone' },
        );
        expect(source.destroyed).to.equal(true);
        own.close();
      }
      expect(String(await client.files.read('app/kept'))).to.equal('old');
    });
  });

  describe('a lock', () => {
    const queued = (name: string, count: number) =>
      until(`${count} contenders`, async () => (await all(client.keys.list(`${name}/`))).length === count);

    it('serves waiters in order, and wakes only the next', async () => {
      let lock = await client.lock('app/order');
      const looks = [0, 0, 0, 0];
      const waiters = [];
      for (const at of looks.keys()) {
        waiters.push(client.lock('app/order', { onWait: () => (looks[at] = (looks[at] ?? 0) + 1) }));
        await until('the contender waits', () => looks[at] === 1);
      }
      for (const waiter of waiters) {
        const { revision } = lock;
        expect(await lock.release()).to.equal(true);
        lock = await waiter;
        expect(lock.revision).to.be.above(revision);
      }
      expect(looks).to.deep.equal([1, 1, 1, 1]);
    });

    it('leaves the queue at an abort', async () => {
      await client.lock('app/left');
      const controller = new AbortController();
      const failure = failureOf(client.lock('app/left', { ttlMs: 3_600_000, signal: controller.signal }));
      await queued('app/left', 2);
      controller.abort();
      expect(await failure).to.include({ code: 'aborted' });
      await queued('app/left', 1);
    });

    it('refuses a name with an ordinary key below it', async () => {
      await client.keys.set('app/db/port', '1');
      await server.expectFailure('surfstore lock app/db -- true', 1, '"app/db/port", which has no lease');
      await queued('app/db', 1);
    });

    it("waits for etcd's contender", async () => {
      const lease = await client.lease(60_000);
      await client.keys.set(`app/etcd/${BigInt(lease.id).toString(16)}`, '', { lease });
      await server.expectFailure('surfstore lock app/etcd --wait 0s -- true', 1, 'held by a client of etcd');
      expect(await failureOf(server.client.lock('app/etcd', { ttlMs: 60_000, deadlineMs: 0 }))).to.satisfy(
        isConflict,
      );
      await lease.revoke();
      await server.output('surfstore lock app/etcd --fair -- true');
    });
  });

  describe('the command line', () => {
    it('suggests cat and put only on a terminal', async () => {
      const script = (name: string) => `surfstore update ${name} 1 h; surfstore get ${name}`;
      const { status, stderr } = await server.run(script('app/quiet'));
      expect({ status, stderr }).to.deep.equal({ status: 0, stderr: '' });
      const { stdout } = await runScript(script('app/told'), { cwd: server.folder, env: server.env }, true);
      expect(stdout).to.match(/use put[^]*use cat/);
    });

    it('shows the cluster as optional', async () => {
      expect(await server.output('surfstore kv set --help')).to.include('kv set [options] [config] <key>');
    });
  });
});
