import { expect } from 'chai';
import { describeTree } from '../../lab/robustness/scripts/rescue.js';
import { serverTime } from '../../lab/robustness/scripts/treeReverts.js';
import type { Burst } from '../../src/client/index.js';
import { HistoryServer } from './historyServer.js';

describe('undoing a mistake', () => {
  const syncOf = (prefix: string, folder = '.') =>
    `surfstore sync ${folder} --tree --prefix app/${prefix}/ >/dev/null`;

  describe('finding the moment', () => {
    const server = new HistoryServer();

    it("takes one log, which shows only the token's prefixes, and the command that it prints", async () => {
      await server.write(...['app/db/a', 'app/db/b', 'other/secret'].map((key) => ({ key, value: key })));
      await server.client.deletePrefix('app/db/');
      expect(await server.output("surfstore kv log '' --prefix --json"))
        .to.include('"deleted"')
        .and.not.include('other');
      await server.expectFailure('surfstore kv log other/ --prefix', 1, 'read:keys=other/');
      const log = await server.output("surfstore kv log app/ --prefix --since '1h30m ago'");
      const [, before, command] =
        /(\d+) .* 2 keys deleted under app\/db\/[^]*: (surfstore .*) BEFORE/m.exec(log) ?? [];
      await server.output(`${command ?? log} ${before ?? ''}`);
      expect(await server.values('app/db/a', 'app/db/b')).to.deep.equal(['app/db/a', 'app/db/b']);
    });

    it('shows the time that was understood, and the earliest time of the history', async () => {
      await serverTime(server.client);
      const { stderr } = await server.run(
        "TZ=Asia/Tokyo surfstore revert app/ --prefix --to 'yesterday 0:00' --dry-run",
      );
      expect(stderr).to.match(
        / 00:00:00 local time \(.*T15:00:00.000Z in UTC\)\n.*oldest time .*--from-backup/,
      );
    });

    it('points from files to keys and back, and undeletes a key', async () => {
      await server.write({ key: 'app/k', value: 1 }, { file: 'app/f', hashlist: [] });
      await server.write({ key: 'app/k', delete: true });
      await server.expectFailure('surfstore undelete app/k', 1, 'has a key of that name: add --keys');
      await server.expectFailure(
        'surfstore undelete app/f --keys',
        1,
        'has a file of that name: omit --keys',
      );
      await server.output('surfstore undelete app/k --keys');
      expect(await server.values('app/k')).to.deep.equal([1]);
    });

    it('names a sibling that a prefix covers, and does not revert it', async () => {
      const revision = await server.write(
        { file: 'app/web/a', hashlist: [] },
        { file: 'app/web-old/a', hashlist: [] },
      );
      const sibling = 'also covers "app/web-old/a"';
      await server.expectFailure('surfstore log app/web --prefix', 0, sibling);
      await server.expectFailure(`surfstore revert app/web --prefix --to ${revision}`, 1, sibling);
    });

    it('names the old name of a renamed file, if the token may read it', async () => {
      await server.write({ file: 'other/draft', hashlist: ['h'] });
      await server.write({ file: 'other/draft', delete: true }, { file: 'app/final', hashlist: ['h'] });
      expect(await server.output('admin log app/final')).to.include('renamed from "other/draft"');
      expect(await server.output('surfstore log app/final --json')).not.to.include('draft');
    });
  });

  describe('a revert', () => {
    const server = new HistoryServer();

    it('removes an ignore rule only if its file is named', async () => {
      const sync = syncOf('rules');
      await server.output(`echo good >main.c; ${sync}`);
      const flags = `--to ${await server.revision()} --delete-newer`;
      await server.output(`echo .env >.surfignore; echo secret >.env; echo bad >main.c; ${sync}`);
      expect(
        await server.output(`surfstore revert app/rules/ --prefix ${flags}; ${sync}; ${sync}; cat main.c`),
      ).to.match(/skip app\/rules\/.surfignore[^]*good/);
      expect((await server.client.getRecords({ files: ['app/rules/.env'] })).files[0]).to.include({
        removed: true,
      });
      expect(await server.output(`surfstore revert app/rules/.surfignore ${flags}`)).to.include('1 deleted');
    });

    it('does not bring back a deleted file that a rule above its prefix ignores now', async () => {
      const revision = await server.write({ file: 'app/leak/sub/.env', hashlist: [] });
      await server.write({ file: 'app/leak/sub/.env', delete: true });
      await server.output('echo .env | surfstore put - app/leak/.surfignore');
      await server.expectFailure(
        `surfstore revert app/leak/sub/ --prefix --to ${revision}`,
        1,
        'ignores it now',
      );
    });

    it('follows the rules and exceptions of subfolders, and distrusts doubtful rules', async () => {
      const names = ['kept/.env', 'shop/id', 'doubted/a'].map((name) => `app/nested/${name}`);
      const revision = await server.write(...names.map((file) => ({ file, hashlist: [] })));
      await server.write(...names.map((file) => ({ file, delete: true as const })));
      const rules = { '': '.env', 'kept/': '!.env', 'shop/': '/id', 'doubted/': 'a # private' };
      for (const [folder, rule] of Object.entries(rules))
        await server.output(`echo '${rule}' | surfstore put - app/nested/${folder}.surfignore`);
      const { status, stdout, stderr } = await server.run(
        `surfstore revert app/nested/ --prefix --to ${revision}`,
      );
      expect([status, stdout.includes('1 restored')], stdout + stderr).to.deep.equal([1, true]);
      expect(stdout + stderr)
        .to.include('the rule "/id" in "app/nested/shop/.surfignore"')
        .and.include('"app/nested/doubted/.surfignore" cannot be read or has a doubtful rule');
    });

    it('does not bring back a deleted file below rules that it cannot read', async () => {
      const revision = await server.write({ file: 'app/lost/sub/.env', hashlist: [] });
      await server.write(
        { file: 'app/lost/sub/.env', delete: true },
        { file: 'app/lost/.surfignore', hashlist: ['a'.repeat(64)] },
      );
      await server.expectFailure(
        `surfstore revert app/lost/sub/ --prefix --to ${revision}`,
        1,
        'cannot be read',
      );
      expect(await server.output(`surfstore revert app/lost/sub/.env --to ${revision}`)).to.include(
        '1 restored',
      );
    });

    it('names the flag that other folders need, and their sync names the revert', async () => {
      const sync = syncOf('mass');
      await server.output(`touch a; ${sync}`);
      const revert = `surfstore revert app/mass/ --prefix --to ${await server.revision()} --delete-newer`;
      await server.output(`echo x | tee {1..12}.locked; ${sync}`);
      for (const flag of ['--dry-run', ''])
        await server.expectFailure(`${revert} ${flag}`, 0, '--allow mass-deletion');
      await server.expectFailure(sync, 4, 'a revert with --delete-newer may be the cause');
    });

    it('is not needed after rm -rf, because the stopped sync first offers to fetch the files', async () => {
      const sync = syncOf('removed');
      await server.output(`mkdir -m 700 d d/empty; echo x | tee a d/{1..12}; chmod 600 d/1; ${sync}`);
      const original = describeTree(server.folder);
      for (const lost of ['d', '*']) {
        expect((await server.run(`rm -rf ${lost}; ${sync}`)).stderr).to.match(/--fetch-missing.*--allow/);
        await server.output(`${sync} --fetch-missing`);
        expect(describeTree(server.folder)).to.deep.equal(original);
      }
    });

    it("restores the mode at the revision of the file's only version", async () => {
      const sync = syncOf('mode');
      const log = await server.output(
        `echo x >key; chmod 600 key; ${sync}; chmod 777 key; ${sync}; surfstore log app/mode/key --json`,
      );
      const { revision } = JSON.parse(log) as Burst;
      expect(
        await server.output(`surfstore revert app/mode/key --to ${revision}; ${sync}; stat -c %a key`),
      ).to.match(/\n600\n$/);
    });

    it('prints the command that restores a key which has got a time to live', async () => {
      const revision = await server.write({ key: "app/it's/a", value: 1 });
      await server.write(
        { key: "app/it's/a", value: 1, ttl_ms: 600_000 },
        { key: "app/it's/lock", value: 1, ttl_ms: 600_000 },
      );
      const { status, stderr } = await server.run(
        `surfstore revert "app/it's/" --prefix --keys --to ${revision}`,
      );
      expect([status, stderr.match(/"app.*?"/g)]).to.deep.equal([1, [`"app/it's/a"`]]);
      expect(await server.output(/run: (.*)/.exec(stderr)?.[1] ?? 'false')).to.include('1 restored;');
      expect((await server.client.getRecords({ keys: ["app/it's/a"] })).keys[0]).not.to.have.property(
        'ttl_ms',
      );
    });
  });

  // The hold of an earlier revert would double the budget.
  describe('a partial revert', () => {
    const server = new HistoryServer();

    for (const of of ['files', 'keys'] as const)
      it(`restores the ${of} that a full history still has, and deletes none whose past is unknown`, async () => {
        await server.client.keepHistory({ [`${of}_bytes`]: 16 * 1024 });
        const names = Array.from({ length: 100 }, (_, at) => `app/partial/${at}`);
        const write = (name: string, text: string) =>
          server.write(of === 'files' ? { file: name, hashlist: [text] } : { key: name, value: text });
        for (const name of names) await write(name, 'good');
        const revert = `surfstore revert app/partial/ --prefix ${of === 'keys' ? '--keys' : ''} --to ${await server.revision()} --delete-newer`;
        for (const name of names) await write(name, 'bad');
        const refusal = await server.run(revert);
        const kept = Number(/With --partial, the history can still restore (\d+)/.exec(refusal.stderr)?.[1]);
        expect(refusal.status).to.equal(1);
        expect(kept).to.be.within((await server.client.getHistory())[of].changes, 99);
        const { status, stderr } = await server.run(`${revert} --partial`);
        expect([status, stderr.match(/was not reverted/g)?.length]).to.deep.equal([1, 100 - kept]);
        const contents = JSON.stringify(await server.client.getRecords({ [of]: names })).match(/good|bad/g);
        const isLeft = (name: string) => stderr.includes(`"${name}" was not reverted`);
        expect(contents).to.deep.equal(names.map((name) => (isLeft(name) ? 'bad' : 'good')));
      });
  });

  describe('a revert from a backup', () => {
    const server = new HistoryServer();

    it('restores collected files with their attributes, and names a file whose block is lost', async () => {
      const sync = syncOf('saved', 'tree');
      await server.output(
        `mkdir -m 700 tree tree/d; echo one >tree/d/a; echo two >tree/b; chmod 600 tree/b; ${sync}; admin backup save backups`,
      );
      const original = describeTree(`${server.folder}/tree`);
      await server.client.keepHistory({ files_bytes: 0 });
      await server.output(
        `rm -r tree/d; echo bad | tee tree/b tree/new; chmod 644 tree/b; ${sync}; admin blocks gc --grace 0s`,
      );
      const revert = 'surfstore revert app/saved/ --prefix --delete-newer --from-backup';
      await server.expectFailure(
        `cp -r backups torn; grep -rlx one torn/blocks | xargs rm; ${revert} torn --dry-run`,
        1,
        '"app/saved/d/a" cannot be reverted: some of its blocks',
      );
      await server.expectFailure(`${revert} backups; ${sync}`, 0, 'if that is after the damage');
      expect(describeTree(`${server.folder}/tree`)).to.deep.equal(original);
    });

    it('selects the backup by its time, and skips leased keys', async () => {
      const { id } = await server.client.grantLease(600_000);
      await server.write({ key: 'app/b/a', value: 'good' }, { key: 'app/b/leased', value: 1, lease: id });
      await server.output('admin backup save backups');
      const time = new Date().toISOString();
      await server.client.deletePrefix('app/b/');
      const revert = 'surfstore revert app/b/ --prefix --keys --from-backup backups --to';
      await server.expectFailure(`admin backup save backups; ${revert} 1d`, 2, 'the oldest is');
      await server.expectFailure(`${revert} 12`, 2, 'cannot be a revision');
      await server.expectFailure(`${revert} ${time}`, 0, 'was saved at');
      expect(await server.values('app/b/a', 'app/b/leased')).to.deep.equal(['good', undefined]);
    });
  });
});
