// What only the Python client has: its own retries, threads, file objects, signals and parsers.
import { writeFileSync } from 'node:fs';
import { createServer, type AddressInfo } from 'node:net';
import { join } from 'node:path';
import { expect } from 'chai';
import {
  atEnd,
  Cluster,
  LONG_TIMEOUT_MS,
  stopEverything,
  temporaryFile,
  temporaryFolder,
} from '../../lab/cluster/cluster.js';
import { ClusterSecrets, newToken } from '../../lab/cluster/secrets.js';
import { until, within } from '../../lab/cluster/waiting.js';
import { connect, type KeyEntry } from '../../src/client/index.js';
import { addressOf, readClusterFile } from '../../src/config/clusterFile.js';
import { addCases, python } from './pythonCases.js';

describe('the Python client', () => {
  describe('on a single server', () => {
    let cluster: Cluster;
    before(async () => (cluster = await Cluster.start(1, { inProcess: true })));
    after(stopEverything);

    addCases('source_cases', () => cluster.configFile);
    addCases('async_source_cases', () => cluster.configFile);
    addCases('waiting_cases', () => cluster.configFile);
  });

  describe('on a cluster', () => {
    let cluster: Cluster;
    const run = (script: string): Promise<string> =>
      python(`client = surfstore.connect()\n${script}`, cluster.configFile).output();
    before(async () => (cluster = await Cluster.start(3, { durable: true, inProcess: true })));
    after(stopEverything);

    addCases('cluster_cases', () => cluster.configFile);

    it('writes bytes whose entries refuse only their text in TypeScript too', async () => {
      await run(`client.keys.set("bytes", b"caf\\xe9")`);
      const client = connect(cluster.configFile);
      atEnd(() => client.close());
      const { keys } = client;
      for (const entries of [keys.list('bytes'), keys.watch('bytes'), keys.versions('bytes')]) {
        const entry = (await entries.next()).value as KeyEntry;
        await entries.return?.();
        expect(() => entry.text).to.throw('getBytes()');
        expect(entry.bytes().toString('latin1')).to.equal('café');
        expect(JSON.stringify(entry)).to.include('"name":"bytes"');
      }
    });

    it('says why a lock and a watch wait if it expects TLS from a plain server', async () => {
      const programs = ['lock("k")', 'keys.watch("k").__next__()'].map((call) =>
        python(`surfstore.connect().${call}`, `https://${cluster.addresses[0]}`),
      );
      for (const program of programs) {
        await until('the warning', () => /retrying .*no TLS/.test(program.stderr), LONG_TIMEOUT_MS);
        await program.kill();
      }
    });

    it('moves large values and files over TLS, with and without asyncio, and checks the certificate', async () => {
      const cluster = await Cluster.prepare(1, [], { inProcess: true });
      const secrets = new ClusterSecrets(cluster);
      const token = newToken();
      await secrets.certs();
      secrets.copyTo(0, [`peer ${newToken()}`, `write ${token}`]);
      await cluster.startServer(0, secrets.flagsOf(0));
      const script = `
import asyncio, surfstore.aio
settings, value, content = dict(ca=sys.argv[1], token=sys.argv[2]), "é" * 200_000, os.urandom(3_000_000)
plain, client = surfstore.connect(**settings), surfstore.aio.connect(**settings)
async def main():
    plain.keys.set("k", value), plain.files.write("f", content)
    print(await client.keys.get("k") == value, await client.files.read("f") == content)
    waiting = asyncio.create_task(client.keys.watch("quiet").__anext__())
    await client.keys.set("k", value + "!"), await client.files.write("f", content[::-1])
    print(plain.keys.get("k") == value + "!", plain.files.read("f") == content[::-1])
    await client.close()
    distrusting = surfstore.aio.connect("https://" + os.environ["SURFSTORE_CLUSTER"])
    print(*(type(each).__name__ for each in await asyncio.gather(waiting, distrusting.keys.get("k"), return_exceptions=True)))
asyncio.run(main())`;
      expect(await python(script, cluster.addresses[0], secrets.ca, token).output()).to.equal(
        'True True\nTrue True\nStopAsyncIteration DeniedError',
      );
    });

    it('counts exactly from threads and forked processes that share a client', async () => {
      const output = await run(`
def count():
    for _ in range(10):
        client.keys.update("count", lambda text: str(int(text or 0) + 1))
count()
child = os.fork()
threads = [threading.Thread(target=count) for _ in range(4)]
for thread in threads: thread.start()
for thread in threads: thread.join()
os._exit(0) if child == 0 else os.waitpid(child, 0)
print(client.keys.get("count"))`);
      expect(output).to.equal('90');
    });

    it('transfers one block of each further file beyond 64 blocks, which a forked process does not inherit', async () => {
      const output = await run(`
def transfer(action): surfstore._driver.run(surfstore._blocks._in_parallel(action, range(16)))
begun, gate = threading.Semaphore(0), threading.Event()
async def hold(_): begun.release(), gate.wait()
for count in [16, 16, 16, 16, 1, 1]:
    threading.Thread(target=transfer, args=[hold], daemon=True).start()
    for _ in range(count): begun.acquire()
print(sum(surfstore._blocks._transfers.values()), flush=True)
if os.fork() == 0:
    together = threading.Barrier(16)
    async def meet(_): together.wait(10)
    transfer(meet), os._exit(0)
print(os.wait()[1])`);
      expect(output).to.equal('66\n0');
    });

    it('keeps a lock when a forked process exits, and refuses to use a released lock again', async () => {
      const output = await run(`
with client, client.lock("forked") as lock:
    if os.fork() == 0: sys.exit(0)
    os.wait()
    client.keys.set("forked-key", b"\\xff", lock=lock)
    print(type(failure(client.keys.update, "forked-key", str)).__name__)
print(type(failure(lock.__enter__)).__name__)`);
      expect(output).to.equal('RefusedError\nRefusedError');
    });

    for (const { module, block } of [
      { module: 'surfstore', block: 'with client, client.lock(name, ttl=300): begin_outage(client)' },
      {
        module: 'surfstore.aio',
        block: `async def main():
    async with client, client.lock(name, ttl=300): begin_outage(client._plain)
asyncio.run(main())`,
      },
    ])
      it(`releases a lock of ${module} whose block and program end in an outage`, async () => {
        const name = `outage of ${module}`;
        await run(`
import asyncio, ${module}
name, client = "${name}", ${module}.connect()
def begin_outage(plain):
    plain._connection.timeout, transport, end = 0.1, type(plain._connection.transport), time.monotonic() + 2
    send = transport.send
    def fail(*args):
        if time.monotonic() < end: raise ConnectionResetError()
        return send(*args)
    transport.send = fail
${block}`);
        expect(await run(`print(client.keys.entry("${name}"))`)).to.equal('None');
      });

    it('reports the loss of a lease while its renewal is blocked', async () => {
      const output = await run(`
lost, blocks = threading.Event(), []
lease = surfstore.connect(token=lambda: blocks and time.sleep(1e6) or "").lease(3, on_lost=lost.set)
blocks.append(True)
print(lost.wait())`);
      expect(output).to.equal('True');
    });

    it('applies a write once if its answer is lost, and says when the outcome is unknown', async () => {
      const output = await run(`
transport, losses = client._connection.transport, [1]
send = transport.send
async def lossy(server, request, *rest):
    answer = await send(server, request, *rest)
    if request == "POST /transactions" and losses[0] > 0:
        losses[0] -= 1
        raise ConnectionResetError()
    return answer
transport.send = lossy
client.keys.set("once", "v", if_revision=0)
losses[0] = 1e9
error = failure(client.keys.set, "unknown", "v", timeout=2)
print(len(list(client.keys.versions("once"))), type(error).__name__, error.may_have_applied)`);
      expect(output).to.equal('1 DeadlineError True');
    });

    it('streams file objects, and keeps the old version if the source fails', async () => {
      const output = await run(`
client.files.write("f", io.StringIO("é\\n" * 50000))
def failing():
    yield os.urandom(2_000_000)
    raise OSError("the source")
print(failure(client.files.write, "f", failing()))
with client.files.open("f") as file:
    print(sum(line == "é\\n" for line in io.TextIOWrapper(file, "utf-8")))
client.transact([{"file": "broken", "hashlist": ["0" * 64]}])
file = client.files.open("broken")
print([type(failure(file.read)).__name__ for _ in range(2)], type(failure(client.files.open, "none")).__name__)`);
      expect(output).to.equal("the source\n50000\n['RefusedError', 'RefusedError'] NotFoundError");
    });

    it('ends the watches and leases of other threads when it is closed', async () => {
      const output = await run(`
watch, lost = client.keys.watch("quiet/", progress=True), threading.Event()
lease = client.lease(60, on_lost=lost.set)
next(watch)
threading.Timer(0.2, client.close).start()
print(list(watch), lost.wait(60), lease.is_held, type(failure(client.keys.get, "k")).__name__)`);
      expect(output).to.equal('[] True False ClosedError');
    });

    it('has its fenced writes refused after a pause in which it lost its lock', async () => {
      const holder = python(
        `
client = surfstore.connect()
with client.lock("paused", ttl=2) as lock:
    print("held")
    lock.wait_lost()
    print(type(failure(client.keys.set, "fenced", "stale", lock=lock)).__name__)`,
        cluster.configFile,
      );
      await holder.firstLine(LONG_TIMEOUT_MS);
      holder.signal('SIGSTOP');
      const client = connect(cluster.addresses);
      atEnd(() => client.close());
      await client.keys.set('fenced', 'fresh', { lock: await client.lock('paused') });
      holder.signal('SIGCONT');
      expect([await holder.output(), await client.keys.get('fenced')]).to.deep.equal([
        'held\nLockLostError',
        'fresh',
      ]);
    });

    it('goes on with the other servers after the only address that it was given has failed', async () => {
      const cluster = await Cluster.start(3, { durable: true });
      const leader = await cluster.leader(LONG_TIMEOUT_MS);
      const program = python(
        `
client = surfstore.connect()
while len(client._connection._servers) < 3: client.keys.get("failover")
for change in client.keys.watch("failover", progress=True):
    print(change.type)
    if change.entry: break
client.keys.set("failover", "answered")`,
        cluster.addresses[leader],
      );
      await program.firstLine(LONG_TIMEOUT_MS);
      await cluster.kill(leader);
      const client = connect(cluster.addresses);
      atEnd(() => client.close());
      await client.keys.set('failover', 'asked');
      expect([await program.output(), await client.keys.get('failover')]).to.deep.equal([
        'progress\nset',
        'answered',
      ]);
    });
  });

  describe('without a cluster', () => {
    afterEach(stopEverything);

    addCases('network_cases');

    for (const call of ['keys.get("k")', 'lock("k")', 'files.read("f")'])
      it(`ends ${call.split('(')[0]} on Ctrl-C while the server is silent`, async () => {
        const server = createServer((socket) =>
          socket.on('error', () => undefined).once('data', () => program.signal('SIGINT')),
        );
        await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
        atEnd(() => server.close());
        // The file has two blocks, for which the call waits in further threads. Only one of them is asked for.
        const script = `
import signal; signal.signal(2, signal.default_int_handler)
async def entry(*_): return surfstore.FileEntry("f", 1, 1, ["0" * 64, "1" * 64])
async def get(download, key, get=surfstore._blocks.Download._get): return key[0] == "0" and await get(download, key)
surfstore.Files._read_entry, surfstore._blocks.Download._get = entry, get
surfstore.connect(timeout=1e6).${call}`;
        const program = python(script, `127.0.0.1:${(server.address() as AddressInfo).port}`);
        await within(program.closed, LONG_TIMEOUT_MS, 'the exit');
        expect(program.stderr).to.match(/KeyboardInterrupt\n$/);
      });

    it('reads the cluster files that TypeScript reads, and refuses those that it refuses', async () => {
      const text =
        '# für uns\nM: 2\nblock: b:1\nmetadata0: Localhost:9001 # first\n\nMETADATA 7 : [::1] : 9002\nmetadata2: c:1\n';
      const contents = [
        ...[
          text,
          `\ufeff${text}`,
          text.replaceAll('\n', '\r\n'),
          text.replaceAll('\n', '\r'),
          text.replace('M', '\u200bM'),
        ],
        ...[
          Buffer.from(`\ufeff${text}`, 'utf16le'),
          Buffer.from(text, 'utf16le').swap16(),
          Buffer.from(text, 'latin1'),
        ],
        ...[
          '',
          text.replace('M: 2', 'M: 4'),
          text.replace(':9001', ''),
          text.replace('9001', '99999'),
          `${text}M: 1`,
          `${text}stray`,
        ],
      ];
      const folder = temporaryFolder();
      const files = contents.map((content, at) => {
        writeFileSync(join(folder, String(at)), content);
        return join(folder, String(at));
      });
      const expected = files.map((file) => {
        try {
          return readClusterFile(file).servers.map(addressOf).join().toLowerCase();
        } catch {
          return 'ConfigError';
        }
      });
      const script = `
for path in sys.argv[1:]:
    error = failure(surfstore.connect, path)
    print(type(error).__name__ if error else ",".join(map(str, surfstore.connect(path)._connection._servers)))`;
      expect((await python(script, '', ...files).output()).trimEnd().split('\n')).to.deep.equal(expected);
      expect(new Set(expected)).to.deep.equal(new Set(['localhost:9001,[::1]:9002', 'ConfigError']));
    });

    it('says what is wrong with its settings, and prints no secret', async () => {
      const script = `
print(failure(surfstore.connect))
print(failure(surfstore.connect, "http://user:secret@localhost:1"))
print(failure(surfstore.connect, "localhost:1", token="write secret"))
print(failure(surfstore.connect, "localhost:1", ca=os.devnull))
print(failure(surfstore.connect, sys.argv[1]))
print(failure(surfstore.connect, open(sys.argv[1])))
print(failure(surfstore.connect, sys.argv[2]))
print(failure(surfstore.connect, "localhost:1", ca=sys.argv[2]))`;
      const files = [temporaryFile('tokens', 'peer secret\n'), temporaryFile('wide', 'M\0:\0')];
      expect(await python(script, '', ...files).output())
        .to.match(
          /SURFSTORE_CLUSTER\n.*token=.*\n.*level and name\n.*ca\.crt.*\n.*:1: .*\n.*neither.*(\n.*is not UTF-8.*iconv.*){2}$/,
        )
        .and.not.include('secret');
    });
  });
});
