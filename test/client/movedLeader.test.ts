import { createServer } from 'node:http';
import { expect } from 'chai';
import { KeyValueClient, type ServerInfo } from '../../src/client/index.js';
import { addressOf } from '../../src/wire/net/connections.js';
import { OpenCall, until } from '../../lab/cluster/waiting.js';
import { closeServers, listen } from '../support/xmlrpcServer.js';

const PATIENCE_MS = 60_000;

/** Servers 0 and 1 name server 2 as the leader, at an address that the client's list does not have. */
class Scene {
  readonly asked: string[] = [];
  readonly servers: ServerInfo[] = [];
  /** The list of servers 0 and 1. */
  theirs: ServerInfo[] = [];

  /** @param areOthersSame whether the two know each other by the addresses that the client has */
  static async of(areOthersSame: boolean): Promise<Scene> {
    const scene = new Scene();
    for (const id of [0, 1]) scene.servers.push(await scene.serve(id, (path) => scene.follow(id, path)));
    const others = await Promise.all([0, 1].map((id) => scene.serve(id, () => undefined)));
    const leader = await scene.serve(2, () => ({ code: 'success', payload: { value: 'found' } }));
    scene.theirs = [...(areOthersSame ? scene.servers : others), leader];
    scene.servers.push(await scene.serve(2, () => undefined));
    return scene;
  }

  private follow(id: number, path: string): object {
    const leader = this.theirs[2] ?? expect.fail('no leader');
    const message = `this server does not lead; server 2 at ${addressOf(leader)} does`;
    if (path === '/messages') return { code: 'redirect', payload: { message, leader } };
    return { id, members: this.theirs.map((server) => ({ id: server.id, address: addressOf(server) })) };
  }

  /** Without an answer it hangs up. */
  private async serve(id: number, answer: (path: string) => object | undefined): Promise<ServerInfo> {
    const server = createServer(({ url = '' }, response) => {
      this.asked.push(`${id} ${url}`);
      const json = answer(url);
      if (json === undefined) response.destroy();
      else response.end(JSON.stringify(json));
    });
    return { id, host: '127.0.0.1', port: await listen(server) };
  }
}

describe('client: a leader at another address than its own list has', () => {
  let client: KeyValueClient;
  afterEach(async () => {
    client.close();
    await closeServers();
  });

  function clientOf({ servers }: Scene): KeyValueClient {
    return (client = new KeyValueClient({
      servers,
      deadlineMs: PATIENCE_MS,
      attemptMs: PATIENCE_MS,
      backoff: { minMs: 2, maxMs: 4 },
    }));
  }

  it('is found, and asked first from then on; the list that the client was given stays as it is', async () => {
    const scene = await Scene.of(true);
    const given = [...scene.servers];
    expect(await clientOf(scene).get('k')).to.equal('found');
    scene.asked.length = 0;
    expect(await client.get('k')).to.equal('found');
    expect(scene.asked.filter((call) => call.endsWith('/messages'))).to.deep.equal(['2 /messages']);
    expect(scene.servers).to.deep.equal(given);
  });

  it('is not called when most addresses differ: from here they may lead to another cluster', async () => {
    const scene = await Scene.of(false);
    const read = new OpenCall(clientOf(scene).get('k'));
    const hasTriedOn = (): boolean => {
      const askedAt = scene.asked.findIndex((call) => call.endsWith('/admin/status'));
      return askedAt >= 0 && scene.asked.length > askedAt + 30;
    };
    await until(
      'many rounds have followed the question for the list',
      () => !read.isWaiting || hasTriedOn(),
      PATIENCE_MS,
    );
    expect(read.outcome).to.equal(undefined);
  });
});
