import { expect } from 'chai';
import { join } from 'node:path';
import { Cluster, quickElections, stopEverything, temporaryFolder } from '../../lab/cluster/cluster.js';
import { SurfStoreClient } from '../../src/client/index.js';
import { readClusterFile } from '../../src/config/clusterFile.js';
import { isTombstone } from '../../src/protocol/hashLists.js';
import { isAttributesEntry } from '../../src/protocol/treeNames.js';
import { runScriptInProcess } from './shell.js';

describe('sync without --tree or --flat', function () {
  this.timeout(60_000);
  let client: SurfStoreClient;
  let cwd: string;
  let env: Record<string, string>;

  beforeEach(async () => {
    const { cluster } = await Cluster.startWithLeader(1, { flags: quickElections, inProcess: true });
    client = new SurfStoreClient({ servers: readClusterFile(cluster.configFile).servers });
    cwd = temporaryFolder();
    env = { SURFSTORE_CLUSTER: cluster.configFile, XDG_STATE_HOME: temporaryFolder() };
  });
  afterEach(async () => {
    client.close();
    await stopEverything();
  });

  /** @returns both outputs */
  async function run(script: string, expectedStatus = 0): Promise<string> {
    const { status, stdout, stderr } = await runScriptInProcess(`set -e; umask 022; ${script}`, { cwd, env });
    expect(status, stdout + stderr).to.equal(expectedStatus);
    return stdout + stderr;
  }

  async function storedNames(): Promise<string[]> {
    return [...(await client.getFileInfoMap())]
      .filter(([name, { hashList }]) => !isTombstone(hashList) && !isAttributesEntry(name))
      .map(([name]) => name)
      .sort();
  }

  it('syncs a new folder as a tree, with a moved file and its permissions', async () => {
    await run('mkdir a b; echo 1 >a/key; chmod 600 a/key; surfstore sync a; surfstore sync b');
    await run('mkdir a/sub; mv a/key a/sub; touch a/.later; surfstore sync a; surfstore sync b');
    expect(await run('stat -c %a b/sub/key b/.later')).to.equal('600\n644\n');
  });

  it('stops before a first sync uploads a dotfile, unless a rule ignores it', async () => {
    await run('mkdir shop; echo 1 | tee a shop/.env');
    for (let syncs = 0; syncs < 2; syncs += 1)
      expect(await run('surfstore sync .', 2)).to.match(/dotfile "shop\/\.env".*--tree.*--flat/);
    expect(await run("echo '.env # private' >shop/.surfignore; surfstore sync .", 2)).to.include('line 1');
    expect((await client.getFileInfoMap()).size).to.equal(0);
    await run('echo .env >shop/.surfignore; surfstore sync .');
    expect(await storedNames()).to.deep.equal(['a', 'shop/.surfignore']);
  });

  it('remembers the last profile, and stops when a flat folder has a subfolder that is not ignored', async () => {
    await run('mkdir out; echo out/ >.surfignore; touch a b .env; surfstore sync . --flat; surfstore sync .');
    expect(await run('mkdir .old; mv a .old; surfstore sync .', 2)).to.match(/"\.old".*--tree.*--flat/);
    expect(await storedNames()).to.deep.equal(['a', 'b']);
    await run('rm .env; surfstore sync . --tree; touch .old/c; surfstore sync .');
    expect(await storedNames()).to.deep.equal(['.old/a', '.old/c', '.surfignore', 'b']);
  });

  it('is flat and silent about subfolders and dotfiles in run-client.sh, which also takes --tree', async () => {
    const script = `'${join(import.meta.dirname, '../../run-client.sh')}' "$SURFSTORE_CLUSTER" . 4096`;
    expect(await run(`mkdir sub; echo 1 | tee a .env sub/b >/dev/null; ${script}; cat index.txt`)).to.match(
      /^1 uploaded.*\na 1 [0-9a-f]{64}\n$/,
    );
    expect([...(await client.getFileInfoMap()).keys()]).to.deep.equal(['a']);
    await run(`${script} --tree`);
    expect(await storedNames()).to.deep.equal(['.env', 'a', 'sub/b']);
  });

  describe('in a folder whose base has no edition', () => {
    const DROP_EDITION = `sed -i 's/,"edition":2//' .surfstore/base`;
    // Such a base has the profile of its first sync.
    const BEGIN_AS_TREE = `sed -i 's/"profile":"classic"/"profile":"tree"/' .surfstore/base`;

    for (const [how, syncs] of [
      ['flat', `surfstore sync . --flat; ${DROP_EDITION}`],
      [
        'as a tree and then flat',
        `surfstore sync . --tree; surfstore sync . --flat; ${DROP_EDITION}; ${BEGIN_AS_TREE}`,
      ],
    ] as const)
      it(`${how}, uploads neither dotfiles nor subfolders`, async () => {
        await run(`touch a; ${syncs}; touch .env; surfstore sync .`);
        await run('mkdir sub; touch sub/b; surfstore sync .', 2);
        expect(await storedNames()).to.deep.equal(['a']);
      });

    it('as a tree, uploads nothing that it has kept back', async () => {
      await run("mkdir -p shop/keys; printf '.env\\nkeys/\\n*.log\\n' >.surfignore");
      await run(`touch shop/.env shop/keys/id shop/.surfignore; surfstore sync . --tree; ${DROP_EDITION}`);
      await run(`printf '!.env\\n!keys/\\n' >shop/.surfignore; touch A.LOG`);
      const before = await storedNames();
      for (let syncs = 0; syncs < 2; syncs += 1)
        expect(await run('surfstore sync .', 6)).to.include('--allow uncovered=shop/.env');
      expect(await storedNames()).to.deep.equal(before);
      await run('rm A.LOG; surfstore sync . --allow uncovered');
      expect(await storedNames()).to.include.members(['shop/.env', 'shop/keys/id']);
    });
  });
});
