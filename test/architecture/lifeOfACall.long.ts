import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { Session, type Profiler } from 'node:inspector';
import { connect, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pino } from 'pino';
import { expect } from 'chai';
import { SurfStoreClient } from '../../src/client/index.js';
import type * as Assembly from '../../src/server/start.js';
import { readClusterFile } from '../../src/config/clusterFile.js';
import { defaultOptions, validateOptions } from '../../src/config/options.js';
import { serializeMethodCall } from '../../src/wire/xmlrpc/index.js';
import { freePort } from '../server/listener/listeners.js';

const root = join(import.meta.dirname, '..', '..');
const built = join(root, 'dist', 'src');

/** Calls that are traced at least. A file that belongs to the path is on all of them. */
const CALLS = 8;
/** The most calls that are traced in search of one that falls between two ticks of the protocol's timers. */
const CALLS_MAX = 500;
const TIMERS = 'node/clock';
/** Slow timers: a call passes between two ticks even on a busy machine. */
const TIMES = { tickMs: 100, heartbeatMs: 500, electionMinMs: 1500, electionMaxMs: 3000 };

/** Three servers of the build in this process, so that one trace shows the leader and the followers. */
class TracedCluster {
  private readonly directory = mkdtempSync(join(tmpdir(), 'surfstore-trace-'));
  private readonly session = new Session();
  private servers: Assembly.RunningServer[] = [];
  private socket: Socket | undefined;
  private version = 0;

  /** Resolves when an update has been acknowledged, and all code that an update needs is loaded. */
  async start(): Promise<void> {
    const ports = [await freePort(), await freePort(), await freePort()];
    const file = join(this.directory, 'cluster.txt');
    writeFileSync(file, ['M: 3', ...ports.map((port, id) => `metadata${id}: localhost:${port}`)].join('\n'));
    const cluster = readClusterFile(file);
    const { startServer } = (await import(join(built, 'server', 'start.js'))) as typeof Assembly;
    this.servers = await Promise.all(
      cluster.servers.map((server) =>
        startServer({
          cluster,
          server,
          options: validateOptions({
            ...defaultOptions,
            ...TIMES,
            dataDir: join(this.directory, String(server.id)),
          }),
          log: pino({ level: 'silent' }),
          listener: {},
        }),
      ),
    );
    const client = new SurfStoreClient({ servers: cluster.servers });
    const leader = await client.findLeader();
    client.close();
    this.socket = connect(leader.port, 'localhost');
    await this.update();
    this.session.connect();
    await this.profiler('enable');
    await this.profiler('startPreciseCoverage', { callCount: true, detailed: false });
  }

  async stop(): Promise<void> {
    this.socket?.destroy();
    this.session.disconnect();
    await Promise.all(this.servers.map((server) => server.stop()));
    rmSync(this.directory, { recursive: true, force: true });
  }

  /** The files with a function that ran during one update, as paths below `src/` without extension. */
  async trace(): Promise<Set<string>> {
    await this.profiler('takePreciseCoverage');
    await this.update();
    const { result } = (await this.profiler('takePreciseCoverage')) as Profiler.TakePreciseCoverageReturnType;
    const visited = result.filter(
      ({ url, functions }) =>
        url.includes(built) && functions.some(({ ranges }) => (ranges[0]?.count ?? 0) > 0),
    );
    return new Set(visited.map(({ url }) => url.slice(url.indexOf(built) + built.length + 1, -'.js'.length)));
  }

  private async update(): Promise<void> {
    const { socket } = this;
    if (socket === undefined) throw new Error('not started');
    this.version += 1;
    const xml = serializeMethodCall('surfstore.updatefile', ['a.txt', this.version, ['hash']]);
    const head = `POST /RPC2 HTTP/1.1\r\nHost: test\r\nContent-Type: text/xml\r\nContent-Length: ${xml.length}\r\n\r\n`;
    const answer = new Promise<Buffer>((resolve) => socket.once('data', resolve));
    socket.write(head + xml);
    expect(String(await answer)).to.include('<boolean>1</boolean>');
  }

  private profiler(method: string, parameters: object = {}): Promise<unknown> {
    return new Promise((resolve, reject) => {
      this.session.post(`Profiler.${method}`, parameters, (error: Error | null, result?: object) => {
        if (error === null) resolve(result);
        else reject(error);
      });
    });
  }
}

/** The diagram names one file as `node/peers`, and several of one folder as `raft/{core, log}`. */
function filesOfDiagram(): string[] {
  const page = readFileSync(join(root, 'docs', 'architecture.md'), 'utf8');
  const diagram = /^## The life of a call$[^]*?```([^]*?)```/m.exec(page)?.[1] ?? '';
  return [...diagram.matchAll(/([\w/]+\/)(\w+|\{.*?\})/g)].flatMap(([, folder = '', names = '']) =>
    (names.match(/\w+/g) ?? []).map((name) => folder + name),
  );
}

describe('tidy: the life of a call', () => {
  const cluster = new TracedCluster();
  before(() => cluster.start());
  after(() => cluster.stop());

  it('passes through the files that the diagram in docs/architecture.md names, and no others', async () => {
    let path = await cluster.trace();
    for (let call = 1; call < CALLS || (path.has(TIMERS) && call < CALLS_MAX); call += 1) {
      const visited = await cluster.trace();
      path = new Set([...path].filter((file) => visited.has(file)));
    }
    expect(filesOfDiagram().sort()).to.deep.equal([...path].sort());
  });
});
