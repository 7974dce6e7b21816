import { expect } from 'chai';
import { UsageError } from '../../../chaos/flags.js';
import { assignments } from '../../../chaos/grade/assertions/assignments.js';
import { gradescopeResults } from '../../../chaos/grade/output/gradescope.js';
import { parseRubric, rubricText, type Rubric } from '../../../chaos/grade/rubric.js';
import { sampleGrade } from './support/sample.js';

const { surfstore } = assignments;
const parsed = (lines: string): Rubric => parseRubric(`version: 2\n${lines}`, 'r.yaml', surfstore);

type Changes = Parameters<typeof sampleGrade>[1];

describe('grade: tests that Gradescope hides until the due date', () => {
  const hidden = ['first-update', 'nothing-lost', 'old-terms', 'higher-term'];
  const failure = {
    status: 'fail',
    summary: 'A secret.',
    details: ['secret calls'],
    remarks: ['secret'],
  } as const;

  /** Gradescope does not show the total while a test is hidden. */
  function seenEarly(changes: Changes): string {
    const results = gradescopeResults(sampleGrade('a', changes), hidden);
    const tests = results.tests.filter(({ visibility }) => visibility === 'visible');
    return JSON.stringify({ ...results, score: undefined, tests }, null, 1);
  }

  it('are named by assertion or by part', () => {
    const rubric = parsed('afterDueDate: [nothing-lost, network]');
    const network = surfstore.assertions.filter(({ part }) => part === 'network').map(({ id }) => id);
    expect(rubric.afterDueDate).to.deep.equal(['nothing-lost', ...network]);
    expect(parseRubric(rubricText(rubric), 'r.yaml', surfstore)).to.deep.equal(rubric);
    expect(() => parsed('afterDueDate: [lost]')).to.throw(UsageError, 'must list assertions or parts');
  });

  for (const { title, changes } of [
    { title: 'triggers a cap', changes: { 'nothing-lost': failure } },
    { title: 'is not measured', changes: { 'old-terms': { ...failure, status: 'notMeasured' } } },
    {
      title: 'is not reached, and has no points',
      changes: { 'higher-term': { ...failure, status: 'notReached' } },
    },
  ] as const)
    it(`change nothing that students see when one ${title}`, () => {
      expect(seenEarly(changes)).to.equal(seenEarly({}));
    });

  it('are not named or quoted by the tests that they affect', () => {
    const seen = seenEarly({
      'first-update': failure,
      'versions-checked': { ...failure, status: 'notReached', mayFollowFrom: 'first-update' },
      'catches-up': { ...failure, status: 'notReached' },
      'keeps-all': { status: 'notMeasured', summary: 'This is not tested until first-update passes.' },
      linearizable: { status: 'fail', summary: 'A stale read.', mayFollowFrom: 'first-update' },
    });
    expect(seen).to.contain('FAIL: A stale read.');
    const titles = surfstore.assertions.filter(({ id }) => hidden.includes(id)).map(({ title }) => title);
    for (const text of ['secret', 'costs', ...hidden, ...titles]) expect(seen).not.to.contain(text);
  });

  it('never include a failed build or start', () => {
    const result = sampleGrade('a', { starts: { status: 'fail', summary: 'The build failed.' } });
    const { tests } = gradescopeResults(result, parsed('afterDueDate: [election]').afterDueDate);
    const seen = tests.filter(({ visibility }) => visibility === 'visible');
    expect(seen[0]?.output).to.contain('The build failed.');
  });

  it("keep the grader's own output hidden", () => {
    expect(gradescopeResults(sampleGrade('a'), hidden).stdout_visibility).to.equal('hidden');
  });

  it('appear with the whole report and the same points after the due date', () => {
    const result = sampleGrade('a', { 'nothing-lost': failure });
    const usual = gradescopeResults(result);
    const { score, tests } = gradescopeResults(result, hidden);
    const [notes, ...later] = tests.filter(({ visibility }) => visibility === 'after_due_date');
    expect(score).to.equal(usual.score);
    expect(notes).to.include({ output: usual.output, status: 'failed' });
    const full = gradescopeResults(sampleGrade('a'), hidden).tests.find(({ name }) => name === 'Score');
    expect(full?.status).to.equal('passed');
    expect(later.map((test) => ({ ...test, visibility: 'visible' }))).to.deep.equal(usual.tests);
  });
});
