import { connect, type Socket } from 'node:net';
import { expect } from 'chai';
import { Cluster, LONG_TIMEOUT_MS, stopEverything } from '../../lab/cluster/cluster.js';
import { until } from '../../lab/cluster/waiting.js';
import { health } from '../support/health.js';

describe('a server whose memory for uploads is exhausted', () => {
  const uploads: Socket[] = [];

  after(async () => {
    for (const upload of uploads) upload.destroy();
    await stopEverything();
  });

  it('says so in its log, in its metrics and in a warning of health, which still succeeds', async () => {
    const env = { NODE_OPTIONS: '--max-old-space-size=256' };
    const cluster = await Cluster.start(1, { env });
    await cluster.leader(LONG_TIMEOUT_MS);
    const unfinished = Buffer.alloc(6_000_000, 'x');
    for (let count = 0; count < 16; count += 1) {
      const upload = connect(cluster.port(0), 'localhost').on('error', () => undefined);
      uploads.push(upload);
      upload.write(`PUT /values/${count} HTTP/1.1\r\nHost: localhost\r\nContent-Length: 7000000\r\n\r\n`);
      upload.write(unfinished);
    }
    const warning = 'the memory for uploads (budget "bodies") is exhausted on';
    await until(
      'a line in the log',
      () => cluster.stderr.includes('the memory for uploads'),
      LONG_TIMEOUT_MS,
    );
    const { status, text } = await health(cluster.configFile);
    expect(text).to.include(`warning: ${warning} server 0`);
    expect(status).to.equal(0);
    const metrics = await (await fetch(`http://localhost:${cluster.port(0)}/metrics`)).text();
    expect(metrics).to.match(/^surfstore_budget_waits_total\{budget="bodies"\} [1-9]/m);
    expect(metrics).to.match(/^surfstore_server_budgets_exhausted [1-9]/m);
  });
});
