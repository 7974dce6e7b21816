import { stopEverything } from '../../lab/cluster/cluster.js';
import { rollingReleases } from '../../lab/robustness/faults/upgrade.js';
import { isLastRelease, itUpgradesFrom } from '../compat/rollingUpgrade.js';

// `test/compat/upgrade.long.ts` has the last release, which every change is checked against.
describe('a cluster of a release before the last', function () {
  this.timeout(600_000);
  afterEach(stopEverything);

  itUpgradesFrom(rollingReleases().filter((program) => !isLastRelease(program)));
});
