import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { readPod } from '../../../lab/cluster/pod.js';
import { root } from '../../../lab/cluster/program.js';
import { memoryFor, planBudgets, RUNTIME_BYTES } from '../../../src/server/admission/plan.js';

const MIB = 1024 * 1024;

describe('the plan of the budgets', () => {
  const manual = readFileSync(join(root, 'docs', 'teams', 'operating.md'), 'utf8');
  const rows = [...manual.matchAll(/^\| ([\d.]+) ([MG])iB +\| (\d+) MiB /gm)].map(
    ([, amount, unit, heap]) => ({
      memoryMib: Number(amount) * (unit === 'G' ? 1024 : 1),
      heapMib: Number(heap),
    }),
  );
  const sumOutside = (heapBytes: number, usedBytes?: number): number =>
    Object.values(planBudgets(heapBytes, usedBytes).outside).reduce((sum, bytes) => sum + bytes);

  it("fits into each row of the manual's table of sizes, and into the pods, however full the store is", () => {
    expect(rows).to.have.length(5);
    for (const { memoryMib, heapMib } of [...rows, readPod()]) {
      const heapBytes = heapMib * MIB;
      expect(memoryFor(heapBytes)).to.be.at.most(memoryMib * MIB);
      for (const usedBytes of [0, 0.25, 0.5, 0.75, 1].map((share) => share * heapBytes)) {
        const { work, renewals } = planBudgets(heapBytes, usedBytes);
        const residentHeap = Math.min(heapBytes, usedBytes + work + renewals);
        expect(residentHeap + RUNTIME_BYTES + sumOutside(heapBytes, usedBytes)).to.be.at.most(
          memoryMib * MIB,
        );
      }
    }
  });

  it('gives bodies and replies 256 MiB where the memory covers that', () => {
    for (const { outside } of [planBudgets(4096 * MIB, 100 * MIB), planBudgets(8192 * MIB)])
      expect(outside).to.include({
        buffers: 256 * MIB,
        bodies: 256 * MIB,
        replies: 256 * MIB,
        streams: 128 * MIB,
      });
  });
});
