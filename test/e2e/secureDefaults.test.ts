import { expect } from 'chai';
import { readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { hostname } from 'node:os';
import { dirname, join } from 'node:path';
import {
  Cluster,
  LONG_TIMEOUT_MS,
  stopEverything,
  temporaryFile,
  temporaryFolder,
} from '../../lab/cluster/cluster.js';
import { callSurfstore, InProcessServer } from '../../lab/cluster/inProcess.js';
import { freePorts } from '../../lab/cluster/ports.js';
import { Program, surfstore } from '../../lab/cluster/program.js';
import { PYTHON_ENV } from '../../lab/cluster/python.js';
import { newToken } from '../../lab/cluster/secrets.js';
import { until } from '../../lab/cluster/waiting.js';
import { connect } from '../../src/client/index.js';
import { exchangeRaw } from '../support/xmlrpcServer.js';

/** The exit code and all output of a command. */
async function run(args: readonly string[], env: Record<string, string> = {}): Promise<string> {
  // The library for certificates defines global variables.
  const program = (['setup', 'certs'].includes(args[0] ?? '') ? surfstore : callSurfstore)(args, { env });
  return `${await program.closed} ${program.stdout}${program.stderr}`;
}

/** Why a server does not start, or `started`. */
async function outcomeOf(
  args: readonly string[],
  whileRunning = (): Promise<unknown> => Promise.resolve(),
): Promise<string> {
  const server = new InProcessServer(args);
  const outcome = await server.ready.then(() => 'started', String);
  if (outcome === 'started') await whileRunning().finally(() => server.kill());
  return outcome;
}

async function statusOf(port: number, line: string, ...headers: string[]) {
  const request = [`${line} HTTP/1.1`, ...headers, 'Content-Length: 0', 'Connection: close', '', ''];
  return (await exchangeRaw(port, request.join('\r\n'))).status;
}

async function setUp(size: number) {
  const directory = join(temporaryFolder(), "Kim's cluster");
  const ports = await freePorts(size);
  expect(await run(['setup', directory, ...ports.map((port) => `localhost:${port}`)])).to.match(/^0 /);
  const shown = ['SURFSTORE_CLUSTER', 'SURFSTORE_CA', 'SURFSTORE_TOKEN'];
  const script = `. "$1"; printenv ${shown.join(' ')}`;
  const values = (
    await new Program(['bash', '-c', script, 'bash', join(directory, 'admin.env')]).output()
  ).split('\n');
  const env = Object.fromEntries(shown.map((name, at) => [name, values[at]]));
  return { directory, folder: join(directory, 'servers'), ports, env };
}

describe('the defaults of a server', () => {
  afterEach(stopEverything);

  it('need tokens where other machines can reach durable data, and say how to do without', async () => {
    const { configFile, ports } = await Cluster.prepare(1);
    const args = [configFile, '0', '--data-dir', temporaryFolder()];
    const refusal = await outcomeOf([...args, '--bind', '0.0.0.0']);
    expect(refusal).to.include('--data-dir needs --tokens');
    const open = temporaryFile('tokens', /echo '(.*)' >/.exec(refusal)[1]);
    expect(await outcomeOf([...args, '--tokens', open])).to.equal('started');
    expect(await outcomeOf(args), 'peer * leaves no mark').to.equal('started');
    const loud = temporaryFile('c.txt', `M: 1\nmetadata0: LOCALHOST:${ports[0]}\n`);
    expect(await outcomeOf([loud, '0', '--data-dir', temporaryFolder()])).to.equal('started');
  });

  it('need a data directory or --in-memory for the features of teams', async () => {
    const { configFile } = await Cluster.prepare(1);
    for (const flags of [['--etcd'], ['--tokens', 'f'], ['--tls', 'd'], ['--blocks', 's3://bucket']])
      expect(await outcomeOf([configFile, '0', ...flags])).to.include(`${flags[0]} needs --data-dir`);
    expect(await outcomeOf([configFile, '0', '--etcd', '--in-memory'])).to.equal('started');
  });

  it('refuse a foreign host name to whatever a web page can send, but not to XML-RPC clients or tokens', async () => {
    const token = newToken();
    const tokens = temporaryFile('tokens', `peer ${token}\nwrite *\n`);
    for (const flags of [[], ['--tokens', tokens]]) {
      const { cluster } = await Cluster.startWithLeader(1, { flags, inProcess: true });
      const status = (line: string, ...headers: string[]) =>
        statusOf(cluster.port(0), line, 'Host: rebound.example', ...headers);
      for (const line of ['GET /values/k', 'PUT /values/k', 'GET /admin/backup', 'GET /ui/'])
        expect(await status(line), line).to.equal(421);
      expect(await status('POST /RPC2', 'Origin: http://rebound.example')).to.equal(421);
      expect(await status('GET /values/k', 'Surfstore-Recipient: 0', 'User-Agent: a browser')).to.equal(421);
      expect(await status('GET /values/k', `Authorization: Bearer ${token}`)).to.equal(
        flags.length > 0 ? 404 : 421,
      );
      expect([
        await status('POST /RPC2', 'Content-Type: text/xml'),
        await status('GET /livez'),
      ]).to.deep.equal([200, 200]);
      for (const host of [hostname(), 'a.localhost', 'a.local', 'host.docker.internal'])
        expect(await statusOf(cluster.port(0), 'GET /values/k', `Host: ${host}`), host).to.equal(404);
    }
  });

  it('serve the commands and the Python package under any host name', async () => {
    const { cluster } = await Cluster.startWithLeader(1, { inProcess: true });
    // The resolver reads this as 127.0.0.1, but to a server it is an unknown name.
    const alias = `127.1:${cluster.port(0)}`;
    expect(await statusOf(cluster.port(0), 'GET /values/k', `Host: ${alias}`)).to.equal(421);
    expect(await run(['sync', '--flat', alias, dirname(temporaryFile('a.txt', 'hi')), '4096'])).to.match(
      /^0 /,
    );
    expect(await run(['kv', 'set', alias, 'k', 'v'])).to.match(/^0 /);
    const script = `import surfstore; print(surfstore.connect('${alias}').files.read('a.txt'))`;
    expect(await new Program(['python3', '-c', script], { env: PYTHON_ENV }).output()).to.include("b'hi'");
  });

  it('keep a secured directory closed, whichever flags a restart leaves out', async () => {
    const { folder, ports } = await setUp(1);
    const data = temporaryFolder();
    const base = [join(folder, 'cluster.txt'), '0', '--data-dir', data];
    const flags = [
      ['--tokens', join(folder, 'tokens')],
      ['--tls', join(folder, 'tls')],
      ['--tls-only'],
      ['--no-chaos-hooks'],
    ];
    const isClosed = async () => {
      expect(await statusOf(ports[0], 'GET /values/k', 'Host: localhost')).to.equal(403);
      const ca = join(folder, 'tls', 'ca.crt');
      for (const args of [
        ['kv', 'get', base[0], 'k'],
        ['crash', base[0], '0'],
      ])
        expect(await run(args, { SURFSTORE_CA: ca })).to.match(
          /^1 .*(?:notAllowed|start it with --chaos-hooks)/,
        );
    };
    for (let kept = 2 ** flags.length - 1; kept >= 0; kept -= 1) {
      const given = flags.filter((_flag, at) => (kept >> at) % 2 === 1).flat();
      const isComplete = given.includes('--tokens') && given.includes('--tls');
      expect(await outcomeOf([...base, ...given], isClosed), given.join(' ')).to.match(
        isComplete ? /^started$/ : /has been served with --(?:tokens|tls)|--tls-only needs --tls/,
      );
    }
    for (const mark of ['needs-tokens', 'needs-tls']) rmSync(join(data, mark));
    expect(await outcomeOf(base)).to.equal('started');
  });

  it('send no token to a web server on the port of a peer', async () => {
    const { folder, ports } = await setUp(2);
    const seen = [];
    const impostor = createServer((request, response) => void (seen.push(request.headers), response.end()));
    let handshakes = 0;
    impostor.on('clientError', (_error, socket) => {
      handshakes += 1;
      socket.end('HTTP/1.1 400 Bad Request\r\n\r\n');
    });
    await new Promise((resolve) => impostor.listen(ports[1], '127.0.0.1', resolve));
    try {
      await outcomeOf([folder, '0'], () => until('it has tried', () => handshakes >= 3, LONG_TIMEOUT_MS));
      expect(seen).to.deep.equal([]);
      await outcomeOf([folder, '0', '--allow-plain'], () =>
        until('it has called', () => seen.length >= 5, LONG_TIMEOUT_MS),
      );
      expect(seen.filter(({ authorization }) => authorization !== undefined)).to.deep.equal([]);
    } finally {
      impostor.closeAllConnections();
      impostor.close();
    }
  });

  it('make health name the server that still has a removed token', async () => {
    const { folder, env } = await setUp(3);
    const stale = temporaryFile('tokens', readFileSync(join(folder, 'tokens')));
    const servers = [0, 1, 2].map(
      (id) => new InProcessServer([folder, String(id), ...(id === 2 ? ['--tokens', stale] : [])]),
    );
    await Promise.all(servers.map(({ ready }) => ready));
    expect(await run(['health', '--wait', '60s'], env)).to.match(/^0 healthy/);
    await run(['token', 'remove', folder, 'backup', '--file']);
    const report = await until(
      'the difference shows',
      async () => {
        const text = await run(['health'], env);
        return text.includes('server 2 has other tokens than servers 0') ? text : undefined;
      },
      LONG_TIMEOUT_MS,
    );
    expect(report).to.match(/^1 degraded/);
    writeFileSync(stale, readFileSync(join(folder, 'tokens')));
    expect(await run(['health', '--wait', '60s'], env)).to.match(/^0 healthy/);
  });
});

describe('surfstore setup', () => {
  afterEach(stopEverything);

  it("writes private files, keeps the administrator's secrets out of the servers' folder, and overwrites nothing", async () => {
    const { directory, folder } = await setUp(3);
    for (const name of ['', ...readdirSync(directory, { recursive: true })])
      expect(statSync(join(directory, name)).mode & 0o077, name).to.equal(0);
    expect(readdirSync(directory)).to.have.members(['admin.env', 'backup.env', 'ca.key', 'servers']);
    expect(await run(['setup', directory, 'localhost:1'])).to.match(/^2 .*is not empty/);
    expect(await run(['certs', join(folder, 'cluster.txt'), join(folder, 'tls'), '--renew'])).to.match(/^0 /);
    await run(['certs', join(folder, 'cluster.txt'), join(folder, 'tls'), '--client', 'kube']);
    expect(readdirSync(directory)).to.include('tls-kube.key');
    const other = temporaryFolder();
    for (const servers of [['localhost'], ['a:1', 'a:1']])
      expect(await run(['setup', other, ...servers])).to.match(/^2 /);
    expect(readdirSync(other)).to.deep.equal([]);
  });

  for (const { command, change } of [
    { command: ['server', 'FOLDER', '0'], change: 'mv' },
    { command: ['cluster', 'FOLDER'], change: 'mv' },
    { command: ['server', 'FOLDER', '0'], change: 'cp -Rp' },
  ])
    it(`starts no empty ${command[0]} after ${change} of the folder, and says how to keep the data`, async () => {
      const { directory, folder, env } = await setUp(1);
      const start = (path: string): Program =>
        surfstore(command.map((word) => (word === 'FOLDER' ? path : word)));
      const first = start(folder);
      expect(await run(['kv', 'set', 'kept', 'yes', '--timeout', '60s'], env), first.stderr).to.match(/^0 /);
      first.signal('SIGTERM');
      await first.closed;
      const shell = (script: string) => new Program(['sh', '-c', script], { cwd: directory }).output();
      await shell(`${change} servers prod`);
      const refused = start(join(directory, 'prod'));
      expect(await Promise.race([refused.closed, refused.firstLine().catch(() => refused.closed)])).to.equal(
        2,
      );
      await shell(/run: (.*)/.exec(refused.stderr)?.[1] ?? expect.fail(refused.stderr));
      start(join(directory, 'prod'));
      const moved = {
        ...env,
        SURFSTORE_CLUSTER: join(directory, 'prod/cluster.txt'),
        SURFSTORE_CA: join(directory, 'prod/tls/ca.crt'),
      };
      expect(await run(['kv', 'get', 'kept', '--timeout', '60s'], moved)).to.equal('0 "yes"\n');
    });

  it('gives a durable cluster without crash hooks, whose tokens can be added, removed and expire', async () => {
    const { directory, folder, env } = await setUp(1);
    const cluster = surfstore(['cluster', folder]);
    expect(await run(['health', '--wait', '60s'], env), cluster.stderr).to.match(/^0 healthy/);
    expect(readdirSync(join(directory, 'servers-data'))).to.deep.equal(['server0']);
    expect(await run(['crash', '0'], env)).to.match(/^1 .*start it with --chaos-hooks/);

    const add = (...args: string[]) => callSurfstore(['token', 'add', directory, ...args]).output();
    const setWith = (token: string, key = 'shop/a') =>
      run(['kv', 'set', key, '1'], { ...env, SURFSTORE_TOKEN: token });
    const token = await add('shop', 'write:keys=shop/', '--expires', '90d');
    expect([await setWith(token), await setWith(token, 'other')].join()).to.match(/^0 ,1 /);
    expect(await run(['token', 'list', folder]))
      .to.match(/shop +│ write:keys=shop\/ +│ 2/)
      .and.not.include(token);
    const before = readFileSync(join(folder, 'tokens'), 'utf8');
    for (const args of [
      ['add', folder, 'x', 'wrong'],
      ['add', folder, 'x', 'peer', '--expires', '1d'],
      ['remove', folder, 'servers'],
    ])
      expect(await run(['token', ...args]), args.join(' ')).to.match(/^2 /);
    expect(readFileSync(join(folder, 'tokens'), 'utf8')).to.equal(before);
    expect(await run(['token', 'remove', folder, 'shop'])).to.equal('0 ');
    expect(await setWith(token)).to.match(/^1 .*was revoked/);

    const brief = await add('brief', 'write', '--expires', '5s');
    const client = connect(env.SURFSTORE_CLUSTER, { token: brief, ca: env.SURFSTORE_CA });
    const watching = (async () => {
      for await (const change of client.keys.watch('shop/')) expect(change.name).to.equal('shop/a');
    })();
    expect(await watching.catch((error: unknown) => error).finally(() => client.close())).to.include({
      code: 'denied',
    });
    expect(await run(['token', 'list', folder])).to.include('(expired)');
  });
});
