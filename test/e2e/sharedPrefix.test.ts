import { expect } from 'chai';
import { Cluster, LONG_TIMEOUT_MS, stopEverything } from '../../lab/cluster/cluster.js';
import { until } from '../../lab/cluster/waiting.js';
import { FakeS3 } from '../support/fakeS3.js';
import { runScript } from './shell.js';

const WARNING = 'another cluster uses the same prefix';

describe('the prefix of an object store', () => {
  let s3: FakeS3;

  beforeEach(async () => (s3 = await FakeS3.start()));
  afterEach(async () => {
    await stopEverything();
    await s3.close();
  });

  const marks = (): string[] => [...s3.objects.keys()].filter((name) => name.startsWith('p/clusters/'));
  const run = ({ configFile }: Cluster, script: string) =>
    runScript(script, { env: { SURFSTORE_CLUSTER: configFile } });

  async function start(durable = true): Promise<Cluster> {
    const before = marks().length;
    const cluster = await Cluster.start(1, {
      durable,
      flags: ['--blocks', `s3://bucket/p?endpoint=${s3.endpoint}`],
      env: { AWS_ACCESS_KEY_ID: 'key', AWS_SECRET_ACCESS_KEY: 'secret' },
    });
    await until('the cluster has left its mark', () => marks().length > before, LONG_TIMEOUT_MS);
    return cluster;
  }

  it('is not collected while the mark of another cluster exists, however old it is', async () => {
    s3.now = () => Date.now() - 25 * 3_600_000;
    const first = await start();
    const [mark = ''] = marks();
    await run(first, 'echo thesis | surfstore put - a');
    s3.now = Date.now;
    const second = await start();
    const refused = await run(second, 'surfstore blocks gc --grace 0s');
    expect((await run(first, 'surfstore cat a')).stdout).to.equal('thesis\n');
    expect(refused.status).to.equal(1);
    expect(refused.stderr).to.include(WARNING).and.include(mark.slice('p/'.length));
    expect((await run(second, 'surfstore blocks gc --dry-run')).status).to.equal(1);
    const sweep = await fetch(`http://127.0.0.1:${second.port(0)}/blocks/collection`, {
      method: 'POST',
      headers: { 'Content-Type': 'application/json' },
      body: JSON.stringify({ step: 'sweep', collection: 'collection', grace_ms: 0 }),
    });
    expect(await sweep.text()).to.include(WARNING);
    const health = await run(second, 'surfstore health --wait 60s');
    expect(health.stdout + health.stderr).to.include(WARNING);
    expect(second.stderr).to.include(WARNING);

    await first.kill(0);
    s3.objects.delete(mark);
    expect(await run(second, 'surfstore blocks gc')).to.include({ status: 0, stderr: '' });
  });

  it('is not collected beside a cluster in memory, which can collect it while it is alone', async () => {
    const inMemory = await start(false);
    expect(await run(inMemory, 'surfstore blocks gc')).to.include({ status: 0, stderr: '' });
    const refused = await run(await start(), 'surfstore blocks gc --grace 0s');
    expect(refused.stderr).to.include(WARNING).and.include('clusters/in-memory');
  });

  it('is collected although a full bucket refuses the mark', async () => {
    const cluster = await start();
    s3.isFull = true;
    expect((await run(cluster, 'surfstore blocks gc')).status).to.equal(0);
    await until('that is logged', () => cluster.stderr.includes('may go unnoticed'), LONG_TIMEOUT_MS);
  });

  it('loses the mark of the former id after a recovery', async () => {
    const cluster = await start();
    const former = marks();
    await cluster.stop(0);
    const recover = `surfstore recover ${cluster.configFile} 0 --data-dir ${cluster.dataDir(0)} --accept-loss`;
    expect((await run(cluster, recover)).status).to.equal(0);
    await cluster.restart(0);
    expect(await run(cluster, 'surfstore blocks gc')).to.include({ status: 0, stderr: '' });
    expect(marks()).to.have.length(1).and.not.have.members(former);
  });
});
