import { expect } from 'chai';
import { randomBytes } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Cluster, slowElections, stopEverything, temporaryFolder } from '../../lab/cluster/cluster.js';
import { type Client, connect } from '../../src/client/index.js';
import { concurrently, slowLine } from '../clients/slowLine.js';
import { runScript } from './shell.js';

const RATE = 100_000;
/** Takes longer than the default timeout of 10 s. */
const VALUE = 'x'.repeat(13 * RATE);

describe('commands on a slow line', () => {
  let cluster: Cluster;
  let direct: Client;
  let folder: string;

  before(async () => {
    ({ cluster } = await Cluster.startWithLeader(1, { flags: slowElections }));
    direct = connect(cluster.addresses);
    folder = temporaryFolder();
    await direct.keys.set('stored', VALUE);
    writeFileSync(join(folder, 'value'), VALUE);
  });
  after(async () => {
    direct.close();
    await stopEverything();
  });

  async function run(script: string): Promise<{ stdout: string; stderr: string }> {
    const { address } = await slowLine(cluster.port(0), RATE);
    return runScript(script, { cwd: folder, env: { SURFSTORE_CLUSTER: address } });
  }

  async function succeed(script: string): Promise<void> {
    const { stdout, stderr } = await run(`${script} && echo finished`);
    expect(stdout, stderr).to.include('finished');
  }

  concurrently({
    async 'put outlasts the default timeout'() {
      const content = randomBytes(2 ** 20);
      writeFileSync(join(folder, 'up'), content);
      await succeed('surfstore put ./up');
      expect((await direct.files.read('up'))?.equals(content)).to.equal(true);
    },

    async 'cat outlasts the default timeout'() {
      const content = randomBytes(2 ** 20);
      await direct.files.write('down', content);
      await succeed('surfstore cat down >down');
      expect(readFileSync(join(folder, 'down')).equals(content)).to.equal(true);
    },

    async 'kv set outlasts the default timeout'() {
      await succeed('surfstore kv set written --file value');
      expect(await direct.keys.get('written')).to.have.length(VALUE.length);
    },

    async 'kv get outlasts the default timeout'() {
      await succeed('surfstore kv get stored >got');
      expect(readFileSync(join(folder, 'got'), 'utf8').includes(VALUE)).to.equal(true);
    },

    async 'a timeout that is given is a total, even if it equals the default'() {
      const { stdout } = await run('surfstore kv get stored --timeout 10s; echo $?');
      expect(stdout.slice(0, 10)).to.equal('3\n');
    },
  });
});
