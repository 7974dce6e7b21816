import { expect } from 'chai';
import { ClientError, SurfStoreClient } from '../../src/client/index.js';
import { readClusterFile } from '../../src/config/clusterFile.js';
import { atEnd, Cluster, LONG_TIMEOUT_MS, stopEverything } from '../../lab/cluster/cluster.js';
import { until } from '../../lab/cluster/waiting.js';
import { callSurfstore } from '../../lab/cluster/inProcess.js';

/**
 * A leadership transfer has a time limit, which a busy machine can miss. So these tests wait for one that succeeds, and
 * what takes how long is left to the tests with a simulated clock.
 */
describe('leadership transfer between real servers', () => {
  let cluster: Cluster;
  let client: SurfStoreClient;

  before(async () => {
    cluster = await Cluster.start(3, { durable: true });
    client = new SurfStoreClient({ servers: readClusterFile(cluster.configFile).servers });
    atEnd(() => client.close());
  });
  after(stopEverything);

  async function traceOf(id: number): Promise<string> {
    return (await client.trace(id)).map(({ text }) => text).join('\n');
  }

  it('surfstore transfer makes the server that it names the leader', async () => {
    const to = ((await cluster.heal(LONG_TIMEOUT_MS)) + 1) % 3;
    const stdout = await until(
      'a transfer succeeds',
      async () => {
        const command = callSurfstore(['transfer', cluster.configFile, String(to)]);
        return (await command.closed) === 0 ? command.stdout : undefined;
      },
      LONG_TIMEOUT_MS,
    );
    expect(stdout).to.equal(`server ${to} leads\n`);
    expect(await traceOf(to)).to.include('elected in term');
  });

  it('refuses a server that is not in the file', async () => {
    const fault = await cluster.faultOf(0, 'transfer', [3]);
    expect(fault).to.include({
      faultCode: -32602,
      faultString: 'server must be the number of a server, from 0 to 2',
    });
  });

  it('SIGTERM makes the leader ask another server to take over, and it ends with exit code 0', async () => {
    await until(
      'a server is asked to take over',
      async () => {
        const leader = await cluster.heal(LONG_TIMEOUT_MS);
        const offers = async (): Promise<number> => {
          const traces = await Promise.all(cluster.others(leader).map(traceOf));
          return traces.join().split('the leader requested a leadership transfer').length;
        };
        const before = await offers();
        cluster.process(leader).signal('SIGTERM');
        expect(await cluster.process(leader).closed).to.equal(0);
        if ((await offers()) > before) return true;
        await cluster.restart(leader);
        return false;
      },
      2 * LONG_TIMEOUT_MS,
    );
  });

  it('a transfer to the server that has stopped is refused with fault 24', async () => {
    const stopped = cluster.ids.find((id) => !cluster.running.includes(id));
    const error = await client
      .transfer(stopped, { deadlineMs: LONG_TIMEOUT_MS })
      .catch((thrown: unknown) => thrown);
    expect(error).to.be.instanceOf(ClientError).and.include({ code: 'refused', outcome: 'notDone' });
    expect((error as ClientError).cause).to.include({ faultCode: 24 });
  });
});
