import { copyFileSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { expect } from 'chai';
import { keyOf } from '../../src/protocol/blocks.js';
import { FakeS3 } from '../support/fakeS3.js';
import { Cluster, LONG_TIMEOUT_MS, stopEverything, temporaryFolder } from '../../lab/cluster/cluster.js';
import { DescribedApi } from '../support/describedApi.js';
import type { ExitStatus } from '../../lab/cluster/program.js';
import { within } from '../../lab/cluster/waiting.js';
import { callSurfstore } from '../../lab/cluster/inProcess.js';

const env = { AWS_ACCESS_KEY_ID: 'key', AWS_SECRET_ACCESS_KEY: 'secret' };
const block = Buffer.from('kelp');
const hash = keyOf(block);

async function backup(...args: string[]): Promise<{ status: ExitStatus; stdout: string; stderr: string }> {
  const program = callSurfstore(['backup', ...args], { env });
  const status = await within(program.closed, LONG_TIMEOUT_MS, 'the end of the command');
  return { status, stdout: program.stdout, stderr: program.stderr };
}

describe('surfstore backup', function () {
  this.timeout(180_000);

  let s3: FakeS3;
  let old: Cluster;
  let folder: string;
  let file: string;
  let printed: string;

  const blocksAt = (prefix: string): string[] => [
    '--blocks',
    `s3://bucket/${prefix}?endpoint=${s3.endpoint}`,
  ];

  before(async () => {
    s3 = await FakeS3.start();
    old = await Cluster.start(1, { flags: blocksAt('old'), env });
    await old.leader(LONG_TIMEOUT_MS);
    await old.call(0, 'putblock', [block]);
    await old.update(0, 'a.txt', 1, [hash]);
    folder = join(temporaryFolder(), 'not', 'there');
    ({ stdout: printed } = await backup('save', old.configFile, folder));
    file = join(folder, readdirSync(folder).find((name) => name.endsWith('.jsonl')) ?? '');
  });

  after(async () => {
    await stopEverything();
    await s3.close();
  });

  it('saves a server without a directory, with the blocks of its bucket', async () => {
    expect(printed).to.equal(`${file}: entry 2, 1 file, 0 keys, 1 block (1 new)\n`);
    expect(await backup('check', file)).to.deep.equal({
      status: 0,
      stdout: `${file} is whole: entry 2, 1 file, 0 keys, 1 block (4 bytes)\n`,
      stderr: '',
    });
    const api = await DescribedApi.load();
    expect((await api.ask(old.port(0), 'GET', '/admin/backup')).text).to.contain('"bucket":true');
  });

  it('restores under a new prefix, and not under that of the old cluster', async () => {
    const restored = await Cluster.prepare(1, blocksAt('new'), {
      durable: true,
      env,
    });
    const command = ['restore', file, restored.configFile, '0', '--data-dir', restored.dataDir(0)];
    const refused = await backup(...command, ...blocksAt('old'));
    expect(refused.status).to.equal(2);
    expect(refused.stderr).to.match(/^surfstore: the prefix in --blocks holds blocks already.*\n$/);
    expect(await backup(...command, ...blocksAt('new'))).to.include({ status: 0, stderr: '' });
    s3.objects.delete(`old/${hash.slice(0, 2)}/${hash}`);
    await restored.startServer(0);
    await restored.leader(LONG_TIMEOUT_MS);
    expect(await restored.update(0, 'a.txt', 2, [hash])).to.equal(true);
    expect(Buffer.from((await restored.call(0, 'getblock', [hash])) as Uint8Array)).to.deep.equal(block);
  });

  it('prunes only with a rule, and says what it deletes', async () => {
    const older = join(folder, '2020-01-01T00-00-00Z.jsonl');
    copyFileSync(file, older);
    for (const wrong of [[], ['--keep-last', '0'], ['--keep-within', '30']])
      expect((await backup('prune', folder, ...wrong)).status).to.equal(2);
    const text = (verb: string): string =>
      `${verb} ${older}\n${verb} 1 backup and 0 blocks (0 bytes); 1 backup kept\n`;
    expect((await backup('prune', folder, '--keep-within', '30d', '--dry-run')).stdout).to.equal(
      text('would delete'),
    );
    expect(await backup('prune', folder, '--keep-last', '1')).to.include({
      status: 0,
      stdout: text('deleted'),
    });
  });

  it('prunes beside an archive, and warns that the blocks are kept', async () => {
    const older = join(folder, '2020-01-01T00-00-00Z.jsonl');
    const archive = join(folder, 'config.tar.gz');
    copyFileSync(file, older);
    writeFileSync(archive, gzipSync('M: 1'));
    const { status, stdout, stderr } = await backup('prune', folder, '--keep-last', '1');
    rmSync(archive);
    expect(status).to.equal(0);
    expect(stdout).to.include(`deleted ${older}`);
    expect(stderr).to.include('warning: the blocks are kept, because "config.tar.gz" may hold a backup');
  });

  it('exits with 1 for a backup that has lost a block, and names the file that needs it', async () => {
    rmSync(join(folder, 'blocks'), { recursive: true });
    const { status, stderr } = await backup('check', file);
    expect(status).to.equal(1);
    expect(stderr).to.match(/^surfstore: \S+ lacks 1 block of "a.txt": .*use another backup\n$/);
  });

  it('exits with 3 when no server answers', async () => {
    await old.crash(0);
    const { status, stderr } = await backup('save', old.configFile, folder, '--timeout', '0s');
    expect(status).to.equal(3);
    expect(stderr).to.match(/^surfstore: no server can provide a backup: server 0: isCrashed: .*\n$/);
  });
});
