import { expect } from 'chai';
import { describeTree } from '../../lab/robustness/scripts/rescue.js';
import { Connection } from '../../src/client/cluster/connection.js';
import { ClientBlocks } from '../../src/client/api/clientBlocks.js';
import { Client } from '../../src/client/api/connect.js';
import { ContentError } from '../../src/client/api/contents.js';
import { type MoveStore, tryMove } from '../../src/client/api/move.js';
import { HistoryServer } from './historyServer.js';

describe('what is private', function () {
  this.timeout(180_000);
  const server = new HistoryServer();
  let connection: Connection;
  let files: Client['files'];

  before(() => {
    const servers = [{ id: 0, host: 'localhost', port: server.port }];
    connection = new Connection({ servers, token: server.env['ADMIN_TOKEN'] });
    ({ files } = new Client(connection));
  });
  after(() => connection.close());
  const syncOf = (prefix: string, folder = '.'): string =>
    `surfstore sync ${folder} --tree --prefix app/${prefix}/ >/dev/null`;
  const isStored = async (name: string): Promise<boolean> =>
    (await server.client.getRecords({ files: [name] })).files.some((file) => 'hashlist' in file);

  async function expectHeld(script: string, path: string): Promise<void> {
    const { status, stdout } = await server.run(script.replace(' >/dev/null', ''));
    expect([status, stdout.includes(`--allow uncovered=${path}`)], stdout).to.deep.equal([6, true]);
  }

  describe('an ignored file', () => {
    it('stays local when every file is overwritten, and a revert brings its rule back', async () => {
      const sync = syncOf('garbage');
      await server.output(`echo .env >.surfignore; echo secret >.env; echo good >main.c; ${sync}`);
      const to = `--to ${await server.revision()}`;
      await server.output(
        `for name in .surfignore main.c; do printf 'garbage\\n!.env\\n' | surfstore put - app/garbage/$name; done`,
      );
      for (let syncs = 0; syncs < 2; syncs += 1) await expectHeld(sync, '.env');
      await server.expectFailure(`admin revert app/garbage/ --prefix ${to}`, 0, 'followed by its newer ones');
      expect(await server.output(`${sync}; ${sync}; cat .surfignore main.c`)).to.equal(
        '.env\ngarbage\ngood\n',
      );
      await server.output(`surfstore revert app/garbage/.surfignore ${to}`);
      expect(await server.output(`${sync}; ${sync}; cat .surfignore`)).to.equal('.env\n');
      expect(await isStored('app/garbage/.env')).to.equal(false);
    });

    it('stays local when the user deletes the conflict copy that alone has its rule', async () => {
      const sync = syncOf('conflict');
      await server.output(`echo .env >.surfignore; echo secret >.env; ${sync}; echo '*.o' >>.surfignore`);
      await server.run(`echo other | surfstore put - app/conflict/.surfignore; ${sync}`);
      await expectHeld(`rm .*conflict*; ${sync}`, '.env');
      expect(await isStored('app/conflict/.env')).to.equal(false);
    });

    it('is uploaded once --allow names it', async () => {
      const sync = syncOf('allowed');
      await server.output(`echo '*.key' >.surfignore; echo 1 | tee a.key b.key main.c; ${sync}`);
      await expectHeld(`surfstore rm app/allowed/.surfignore; ${sync}`, 'a.key');
      await expectHeld(`${sync} --allow mass-deletion uncovered=a.key`, 'b.key');
      expect([await isStored('app/allowed/a.key'), await isStored('app/allowed/b.key')]).to.deep.equal([
        true,
        false,
      ]);
      await server.output(`${sync} --allow uncovered`);
      expect(await isStored('app/allowed/b.key')).to.equal(true);
      await server.expectFailure(`${sync} --allow everything`, 2, 'Allowed choices are');
    });

    it('keeps a newer rule through a revert, which succeeds and can be repeated', async () => {
      const sync = syncOf('gained');
      await server.output(`echo '*.o' >.surfignore; echo good | tee main.c app.log; ${sync}`);
      const revert = `surfstore revert app/gained/ --prefix --to ${await server.revision()}`;
      await server.output(`echo bad | tee main.c app.log; ${sync}; echo '*.log' >>.surfignore; ${sync}`);
      for (let runs = 0; runs < 2; runs += 1)
        await server.expectFailure(revert, 0, 'followed by its newer ones');
      expect(
        await server.output(`${sync}; cat .surfignore main.c; surfstore cat app/gained/app.log`),
      ).to.equal('*.o\n*.log\ngood\ngood\n');
    });

    it('is named with its rule when a revert brings it back into the store', async () => {
      const sync = syncOf('back');
      await server.output(`mkdir sub; echo secret >sub/.env; ${sync}; echo '.e*' >.surfignore; ${sync}`);
      const revert = `revert app/back/sub/ --prefix --to ${await server.revision()}`;
      await server.output('surfstore rm app/back/sub/.env');
      await server.expectFailure(`surfstore ${revert} --dry-run`, 0, 'the token cannot read ".surfignore"');
      for (const flag of ['--dry-run', '']) {
        const { status, stdout, stderr } = await server.run(`admin ${revert} ${flag}`);
        expect(stderr).to.match(
          /the rule "\.e\*" in "app\/back\/.surfignore".*surfstore rm \S+ app\/back\/sub\/.env\n/,
        );
        expect([status, stdout.includes('restore app/back/sub/.env')]).to.deep.equal([0, true]);
      }
    });
  });

  describe('a private file that a revert brings back', () => {
    it('has its permissions in the store before its content, and so has its folder', async () => {
      const sync = syncOf('undeleted');
      await server.output(`mkdir -m 700 ssh; echo 1 | tee key ssh/id kept; chmod 600 key; ${sync}`);
      const to = await server.revision();
      await server.output(`rm -r key ssh; ${sync}; admin revert app/undeleted/ --prefix --to ${to}`);
      const { files } = await server.client.getRecords({ files: ['app/undeleted/key'] });
      const before = await server.output(
        `surfstore cat app/undeleted/.surfattributes --at ${(files[0]?.revision ?? 0) - 1}`,
      );
      expect(before)
        .to.match(/^600 .*key$/m)
        .and.match(/^700 .*ssh\/$/m);
      expect(await server.output(`${sync}; stat -c %a key ssh`)).to.equal('600\n700\n');
    });
  });

  describe('a file that is moved in the store', () => {
    it('keeps its permissions and its time in every folder', async () => {
      const a = syncOf('moved', 'a');
      const b = syncOf('moved', 'b');
      await server.output(
        `mkdir a b a/bin; echo 1 >a/old.key; echo 2 >a/run; chmod 600 a/old.key; chmod 755 a/run; touch -d 2020-01-01 a/old.key a/run; ${a}`,
      );
      const [key, run] = ['old.key', 'run'].map((name) =>
        describeTree(`${server.folder}/a`).find((line) => line.startsWith(name)),
      );
      await server.output('surfstore mv app/moved/old.key app/moved/new.key');
      await files.move('app/moved/run', 'app/moved/bin/run');
      expect(await server.output('surfstore cat app/moved/.surfattributes')).not.to.match(/old|run/);
      await server.output([a, b, a, b, a].join('; '));
      for (const folder of ['a', 'b'])
        expect(describeTree(`${server.folder}/${folder}`)).to.include.members([
          key?.replace('old', 'new'),
          `bin/${run ?? ''}`,
        ]);
    });

    it('keeps them when many files of its folder are moved at once, onto deleted names', async () => {
      const sync = syncOf('many');
      await server.output(`touch to{0..19}; ${sync}; rm to*; for n in {0..19}; do echo $n >from$n; done`);
      await server.output(`chmod 600 *; touch -d 2020-01-01 *; ${sync} --allow mass-deletion`);
      const expected = describeTree(server.folder).map((line) => line.replace('from', 'to'));
      await Promise.all(expected.map((_line, at) => files.move(`app/many/from${at}`, `app/many/to${at}`)));
      await server.output(sync);
      expect(describeTree(server.folder)).to.deep.equal(expected);
    });

    it('stays where it is while a block of the attributes is missing', async () => {
      await server.write(
        { file: 'app/damaged/a', hashlist: [] },
        { file: 'app/damaged/.surfattributes', hashlist: ['0'.repeat(64)] },
      );
      await server.expectFailure('surfstore mv app/damaged/a app/damaged/b', 1, 'may be private');
      await server.output(
        'surfstore rm app/damaged/.surfattributes; surfstore mv app/damaged/a app/damaged/b',
      );
      expect(await isStored('app/damaged/b')).to.equal(true);
    });

    it('stays where it is if the block store is full, so that it keeps its permissions', async () => {
      await server.output(`echo 1 | tee key open; chmod 600 key; chmod 644 open; ${syncOf('full')}`);
      const blocks = new ClientBlocks(connection);
      const full: MoveStore = {
        ...blocks.with({}),
        putBlock: () => Promise.reject(new ContentError('no room')),
        getFiles: async (names) => (await server.client.getRecords({ files: names })).files,
        transact: (steps) => server.client.transact(steps),
      };
      const move = (name: string) => tryMove(full, `app/full/${name}`, `app/full/${name}2`).catch(String);
      for (const name of ['open', 'key'])
        expect(await move(name)).to.match(/was not renamed, because it may be private.*no room/);
    });

    it('cannot give permissions to another file through its name', async () => {
      await server.output(`echo 1 | tee key other; chmod 600 key; ${syncOf('forged')}`);
      await files.move('app/forged/other', 'app/forged/z\n777 - - key');
      expect(await server.output('surfstore cat app/forged/.surfattributes')).not.to.include('777 ');
    });
  });
});
