import { expect } from 'chai';
import { processorProblem, processorUse } from '../../../chaos/grade/steps/processorUse.js';

/** The problem of a server whose threads, by name, have spent these milliseconds in a second. */
function problemOf(spent: Readonly<Record<string, number>>, anybody = 1): string | undefined {
  const threads = new Map(Object.entries(spent).map(([name, ms]) => [name, { name, ms }]));
  const totalMs = Object.values(spent).reduce((sum, ms) => sum + ms, 0);
  const uses = processorUse(
    { at: 0, servers: [{ totalMs: 0, threads: new Map() }] },
    { at: 1_000, servers: [{ totalMs, threads }] },
  );
  if (uses === undefined) throw new Error('nothing was measured');
  return processorProblem(uses, anybody);
}

describe('grade: CPU use', () => {
  it('does not count the compiler threads of the JVM', () => {
    expect(problemOf({ 'C2 CompilerThre': 600, 'C1 CompilerThre': 100, main: 40 })).to.equal(undefined);
  });

  it('reports a spinning thread, even if it gets little CPU time on a busy machine', () => {
    expect(problemOf({ spin: 950, main: 10 })).to.contain(
      'one thread alone 95 %: that thread hardly ever waits',
    );
    expect(problemOf({ spin: 140, main: 10 }, 0.15)).to.contain('one thread alone 14 %');
  });

  it('blames no single thread when many threads each use a little', () => {
    const threads = { a: 60, b: 60, c: 60 };
    expect(problemOf(threads, 0.15)).to.equal(undefined);
    expect(problemOf({ ...threads, d: 70 }))
      .to.contain('used 25 %')
      .and.contain('its busiest thread 7 %; 20 % are allowed');
  });
});
