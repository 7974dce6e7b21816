import { readdirSync, readFileSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { createServer, type RequestListener } from 'node:http';
import { basename, join } from 'node:path';
import { expect } from 'chai';
import { readBackup } from '../../src/backup/backupFile.js';
import { saveBackup } from '../../src/backup/save.js';
import { SavedBlocks } from '../../src/backup/savedBlocks.js';
import { keyOf } from '../../src/protocol/blocks.js';
import { type BlockPeer, PeerUnavailableError } from '../../src/server/blocks/clusterBlocks.js';
import { encodePut, encodeRaiseEpoch } from '../../lab/sim/commandTexts.js';
import { closeServers, listen } from '../support/xmlrpcServer.js';
import { rejection } from '../server/blocks/suite.js';
import { cleanUp, lostIn, newFolder, SavedServer, sourceOf } from './savedServer.js';

const hashOf = (text: string): string => keyOf(Buffer.from(text));
const serving = (listener: RequestListener): Promise<number> => listen(createServer(listener));
const down = (): Promise<never> => Promise.reject(new PeerUnavailableError('server 1 is down'));
const silentPeer: BlockPeer = { id: 1, put: down, get: down, has: down };

describe('saving a backup', () => {
  let server: SavedServer;
  let folder: string;

  beforeEach(async () => {
    server = await SavedServer.start();
    folder = newFolder();
  });
  afterEach(async () => {
    await cleanUp();
    await closeServers();
  });

  /** Saves, and calls `meanwhile` each time that a state has been read and its blocks have not. */
  function saveWhile(meanwhile: () => unknown): ReturnType<typeof saveBackup> {
    const source = sourceOf([server.port]);
    const state = source.state.bind(source);
    source.state = async (path) => {
      const backup = await state(path);
      await meanwhile();
      return backup;
    };
    return saveBackup(source, folder);
  }

  it('fetches only the blocks that files need and the directory lacks, and keeps earlier backups', async () => {
    await server.store.put(Buffer.from('garbage'));
    await server.write('a', 'one', 'two');
    const first = await server.save(folder);
    await server.write('a', 'one', 'three');
    const second = await server.save(folder);
    expect(first).to.include({ blocks: 2, fetched: 2 });
    expect(second).to.include({ blocks: 2, fetched: 1 });
    expect(readdirSync(folder).sort()).to.deep.equal([basename(first.file), basename(second.file), 'blocks']);
    expect([await lostIn(first.file), await lostIn(second.file)]).to.deep.equal([[], []]);
  });

  it('gives up on a frozen server in seconds if its timeout is short', async () => {
    const frozen = await serving(() => undefined);
    expect(await rejection(saveBackup(sourceOf([frozen]), folder))).to.include({ kind: 'noLeader' });
  });

  it('notices a block of the backup that is missing or corrupt, and the next save replaces it', async () => {
    const [missing = '', damaged = ''] = await server.write('a', 'one', 'two', 'three');
    const { file } = await server.save(folder);
    const saved = new SavedBlocks(folder);
    rmSync(saved.pathOf(missing));
    writeFileSync(saved.pathOf(damaged), 'twp');
    expect(await lostIn(file)).to.have.members([missing, damaged]);
    expect(await server.save(folder)).to.include({ fetched: 2 });
    expect(await lostIn(file)).to.deep.equal([]);
  });

  it('lists the blocks that the cluster never had, even if clients keep naming new ones', async () => {
    let files = 0;
    const nameAnother = (): void => server.name(`file ${(files += 1)}`, [hashOf(String(files))]);
    nameAnother();
    const { file } = await saveWhile(nameAnother);
    const { absent, state } = await readBackup(file);
    expect([...absent]).to.have.members(
      state.files.list().flatMap(([, { hashList }]) => hashList as string[]),
    );
    expect(await lostIn(file)).to.deep.equal([]);
  });

  it('takes a later state when a block was collected after its file had changed', async () => {
    const old = await server.write('a', 'old');
    const { absent, file } = await saveWhile(async () => {
      if (server.state.files.versionOf('a') === 1) await server.write('a', 'new');
      await server.store.remove(old, () => false);
    });
    const { state } = await readBackup(file);
    expect(state.files.recordOf('a')).to.deep.equal({ version: 2, hashList: [hashOf('new')] });
    expect([absent.size, await lostIn(file)]).to.deep.equal([0, []]);
  });

  it('gives up, and leaves no file, when collections always come first', async () => {
    let hashes = await server.write('a', 'first');
    const error = await rejection(
      saveWhile(async () => {
        const old = hashes;
        hashes = await server.write('a', `after ${old.join()}`);
        server.apply(encodeRaiseEpoch(server.state.epoch.current + 1));
        await server.store.remove(old, () => false);
      }),
    );
    expect(String(error)).to.contain('blocks are collected faster than they are saved');
    expect(readdirSync(folder)).to.deep.equal(['blocks']);
  });

  it('asks for all missing blocks before it fetches one, so that their grace period begins anew', async () => {
    const hashes = await server.write('a', 'one', 'two');
    const calls: string[] = [];
    const { store } = server;
    const has = store.has.bind(store);
    const get = store.get.bind(store);
    store.has = (asked) => has(asked).finally(() => calls.push(`has ${asked.join()}`));
    store.get = (hash) => get(hash).finally(() => calls.push('get'));
    await server.save(folder);
    expect(calls).to.deep.equal([`has ${hashes.join()}`, 'get', 'get']);
  });

  it('fails when only a server that is down may have a block, unless that is allowed', async () => {
    server = await SavedServer.start([silentPeer]);
    server.name('a', [hashOf('far away')]);
    expect(String(await rejection(server.save(folder)))).to.match(
      /server 1 is down.*--allow-missing-blocks$/,
    );
    expect(readdirSync(folder)).to.deep.equal(['blocks']);
    expect([...(await server.save(folder, true)).absent]).to.deep.equal([hashOf('far away')]);
  });

  it('leaves no file when the cluster goes down between state and blocks, whatever is allowed', async () => {
    await server.write('a', 'one');
    server.store.get = () => {
      expect(readdirSync(folder).filter((name) => name.endsWith('.jsonl'))).to.deep.equal([]);
      server.isCrashed = true;
      return Promise.resolve(undefined);
    };
    expect(String(await rejection(server.save(folder, true)))).to.contain('server 0: isCrashed');
    expect(readdirSync(folder)).to.deep.equal(['blocks']);
  });

  it('does not take the 404 of a proxy for a block that the cluster lacks', async () => {
    const port = await serving((_request, response) => response.writeHead(404).end('<html>'));
    expect(String(await rejection(sourceOf([port]).block(hashOf('one'))))).to.contain('as from a proxy');
  });

  it('goes on to the next server after an answer that is cut off, or is no backup', async () => {
    server.apply(encodePut('key', 'v'.repeat(300_000)));
    const whole = readFileSync((await server.save(newFolder())).file);
    const ports = [
      await serving((_request, response) => response.end(whole.subarray(0, -100))),
      await serving((_request, response) => response.end('<html>Sign in')),
      await serving((_request, response) => response.writeHead(404).end('404 page not found')),
    ];
    expect(await rejection(saveBackup(sourceOf(ports), folder))).to.include({
      kind: 'noLeader',
      message:
        'no server can provide a backup: server 0: its answer is not a complete backup; ' +
        'server 1: its answer is not a complete backup; server 2: 404 page not found',
    });
    const { state } = await readBackup((await saveBackup(sourceOf([...ports, server.port]), folder)).file);
    expect(state.keys.get('key')).to.have.lengthOf(300_000);
  });

  for (const framing of ['Content-Length', 'chunks'])
    it(`reads the answer of a proxy that uses ${framing}`, async () => {
      server.apply(encodePut('key', 'v'.repeat(1_000_000)));
      const whole = readFileSync((await server.save(newFolder())).file);
      const port = await serving((_request, response) => {
        response.writeHead(200, framing === 'chunks' ? {} : { 'Content-Length': whole.length });
        for (let at = 0; at < whole.length; at += 50_000) response.write(whole.subarray(at, at + 50_000));
        response.end();
      });
      const { file } = await saveBackup(sourceOf([port]), folder);
      expect(readFileSync(file).equals(whole)).to.equal(true);
    });

  it('removes what a killed save left long ago, and nothing else', async () => {
    const old = 'unfinished-0123456789ab';
    const recent = 'unfinished-ba9876543210';
    const other = 'unfinished-notes';
    for (const name of [old, recent, other]) writeFileSync(join(folder, name), '');
    for (const name of [old, other]) utimesSync(join(folder, name), 1, 1);
    const { file } = await server.save(folder);
    expect(readdirSync(folder)).to.have.members([recent, other, basename(file), 'blocks']);
  });

  it('refuses a data directory, whose server would collect the blocks', async () => {
    writeFileSync(join(folder, 'owner'), '');
    expect(await rejection(server.save(folder))).to.include({ kind: 'usage' });
    expect(readdirSync(folder)).to.deep.equal(['owner']);
  });

  it('refuses a file in place of the directory', async () => {
    const file = join(folder, 'cluster.txt');
    writeFileSync(file, '');
    expect(String(await rejection(server.save(file)))).to.contain(`Error: ${file} is not a directory`);
  });
});
