import { expect } from 'chai';
import { Cluster, LONG_TIMEOUT_MS, stopEverything, writeClusterFile } from '../../lab/cluster/cluster.js';
import { health } from '../support/health.js';
import { freePorts } from '../../lab/cluster/ports.js';
import { endProgramsWithTheirTest } from '../../lab/cluster/program.js';
import { until } from '../../lab/cluster/waiting.js';

describe('surfstore health', () => {
  after(stopEverything);
  endProgramsWithTheirTest();

  it('exits with 0 while all servers are voters, with 1 when one is down, and with 3 without a majority', async () => {
    const cluster = await Cluster.start(3, { inProcess: true });
    const { configFile } = cluster;
    const healthy = await health(configFile, ['--wait', '60s']);
    expect(healthy.text).to.match(
      /^healthy: server \d leads in term \d+, 3 of 3 answer, tolerates one failure\n/,
    );
    expect(healthy.status).to.equal(0);

    const balanced = await health(writeClusterFile([cluster.port(1)]));
    expect(balanced.text).to.match(/^not judged: .* a cluster of 3 servers.*\nnext: .* load balancer/);
    expect(balanced.status).to.equal(2);

    await cluster.takeDown(0);
    const other = await health(configFile, ['--server', '1', '--wait', '60s']);
    expect(other.text).to.match(/^healthy: server 1 (leads|follows server 2) in term/);
    expect(other.status).to.equal(0);
    const degraded = await until(
      'the verdict is degraded',
      async () => {
        const result = await health(configFile);
        return result.text.startsWith('degraded: ') && result;
      },
      LONG_TIMEOUT_MS,
    );
    expect(degraded.text).to.include('\n  server 0 does not answer: ').and.to.include('\nnext: ');
    expect(degraded.status).to.equal(1);

    await cluster.takeDown(1, 2);
    const down = await health(configFile, ['--wait', '300ms', '-o', 'json']);
    expect(JSON.parse(down.text)).to.include({ level: 'down' });
    expect(down.status).to.equal(3);
  });

  it('refuses a server that the cluster file lacks', async () => {
    const { status, text } = await health(writeClusterFile(await freePorts(1)), ['--server', '1']);
    expect(text).to.match(/^surfstore: .*1/);
    expect(status).to.equal(2);
  });
});
