import { expect } from 'chai';
import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { keyOf } from '../../src/protocol/blocks.js';
import {
  Cluster,
  LONG_TIMEOUT_MS,
  stopEverything,
  temporaryFile,
  temporaryFolder,
} from '../../lab/cluster/cluster.js';
import { health } from '../support/health.js';
import { surfstore } from '../../lab/cluster/program.js';
import { until } from '../../lab/cluster/waiting.js';

describe('a loop that waits for surfstore health', function () {
  this.timeout(5 * LONG_TIMEOUT_MS);
  after(stopEverything);

  it('may replace one disk after another, and loses neither a file nor a block', async () => {
    const cluster = await Cluster.start(3, { durable: true });
    const untilHealthy = async (): Promise<void> => {
      const { status, text } = await health(cluster.configFile, ['--wait', '60s']);
      expect(status, text).to.equal(0);
    };
    await untilHealthy();
    const blocks = Array.from({ length: 20 }, (_, at) => Buffer.from(`block ${at}`));
    const hashes = blocks.map((block) => keyOf(block));
    for (const block of blocks) await cluster.call(0, 'putblock', [block]);
    const update = surfstore(['update', cluster.configFile, 'film', '1', ...hashes, '--timeout', '60s']);
    expect(await update.closed, update.stderr).to.equal(0);

    for (const id of cluster.ids) {
      await cluster.kill(id);
      cluster.wipe(id);
      await cluster.restart(id);
      await untilHealthy();
    }

    expect(await cluster.versions('film')).to.deep.equal([1, 1, 1]);
    const verify = surfstore(['blocks', 'verify', cluster.configFile, '--timeout', '60s']);
    expect(await verify.closed, verify.stdout + verify.stderr).to.equal(0);
  });
});

describe('surfstore health on a secured cluster', function () {
  this.timeout(5 * LONG_TIMEOUT_MS);
  after(stopEverything);

  it('needs a token that may read, and warns of the certificate without holding up a restart', async () => {
    const reader = 's3cret-of-the-monitor';
    const tokens = temporaryFile('tokens', `peer s3cret-of-the-servers servers\nread ${reader} monitor\n`);
    const tls = join(temporaryFolder(), 'tls');
    const flags = ['--tokens', tokens, '--tls', tls, '--tls-only'];
    const cluster = await Cluster.prepare(1, flags);
    const { configFile } = cluster;
    expect(await surfstore(['certs', configFile, tls, '--days', '5']).closed).to.equal(0);
    await cluster.startServer(0);
    const ca = { SURFSTORE_CA: join(tls, 'ca.crt') };
    const waiting = ['--server', '0', '--wait', '60s'];

    const allowed = await health(configFile, waiting, { ...ca, SURFSTORE_TOKEN: reader });
    expect(allowed.text).to.match(/^healthy: .*\nwarning: a certificate of server 0 expires within 5 days/);
    expect(allowed.status).to.equal(0);

    const denied = await health(configFile, waiting, ca);
    expect(denied.text).to.include('SURFSTORE_TOKEN');
    expect(denied.status).to.equal(2);
  });
});

describe('surfstore demo', function () {
  this.timeout(3 * LONG_TIMEOUT_MS);
  after(stopEverything);

  it('runs five servers that the commands it suggests can use, and leaves nothing behind', async () => {
    const demo = surfstore(['demo']);
    await demo.firstLine(LONG_TIMEOUT_MS);
    const config = await until('the suggestions', () => /surfstore health (\S+)\n/.exec(demo.stdout)?.[1]);
    const { status, text } = await health(config, ['--wait', '60s']);
    expect(text).to.match(/^healthy: .* 5 of 5 answer/);
    expect(status).to.equal(0);
    demo.signal('SIGINT');
    expect(await demo.closed).to.equal(0);
    expect(existsSync(dirname(config))).to.equal(false);
  });
});
