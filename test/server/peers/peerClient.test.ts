import { createServer } from 'node:http';
import { text } from 'node:stream/consumers';
import { expect } from 'chai';
import { HttpBlockPeer } from '../../../src/server/peers/blockPeer.js';
import { CutLinks } from '../../../src/driver/cutLinks.js';
import { PeerClient } from '../../../src/server/peers/peerClient.js';
import { RpcTransport } from '../../../src/server/peers/rpcTransport.js';
import type { SendOutcome } from '../../../src/driver/transport.js';
import { SMALL_BLOCK_BYTES } from '../../../src/protocol/blockBatches.js';
import { keyOf } from '../../../src/protocol/blocks.js';
import { closeServers, listen, until } from '../../support/xmlrpcServer.js';
import { requests } from './requests.js';

/** No request of these tests ends by a timeout. */
const HOUR_MS = 3_600_000;
const FORWARDED_MAX = 2;
const block = Buffer.alloc(SMALL_BLOCK_BYTES + 1);

const refusal = { type: 'refusal', from: 1, to: 0, term: 3, reason: 'roster' };

function answerXml(value: string): string {
  return `<methodResponse><params><param><value><string>${value}</string></value></param></params></methodResponse>`;
}

describe('peers: the client of a peer', () => {
  let cutLinks: CutLinks;
  let client: PeerClient;
  /** The requests that the peer has got and does not answer: the method, `block` or `ping`. */
  let held: string[];

  /** A peer that answers the messages of Raft, and all other requests only if it is not busy. */
  async function startPeer(isBusy: boolean): Promise<void> {
    held = [];
    const server = createServer((request, response) => {
      const answer = (body: string): void => {
        // An upload that takes 250 ms is accompanied by pings.
        const kind = request.method === 'PUT' ? 'block' : 'ping';
        const method = /<methodName>(.*?)</.exec(body)?.[1] ?? kind;
        if (method.startsWith('surfstore.')) response.end(answerXml(JSON.stringify(refusal)));
        else if (isBusy) held.push(method);
        else if (method === 'block') response.writeHead(201).end();
        else response.end(answerXml(method));
      };
      text(request).then(answer, () => undefined);
    });
    cutLinks = new CutLinks();
    client = new PeerClient(
      { id: 1, host: '127.0.0.1', port: await listen(server) },
      { cutLinks, forwardedMax: FORWARDED_MAX },
    );
  }

  /** One request of each kind but Raft's. */
  function ask(blocks: HttpBlockPeer): Promise<unknown>[] {
    return [
      client.call('forwarded', 'forwarded', [], HOUR_MS).promise,
      client.call('probe', 'probe', [], HOUR_MS).promise,
      blocks.put(block, keyOf(block)),
      client.dashboard.call('dashboard'),
    ];
  }

  afterEach(async () => {
    client.close();
    await closeServers();
  });

  it('carries votes, heartbeats and appends while all other connections are busy and more requests wait', async () => {
    await startPeer(true);
    const blocks = new HttpBlockPeer(0, client, HOUR_MS);
    let ended = 0;
    const end = (): void => void (ended += 1);
    for (let round = 0; round < 10; round += 1) for (const request of ask(blocks)) request.then(end, end);
    const full = { forwarded: FORWARDED_MAX, probe: 10, block: 8, dashboard: 6 };
    const counts = (): Record<string, number> =>
      Object.fromEntries(
        Object.keys(full).map((kind) => [kind, held.filter((each) => each === kind).length]),
      );
    await until(() => Object.entries(full).every(([kind, count]) => (counts()[kind] ?? 0) >= count));

    const transport = new RpcTransport(new Map([[1, client]]), HOUR_MS);
    for (const request of Object.values(requests)) {
      const outcome = await new Promise<SendOutcome>((resolve) => transport.send(request, resolve));
      expect(outcome, request.type).to.deep.equal({ response: refusal });
    }
    expect(ended, 'other requests that have ended').to.equal(0);
    expect(counts()).to.deep.equal(full);
  });

  it('loses every answer but the dashboard’s while the link is cut, and none once it is healed', async () => {
    await startPeer(false);
    const blocks = new HttpBlockPeer(0, client, HOUR_MS);
    const outcomes = (): Promise<unknown[]> =>
      Promise.all(ask(blocks).map((answer) => answer.catch((error: unknown) => (error as Error).message)));
    const lost = 'the link to server 1 is cut';
    cutLinks.cut([1]);
    expect(await outcomes()).to.deep.equal([lost, lost, lost, 'dashboard']);
    cutLinks.cut([2]);
    expect(await outcomes()).to.deep.equal(['forwarded', 'probe', { isNew: true }, 'dashboard']);
  });
});
