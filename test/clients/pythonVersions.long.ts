// .ci/nightly runs this file with the oldest and the newest Python, each with aiohttp, aiofiles and Starlette.
import { randomInt } from 'node:crypto';
import { Cluster, LONG_TIMEOUT_MS, stopEverything } from '../../lab/cluster/cluster.js';
import { addCases, python } from './pythonCases.js';

describe('the asyncio client', function () {
  this.timeout(4 * LONG_TIMEOUT_MS);
  let cluster: Cluster;
  before(async () => (cluster = await Cluster.start(3, { durable: true })));
  after(stopEverything);

  addCases('library_cases', () => cluster.configFile);

  const seed = process.env['SURFSTORE_SEED'] ?? String(randomInt(1e9));
  it(`has one holder of a lock at a time under random cancellations and a killed leader (seed ${seed})`, async () => {
    const script = `
sys.path.append(sys.argv[1])
import asyncio, fault_cases
asyncio.run(fault_cases.contend(sys.argv[2]))`;
    const program = python(script, cluster.configFile, import.meta.dirname, seed);
    await program.firstLine(LONG_TIMEOUT_MS);
    await cluster.kill(await cluster.leader(LONG_TIMEOUT_MS));
    await program.output();
  });
});
