import { expect } from 'chai';
import { UsageError } from '../../../chaos/flags.js';
import { overviewPage } from '../../../chaos/grade/course/overview.js';
import { overviewCsv } from '../../../chaos/grade/course/overviewCsv.js';
import type { CourseResult } from '../../../chaos/grade/course/students.js';
import { courseIn } from '../../../chaos/grade/course/submissions.js';
import { stopEverything } from '../../../lab/cluster/cluster.js';
import { folderWith } from './support/folders.js';
import { sampleGrade } from './support/sample.js';

const METADATA = `---
submission_101:
  :submitters:
  - :name: Zoë <Example>
    :sid: '007'
    :email: one@example.edu
  - :name: "=Second, Student"
    :sid:
    :email: two@example.edu
  :created_at: 2026-05-04 10:00:00.000000000 Z
  :score: 15.0
`;

function resultsOf(metadata: string): CourseResult[] {
  const folder = folderWith({
    'submission_metadata.yml': metadata,
    'submission_101/server.py': '',
    'submission_102/server.py': '',
  });
  return courseIn(folder, 'out').submissions.map(({ name, students }) => ({
    ...sampleGrade(name),
    students,
  }));
}

describe("grade: Gradescope's export", () => {
  afterEach(stopEverything);

  for (const { form, text } of [
    { form: 'as it is exported', text: METADATA },
    { form: 'as Windows saves it', text: `\uFEFF${METADATA.replaceAll('\n', '\r\n')}` },
  ])
    it(`gives the CSV a line for each student, from metadata ${form}`, () => {
      const lines = overviewCsv(resultsOf(text)).trimEnd().split('\n');
      expect(lines.map((line) => line.replace(/,(?:points|15),.*/, ''))).to.deep.equal([
        'submission,student,student_id,email',
        'submission_101,Zoë <Example>,007,one@example.edu',
        `submission_101,"'=Second, Student",,two@example.edu`,
        'submission_102,,,',
      ]);
    });

  it('may refer to one anchor from every submission of a large class', () => {
    const others = Array.from(
      { length: 300 },
      (_, number) => `submission_9${number}:\n  :submitters: []\n  :zone: *1\n`,
    );
    const zone = '  :zone: &1 !ruby/object:ActiveSupport::TimeZone\n    name: Etc/UTC\n';
    expect(resultsOf(METADATA + zone + others.join(''))[0]?.students).to.have.length(2);
  });

  it('gives the overview the names, as text', () => {
    expect(overviewPage(resultsOf(METADATA)))
      .to.contain('href="submission_101/report.html">Zoë &lt;Example&gt;, =Second, Student</a>')
      .and.contain('>submission_102</a>');
  });

  for (const { what, text } of [
    { what: 'is not YAML', text: 'submission_101: [' },
    { what: 'is empty', text: '' },
    { what: 'names no submitters', text: 'submission_101:\n  :score: 1\n' },
  ])
    it(`is refused if its metadata ${what}`, () => {
      expect(() => resultsOf(text)).to.throw(
        UsageError,
        /submission_metadata\.yml .*export the submissions again/,
      );
    });
});
