import { expect } from 'chai';
import { join } from 'node:path';
import { UsageError } from '../../../chaos/flags.js';
import { assignments } from '../../../chaos/grade/assertions/assignments.js';
import { parseStartLines } from '../../../chaos/grade/course/startLines.js';
import { readInputFile } from '../../../chaos/grade/inputFile.js';
import { readRubric } from '../../../chaos/grade/rubric.js';
import { checkTemplate } from '../../../chaos/grade/subject/template.js';
import { stopEverything } from '../../../lab/cluster/cluster.js';
import { folderWith } from './support/folders.js';

const saved = (contents: string | Buffer): string => join(folderWith({ file: contents }), 'file');

const ways: Readonly<Record<string, (text: string) => Buffer>> = {
  'UTF-8 with a byte order mark and CRLF': (text) => Buffer.from(`\uFEFF${text.replaceAll('\n', '\r\n')}`),
  'text with CR alone': (text) => Buffer.from(text.replaceAll('\n', '\r')),
  'text with no-break spaces': (text) => Buffer.from(text.replaceAll(' ', '\u00a0')),
};

describe('grade: a rubric file from any editor', () => {
  after(stopEverything);
  const rubricOf = (contents: string | Buffer) => readRubric(saved(contents), assignments.surfstore);

  for (const [way, save] of Object.entries(ways))
    it(`is read as ${way}`, () => {
      const { points } = rubricOf(
        save('# Übung 3\nversion: 2\npoints:\n  election: 40\n  replication: 60\n'),
      );
      expect(points).to.deep.equal({ election: 40, replication: 60, network: 0 });
    });

  for (const [text, complaint] of [
    ['weights:\n  stable\u200b: 1', 'weights has no "stable\\u200b"'],
    ['points:\n  election: 7,5', 'not "7,5": write 7.5'],
    ['points: {election: 7,5}', 'write numbers with a point'],
    ['caps: [{unless: "stable ", part: election, atMost: 1}]', 'an assertion, not "stable "'],
    ['PK\u0003\u0004\0\0', 'is not UTF-8'],
  ] as const)
    it(`is refused with: ${complaint}`, () => {
      expect(() => rubricOf(`version: 2\n${text}`)).to.throw(UsageError, complaint);
    });
});

describe('grade: start lines of individual submissions', () => {
  after(stopEverything);
  const names = ['g1', 'Müller, Anna'.normalize('NFD'), 'g3'];
  const java = 'java -cp "a:b" Main {config} {id}';
  const python = 'cd src; python3 s.py {config} {id}';
  const javaCell = `"${java.replaceAll('"', '""')}"`;
  const linesOf = (contents: string | Buffer): [string, string][] => [
    ...parseStartLines(readInputFile(saved(contents), 'the start lines'), 'starts', {
      names,
      check: (line, where) => checkTemplate(line, 'surfstore', undefined, where),
    }),
  ];
  const expected = [
    [names[0], java],
    [names[1], python],
  ];

  for (const [form, text] of Object.entries({
    'lines with a colon': `# late ones\ng1: ${java}\n\nMüller, Anna : ${python}`,
    YAML: `G1: '${java}'\n"Müller, Anna": "${python}"\n`,
    'CSV with a heading, notes and empty cells': `name,start,note\ng1,${javaCell},late\n"Müller, Anna",${python},\ng3,,\n,,\n`,
    'CSV with semicolons': `sep=;\nLab 3;\ng1;${javaCell}\nMüller, Anna;"${python}"\n`,
    'CSV with the name last, and a note of two lines': `${javaCell},"late,\nagain",g1\n${python},,"Müller, Anna"\n`,
    'cells with tabs': `g1\t${javaCell}\nMüller, Anna\t${python}\n`,
  }))
    it(`are read as ${form}, however the file is saved`, () => {
      for (const save of [(plain: string) => plain, ...Object.values(ways)])
        expect(linesOf(save(text))).to.deep.equal(expected);
    });

  for (const [text, complaint] of [
    [`g1\u200b: ${java}`, 'starts, line 1: there is no submission "g1\\u200b"'],
    [`g1: ${java}\ng2: make`, 'starts, line 2: there is no submission "g2"'],
    ['g2: make', 'starts has no start line for any submission'],
    [`g1: ${java}\nG1: ${python}`, 'starts, line 2: "g1" already has a start line'],
    ['g1: ./server {config} {i\u00add}', /^starts, line 1 has no {id}: .* not ".*{i\\u00add}"$/],
  ] as const)
    it(`are refused with: ${String(complaint)}`, () => {
      expect(() => linesOf(text)).to.throw(UsageError, complaint);
    });
});
