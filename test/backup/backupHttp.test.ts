import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { get, type IncomingMessage } from 'node:http';
import { join } from 'node:path';
import { expect } from 'chai';
import { type Backup, readBackup } from '../../src/backup/backupFile.js';
import { ServiceError } from '../../src/protocol/errors.js';
import { encodeDelete, encodePut } from '../../lab/sim/commandTexts.js';
import { until } from '../../lab/cluster/waiting.js';
import { rejection } from '../server/blocks/suite.js';
import { cleanUp, newFolder, SavedServer } from './savedServer.js';

/** Together more than the buffers of a connection hold. */
const KEYS = 200;
const VALUE = 'v'.repeat(100_000);

async function largeServer(): Promise<SavedServer> {
  const server = await SavedServer.start();
  for (let key = 0; key < KEYS; key += 1) server.state.keys.put({ key: String(key), value: VALUE });
  return server;
}

/** An answer of which nothing is read yet. */
async function begin({ url }: SavedServer, headers = {}): Promise<IncomingMessage> {
  const [answer] = (await once(get(url, { agent: false, headers }), 'response')) as [IncomingMessage];
  return answer.on('error', () => undefined);
}

async function backupIn(answer: IncomingMessage): Promise<Backup> {
  const pieces: Buffer[] = [];
  await new Promise((resolve) =>
    answer.on('data', (piece: Buffer) => pieces.push(piece)).on('close', resolve),
  );
  const file = join(newFolder(), 'backup.jsonl');
  writeFileSync(file, Buffer.concat(pieces));
  return readBackup(file);
}

/** Counts the chunks that are made, and the views that are still frozen. */
function watch({ state }: SavedServer): { chunks: number; open: number } {
  const seen = { chunks: 0, open: 0 };
  state.snapshot = () => expect.fail('the limit of the disk would take this for a snapshot');
  const frozenView = state.frozenView.bind(state);
  state.frozenView = (chunkChars) => {
    const reader = frozenView(chunkChars);
    seen.open += 1;
    return {
      next: () => {
        seen.chunks += 1;
        return reader.next();
      },
      return: () => {
        seen.open -= 1;
        reader.return?.();
        return { done: true, value: undefined };
      },
    };
  };
  return seen;
}

describe('GET /admin/backup', () => {
  afterEach(cleanUp);

  it('has all that was applied when a majority confirmed the read', async () => {
    const server = await SavedServer.start();
    server.confirm = () => new Promise(setImmediate).then(() => server.apply(encodePut('late', 1)));
    const { header, state } = await backupIn(await begin(server));
    expect(header).to.include({ index: 2, keys: 1 });
    expect(state.keys.get('late')).to.equal(1);
  });

  it('is 503 without a majority, and 400 for a wrong time-out', async () => {
    const server = await SavedServer.start();
    server.confirm = () => Promise.reject(new ServiceError('noLeader', 'none was found'));
    const answer = await fetch(server.url);
    expect([answer.status, await answer.text()]).to.deep.equal([503, 'noLeader: none was found\n']);
    expect((await fetch(`${server.url}?timeout_ms=soon`)).status).to.equal(400);
  });

  it('answers HEAD without reading the state, and POST with 405', async () => {
    const server = await SavedServer.start();
    const seen = watch(server);
    expect((await fetch(server.url, { method: 'HEAD' })).status).to.equal(200);
    expect((await fetch(server.url, { method: 'POST', body: '' })).status).to.equal(405);
    expect(seen).to.deep.equal({ chunks: 0, open: 0 });
  });

  it('is also served to a request of an unusual shape', async () => {
    const server = await SavedServer.start();
    const answer = await begin(server, { TE: 'trailers' });
    expect(answer.headers['transfer-encoding']).to.equal('chunked');
    expect((await backupIn(answer)).header.index).to.equal(1);
  });

  it('shows one moment, and is made no faster than it is read', async () => {
    const server = await largeServer();
    const seen = watch(server);
    const answer = await begin(server);
    // Each turn of the event loop would make at least one chunk.
    for (let turn = 0; turn < 2 * KEYS; turn += 1) await new Promise(setImmediate);
    expect(seen.chunks).to.be.below(KEYS - 2);
    server.apply(encodePut(String(KEYS - 1), 'changed'));
    server.apply(encodeDelete(String(KEYS - 2)));
    server.apply(encodePut('new', 1));
    const { header, state } = await backupIn(answer);
    expect(header).to.include({ index: 1, keys: KEYS });
    expect(state.keys.list().filter(([, value]) => value === VALUE)).to.have.lengthOf(KEYS);
    expect(state.keys.size).to.equal(KEYS);
    expect(seen.open).to.equal(0);
  });

  it('serves two at a time, and frees the place and the view of a client that hangs up', async () => {
    const server = await largeServer();
    const seen = watch(server);
    const answers = [await begin(server), await begin(server)];
    expect(await (await fetch(server.url)).text()).to.match(/^overloaded: 2 backups are already in progress/);
    for (const answer of answers) answer.destroy();
    await until('both views are released', () => seen.open === 0);
    expect((await fetch(server.url, { method: 'HEAD' })).status).to.equal(200);
  });

  it('ends without its last line when the server is crashed meanwhile', async () => {
    const server = await largeServer();
    const answer = await begin(server);
    server.isCrashed = true;
    expect(await rejection(backupIn(answer))).to.include({ kind: 'damaged' });
  });
});
