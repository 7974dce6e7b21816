import { expect } from 'chai';
import { HistoryServer } from './historyServer.js';

describe('a prefix without its slash', () => {
  const server = new HistoryServer();
  const stored = (): Promise<unknown[]> => server.values('app/shop/db', 'app/shop-admin/password');

  beforeEach(() =>
    server.write({ key: 'app/shop/db', value: 'db1' }, { key: 'app/shop-admin/password', value: 'SECRET' }),
  );

  const file = `printf '%s\\n' '{"key":"app/shop/db","value":"db2"}' '{"end":"surfstore kv export"}' >keys`;
  for (const { script, status } of [
    { script: 'surfstore kv delete app/shop --prefix', status: 1 },
    { script: `${file}; surfstore kv import keys --delete-missing app/shop`, status: 2 },
    { script: `${file}; surfstore kv import keys --delete-missing app/shop --assume-complete`, status: 2 },
    { script: 'surfstore kv export app/shop', status: 2 },
    { script: 'surfstore kv export app/shop --format env', status: 2 },
    { script: "surfstore watch app/shop --keys -- sh -c 'cat; exit 9'", status: 2 },
    { script: 'surfstore run app/shop -- env', status: 2 },
  ])
    it(`does not reach a sibling: ${script.replace(/.*>keys; /, '')}`, async () => {
      const result = await server.run(script);
      expect(result.stderr).to.include('for the folder alone, write "app/shop/"');
      expect(result.stdout).not.to.include('SECRET');
      expect([result.status, ...(await stored())]).to.deep.equal([status, 'db1', 'SECRET']);
    });

  it('does not reach a sibling in the library', async () => {
    expect(await server.client.deletePrefix('app/shop').catch(String)).to.include('write "app/shop/"');
    expect(await stored()).to.deep.equal(['db1', 'SECRET']);
  });

  it('does not reach a sibling folder after its own has been emptied', async () => {
    await server.output('surfstore kv delete app/shop/ --prefix');
    await server.expectFailure('surfstore kv delete app/shop --prefix', 1, 'for that name, "app/shop-"');
    expect(await stored()).to.deep.equal([undefined, 'SECRET']);
    expect(await server.output('surfstore kv delete app/shop- --prefix')).to.equal('deleted 1 key\n');
  });

  it('deletes the folder alone, or names that are in no folder', async () => {
    await server.write(...['app/job1', 'app/job2', 'app/tmp', 'app/tmp/a'].map((key) => ({ key, value: 1 })));
    expect(
      await server.output('for p in job tmp shop/; do surfstore kv delete app/$p --prefix; done'),
    ).to.equal('deleted 2 keys\ndeleted 2 keys\ndeleted 1 key\n');
    expect(await stored()).to.deep.equal([undefined, 'SECRET']);
  });

  it('goes into a token only with a flag, and stays valid there', async () => {
    await server.run('"${main[@]}" setup c localhost:1');
    for (const permissions of ['write:keys=shop', 'read:keys=a/,read:files=caf%C3%A9', 'read:keys=user1'])
      await server.expectFailure(`surfstore token add c shop ${permissions}`, 2, 'add --allow-siblings');
    const { stdout } = await server.run(
      `surfstore token add c wide write:keys=shop --allow-siblings --file; surfstore token add c all 'read:keys=*,write:keys=shop:' --file
       surfstore token list c --json --file`,
    );
    expect(stdout).to.include('"write:keys=shop"').and.include('"all"').and.not.include('"shop"');
  });
});
