import { expect } from 'chai';
import { join } from 'node:path';
import type { KeyValueClient, SurfStoreClient } from '../../src/client/index.js';
import { Cluster, stopEverything } from '../../lab/cluster/cluster.js';
import { crashLeadersUnder } from '../support/crashingLeaders.js';
import { surfstore } from '../../lab/cluster/program.js';
import { LAST_RELEASE } from '../../lab/robustness/faults/upgrade.js';

interface Library {
  readonly SurfStoreClient: typeof SurfStoreClient;
  readonly KeyValueClient: typeof KeyValueClient;
}

const flags = ['--heartbeat-ms', '100', '--election-min-ms', '300', '--election-max-ms', '600'];

const fileOf = (name: string): string => join(import.meta.dirname, LAST_RELEASE, name);

describe('programs of the last release with servers of this one', function () {
  this.timeout(180_000);

  let cluster: Cluster;
  let servers: { id: number; host: string; port: number }[];

  beforeEach(async () => {
    ({ cluster } = await Cluster.startWithLeader(3, { flags, inProcess: true }));
    servers = cluster.ports.map((port, id) => ({ id, host: '127.0.0.1', port }));
  });
  afterEach(stopEverything);

  describe(`the client library of ${LAST_RELEASE}`, () => {
    let library: Library;
    before(async () => (library = (await import(fileOf('client.mjs'))) as Library));

    it('appends each item once, in order, while leaders crash', async () => {
      const client = new library.KeyValueClient({ servers });
      try {
        const counts = await crashLeadersUnder(cluster, (writer, count) =>
          client.append('log', [writer, count]),
        );
        const items = (await client.get<readonly (readonly [number, number])[]>('log')) ?? [];
        expect(items).to.have.lengthOf(counts.reduce((sum, count) => sum + count, 0));
        for (const [writer, count] of counts.entries()) {
          const written = items.filter(([by]) => by === writer).map(([, item]) => item);
          expect(written).to.deep.equal(Array.from({ length: count }, (_item, at) => at + 1));
        }
        await client.put('log', { any: 'value' });
        expect(await client.get('log')).to.deep.equal({ any: 'value' });
        expect(await client.get('no such key')).to.equal(undefined);
      } finally {
        client.close();
      }
    });

    it('has each update answered with true while leaders crash, and a wrong version with false', async () => {
      const client = new library.SurfStoreClient({ servers });
      try {
        const counts = await crashLeadersUnder(cluster, async (writer, version) => {
          const applied = await client.updateFile(`file${writer}`, version, [`hash ${version}`]);
          expect(applied, `version ${version} of file${writer}`).to.equal(true);
        });
        const files = await client.getFileInfoMap();
        expect(counts.map((_count, writer) => files.get(`file${writer}`)?.version)).to.deep.equal(counts);
        expect(await client.updateFile('file0', 1, ['late'])).to.equal(false);
      } finally {
        client.close();
      }
    });
  });

  describe(`the command line of ${LAST_RELEASE}`, () => {
    /** Exit code and output. */
    const run = async (...args: readonly string[]): Promise<string> => {
      const program = surfstore(args, { main: fileOf('surfstore.mjs') });
      const status = await program.closed;
      return `${status} ${program.stdout}${program.stderr}`;
    };

    it('writes each item and each version once while leaders crash', async () => {
      const file = cluster.configFile;
      const counts = await crashLeadersUnder(
        cluster,
        async (writer, count) => {
          const isFile = writer % 2 === 0;
          const answer = isFile
            ? await run('update', file, `file${writer}`, String(count), `h${count}`)
            : await run('kv', 'append', file, `key${writer}`, String(count));
          expect(answer).to.equal(isFile ? '0 true\n' : '0 ');
        },
        6,
      );
      for (const [writer, count] of counts.entries()) {
        const written = Array.from({ length: count }, (_item, at) => String(at + 1));
        if (writer % 2 === 0)
          expect(await run('get', file, `file${writer}`)).to.equal(`0 ${count}\nh${count}\n`);
        else expect(await run('kv', 'get', file, `key${writer}`)).to.equal(`0 ${JSON.stringify(written)}\n`);
      }
    });

    it('gives the exit codes and the output that it gave with its own servers', async () => {
      const file = cluster.configFile;
      expect(await run('kv', 'put', file, 'k', 'cat', 'dog')).to.equal('0 ');
      expect(await run('kv', 'get', file, 'k')).to.equal('0 ["cat","dog"]\n');
      expect(await run('kv', 'get', file, 'none')).to.equal('1 surfstore: there is no key "none"\n');
      expect(await run('update', file, 'f', '1', 'a', 'b')).to.equal('0 true\n');
      expect(await run('update', file, 'f', '1', 'c')).to.match(
        /^1 false\nsurfstore: version 1 is not one above/,
      );
      expect(await run('version', file, 'f')).to.equal('0 1\n');
      expect(await run('files', file, '-o', 'json')).to.equal('0 {"f":{"version":1,"hashes":["a","b"]}}\n');
      expect(await run('status', file)).to.match(/^0 /);
      const leader = String(await cluster.leader());
      expect(await run('crash', file, leader)).to.match(/^0 /);
      expect(await run('status', file)).to.match(/│ yes +│/);
      expect(await run('restore', file, leader)).to.match(/^0 /);
      expect(await run('update', file, 'f', 'two')).to.match(/^2 surfstore: VERSION must be a whole number/);
    });
  });
});
