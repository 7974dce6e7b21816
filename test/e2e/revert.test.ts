import { once } from 'node:events';
import { createServer, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect } from 'chai';
import { writeClusterFile } from '../../lab/cluster/cluster.js';
import { describeTree } from '../../lab/robustness/scripts/rescue.js';
import { HistoryServer } from './historyServer.js';

describe('revert and undelete', () => {
  const server = new HistoryServer();
  const tree = (): string[] => describeTree(server.folder);
  const syncOf = (prefix: string): string => `surfstore sync . --tree --prefix app/${prefix}/ >/dev/null`;

  /** Runs a command through a proxy, which holds its transactions back until the other script has run. */
  async function raced(command: string, other: string): ReturnType<HistoryServer['run']> {
    let raceRun: Promise<unknown> | undefined;
    const proxy = createServer((incoming, response) => {
      const { url: path, method, headers } = incoming;
      void Promise.resolve(path === '/transactions' && (raceRun ??= server.run(other))).then(() =>
        incoming.pipe(
          request({ host: '127.0.0.1', port: server.port, path, method, headers }, (answer) =>
            answer.pipe(response.writeHead(answer.statusCode ?? 502, answer.headers)),
          ).on('error', () => response.destroy()),
        ),
      );
    });
    await once(proxy.listen(0, '127.0.0.1'), 'listening');
    const result = await server.run(
      `SURFSTORE_CLUSTER=${writeClusterFile([(proxy.address() as AddressInfo).port])} ${command} --timeout 1m`,
    );
    proxy.close();
    return result;
  }

  it('restore a tree with its modes, times and empty folders, and can be repeated and undone', async () => {
    const sync = syncOf('tree');
    await server.output(`mkdir -m 700 d d/empty; echo 1 | tee a b d/c; chmod 600 a d/c; ${sync}`);
    const original = tree();
    const revision = await server.revision();
    await server.output(`rm -r d; mkdir new; echo 22 | tee a new/e; chmod 755 a b; ${sync}`);
    const damaged = tree();
    const revert = `admin revert app/ --prefix --to ${revision}`;
    const plan = await server.output(`${revert} --dry-run`);
    expect(plan.split('\n')).to.include.members([
      'restore app/tree/a',
      'attributes app/tree/b',
      'keep app/tree/new/e',
    ]);
    const [undo = ''] =
      /--to \d+ --delete-newer/.exec(await server.output(`${revert} --delete-newer; ${sync}`)) ?? [];
    expect(tree()).to.deep.equal(original);
    expect(await server.output(revert)).to.match(/\d\n0 restored\n$/);
    await server.output(`admin revert app/ --prefix ${undo}; ${sync}`);
    expect(tree()).to.deep.equal(damaged);
  });

  it('restore the attributes of files that an interrupted revert has already written', async () => {
    const sync = syncOf('resumed');
    await server.output(`echo 1 >a; chmod 700 a; ${sync}`);
    const original = tree();
    const revision = await server.revision();
    await server.output(`echo 22 >a; chmod 644 a; ${sync}`);
    await server.write({ file: 'app/resumed/a', restore: revision });
    await server.output(`surfstore revert app/resumed/ --prefix --to ${revision}; ${sync}`);
    expect(tree()).to.deep.equal(original);
  });

  it('restore one file to a version below the compaction revision, and leave its neighbor alone', async () => {
    const sync = syncOf('one');
    await server.output(`echo 1 | tee a b; chmod 700 a; ${sync}`);
    const [a] = tree();
    await server.client.compactHistory({});
    await server.output(`echo 22 >a; chmod 640 a b; ${sync}`);
    const [, b] = tree();
    const { versions, oldest } = await server.client.getVersions({ of: 'files', name: 'app/one/a' });
    const revision = versions.at(-1)?.revision ?? oldest;
    expect(revision).to.be.below(oldest);
    await server.output(`surfstore revert app/one/a --to ${revision}; ${sync}`);
    expect(tree()).to.deep.equal([a, b]);
    await server.expectFailure(
      `surfstore revert app/ --prefix --to ${revision}`,
      1,
      'oldest revision available',
    );
  });

  it('undelete a file with its private folders', async () => {
    const sync = syncOf('deleted');
    await server.output(`mkdir -m 700 d d/e; echo 1 | tee a d/e/b d/e/gone; chmod 600 d/e/b; ${sync}`);
    const expected = tree().filter((line) => !line.startsWith('d/e/gone'));
    await server.output(`rm -r d; ${sync}; surfstore undelete app/deleted/d/e/b; ${sync}`);
    expect(tree()).to.deep.equal(expected);
    await server.expectFailure('surfstore undelete app/deleted/a', 1, 'is not deleted');
    await server.client.compactHistory({});
    await server.expectFailure('surfstore undelete app/deleted/d/e/gone', 1, 'no longer in the history');
  });

  it('report concurrent changes of contents and modes, and revert the other files', async () => {
    const sync = syncOf('race');
    await server.output(`echo 1 | tee a b c; chmod 600 a b c; ${sync}`);
    const [, , c] = tree();
    const revision = await server.revision();
    await server.output(`echo 22 | tee a c; chmod 644 a b c; ${sync}`);
    const { status, stderr } = await raced(
      `surfstore revert app/race/ --prefix --to ${revision}`,
      `echo 333 >a; chmod 755 b; ${sync}`,
    );
    expect(stderr.match(/\w(?=" was not reverted: another client)/g), stderr).to.deep.equal(['a', 'b']);
    expect(status).to.equal(1);
    const [a, b] = tree();
    await server.output(sync);
    expect(tree()).to.deep.equal([a, b, c]);
  });

  it('upload the blocks of a backup again if a garbage collection has overtaken them', async () => {
    const collect = 'admin blocks gc --grace 0s';
    await server.output(
      `echo saved | surfstore put - app/epoch; admin backup save backups; surfstore rm app/epoch`,
    );
    await server.client.keepHistory({ files_bytes: 0 });
    const { status, stderr } = await raced('surfstore revert app/epoch --from-backup backups', collect);
    expect(status, stderr).to.equal(0);
    expect(await server.output('surfstore cat app/epoch')).to.equal('saved\n');
  });

  it('restore keys, except for those that expire and the id of the cluster', async () => {
    const { id } = await server.client.grantLease(600_000);
    const revision = await server.write(
      { key: 'bytes', value: '/w==', encoding: 'base64' },
      { key: 'lock', value: 1, ttl_ms: 600_000 },
      { key: 'leased', value: 1 },
      { key: 'gone', value: null },
    );
    await server.write(
      { key: 'bytes', value: '/w==' },
      { key: 'lock', delete: true },
      { key: 'leased', value: 2, lease: id },
      { key: 'gone', delete: true },
      { key: 'new', value: 2 },
      { key: 'surfstore/cluster', value: ['new'] },
    );
    const {
      status,
      stdout: output,
      stderr,
    } = await server.run(`admin revert '' --prefix --keys --to ${revision} --delete-newer`);
    expect(output).to.include('2 restored, 1 deleted, 3 skipped');
    expect(stderr).to.include('"leased" did not expire then');
    expect(status).to.equal(1);
    expect(await server.values('lock', 'leased', 'gone', 'new', 'surfstore/cluster')).to.deep.equal([
      undefined,
      2,
      null,
      undefined,
      ['new'],
    ]);
    expect((await server.client.getRecords({ keys: ['bytes'] })).keys[0]).to.include({ encoding: 'base64' });
  });

  it('keep their source in a full history, over several batches', async () => {
    const writeAll = async (hash: string): Promise<void> => {
      for (const folder of ['c', 'b', 'a'])
        await server.write(
          ...Array.from({ length: 700 }, (_none, at) => ({
            file: `app/full/${folder}/${at}`,
            hashlist: [hash],
          })),
        );
    };
    await writeAll('old');
    const { revision } = await server.client.compactHistory({});
    await writeAll('new');
    await server.client.keepHistory({ files_bytes: (await server.client.getHistory()).files.bytes });
    expect(await server.output(`surfstore revert app/full/ --prefix --to ${revision}`)).to.include(
      '\n2100 restored',
    );
  });

  it('are refused before the first write if they need more than twice the budget', async () => {
    const revision = await server.write({ key: 'app/large', value: 1 });
    await server.write({ key: 'app/large', value: 'x'.repeat(10_000) });
    await server.client.keepHistory({ keys_bytes: 2_000 });
    await server.expectFailure(
      `surfstore revert app/ --prefix --keys --to ${revision}`,
      1,
      `history keep ${server.env['SURFSTORE_CLUSTER'] ?? ''} --keys 1MiB`,
    );
    expect((await server.values('app/large'))[0]).to.have.length(10_000);
  });
});
