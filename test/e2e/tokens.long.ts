import { writeFileSync } from 'node:fs';
import { expect } from 'chai';
import { SurfStoreClient } from '../../src/client/index.js';
import {
  atEnd,
  Cluster,
  LONG_TIMEOUT_MS,
  slowElections,
  stopEverything,
  temporaryFile,
} from '../../lab/cluster/cluster.js';
import { surfstore } from '../../lab/cluster/program.js';
import { until } from '../../lab/cluster/waiting.js';

const PEER = 's3cret-of-the-servers';
const ADMIN = 's3cret-of-the-operator';
const LAPTOP = 's3cret-of-the-laptop';
const TOKENS = `peer ${PEER} servers\noperate ${ADMIN} admin\nwrite ${LAPTOP} laptop\n`;

describe('a cluster that gets tokens while it runs', function () {
  this.timeout(5 * LONG_TIMEOUT_MS);

  let cluster: Cluster;

  before(async () => {
    cluster = await Cluster.start(3, { flags: slowElections, durable: true });
  });
  after(stopEverything);

  function ask(id: number, path: string, token?: string, more: RequestInit = {}): Promise<Response> {
    const headers = token === undefined ? {} : { Authorization: `Bearer ${token}` };
    return fetch(`http://127.0.0.1:${cluster.port(id)}${path}`, { headers, ...more });
  }

  function answers(id: number, path: string, status: number, token?: string): Promise<boolean> {
    const isSo = async (): Promise<boolean> => {
      const response = await ask(id, path, token);
      await response.arrayBuffer();
      return response.status === status;
    };
    return until(`server ${id} answers ${path} with ${status}`, isSo, LONG_TIMEOUT_MS);
  }

  it('refuses to start with a file that is not usable: exit code 2, line and reason', async () => {
    const file = temporaryFile('tokens', `${TOKENS}raed ${LAPTOP}\n`);
    const server = surfstore(['server', cluster.configFile, '0', '--in-memory', '--tokens', file]);
    expect(await server.closed).to.equal(2);
    expect(server.stderr).to.include(`${file}:4: a line is "LEVEL TOKEN NAME"`).and.not.include('s3cret');
  });

  it('migrates with "peer *" without a failed write, and requires tokens once that line is removed', async () => {
    const file = temporaryFile('tokens', `${TOKENS}peer *\n`);
    const servers = cluster.ids.map((id) => ({ id, host: '127.0.0.1', port: cluster.port(id) }));
    let version = 0;
    let isEnding = false;
    const without = new SurfStoreClient({ servers, deadlineMs: LONG_TIMEOUT_MS });
    const withToken = new SurfStoreClient({ servers, deadlineMs: LONG_TIMEOUT_MS, token: LAPTOP });
    atEnd(() => [without, withToken].forEach((each) => each.close()));
    let client = without;
    const write = async (): Promise<void> => {
      expect(await client.updateFile('file', version + 1, ['h'])).to.equal(true);
      version += 1;
    };
    const keepWriting = async (): Promise<void> => {
      while (!isEnding) await write();
    };
    const writesGoOn = (): Promise<boolean> => {
      // The write in flight may have been sent before the last change.
      const goal = version + 2;
      return until('writes go on', () => version >= goal, LONG_TIMEOUT_MS);
    };
    const goOver = async (): Promise<void> => {
      for (const id of cluster.ids) {
        cluster.process(id).signal('SIGTERM');
        await cluster.process(id).closed;
        await cluster.startServer(id, [...slowElections, '--tokens', file]);
        await answers(id, '/readyz', 200);
        await writesGoOn();
      }
      client = withToken;
      await writesGoOn();
      writeFileSync(file, TOKENS);
      for (const id of cluster.ids) {
        const hasRead = (): boolean => cluster.process(id).stderr.includes('the new tokens are in use');
        await until(`server ${id} has read the file`, hasRead, LONG_TIMEOUT_MS);
        expect((await ask(id, '/keys')).status).to.equal(401);
      }
      await writesGoOn();
    };
    await Promise.all([keepWriting(), goOver().finally(() => (isEnding = true))]);
    // Servers forward reads and blocks to each other with their own token.
    const block = '/blocks/2d711642b726b04401627ca9fbac32f5c8530fb1903cc4db02258717921a4881';
    expect((await ask(0, block, LAPTOP, { method: 'PUT', body: 'x' })).status).to.equal(201);
    for (const id of cluster.ids) for (const path of ['/keys', block]) await answers(id, path, 200, LAPTOP);
  });

  it('has written no token into a log', () => {
    expect(cluster.stderr).to.include('remove \\"peer *').and.not.include('s3cret');
  });
});
