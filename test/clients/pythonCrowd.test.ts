import { Cluster, stopEverything } from '../../lab/cluster/cluster.js';
import { IS_FULL_SIZE } from '../support/fullSize.js';
import { addCases } from './pythonCases.js';

describe('the Python client with many locks', () => {
  let cluster: Cluster;
  before(async () => (cluster = await Cluster.start(1)));
  after(stopEverything);

  // The smaller crowd is still three times the number of threads that the tests allow.
  addCases('crowd_cases', () => cluster.configFile, { CROWD: IS_FULL_SIZE ? 1_000 : 300 });
});
