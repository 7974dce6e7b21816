import { Cluster, LONG_TIMEOUT_MS, stopEverything } from '../../lab/cluster/cluster.js';
import { addCases } from './pythonCases.js';

describe('the Python client with many locks', function () {
  this.timeout(2 * LONG_TIMEOUT_MS);
  let cluster: Cluster;
  before(async () => (cluster = await Cluster.start(1, { startMs: LONG_TIMEOUT_MS })));
  after(stopEverything);

  addCases('crowd_cases', () => cluster.configFile);
});
