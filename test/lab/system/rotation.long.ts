import { expect } from 'chai';
import { Prng } from '../../../lab/sim/prng.js';
import { LONG_TIMEOUT_MS, stopEverything } from '../../../lab/cluster/cluster.js';
import { Rotation } from '../../../lab/system/rotation.js';

describe('field: secrets change under load', function () {
  this.timeout(10 * LONG_TIMEOUT_MS);
  afterEach(stopEverything);

  it('a plain cluster switches to TLS and replaces all its secrets, without a failed call', async () => {
    const options = { servers: 3, clients: 2, isOneAtATime: false, prng: new Prng(1) };
    expect(await Rotation.run(options, () => undefined)).to.include({ failed: 0, unknown: 0, refused: 0 });
  });
});
