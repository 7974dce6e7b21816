import { expect } from 'chai';
import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { atEnd, Cluster, slowElections, stopEverything } from '../../lab/cluster/cluster.js';
import { timeLimit } from '../../lab/cluster/waiting.js';
import { Connection } from '../../src/client/cluster/connection.js';
import { KeyValueClient, MetadataClient, SurfStoreClient } from '../../src/client/index.js';
import { concurrently, slowLine } from '../clients/slowLine.js';

const DEFAULT_MS = 1_000;
const VALUE = 'x'.repeat(800_000);

/** The time in which a write fails at this server, with a short default deadline. */
async function failureMs(listener: RequestListener, attemptMs?: number): Promise<number> {
  const server = createServer(listener).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const servers = [{ id: 0, host: '127.0.0.1', port: (server.address() as AddressInfo).port }];
  const connection = new Connection(
    { servers, deadlineMs: DEFAULT_MS, ...(attemptMs !== undefined && { attemptMs }) },
    { followsProgress: true },
  );
  const startedAt = performance.now();
  const outcome = await new SurfStoreClient(connection)
    .updateFileNamed('request', 'name', 1, [VALUE])
    .then(() => 'no failure', String);
  connection.close();
  server.close().closeAllConnections();
  expect(outcome).to.include('deadline');
  return performance.now() - startedAt;
}

describe('default deadlines that follow progress', () => {
  let cluster: Cluster;
  let leader: number;

  before(async () => {
    ({ cluster, leader } = await Cluster.startWithLeader(3, { flags: slowElections, inProcess: true }));
  });
  after(stopEverything);

  /** The servers, each behind a line of its own, and the first one first. */
  async function behindLines(first: number) {
    const ids = [first, ...cluster.others(first)];
    const lines = await Promise.all(ids.map((id) => slowLine(cluster.port(id), 100_000)));
    const servers = lines.map(({ proxy }, at) => ({ id: ids[at] ?? 0, host: '127.0.0.1', port: proxy.port }));
    const connection = new Connection({ servers }, { followsMembers: false });
    atEnd(() => connection.close());
    const sum = (direction: 'up' | 'down'): number =>
      lines.reduce((total, { bytes }) => total + bytes[direction], 0);
    return { connection, sum };
  }

  concurrently({
    async 'KeyValueClient sends a large value once'() {
      const { connection, sum } = await behindLines(leader);
      await new KeyValueClient(connection).put('message', VALUE);
      expect(sum('up')).to.be.below(1.2 * VALUE.length);
    },

    async 'SurfStoreClient sends a large hash list once'() {
      const { connection, sum } = await behindLines(leader);
      expect(await new SurfStoreClient(connection).updateFile('list', 1, [VALUE])).to.equal(true);
      expect(sum('up')).to.be.below(1.2 * VALUE.length);
    },

    async 'a moving upload to a follower is not started again at the leader'() {
      const { connection, sum } = await behindLines(cluster.others(leader)[0] ?? 0);
      await new MetadataClient(connection).transact([{ key: 'follower', value: VALUE }]);
      expect(sum('up')).to.be.below(1.2 * VALUE.length);
    },

    async 'a server that trickles its answer reaches the deadline'() {
      const tookMs = await failureMs((request, response) => {
        request.resume();
        const timer = setInterval(() => response.write(' '), 50);
        response.once('close', () => clearInterval(timer));
      });
      expect(tookMs).to.be.below(timeLimit(3 * DEFAULT_MS));
    },

    async 'an upload to a server that is not ready reaches the deadline'() {
      const tookMs = await failureMs(({ url }, response) => {
        if (url === '/readyz') response.writeHead(503).end();
      });
      expect(tookMs).to.be.below(timeLimit(3 * DEFAULT_MS));
    },

    async 'a ready server that refuses every upload does not hold the call'() {
      const tookMs = await failureMs(({ url }, response) => {
        if (url === '/readyz') response.end();
        else setTimeout(() => response.writeHead(503).end(), DEFAULT_MS / 2);
      });
      expect(tookMs).to.be.below(timeLimit(5 * DEFAULT_MS));
    },

    async 'an attemptMs that is given is not extended for a ready server'() {
      const tookMs = await failureMs(({ url }, response) => {
        if (url === '/readyz') response.end();
      }, 100);
      // Two attempts, each with four seconds per MiB, and the deadline after them.
      expect(tookMs).to.be.below(timeLimit(12 * DEFAULT_MS));
    },
  });
});
