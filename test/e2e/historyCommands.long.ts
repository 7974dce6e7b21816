import { once } from 'node:events';
import { expect } from 'chai';
import { LONG_TIMEOUT_MS } from '../../lab/cluster/cluster.js';
import { endProgramsWithTheirTest, surfstore } from '../../lab/cluster/program.js';
import { until } from '../../lab/cluster/waiting.js';
import { isLeaseNotFound } from '../../src/client/index.js';
import { clientErrorOf } from '../client/cluster.js';
import { HistoryServer } from './historyServer.js';

describe('the commands for history, plain values and leases', function () {
  this.timeout(2 * LONG_TIMEOUT_MS);
  const server = new HistoryServer();
  endProgramsWithTheirTest();

  it('list the versions of a file, and read it at a listed time', async () => {
    await server.output('echo one | surfstore put - app/a');
    const timeOfWrite = async (): Promise<string | undefined> =>
      (await server.client.getVersions({ of: 'files', name: 'app/a' })).versions[0]?.time;
    await until('the write is dated', timeOfWrite, LONG_TIMEOUT_MS);
    await server.write({ file: 'app/a', delete: true });
    const zone = 'export TZ=Asia/Kolkata';
    const log = await server.output(`${zone}; surfstore log app/a`);
    const time = /deleted.*\n.*│ ([\d-]+ [\d:.]+) │ version 1: 1 block/.exec(log)?.[1];
    expect(time, log).to.be.a('string');
    expect(
      await server.output(
        `${zone}; surfstore cat app/a --at '${time}'; surfstore files --prefix app/ --json --at '${time}'`,
      ),
    ).to.include('one\n{"app/a":{"version":1,');
    for (const command of ['get app/a', 'files'])
      expect((await server.run(`surfstore ${command}`)).stderr).to.include('the hash 0 marks a deleted file');
  });

  it('store text and bytes unchanged, and delete and read a prefix', async () => {
    const set = String.raw`printf '\xff\0\r\n' >bytes; surfstore kv set app/v/b --file bytes; surfstore kv set app/v/a 5432`;
    expect(await server.output(`${set}; surfstore kv get app/v/b --raw | cmp - bytes`)).to.equal('');
    const at = await server.revision();
    expect(
      await server.output(`surfstore kv delete app/v/ --prefix; surfstore kv get app/v/a --raw --at ${at}`),
    ).to.equal('deleted 2 keys\n5432');
    expect(await server.output(`surfstore kv get app/v/ --prefix --at ${at}`)).to.match(
      /^.*"value":"5432".*\n.*"encoding":"base64".*\n$/,
    );
    expect(await server.output('surfstore kv log app/v/b --values')).to.match(/deleted.*\n.*4 bytes/);
  });

  it('watch every change, and fail after a compaction', async () => {
    const { cursor } = await server.client.getChanges({ of: 'keys', prefix: 'app/w', everyChange: true });
    for (const value of [1, 2, 3]) await server.write({ key: 'app/w', value });
    const args = ['watch', 'app/w', '--keys', '--every-change', '--cursor', cursor];
    const watch = surfstore(args, server);
    await until('the changes are printed', () => watch.stdout.includes('isComplete'), LONG_TIMEOUT_MS);
    expect(watch.stdout.match(/(?<="value":)\d/g)).to.deep.equal(['1', '2', '3']);
    await server.expectFailure(
      `admin history compact --keys --all; surfstore ${args.join(' ')}`,
      1,
      'compacted: ',
    );
  });

  it('say that a watch is of files when no file matches', async () => {
    const watch = surfstore(['watch', 'app/mode'], server);
    await until('the hint is printed', () => watch.stderr.includes('add --keys'), LONG_TIMEOUT_MS);
  });

  it('turn on a history that is off, and keep the other settings', async () => {
    await server.expectFailure(
      'admin history keep --files 64MiB --keys 0 --files-for 30d; surfstore kv log app/a',
      1,
      `history keep ${server.env['SURFSTORE_CLUSTER'] ?? ''} --keys`,
    );
    expect(await server.output('admin history keep >/dev/null; surfstore history status')).to.match(
      /files +│ 64MiB.*keys +│ 16MiB.*: 30d/s,
    );
  });

  it('keep a lease alive until it is revoked', async () => {
    const id = (await server.output('surfstore lease grant 30s')).trim();
    const keeper = surfstore(['lease', 'keep-alive', id], server);
    await keeper.firstLine(LONG_TIMEOUT_MS);
    const output = await server.output(
      `surfstore kv set app/l up --lease ${id}; surfstore lease list; surfstore lease list ${id}; surfstore lease revoke ${id}`,
    );
    expect(output).to.match(new RegExp(`${id} │ 30s.*app/l.*deleted 1 key\n$`, 's'));
    expect(await keeper.closed).to.equal(1);
    expect(keeper.stderr).to.include('leaseNotFound');
  });

  it('take a lease id in hexadecimal, as etcdctl prints it', async () => {
    const id = (await server.output('surfstore lease grant 60s')).trim();
    const hex = BigInt(id).toString(16).padStart(16, '0');
    // A random id may lack a letter.
    const printed = /^[1-9]\d*$/.test(hex) ? `0x${hex}` : hex;
    const output = await server.output(
      `surfstore kv set app/hex up --lease ${printed}; surfstore lease keep-alive 0x${hex} --once; ` +
        `surfstore lease list ${printed.toUpperCase()} --json; surfstore lease revoke ${printed}`,
    );
    expect(output).to.match(
      new RegExp(`^renewed lease 0x${hex} .*\n{"id":"${id}".*"app/hex".*\ndeleted 1 key\n$`),
    );
  });

  it("renew the library's lease, and signal its loss", async () => {
    const { client } = server;
    const lease = await client.lease(4_000);
    const { id } = await client.grantLease(4_000);
    await server.write(
      { key: 'renewed', value: 1, lease: lease.id },
      { key: 'abandoned', value: 1, lease: id },
    );
    await until(
      'the later lease expires',
      async () => (await server.values('abandoned'))[0] === undefined,
      LONG_TIMEOUT_MS,
    );
    expect(isLeaseNotFound(await clientErrorOf(client.renewLease(id)))).to.equal(true);
    expect(await Promise.all([client.revokeLease(lease.id), once(lease.signal, 'abort')])).to.include(1);
    expect(String(lease.signal.reason)).to.include('is lost: it has expired, or was revoked');
    expect(await lease.revoke()).to.equal(false);
  });

  it('give a lock a value', async () => {
    expect(
      await server.output('surfstore lock app/lock --value me -- "${main[@]}" kv get app/lock --raw'),
    ).to.equal('me');
  });

  for (const [command, code, message] of [
    ['kv get app/a --revision 3', 2, '--at REVISION'],
    ['restore r.txt', 2, 'undelete or revert'],
    ["kv delete '' --prefix", 2, '--all'],
    ['kv set app/a', 2, 'either as an argument or by --file'],
    ['kv set app/a --file /dev/null', 2, 'is empty'],
    ['kv set app/a x --lease 7', 1, 'leaseNotFound'],
    ...['kv set app/a x --lease', 'lease revoke', 'lease keep-alive', 'lease list'].map(
      (words) => [`${words} 1234567890123456`, 1, 'write 0x1234567890123456'] as const,
    ),
    ['history keep --files 64', 2, 'with its unit'],
    ['history compact', 2, '--before WHEN or --all'],
    ['cat app/a --at 99999999999999', 1, 'does not exist yet'],
    ['undelete app/none', 1, 'revert --prefix'],
    ['revert other/ --prefix --to 1', 1, 'notAllowed'],
  ] as const)
    it(`refuse ${command}`, () => server.expectFailure(`surfstore ${command}`, code, message));
});
