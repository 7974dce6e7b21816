import { join } from 'node:path';
import { expect } from 'chai';
import {
  Cluster,
  LONG_TIMEOUT_MS,
  stopEverything,
  temporaryFile,
  temporaryFolder,
} from '../../lab/cluster/cluster.js';
import { type Program, surfstore } from '../../lab/cluster/program.js';
import { newToken } from '../../lab/cluster/secrets.js';
import { until } from '../../lab/cluster/waiting.js';
import { readCatalog } from '../../src/backup/catalog.js';
import { lastMomentOf } from '../../src/backup/changes/periods.js';
import { connect, MetadataClient } from '../../src/client/index.js';
import { XmlRpcClient } from '../../src/wire/xmlrpc/index.js';
import { runScriptInProcess } from './shell.js';

describe('backup follow', () => {
  const tokens = { admin: newToken(), ci: newToken(), ann: newToken() };
  let cluster: Cluster;
  let admin: MetadataClient;
  let follower: Program;
  let folder = '';
  let backups = '';
  let env: Record<string, string>;

  beforeEach(async () => {
    const lines = `peer ${tokens.admin} admin\nwrite ${tokens.ci} ci\nwrite ${tokens.ann} ann\nread *\n`;
    cluster = await Cluster.start(1, {
      durable: true,
      flags: ['--tokens', temporaryFile('tokens', lines)],
      inProcess: true,
    });
    admin = cluster.connect(MetadataClient, { token: tokens.admin, deadlineMs: LONG_TIMEOUT_MS });
    await admin.keepHistory({ files_bytes: 2 ** 20, keys_bytes: 2 ** 20, files_for_ms: 60_000 });
    folder = temporaryFolder();
    backups = join(folder, 'backups');
    env = {
      SURFSTORE_CLUSTER: cluster.configFile,
      SURFSTORE_TOKEN: tokens.admin,
      CI: tokens.ci,
      ANN: tokens.ann,
    };
    follower = surfstore(['backup', 'follow', backups], { env });
    await until('the first base', () => follower.stdout.includes('is the base'), LONG_TIMEOUT_MS);
  });
  afterEach(stopEverything);

  function run(script: string): ReturnType<typeof runScriptInProcess> {
    const as = 'ci() { SURFSTORE_TOKEN=$CI surfstore "$@"; }; ann() { SURFSTORE_TOKEN=$ANN surfstore "$@"; }';
    return runScriptInProcess(`set -e; ${as}; ${script}`, { cwd: folder, env });
  }

  async function output(script: string): Promise<string> {
    const { status, stdout, stderr } = await run(script);
    expect(status, stderr).to.equal(0);
    return stdout;
  }

  /** Waits until the backup has the present, which the history then discards. Returns its revision. */
  async function onlyInBackup(): Promise<number> {
    const { revision } = await admin.getHistory();
    const isRecorded = (): boolean => (lastMomentOf(readCatalog(backups).periods)?.revision ?? 0) >= revision;
    await until('the present is recorded', isRecorded, LONG_TIMEOUT_MS);
    await admin.compactHistory({});
    return revision;
  }

  it("finds and undoes one author's deletions after the history has discarded them", async () => {
    const [ann, ci] = [tokens.ann, tokens.ci].map((token) => cluster.connect(MetadataClient, { token }));
    const keys = ['app/a', 'app/b', 'app/c'];
    await ann?.transact(keys.map((key) => ({ key, value: 'good' })));
    await ci?.transact(keys.map((key) => ({ key, delete: true })));
    await ann?.transact([
      { key: 'app/c', value: 'newer' },
      { key: 'app/d', value: 'kept' },
    ]);
    await onlyInBackup();
    const log = await output('surfstore kv log app/ --prefix --from-backup backups');
    expect(log).to.include('app/ --prefix --keys --from-backup backups --to BEFORE');
    const [, before] = /(\d+) .* 3 keys deleted under app\/ .* token ci/.exec(log) ?? [];
    await ann?.transact([{ key: 'app/b', value: 'not recorded yet' }]);
    const { status, stderr } = await run(
      `surfstore revert app/ --prefix --keys --from-backup backups --to ${before} --by ci`,
    );
    expect([status, stderr.match(/"app\/." was not reverted: somebody else/g)?.length]).to.deep.equal([1, 2]);
    const { keys: records } = await admin.getRecords({ keys: [...keys, 'app/d'] });
    expect(records.map((record) => 'value' in record && record.value)).to.deep.equal([
      'good',
      'not recorded yet',
      'newer',
      'kept',
    ]);
    expect(await output('SURFSTORE_CLUSTER= surfstore kv log app/c --from-backup backups --by ci')).to.match(
      /deleted .* token ci/,
    );
    expect(cluster.stderr.match(/history\/changes/g)).to.have.length(1);
  });

  it("undoes one author's sync with its permissions, after its blocks were collected", async () => {
    await output('mkdir a; echo good > a/x; chmod 700 a/x; echo other > a/y; ann sync a --tree');
    const good = await onlyInBackup();
    await output(
      'mkdir c; ci sync c --tree; echo bad > c/x; chmod 644 c/x; ci sync c --tree; echo newer | ann put - y',
    );
    await onlyInBackup();
    await output(
      `surfstore blocks gc --grace 0s; surfstore revert '' --prefix --from-backup backups --to ${good} --by ci`,
    );
    expect(await output('mkdir d; ann sync d --tree > /dev/null; cat d/x d/y; stat -c %a d/x')).to.equal(
      'good\nnewer\n700\n',
    );
    expect(
      await output(`surfstore backup extract backups --at ${good} --to e > /dev/null; cat e/x e/y`),
    ).to.equal('good\nother\n');
  });

  it('restores a destroyed cluster, and fails --max-age once the follower has lost the cluster', async () => {
    await output('surfstore kv set k v; echo text | surfstore put - f');
    const revision = await onlyInBackup();
    expect(await output('surfstore backup check backups --max-age 1m')).to.include('backups is whole');
    await cluster.takeDown(0);
    await until(
      'the follower warns',
      () => follower.stderr.includes('cannot record changes'),
      LONG_TIMEOUT_MS,
    );
    expect(await run('surfstore backup check backups --quick --max-age 1s')).to.deep.include({ status: 1 });
    const { stderr } = await run(
      `rm -r '${cluster.dataDir(0)}'; surfstore backup restore backups $SURFSTORE_CLUSTER 0 --data-dir '${cluster.dataDir(0)}'`,
    );
    expect(Number(/using revision (\d+)/.exec(stderr)?.[1]), stderr).to.be.at.least(revision);
    await cluster.startServer(0);
    const client = connect(cluster.addresses, { token: tokens.ann, deadlineMs: LONG_TIMEOUT_MS });
    const read = await Promise.all([client.keys.get('k'), client.files.read('f')]).finally(() =>
      client.close(),
    );
    expect(read.map(String)).to.deep.equal(['v', 'text\n']);
    await until(
      'the follower reports the gap',
      () => follower.stderr.includes('had been restored'),
      LONG_TIMEOUT_MS,
    );
    follower.signal('SIGTERM');
    expect(await follower.closed).to.equal(0);
  });

  it('serves its call over XML-RPC', async () => {
    const rpc = new XmlRpcClient({
      host: 'localhost',
      port: cluster.port(0),
      headers: { Authorization: `Bearer ${tokens.admin}` },
    });
    const start = (await rpc.call('surfstore.getallchanges', [new Map()])) as Map<string, string>;
    await output('echo one | surfstore put - f; echo two | surfstore put - f');
    const position = new Map([
      ['after', start.get('revision') ?? ''],
      ['timeline', start.get('timeline') ?? ''],
    ]);
    const page = (await rpc.call('surfstore.getallchanges', [position]).finally(() => rpc.close())) as Map<
      string,
      Map<string, unknown>[]
    >;
    const [first, second] = page.get('records') ?? [];
    expect([second?.get('of'), second?.get('replaced')]).to.deep.equal(['files', first?.get('revision')]);
  });
});
