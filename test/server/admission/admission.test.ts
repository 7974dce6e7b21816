import { expect } from 'chai';
import { Admission } from '../../../src/server/admission/admission.js';
import type { MemoryLimit } from '../../../src/server/admission/memoryLimit.js';
import { until } from '../../support/xmlrpcServer.js';

type AdmittedNode = ConstructorParameters<typeof Admission>[1];

describe('a reply of a follower that loads a snapshot', () => {
  it('goes on beside the new state, and ends only if the old state is dropped', async () => {
    const memory = { heapBytesMax: 1e9, computeRoom: () => 1e8 } as unknown as MemoryLimit;
    const state = { changedBytes: 0, isDropped: false };
    const { pinned } = new Admission(memory, { isLoadingSnapshot: true } as AdmittedNode, state).budgets;
    let isAudited = false;
    let isEnded = false;
    const find = () => {
      isAudited = true;
      return [].values();
    };
    pinned.watch([find], () => (isEnded = true));
    await until(() => isAudited || isEnded);
    expect(isEnded).to.equal(false);
    state.isDropped = true;
    await until(() => isEnded);
  });
});
