import { expect } from 'chai';
import { Cluster, stopEverything, temporaryFolder } from '../../../lab/cluster/cluster.js';
import { callSurfstore } from '../../../lab/cluster/inProcess.js';
import { occupyPort } from '../../../lab/cluster/ports.js';
import { surfstore } from '../../../lab/cluster/program.js';

describe('servers and commands inside the test process', () => {
  afterEach(stopEverything);

  it('give the output and the exit codes of real processes, and leave this process as it was', async () => {
    const cluster = await Cluster.start(1, { inProcess: true });
    const options = { cwd: temporaryFolder(), env: { SURFSTORE_CLUSTER: cluster.configFile } };
    const state = () => [process.cwd(), process.exitCode, process.env, process.argv, process.stdout];
    const before = state();
    await callSurfstore(['kv', 'set', 'k', 'é'.repeat(100_000)], options).output();
    const results = (start: typeof surfstore | typeof callSurfstore) =>
      Promise.all(
        ['kv get none', 'kv get k --raw', 'kv --typo'].map(async (line) => {
          const command = start(line.split(' '), options);
          return [await command.closed, command.stdout, command.stderr];
        }),
      );
    const called = await results(callSurfstore);
    expect(called.map(([status]) => status)).to.deep.equal([1, 0, 2]);
    expect(called).to.deep.equal(await results(surfstore));
    expect(state()).to.have.ordered.members(before);
  });

  it('release their ports and data directories, but cannot be killed', async () => {
    const { cluster } = await Cluster.startWithLeader(1, { durable: true, inProcess: true });
    await cluster.update(0, 'a', 1);
    expect(await cluster.kill(0).catch(String)).to.include('runs inside the test');
    await cluster.takeDown(0);
    const occupied = await occupyPort(cluster.port(0));
    expect(await cluster.restart(0).catch(String)).to.include('the port is in use');
    expect(cluster.running).to.deep.equal([]);
    occupied.close();
    await cluster.restart(0);
    expect(await cluster.versions('a')).to.deep.equal([1]);
  });
});
