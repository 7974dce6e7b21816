import { expect } from 'chai';
import { allMutations } from '../../../lab/mutations/data/index.js';
import { runMutations } from '../../../lab/mutations/runner.js';
import { allSuites } from '../../../lab/mutations/suites.js';

const sample = ['t12', 't20', 't34'];

describe('mutations', () => {
  it('a fixed sample is killed by the tests', async function () {
    this.timeout(180_000);
    const results = await runMutations({
      mutations: allMutations.filter(({ id }) => sample.includes(id)),
      suites: allSuites(20),
      jobs: 1,
      // The suites run on the unmutated sources beside this very test.
      checksOriginal: false,
    });
    expect(results).to.have.length(sample.length);
    for (const result of results)
      expect(result, result.mutation.id).to.have.nested.property('verdict.kind', 'failed');
  });
});
