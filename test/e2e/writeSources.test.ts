import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { close, createReadStream, open, openSync, read, writeFileSync } from 'node:fs';
import { createServer, get, request, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { PassThrough, Readable, Writable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { createGunzip, gzipSync } from 'node:zlib';
import { join } from 'node:path';
import { expect } from 'chai';
import { Cluster, stopEverything, temporaryFolder } from '../../lab/cluster/cluster.js';
import { type Client, connect, type FileContent, isConflict } from '../../src/client/index.js';

/** Makes a source of these bytes. With `failAt`, the source fails after about that many bytes. */
type Maker = (bytes: Buffer, failAt?: number) => Promise<FileContent> | FileContent;

async function* generate(bytes: Buffer, failAt = Infinity) {
  for (let at = 0; at < bytes.length; at += 50_000) {
    if (at >= failAt) throw new Error('broken');
    yield await Promise.resolve(bytes.subarray(at, at + 50_000));
  }
}

function fileOf(bytes: Buffer) {
  const path = join(temporaryFolder(), 'content');
  writeFileSync(path, bytes);
  return path;
}

const failureOf = (call: Promise<unknown>) =>
  call.then(
    () => expect.fail('the call has succeeded'),
    (error: unknown) => error as Error,
  );

describe('the sources of files.write', () => {
  const large = randomBytes(1_500_000);
  const small = large.subarray(0, 100);
  const web = createServer();
  const url = () => `http://127.0.0.1:${(web.address() as AddressInfo).port}/`;
  const nextRequest = () => once(web, 'request') as Promise<[IncomingMessage, ServerResponse]>;
  let cluster: Cluster;
  let client: Client;

  /** Sends the body of a request or a response, or cuts the connection in the middle of it. */
  function send(message: Writable & { flushHeaders(): void }, bytes: Buffer, failAt?: number) {
    message.on('error', () => undefined).flushHeaders();
    if (failAt === undefined) message.end(bytes);
    else message.write(bytes.subarray(0, failAt + 1), () => message.destroy());
  }

  const makers: Record<string, Maker> = {
    'a file': (bytes, failAt = Infinity) => {
      let position = 0;
      const failingRead = (fd: number, into: Buffer, at: number, length: number, _: unknown, done: never) => {
        if (position >= failAt) (done as (error: Error) => void)(new Error('EIO'));
        else read(fd, into, at, length, null, done);
        position += length;
      };
      return createReadStream(fileOf(bytes), { fs: { open, close, read: failingRead } });
    },
    'a child process': (bytes, failAt) => {
      const { stdout } = spawn('cat', [fileOf(bytes)], { stdio: ['ignore', 'pipe', 'ignore'] });
      if (failAt === 0) stdout.on('error', () => undefined).destroy(new Error('broken'));
      else if (failAt !== undefined)
        stdout.on('readable', () => {
          if ((stdout as unknown as { bytesRead: number }).bytesRead > failAt) stdout.destroy();
        });
      return stdout;
    },
    'an HTTP request': async (bytes, failAt) => {
      send(request(url(), { method: 'PUT', agent: false }), bytes, failAt);
      return (await nextRequest())[0];
    },
    'an HTTP response': async (bytes, failAt) => {
      const response = once(get(url(), { agent: false }), 'response');
      send((await nextRequest())[1], bytes, failAt);
      return (await response)[0] as IncomingMessage;
    },
    'the body of a fetch': async (bytes, failAt) => {
      const response = fetch(url());
      send((await nextRequest())[1], bytes, failAt);
      return (await response).body ?? '';
    },
    'a zlib stream': (bytes, failAt) =>
      createGunzip().end(gzipSync(bytes).subarray(0, failAt === 0 ? 5 : failAt)),
    'a web stream': (bytes, failAt) => ReadableStream.from(generate(bytes, failAt)),
    'a generator': generate,
  };

  before(async () => {
    cluster = await Cluster.start(1, { inProcess: true });
    await once(web.listen(0, '127.0.0.1'), 'listening');
  });
  beforeEach(async () => {
    const other = connect(cluster.addresses);
    await other.files.write('f', 'old');
    other.close();
    // A new client has to find the servers first, so it takes longest to begin reading.
    client = connect(cluster.addresses);
  });
  afterEach(() => client.close());
  after(async () => {
    web.close().closeAllConnections();
    await stopEverything();
  });

  async function expectFile(bytes: Buffer | string, name = 'f') {
    const stored = await client.files.read(name);
    expect(stored?.length).to.equal(Buffer.byteLength(bytes));
    expect(stored?.equals(Buffer.from(bytes))).to.equal(true);
  }

  async function expectRefusal(source: FileContent) {
    const error = await failureOf(client.files.write('f', source));
    await expectFile('old');
    return error;
  }

  for (const [kind, make] of Object.entries(makers))
    describe(kind, () => {
      it('is stored whole when it is fresh', async () => {
        for (const bytes of [small, large]) {
          await client.files.write('f', await make(bytes));
          await expectFile(bytes);
        }
      });

      it('is stored as an empty file only if it is certainly whole, or with a size of 0', async () => {
        const isInDoubt = ['a child process', 'a generator'].includes(kind);
        if (isInDoubt)
          expect((await expectRefusal(await make(Buffer.alloc(0)))).message).to.include('{ size: 0 }');
        await client.files.write('f', await make(Buffer.alloc(0)), isInDoubt ? { size: 0 } : {});
        await expectFile('');
      });

      it('is stored whole when it has begun to flow to a listener', async () => {
        let seen = 0;
        const made = await make(large);
        const stream = made instanceof Readable ? made : Readable.from(made);
        stream.on('data', (chunk: Buffer) => (seen += chunk.length));
        await client.files.write('f', stream);
        await expectFile(large);
        expect(seen).to.equal(large.length);
      });

      it('is refused when a listener has already received a part', async () => {
        const made = await make(large);
        const stream = made instanceof Readable ? made : Readable.from(made);
        await once(stream, 'data');
        expect(await expectRefusal(stream)).to.be.instanceOf(TypeError);
        stream.destroy();
      });

      it('is refused after a write that has failed with a conflict, or has succeeded', async () => {
        const refused = await make(large);
        expect(await failureOf(client.files.write('f', refused, { ifRevision: 0 }))).to.satisfy(isConflict);
        const stored = await make(small);
        await client.files.write('other', stored);
        for (const source of [refused, stored])
          expect((await expectRefusal(source)).message).to.include('give each write a new stream');
      });

      it('is stored by only one of two concurrent writes', async () => {
        const source = await make(large);
        const [first, second] = await Promise.allSettled(
          ['a', 'b'].map((to) => client.files.write(to, source)),
        );
        expect([first?.status, second?.status]).to.have.members(['fulfilled', 'rejected']);
        await expectFile(large, first?.status === 'fulfilled' ? 'a' : 'b');
      });

      it('is refused after the program itself has read it to the end', async () => {
        const source = await make(small);
        await buffer(source as AsyncIterable<Buffer>);
        expect(await expectRefusal(source)).to.be.instanceOf(TypeError);
      });

      it('leaves the old version when it fails early or late', async () => {
        for (const failAt of [0, 1_200_000]) await expectRefusal(await make(large, failAt));
      });
    });

  it('stores the output of a child process that exits before the client has connected', async () => {
    const child = spawn('echo', ['hello']);
    await client.files.write('f', child.stdout);
    await expectFile('hello\n');
  });

  it('fails if a stream emits an error without destroying itself', async () => {
    const source = new PassThrough().end('a part');
    const failure = expectRefusal(source);
    source.emit('error', new Error('broken'));
    expect(await failure).to.include({ message: 'broken' });
  });

  it('joins a character that is split between two strings', async () => {
    await client.files.write(
      'f',
      Readable.from(['a\ud83d', '', '\ude00b\ud83d', Buffer.from('c'), '\ud83d']),
    );
    await expectFile('a😀b\ufffdc\ufffd');
  });

  it('stores an iterable that starts afresh any number of times', async () => {
    const fresh = { [Symbol.asyncIterator]: () => generate(small) };
    const rewinding = {
      left: 0,
      next: () => Promise.resolve({ done: (rewinding.left -= 1) < 0, value: small }),
      [Symbol.asyncIterator]: () => Object.assign(rewinding, { left: 1 }),
    } as { left: number } & AsyncIterableIterator<Buffer>;
    for (const source of [fresh, fresh, rewinding, rewinding]) {
      await client.files.write('f', source);
      await expectFile(small);
    }
  });

  it('refuses whatever a failed write has read from, also with a size of 0', async () => {
    for (const source of [{ [Symbol.asyncIterator]: () => generate(small) }, generate(small)]) {
      await client.files.write('f', 'old');
      const conflict = await client.files
        .write('f', source, { ifRevision: 0 })
        .catch((error: unknown) => error);
      expect(conflict).to.be.an('error').and.not.instanceOf(TypeError);
      const refusal = await client.files.write('f', source, { size: 0 }).catch((error: unknown) => error);
      expect(refusal).to.be.instanceOf(TypeError);
      await expectFile('old');
    }
  });

  it('refuses an exhausted iterator or descriptor inside a new stream', async () => {
    const exhausted = generate(small);
    await buffer(exhausted);
    const fd = openSync(fileOf(small), 'w+');
    writeFileSync(fd, small);
    for (const source of [Readable.from(exhausted), createReadStream('', { fd })])
      expect((await expectRefusal(source)).message).to.include('is empty or has been read');
  });

  it('copies a stored file that is empty', async () => {
    await client.files.write('empty', '');
    await client.files.write('f', client.files.createReadStream('empty'));
    await expectFile('');
  });

  it('stores the rest of a paused stream whose header the program has read', async () => {
    const source = new PassThrough().end('head body');
    source.read(5);
    await client.files.write('f', source);
    await expectFile('body');
  });

  it('stores all of a paused stream that the program has peeked at', async () => {
    const source = createReadStream(fileOf(large));
    await once(source, 'readable');
    source.unshift(source.read(4));
    await client.files.write('f', source);
    await expectFile(large);
  });

  it('refuses a stream that a listener has paused after it has received a part', async () => {
    const source = createReadStream(fileOf(large));
    await once(
      source.on('data', () => source.pause()),
      'pause',
    );
    expect(await expectRefusal(source)).to.be.instanceOf(TypeError);
    source.destroy();
  });

  it('refuses a stream that waits for a slow pipe', async () => {
    const source = createReadStream(fileOf(large));
    source.pipe(new Writable({ write: () => undefined }));
    await once(source, 'pause');
    expect(await expectRefusal(source)).to.be.instanceOf(TypeError);
    source.destroy();
  });

  it('fails if the program reads from the stream during the write', async () => {
    const source = new PassThrough();
    const failure = expectRefusal(source);
    // In the same turn, because a write that is first to get every chunk rightly succeeds.
    source.end('stolen and the rest').read(6);
    expect(await failure).to.be.instanceOf(TypeError);
  });
});
