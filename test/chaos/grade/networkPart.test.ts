import { expect } from 'chai';
import { assignments } from '../../../chaos/grade/assertions/assignments.js';
import { GradingRun, type GradingListener, type GradingOptions } from '../../../chaos/grade/gradingRun.js';
import { doubtOf, type GradeResult } from '../../../chaos/grade/result.js';
import { defaultRubric } from '../../../chaos/grade/rubric.js';
import { playNetworkPart } from '../../../chaos/grade/steering/networkPart.js';
import { sampleGrade } from './support/sample.js';

/** The result of servers that have passed the other parts, and have used up the budget. */
async function gradeWithoutTime(network: number): Promise<GradeResult> {
  const usual = defaultRubric(assignments.surfstore);
  const options: Partial<GradingOptions> = { rubric: { ...usual, points: { ...usual.points, network } } };
  const listener: Partial<GradingListener> = { onAssertion: () => undefined };
  const run = new GradingRun(options as GradingOptions, 1, listener as GradingListener, 0);
  for (const { id } of usual.assignment.assertions.filter(({ part }) => part !== 'network'))
    run.card.record(id, { status: 'pass', summary: 'It holds.', details: [], remarks: [] });
  await playNetworkPart(run, performance.now(), undefined);
  run.end('The run is over.');
  return { ...sampleGrade('a'), ...run.card.score() };
}

describe('grade: no time for the network faults', () => {
  it('changes nothing if they have no points', async () => {
    const result = await gradeWithoutTime(0);
    expect(result).to.include({ points: 15, pointsMax: 15 });
    expect(doubtOf(result)).to.equal(undefined);
  });

  it('keeps their points in the total, and asks for a larger budget', async () => {
    const result = await gradeWithoutTime(3);
    expect(result).to.include({ points: 15, pointsMax: 18 });
    expect(doubtOf(result)).to.contain('larger --budget');
  });
});
