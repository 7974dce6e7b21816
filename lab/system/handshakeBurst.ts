import { connect } from 'node:net';
import { PassThrough, Duplex } from 'node:stream';
import { once } from 'node:events';
import { connect as connectTls } from 'node:tls';
import { SurfStoreClient } from '../../src/client/index.js';
import { readClusterFile } from '../../src/config/clusterFile.js';
import { ignore } from '../../src/wire/net/connections.js';
import { atEnd, Cluster, LONG_TIMEOUT_MS } from '../cluster/cluster.js';
import { ClusterSecrets, newToken } from '../cluster/secrets.js';
import { timed } from '../cluster/waiting.js';
import { Times } from '../robustness/measurements.js';

interface BurstOptions {
  readonly handshakes: number;
  readonly rounds: number;
  readonly main?: string | undefined;
}

/**
 * Many TLS handshakes reach a leader at once, as when all clients return after a power failure. Each must be answered,
 * a connected client and a new client behind the burst must both be served, and the leader must not change.
 *
 * The burst only sends ClientHello messages. That is the server's costly part, while complete handshakes would cost
 * this process twice as much as the server, which would then never see a queue.
 */
export async function runHandshakeBursts({
  handshakes,
  rounds,
  main,
}: BurstOptions): Promise<{ figures: Record<string, unknown>; problems: string[] }> {
  const { cluster, newClient } = await secureCluster(main);
  const connected = newClient();
  await connected.updateFile('first', 1, ['h']);
  const leader = (await connected.findLeader()).id;
  const { term } = await connected.status(leader);
  const hello = await clientHello();
  const [burst, newcomer, write] = [new Times(), new Times(), new Times()];
  let [unanswered, version] = [0, 0];
  for (let round = 1; round <= rounds; round += 1) {
    const greet = (): Promise<boolean> => isAnswered(cluster.port(leader), hello);
    const answers = timed(() => Promise.all(Array.from({ length: handshakes }, greet)));
    const served = timed(() => newClient().updateFile('new', round, ['h']));
    const progress = { isOver: false };
    const both = Promise.all([answers, served]).finally(() => (progress.isOver = true));
    both.catch(ignore);
    while (!progress.isOver)
      write.add((await timed(() => connected.updateFile('work', (version += 1), ['h']))).tookMs);
    const [{ value, tookMs }, late] = await both;
    unanswered += value.filter((answered) => !answered).length;
    burst.add(tookMs);
    newcomer.add(late.tookMs);
  }
  const newTerms = (await connected.status(leader)).term - term;
  const problems = [];
  if (unanswered > 0) problems.push(`${unanswered} handshakes had no answer`);
  if (newTerms > 0) problems.push('the leader lost its leadership');
  return { figures: { unanswered, newTerms, crowd: burst, newcomer, write }, problems };
}

async function secureCluster(main?: string): Promise<{ cluster: Cluster; newClient: () => SurfStoreClient }> {
  const cluster = await Cluster.prepare(3, [], { durable: true, main, startMs: LONG_TIMEOUT_MS });
  const [secrets, token] = [new ClusterSecrets(cluster), newToken()];
  await secrets.certs();
  for (const id of cluster.ids) secrets.copyTo(id, [`peer ${token}`]);
  await Promise.all(cluster.ids.map((id) => cluster.startServer(id, secrets.flagsOf(id))));
  const { servers } = readClusterFile(cluster.configFile);
  const newClient = (): SurfStoreClient => {
    const client = new SurfStoreClient({ servers, token, ca: secrets.ca });
    atEnd(() => client.close());
    return client;
  };
  return { cluster, newClient };
}

/** The first bytes that Node sends to begin TLS. */
async function clientHello(): Promise<Buffer> {
  const written = new PassThrough();
  const socket = connectTls({ socket: Duplex.from({ writable: written, readable: new PassThrough() }) });
  const [hello] = (await once(written, 'data')) as [Buffer];
  socket.on('error', ignore).destroy();
  return hello;
}

function isAnswered(port: number, hello: Buffer): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect({ host: '127.0.0.1', port }).on('error', ignore);
    socket.write(hello);
    socket.once('close', () => resolve(false));
    socket.once('data', ([type]) => {
      // The answer is a record of the handshake, like the hello, and not an alert.
      resolve(type === hello[0]);
      socket.destroy();
    });
  });
}
