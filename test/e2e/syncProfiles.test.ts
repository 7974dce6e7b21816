import { expect } from 'chai';
import { join } from 'node:path';
import { Cluster, quickElections, stopEverything, temporaryFolder } from '../../lab/cluster/cluster.js';
import { lastReleaseMain } from '../../lab/robustness/faults/upgrade.js';
import { SurfStoreClient } from '../../src/client/index.js';
import { readClusterFile } from '../../src/config/clusterFile.js';
import { isTombstone } from '../../src/protocol/hashLists.js';
import { isAttributesEntry } from '../../src/protocol/treeNames.js';
import { runScriptInProcess } from './shell.js';

describe('sync without --tree or --flat', () => {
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

  /** The command with which a refusal ends. */
  const adviceIn = (output: string): string => /run: (.*)\n$/.exec(output)?.[1] ?? expect.fail(output);

  async function storedNames(): Promise<string[]> {
    return [...(await client.getFileInfoMap())]
      .filter(([name, { hashList }]) => !isTombstone(hashList) && !isAttributesEntry(name))
      .map(([name]) => name)
      .sort();
  }

  it('syncs a new folder as a tree, with a moved file and its permissions', async () => {
    await run('mkdir a b; echo 1 >a/key; chmod 600 a/key; surfstore sync a; surfstore sync b');
    await run('mkdir a/sub; mv a/key a/sub; touch a/.later; surfstore sync a --tree; surfstore sync b');
    expect(await run('stat -c %a b/sub/key b/.later')).to.equal('600\n644\n');
  });

  it('stops before a first sync uploads a dotfile, unless a rule ignores it', async () => {
    await run('mkdir shop; echo 1 | tee a shop/.env');
    for (let syncs = 0; syncs < 2; syncs += 1)
      expect(await run('surfstore sync .', 2)).to.include('dotfiles: "shop/.env";');
    expect(await run("echo '.env # private' >shop/.surfignore; surfstore sync .", 2)).to.include('line 1');
    expect((await client.getFileInfoMap()).size).to.equal(0);
    await run('echo .env >shop/.surfignore; surfstore sync .');
    expect(await storedNames()).to.deep.equal(['a', 'shop/.surfignore']);
  });

  it('stops before any later sync uploads dotfiles, names them all, and advises a command that permits them', async () => {
    const sync = `surfstore sync "$CLUSTER" 'my files' 1024 --prefix 'my shop/'`;
    const { SURFSTORE_CLUSTER: CLUSTER = '', ...others } = env;
    env = { ...others, CLUSTER };
    await run(
      `mkdir 'my files'; ${sync}; cd 'my files'; mkdir -p .git/refs sub; touch a .env .git/HEAD .git/refs/b sub/.npmrc`,
    );
    const refusal = await run(sync, 2);
    expect(refusal).to.include('dotfiles: ".env", ".git/", "sub/.npmrc";');
    expect(await storedNames()).to.deep.equal([]);
    await run(`echo .env >'my files/.surfignore'; ${adviceIn(refusal)}; touch 'my files/.later'; ${sync}`);
    const names = ['.git/HEAD', '.git/refs/b', '.later', '.surfignore', 'a', 'sub/.npmrc'];
    expect(await storedNames()).to.deep.equal(names.map((name) => `my shop/${name}`));
  });

  it('gives no permission for dotfiles in a dry run, and forgets it in a flat sync', async () => {
    await run('touch a; surfstore sync . --tree; surfstore sync . --flat; surfstore sync . --tree --dry-run');
    await run(
      'touch .env; surfstore sync .; mkdir b; cd b; surfstore sync .; touch .env; surfstore sync . --tree -n',
    );
    await run('surfstore sync b', 2);
    expect(await storedNames()).to.deep.equal(['a']);
  });

  it('goes on with the dotfiles that the last release has synced, also in a conflict, but with no others', async () => {
    const older = `'${process.execPath}' '${lastReleaseMain}'`;
    await run(`mkdir -p .config; echo 1 | tee .env.local .config/a; ${older} sync . --tree`);
    await run('echo 2 | tee .env.local .config/b; echo 3 | surfstore put - .env.local; surfstore sync .', 5);
    expect(await storedNames())
      .to.have.length(4)
      .and.include('.config/b');
    expect(await run('touch .config/.netrc; surfstore sync .', 2)).to.include('dotfiles: ".config/.netrc";');
  });

  it('does not send a local dotfile as the conflict copy of one in the store', async () => {
    await run('surfstore sync .; echo theirs | surfstore put - .env; echo mine >.env');
    await run('surfstore sync .', 2);
    expect(await storedNames()).to.deep.equal(['.env']);
  });

  it('uploads .gitignore, and skips .DS_Store even with --tree unless a rule admits it', async () => {
    await run('mkdir sub; touch .DS_Store .gitignore sub/.DS_Store sub/.gitignore; surfstore sync .');
    await run('surfstore sync . --tree');
    expect(await storedNames()).to.deep.equal(['.gitignore', 'sub/.gitignore']);
    await run("echo '!.DS_Store' >sub/.surfignore; surfstore sync .");
    expect(await storedNames())
      .to.include('sub/.DS_Store')
      .and.not.include('.DS_Store');
  });

  it('removes a folder although the store still has its .DS_Store', async () => {
    await run(
      'mkdir old; echo 1 >old/f; echo 1 >k; surfstore sync .; echo 1 | surfstore put - old/.DS_Store',
    );
    await run('surfstore sync .; rm -r old; surfstore sync .; surfstore sync .; test ! -e old');
  });

  it('stays flat beside subfolders without files, and names every dotfile once one has a file', async () => {
    await run(
      'touch a b .env; surfstore sync . --flat; mkdir -p empty/too; touch empty/.DS_Store c; surfstore sync .',
    );
    expect(await storedNames()).to.deep.equal(['a', 'b', 'c']);
    const refusal = await run(
      'mv a empty/too; mkdir .git; touch .git/HEAD empty/.npmrc; surfstore sync .',
      2,
    );
    expect(refusal).to.include('including ".env", ".git/", "empty/.npmrc" unless');
    await run(adviceIn(refusal));
    expect(await storedNames()).to.deep.equal(['.env', '.git/HEAD', 'b', 'c', 'empty/.npmrc', 'empty/too/a']);
  });

  it('remembers the last profile, and stops when a flat folder has a subfolder that is not ignored', async () => {
    await run('mkdir out; echo out/ >.surfignore; touch a b .env; surfstore sync . --flat; surfstore sync .');
    expect(await run('mkdir .old; mv a .old; surfstore sync .', 2)).to.match(
      /subfolder "\.old".*--flat.*"\.env".*--tree/,
    );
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
