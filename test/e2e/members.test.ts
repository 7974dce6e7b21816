import { expect } from 'chai';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { clusterFileText } from '../../lab/kit/processes/localCluster.js';
import {
  atEnd,
  LONG_TIMEOUT_MS,
  slowElections,
  stopEverything,
  temporaryFile,
  temporaryFolder,
  writeClusterFile,
} from '../../lab/cluster/cluster.js';
import { freePorts } from '../../lab/cluster/ports.js';
import { surfstore, type Program } from '../../lab/cluster/program.js';
import { until } from '../../lab/cluster/waiting.js';
import { MetadataClient, SurfStoreClient, type ClusterMembers } from '../../src/client/index.js';
import { readClusterFile } from '../../src/config/clusterFile.js';
import { callSurfstore } from '../../lab/cluster/inProcess.js';

describe('surfstore member, while clients that know only server 0 are running', () => {
  let ports: number[];
  /** The operator's cluster file, and the file of the first server, which the clients keep. */
  let config: string, first: string;
  let folder: string;
  let original: Program, sync: Program;
  let client: SurfStoreClient, metadata: MetadataClient;
  let change: Promise<string | undefined>;

  async function start(id: number, file: string, ...flags: readonly string[]): Promise<Program> {
    const server = surfstore([
      'server',
      file,
      String(id),
      '--data-dir',
      temporaryFolder(),
      ...slowElections,
      ...flags,
    ]);
    await server.firstLine(LONG_TIMEOUT_MS);
    return server;
  }

  async function run(...args: readonly string[]) {
    const program = callSurfstore(args);
    return { status: await program.closed, stdout: program.stdout, stderr: program.stderr };
  }

  /** The output of a command that must succeed. */
  async function output(...args: readonly string[]): Promise<string> {
    const { status, stdout, stderr } = await run(...args);
    expect(status, stdout + stderr).to.equal(0);
    return stderr + stdout;
  }

  const member = (...args: readonly string[]): Promise<string> =>
    output('member', ...args, '--timeout', '60s');
  const isStored = (name: string): Promise<boolean> =>
    until(`${name} is stored`, async () => (await client.getFileInfoMap()).has(name), LONG_TIMEOUT_MS);

  before(async () => {
    ports = await freePorts(4);
    first = writeClusterFile(ports.slice(0, 1));
    config = writeClusterFile(ports.slice(0, 3));
    original = await start(0, first);
    folder = temporaryFolder();
    writeFileSync(join(folder, 'before.txt'), 'before');
    sync = surfstore(['sync', first, folder, '--flat', '--watch']);
    const { servers } = readClusterFile(first);
    client = new SurfStoreClient({ servers });
    metadata = new MetadataClient({ servers });
    atEnd(() => [client, metadata].forEach((each) => each.close()));
    await isStored('before.txt');
    // Nothing that this watch or the sync waits for happens until server 0 is gone.
    const watch = metadata.watch({ of: 'files', prefix: 'after' });
    await watch.next();
    change = (async () => {
      for await (const { records } of watch) return records[0]?.name;
      return undefined;
    })();
  });
  after(stopEverything);

  it('says why a server cannot be added or removed, and changes nothing', async () => {
    const [unlisted, last] = await Promise.all([
      run('member', 'add', config, '1', '7'),
      run('member', 'remove', config, '0', '--timeout', '60s'),
    ]);
    expect([unlisted.status, last.status]).to.deep.equal([2, 1]);
    expect(unlisted.stderr).to.include('has no address for server 7');
    expect(last.stderr).to.include('server 0 was not removed: server 0 is the only voter');
    expect((await client.members()).members).to.have.length(1);
  });

  it('says how to cancel a learner that does not catch up, and cancels it', async () => {
    const wrong = temporaryFile('wrong.txt', clusterFileText('localhost', [ports[0] ?? 0, ports[3] ?? 0]));
    const { status, stderr } = await run('member', 'add', wrong, '1', '--wait', '0', '--timeout', '60s');
    expect(status).to.equal(1);
    expect(stderr).to.match(/server 1 does not vote yet: .*member remove .* 1$/m);
    await client.removeMember(1);
    expect((await client.members()).members).to.have.length(1);
  });

  it('adds two servers, moves one to an empty disk, and removes the leader', async () => {
    const [, moved] = await Promise.all([start(1, config, '--join'), start(2, config, '--join')]);
    expect(await member('add', config, '1', '2')).to.include('the voters are servers 0, 1 and 2');

    await moved.kill();
    writeFileSync(config, clusterFileText('localhost', ports.toSpliced(2, 1)));
    const before = (await client.members()).members[2];
    await Promise.all([start(2, config, '--join'), member('move', config, '2')]);
    const after = (await client.members()).members[2];
    expect(after).to.include({ state: 'voter', address: `localhost:${ports[3] ?? 0}` });
    expect(after?.directory).to.not.equal(before?.directory);

    // A server that starts empty does not campaign for its longest election timeout, and a fast machine gets here sooner.
    const mayCampaign = async () =>
      (await (await fetch(`http://localhost:${ports[1]}/admin/status`)).json()).uptime >= 3;
    await until('server 1 may campaign', mayCampaign, LONG_TIMEOUT_MS);
    const removal = await member('remove', first, '0');
    expect(removal).to.include('server 0 was removed').and.include('a cluster of two voters');
    expect(removal.trimEnd().split('\n').at(-1)).to.match(/surfstore blocks verify \S+ .*--repair$/);
    await original.kill();
  });

  it('leaves the clients working without server 0', async () => {
    writeFileSync(join(folder, 'after.txt'), 'after');
    expect(await change).to.equal('after.txt');
    await isStored('after.txt');
    await output('put', config, temporaryFile('remote.txt', 'remote'), '--timeout', '60s');
    await until('the sync has downloaded', () => existsSync(join(folder, 'remote.txt')), LONG_TIMEOUT_MS);
    expect(readFileSync(join(folder, 'remote.txt'), 'utf8')).to.equal('remote');
    expect(sync.stdout + sync.stderr).to.not.include('has failed');
  });

  it('works from the members, with a file that lists a removed server or a placeholder', async () => {
    const printed = await member('list', `localhost:${ports[1] ?? 0}`, '--file');
    expect(printed).to.include('metadata0: unused.invalid:1');
    const [listed, verified] = await Promise.all([
      member('list', temporaryFile('new.txt', printed), '--json'),
      output('blocks', 'verify', config, '--timeout', '60s'),
    ]);
    expect((JSON.parse(listed) as ClusterMembers).members.map(({ id }) => id)).to.deep.equal([1, 2]);
    expect(verified).to.include('3 are on every server that should have them');
    expect(await output('health', config, '--wait', '60s')).to.include('2 of 2 answer');
  });
});
