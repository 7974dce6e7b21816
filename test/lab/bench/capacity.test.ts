import { expect } from 'chai';
import { BATCH_BYTES, DataSet } from '../../../lab/bench/cases/capacity/dataSet.js';
import type { Answer } from '../../../lab/cluster/rawGrpc.js';
import { stopEverything, temporaryFile } from '../../../lab/cluster/cluster.js';
import { readPod } from '../../../lab/cluster/pod.js';

const MANIFESTS = `
kind: Service
---
kind: StatefulSet
spec:
  template:
    spec:
      containers:
        - args: [server, $(ID), --data-dir=/data, --join, --no-chaos-hooks, --tls=/tls, --tls-only]
          env: [{ name: NODE_OPTIONS, value: --max-old-space-size=700 --max-semi-space-size=8 }]
          resources: { limits: { memory: 2Gi } }
`;

describe('the capacity benchmark', () => {
  after(stopEverything);

  it('takes the heap, the memory limit and the portable flags from the manifests', () => {
    expect(readPod(temporaryFile('servers.yaml', MANIFESTS))).to.deep.equal({
      heapMib: 700,
      memoryMib: 2_048,
      nodeFlags: ['--max-semi-space-size=8'],
      flags: ['--no-chaos-hooks'],
    });
    expect(readPod().memoryMib).to.equal(1_024);
  });

  it('writes as many bytes as it is asked to, in values of 2 to 5 KB', () => {
    const data = new DataSet(20_000_000);
    const lengths = Array.from({ length: data.batches }, (_none, write) => data.pairs(write))
      .flat()
      .map(({ value }) => value.length);
    expect(lengths.reduce((sum, length) => sum + length)).to.be.closeTo(20_000_000, 200_000);
    expect(Math.min(...lengths)).to.be.within(2_000, 2_100);
    expect(Math.max(...lengths)).to.be.within(4_900, 5_000);
  });

  it('accepts only the write of a batch that has the highest revision', () => {
    const data = new DataSet(2 * BATCH_BYTES);
    const stored = (write: number, revision: string): Answer['kvs'] =>
      data.pairs(write).map((pair) => ({ ...pair, mod_revision: revision }));
    data.noteAcknowledged(2, '10');
    data.noteAcknowledged(0, '9');
    data.check(0, stored(2, '10'));
    expect(() => data.check(0, stored(0, '9'))).to.throw('lacks the write of revision 10');
    expect(() => data.check(0, [])).to.throw('lacks the write of revision 10');
    expect(() => data.check(0, stored(0, '10'))).to.throw('has a wrong value');
  });
});
