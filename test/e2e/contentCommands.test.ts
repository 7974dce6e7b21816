import { expect } from 'chai';
import { randomBytes } from 'node:crypto';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Cluster, slowElections, stopEverything, temporaryFolder } from '../../lab/cluster/cluster.js';
import { Connection } from '../../src/client/cluster/connection.js';
import type { Session } from '../../src/cli/shared/command.js';
import { FileContents } from '../../src/cli/shared/fileContents.js';
import { Client } from '../../src/client/api/connect.js';
import { readClusterFile } from '../../src/config/clusterFile.js';
import { keyOf } from '../../src/protocol/blocks.js';
import { messageOf } from '../../src/util/errors.js';
import { runScript, runScriptInProcess } from './shell.js';

describe('put, cat and rm, with the address of one server as the default cluster', () => {
  let cluster: Cluster;
  let folder: string;
  let session: Session;

  before(async () => {
    ({ cluster } = await Cluster.startWithLeader(3, { flags: slowElections, inProcess: true }));
    folder = temporaryFolder();
    const config = readClusterFile(cluster.configFile);
    const connection = new Connection({ servers: config.servers });
    session = { cluster: config, connection, client: new Client(connection) };
  });
  after(async () => {
    session.client.close();
    await stopEverything();
  });

  const options = () => ({ cwd: folder, env: { SURFSTORE_CLUSTER: `localhost:${cluster.port(1)}` } });
  const run = (script: string, { onTerminal = false } = {}) =>
    onTerminal ? runScript(script, options(), true) : runScriptInProcess(script, options());

  async function withContents<Result>(action: (contents: FileContents) => Promise<Result>) {
    const contents = new FileContents(session, 30_000);
    try {
      return await action(contents);
    } finally {
      contents.close();
    }
  }

  it('store what sync reads, and read what sync stores', async () => {
    const repeated = randomBytes(65_536);
    const content = Buffer.concat([repeated, randomBytes(20 * 65_536), repeated, randomBytes(7)]);
    writeFileSync(join(folder, 'a.bin'), content);
    mkdirSync(join(folder, 'synced'));
    writeFileSync(join(folder, 'synced', 'b.bin'), content.subarray(1));
    const { stdout, stderr } = await run(
      'surfstore put ./a.bin && surfstore put /dev/null empty && surfstore sync synced 4096 && surfstore cat b.bin >b.bin',
    );
    expect(stderr).to.equal('');
    expect(stdout).to.include(
      `stored a.bin: version 1, ${content.length} bytes\nstored empty: version 1, 0 bytes\n`,
    );
    expect(readFileSync(join(folder, 'synced', 'a.bin')).equals(content)).to.equal(true);
    expect(readFileSync(join(folder, 'synced', 'empty'))).to.have.length(0);
    expect(readFileSync(join(folder, 'b.bin')).equals(content.subarray(1))).to.equal(true);
  });

  it('keep the stored file when a pipe is empty, and say how to store an empty file', async () => {
    await run('echo dump | surfstore put - db.sql');
    for (const script of ['false | surfstore put - db.sql', 'surfstore put <(false) db.sql']) {
      const { status, stderr } = await runScript(script, options());
      expect(status).to.equal(2);
      expect(stderr).to.match(/input is empty.* \/dev\/null db\.sql\n$/);
    }
    expect((await run('surfstore cat db.sql')).stdout).to.equal('dump\n');
    expect((await run(': >db.sql; surfstore put db.sql')).stdout).to.include('version 2, 0 bytes');
  });

  it('keep a private file private in synced folders, also when it replaces a public one', async () => {
    const sync = 'surfstore sync keys --prefix keys/';
    const { stdout, stderr } = await run(
      `umask 022; mkdir keys; echo 1 | tee keys/old keys/open id; chmod 600 id; ${sync}; echo 2 >id; ` +
        `surfstore put id keys/old; surfstore put id keys/sub/new; ${sync}; ${sync}; stat -c %a keys/old keys/sub/new keys/open`,
    );
    expect([stderr, stdout.split('\n').slice(-4)]).to.deep.equal(['', ['600', '600', '644', '']]);
  });

  it('keep a private file private that is redirected to stdin', async () => {
    const { stdout } = await runScript(
      'umask 022; mkdir given; echo 1 >pem; chmod 600 pem; surfstore put - given/pem <pem; ' +
        'surfstore sync given --prefix given/; stat -c %a given/pem',
      options(),
    );
    expect(stdout).to.match(/\n600\n$/);
  });

  it('refuse a private file whose permissions cannot be recorded, with a command that stores it without them', async () => {
    const { stderr } = await run(
      `surfstore update lost/.surfattributes 1 ${'a'.repeat(64)}; umask 077; echo 1 >'my key'; surfstore put 'my key' lost/key`,
    );
    await run('surfstore rm lost/.surfattributes');
    const advice = /run: (.*)/.exec(stderr)?.[1] ?? expect.fail(stderr);
    expect((await runScript(`${advice}; surfstore cat lost/key`, options())).stdout).to.match(/\n1\n$/);
  });

  it('refuse a folder as the new name of a file, as does mv', async () => {
    await run('echo 1 >dump; surfstore put dump');
    for (const command of ['put dump dumps/', 'put dump .', 'mv dump dumps/', 'mv dump dumps/..']) {
      const { status, stderr } = await run(`surfstore ${command}`);
      expect(status, command).to.equal(2);
      expect(stderr).to.include('This names a folder');
    }
    expect((await run('surfstore mv dump dumps/.1; surfstore cat dumps/.1')).stdout).to.equal('1\n');
  });

  it('continue the versions of a deleted file, and point to the commands for keys', async () => {
    const { stdout, stderr } = await run(
      'echo 1 | surfstore put - c; surfstore rm c; surfstore kv set c x; surfstore cat c; echo 3 | surfstore put - c; surfstore update c 9 h',
    );
    expect(stdout).to.equal('stored c: version 1, 2 bytes\nstored c: version 3, 2 bytes\nfalse\n');
    expect(stderr).to.equal(
      'surfstore: there is no file "c", but there is a key of that name: use kv get\n' +
        'surfstore: version 9 is not one above the stored version, which is 3: write version 4\n',
    );
  });

  it('on a terminal, escape control characters and show the progress of long operations', async () => {
    const { stdout } = await run(
      String.raw`printf 'a\033[2J\tb\n' | surfstore put - d && surfstore cat d && surfstore blocks verify && surfstore backup save saved`,
      { onTerminal: true },
    );
    expect(stdout).to.include('a\\u001b[2J\tb\r\n');
    for (const label of ['storing ...', 'verifying ...', 'saving ...']) expect(stdout).to.include(label);
  });

  it('write the next version if another client writes during the upload', async () => {
    async function* blocks() {
      await session.client.fileMap.updateFile('raced', 1, ['other']);
      yield Buffer.from('mine');
    }
    expect(await withContents((contents) => contents.write('raced', blocks()))).to.equal(2);
  });

  it('report a missing block', async () => {
    await session.client.fileMap.updateFile('lost', 1, [keyOf(Buffer.from('never stored'))]);
    const { status, stderr } = await run('surfstore cat lost; code=$?; surfstore rm lost; exit $code');
    expect(status).to.equal(1);
    expect(stderr).to.match(/block \w{64} of "lost" is missing, so the output is incomplete/);
  });

  it('never store a file whose blocks were collected during the upload', async () => {
    async function* blocks() {
      for (let count = 0; count < 16; count += 1) yield randomBytes(10);
      expect((await run('surfstore blocks gc --grace 0')).stdout).not.to.include('\n0 copies');
      yield randomBytes(10);
    }
    const error = await withContents((contents) => contents.write('collected', blocks())).catch(messageOf);
    expect(error).to.include('blocks gc removed blocks during the upload');
    expect((await session.client.fileMap.getFileInfoMap()).has('collected')).to.equal(false);
  });
});
