import { expect } from 'chai';
import stringWidth from 'string-width';
import { nameText, scoreText, warningsText } from '../../../chaos/grade/course/courseText.js';
import { overviewPage } from '../../../chaos/grade/course/overview.js';
import { overviewCsv, spreadsheetCsv } from '../../../chaos/grade/course/overviewCsv.js';
import { comparedLists } from '../../../chaos/grade/output/comparedLists.js';
import { gradescopeResults } from '../../../chaos/grade/output/gradescope.js';
import { gradeJunit } from '../../../chaos/grade/output/junit.js';
import { gradeMarkdown } from '../../../chaos/grade/output/markdown.js';
import { gradePage } from '../../../chaos/grade/output/page.js';
import { Terminal } from '../../../chaos/grade/output/terminal.js';
import { assignments } from '../../../chaos/grade/assertions/assignments.js';
import { failuresByCost, isFull } from '../../../chaos/grade/result.js';
import { defaultRubric } from '../../../chaos/grade/rubric.js';
import { NO_TIME_LEFT, NOT_ASKED, Scorecard, STALL_REMARK } from '../../../chaos/grade/scorecard.js';
import { Excerpt } from '../../../chaos/grade/timeline/excerpt.js';
import { GRADER, Timeline } from '../../../chaos/grade/timeline/timeline.js';
import { sampleGrade } from './support/sample.js';

const broken = sampleGrade('group <7> | a', {
  'update-waits': {
    status: 'fail',
    script: { servers: 5, steps: ['crash(0, 1, 3)'] },
    summary: 'updatefile("a", 1, ["waits"]) gave True after 2.4 s.',
    details: [
      'server 2: updatefile("a", 1, ["waits"]) -> True (2400 ms)',
      'server 1 wrote: <b>KeyError</b> \u001b[31m',
    ],
  },
  linearizable: { status: 'notReached', summary: 'No operation was answered.' },
  'version-of-missing': { remarks: ['None is understood.'] },
});

const { assertions } = assignments.surfstore;

describe('grade: outputs', () => {
  it('the overview shows how many steered scenarios fitted, also beside results without that figure', () => {
    const page = overviewPage([broken, { ...broken, steered: { total: 8, played: 5, outOfTime: 2 } }]);
    expect(page).to.contain('steered scenarios').and.contain('5 of 8 (no time for 2)');
  });

  it('the report and the overview say that a limit of the grader was reached', () => {
    const result = { ...broken, limitNote: 'Too many threads.' };
    for (const text of [gradePage(result), gradeMarkdown(result), overviewPage([result])])
      expect(text).to.contain('Too many threads');
  });

  it("Gradescope's results.json has no NUL and no half of a character", () => {
    const details = ['server 0 wrote: a\0b 😀 \ud83d'];
    const json = JSON.stringify(gradescopeResults(sampleGrade('a', { stable: { status: 'fail', details } })));
    expect(json).to.contain('a\uFFFDb 😀 \uFFFD').and.not.contain('\\u');
  });

  it("Gradescope's results.json has points that add up", () => {
    const results = gradescopeResults(broken);
    expect(results.score).to.equal(broken.points);
    expect(results.execution_time).to.equal(81);
    expect(results.tests).to.have.length(assertions.length);
    const sum = results.tests.reduce((total, { score = NaN }) => total + score, 0);
    expect(sum).to.be.closeTo(broken.points, 1e-9);
    const failed = results.tests.filter(({ status }) => status === 'failed');
    expect(failed.map(({ tags }) => tags[1])).to.have.members(['update-waits', 'linearizable']);
    const waits = failed.find(({ tags }) => tags.includes('update-waits'));
    expect(waits?.score).to.equal(0);
    expect(waits?.output)
      .to.contain('gave True after 2.4 s')
      .and.contain('From the assignment: clients should block');
    for (const test of results.tests)
      expect(Object.keys(test)).to.include.members([
        'name',
        'score',
        'max_score',
        'status',
        'output',
        'number',
        'visibility',
      ]);
  });

  it('Gradescope lists an assertion without points as a test only if it was tested', () => {
    const blocked = { status: 'notReached', summary: 'This needs a leader.' } as const;
    const { tests, output } = gradescopeResults(
      sampleGrade('a', {
        stable: blocked,
        'cut-off-read': blocked,
        'late-votes': blocked,
        'old-answer': { status: 'notMeasured', summary: 'There was no time.' },
        'higher-term': { status: 'fail' },
      }),
    );
    const failed = tests.filter(({ status }) => status === 'failed');
    expect(failed.map(({ tags }) => tags[1])).to.deep.equal(['stable', 'higher-term']);
    expect(tests).to.have.length(assertions.length - 3);
    expect(output)
      .to.contain('worth no points: cut-off-read and late-votes. This needs a leader.')
      .and.contain('worth no points: old-answer. There was no time.');
  });

  it('a failure in a part without points leaves a score full', () => {
    expect(isFull(sampleGrade('a', { 'higher-term': { status: 'fail' } }))).to.equal(true);
  });

  it('the JUnit XML counts an assertion that was not reached as failed', () => {
    const xml = gradeJunit(broken);
    expect(xml).to.contain(`tests="${assertions.length}" failures="2"`);
    expect(xml).to.contain('&lt;b&gt;KeyError&lt;/b&gt;').and.not.contain('\u001b');
    expect(xml.match(/<testcase/g)).to.have.length(assertions.length);
  });

  it('the Markdown report has the calls, and Python code that reproduces them', () => {
    const text = gradeMarkdown(broken);
    expect(text).to.match(/^# group \\<7\\> \| a: 9\.37 of 15\n/);
    expect(text).to.contain('### Must hold: without a majority no update is answered');
    expect(text).to.contain('server 2: updatefile("a", 1, ["waits"]) -> True (2400 ms)');
    expect(text).to.contain('reproduce-update-waits.py').and.contain('```python\ncrash(0, 1, 3)\n```');
    expect(text).not.to.contain('\u001b');
  });

  it('the HTML report escapes all text from a submission', () => {
    const page = gradePage(broken);
    expect(page).to.contain('group &lt;7&gt;').and.contain('&lt;b&gt;KeyError&lt;/b&gt;');
    expect(page).not.to.contain('<b>KeyError');
    expect(page).to.contain('id="update-waits"').and.contain('href="#update-waits"');
    expect(page).to.contain('Remark: None is understood.');
    expect(page).not.to.match(/<script|https?:\/\/(?!localhost)/);
    expect(gradePage(broken)).to.equal(page);
  });

  it('the terminal shows a line for each assertion, and no control sequences from servers', () => {
    let text = '';
    const terminal = new Terminal((part) => (text += part));
    terminal.onMachine(1.5);
    for (const { assertion, ...result } of broken.rows) terminal.onAssertion(assertion, result);
    terminal.onResult(broken, ['report.html']);
    expect(text).to.contain('1.5 times as long');
    expect(text.match(/^ {2}[✓✗·] /gm)).to.have.length(assertions.length);
    expect(text).to.contain('1 failed, 1 not reached').and.contain('report.html').and.not.contain('\u001b');
  });

  it('the title of a failed assertion is marked "must hold", so that it is not read as the mistake', () => {
    const failed = broken.rows.find(({ status }) => status === 'fail');
    const title = failed?.assertion.title ?? '';
    let text = '';
    const terminal = new Terminal((part) => (text += part));
    for (const { assertion, ...result } of broken.rows) terminal.onAssertion(assertion, result);
    expect(text.match(/^.*must hold: .*$/gm)).to.deep.equal([`  ✗ must hold: ${title}`]);
    expect(gradePage(broken)).to.contain(`must hold:</span> ${title}`);
    expect(gradeMarkdown(broken)).to.contain(`### Must hold: ${title}`);
  });

  it('differing lists are shown below each other, with a pointer to the first difference', () => {
    const servers = [{ id: 0 }, { id: 2 }, { id: 3 }];
    expect(
      comparedLists(
        ['abcdef', 'abcedf', 'abc'].map((letters) => letters.split('')),
        servers,
      ),
    ).to.deep.equal([
      'server 0: […, "d", "e", …]',
      'server 2: […, "e", "d", …]',
      'server 3: […]',
      '              ^ first difference: item 4',
    ]);
    expect(comparedLists([['a'], ['a'], ['a']], servers)).to.deep.equal([]);
  });

  it('the terminal shows the reason only once when many assertions were not reached', () => {
    let text = '';
    const terminal = new Terminal((part) => (text += part));
    const result = { status: 'notReached', summary: 'Nobody leads.', details: [], remarks: [] } as const;
    for (const { assertion } of broken.rows.slice(0, 5)) terminal.onAssertion(assertion, result);
    expect(text.match(/^ {2}· /gm)).to.have.length(5);
    expect(text.match(/Nobody leads\./g)).to.have.length(1);
  });

  it('the advice on --only includes the scenario that has lost an update', () => {
    const timeline = new Timeline(3);
    const calls = [timeline.begin({ client: GRADER, server: 0, text: 'f()', kind: 'call' })];
    const card = new Scorecard(defaultRubric(assignments.surfstore), (assertion, result) =>
      terminal.onAssertion(assertion, result),
    );
    let text = '';
    const terminal = new Terminal((part) => (text += part));
    const excerpt = new Excerpt(timeline, { calls, marked: calls });
    const loss = { status: 'fail', summary: 'It is gone.', details: [], excerpt, provedBy: 'calls' } as const;
    card.record('late-votes', { ...loss, remarks: [] });
    card.recordProofs([['nothing-lost', loss]]);
    for (const output of [text, gradePage({ ...sampleGrade('a'), ...card.score() })])
      expect(output).to.contain('--only late-votes,nothing-lost').and.not.contain('--only nothing-lost');
  });

  it('"fix that first" names only a failure with the same marked call, or one that prevented the test', () => {
    const timeline = new Timeline(3);
    const calls = [0, 1].map((server) =>
      timeline.begin({ client: GRADER, server, text: 'f()', kind: 'call' }),
    );
    const failOn = (id: number) =>
      ({
        status: 'fail',
        excerpt: new Excerpt(timeline, { calls, marked: calls.slice(id, id + 1) }),
      }) as const;
    const result = sampleGrade('a', {
      'next-leader': failOn(0),
      'no-majority-no-leader': { status: 'notReached', mayFollowFrom: 'next-leader' },
      'killed-leaders': { status: 'notReached', mayFollowFrom: 'stable' },
      'one-leader': { status: 'notReached', mayFollowFrom: 'no-majority-no-leader' },
      'keeps-all': failOn(1),
      linearizable: failOn(1),
    });
    const later = result.rows.filter(({ mayFollowFrom }) => mayFollowFrom !== undefined);
    expect(later.map(({ assertion, mayFollowFrom }) => [assertion.id, mayFollowFrom])).to.deep.equal([
      ['no-majority-no-leader', 'next-leader'],
      ['one-leader', 'next-leader'],
      ['linearizable', 'keeps-all'],
    ]);
    for (const text of [gradePage(result), gradeMarkdown(result), JSON.stringify(gradescopeResults(result))])
      expect([...new Set(text.match(/The failure of [^:]*: fix that first/g))]).to.have.members([
        'The failure of next-leader has prevented this test: fix that first',
        'The failure of keeps-all shows the same events: fix that first',
      ]);
  });

  it('a failure shows what it costs through caps, and through the assertions that it kept from being tested', () => {
    const result = sampleGrade('a', {
      'update-waits': { status: 'fail' },
      'others-served': { status: 'notReached', mayFollowFrom: 'update-waits' },
      'late-votes': { status: 'notReached', mayFollowFrom: 'update-waits' },
      'nothing-lost': { status: 'fail' },
    });
    for (const text of [gradePage(result), gradeMarkdown(result), JSON.stringify(gradescopeResults(result))])
      expect(text).to.contain(
        'This failure costs 5.39 points: 0.37 of its own, 0.25 of 1 assertion that it kept from being tested and 4.77 through the cap on Replication (also capped by nothing-lost).',
      );
    expect(gradePage(result)).to.contain('<small>costs 5.39 points');
  });

  it('the failure that costs most comes first, counting its cap, and names the rules', () => {
    const fail = { status: 'fail' } as const;
    const lost = { ...fail, provedBy: 'calls', rules: ['Compare <logs>.'] } as const;
    const result = sampleGrade('a', { 'little-log': fail, 'next-leader': fail, 'nothing-lost': lost });
    const order = ['nothing-lost', 'next-leader', 'little-log'];
    expect(failuresByCost(result).map(({ assertion }) => assertion.id)).to.deep.equal(order);
    expect(gradePage(result).match(/(?<=<article id=")[\w-]+/g)).to.deep.equal(order);
    expect(gradePage(result)).to.contain('<li>Compare &lt;logs&gt;.</li>');
    for (const text of [gradeMarkdown(result), JSON.stringify(gradescopeResults(result))])
      expect(text).to.contain('- Compare <logs>.');
  });

  it('a loss in a run that does not count is shown with its calls', () => {
    const seeds = [
      { seed: 6, points: 9.37, loss: ['f is gone.', 'call 1', 'call 2'] },
      { seed: 7, points: 15 },
    ];
    const result = { ...sampleGrade('a'), seeds };
    for (const text of [gradePage(result), gradeMarkdown(result), gradescopeResults(result).output])
      expect(text).to.match(/Run 1 does not count, but .* f is gone\. The calls: call 1; call 2/);
  });

  it('the author of a failing server that printed nothing is advised to flush its output, in any language', () => {
    expect(gradeMarkdown({ ...broken, logs: [] }))
      .to.contain('flush it')
      .and.not.contain('fflush');
    expect(gradeMarkdown({ ...broken, logs: ['logs/server0.log'] })).not.to.contain('flush it');
    expect(gradeMarkdown({ ...sampleGrade('a'), logs: [] })).not.to.contain('flush it');
  });

  it('a quotation that ends in a full stop gets no second one', () => {
    const summary = 'It gave a fault: Not leader.. It gave ["a", "b.... See ../x.';
    const [row] = sampleGrade('a', { starts: { summary } }).rows;
    expect(row?.summary).to.equal('It gave a fault: Not leader. It gave ["a", "b... See ../x.');
  });

  it('the HTML report shows once why assertions were not reached, and links the logs', () => {
    const missed = {
      status: 'notReached',
      summary: 'Nobody led.',
      details: ['server 0 wrote: KeyError'],
    } as const;
    const page = gradePage({
      ...sampleGrade('a', { stable: missed, 'keeps-all': missed }),
      logs: ['logs/five/server0.log'],
    });
    expect(page.match(/server 0 wrote: KeyError/g)).to.have.length(1);
    expect(page).to.contain('2 assertions').and.contain('href="logs/five/server0.log"');
  });

  it('a text of a server is cut, however long it is', () => {
    const text = `a fault: ${'x'.repeat(3_000_000)} KeyError`;
    const result = sampleGrade('a', {
      stable: { status: 'fail', summary: text, details: [text], remarks: [text] },
    });
    expect(JSON.stringify(result).length).to.be.below(50_000);
    expect(gradeMarkdown(result)).to.contain('x KeyError');
  });

  describe('a run that has left assertions out', () => {
    const gradeWithout = (isLeftOut: (assertion: (typeof assertions)[number]) => boolean) =>
      sampleGrade(
        'a',
        Object.fromEntries(
          assertions.filter(isLeftOut).map(({ id }) => [id, { status: 'notMeasured', summary: NOT_ASKED }]),
        ),
      );

    it('has no score in any output', () => {
      const result = gradeWithout(({ id }) => id !== 'starts');
      const { score, tests, output } = gradescopeResults(result);
      expect([score, ...tests.map((test) => test.max_score)]).to.deep.equal([0, 0]);
      expect(output).to.contain('without --only');
      expect(overviewCsv([result])).to.match(/\na,,,,.*without --only/);
      for (const text of [
        gradeMarkdown(result),
        gradePage(result),
        overviewPage([result]),
        scoreText(result),
      ])
        expect(text).to.contain('no score');
    });

    for (const asked of [
      ['higher-term'],
      ['higher-term', 'starts'],
      assertions.filter(({ part }) => part === 'network').map(({ id }) => id),
    ])
      it(`succeeds only if all of ${asked.join()} hold, although some earn no points`, () => {
        const leftOut = assertions.filter(({ id }) => !asked.includes(id));
        for (const status of ['pass', 'fail', 'notReached'] as const) {
          const result = sampleGrade('a', {
            ...Object.fromEntries(
              leftOut.map(({ id }) => [id, { status: 'notMeasured', summary: NOT_ASKED }]),
            ),
            'higher-term': { status },
          });
          expect(isFull(result)).to.equal(status === 'pass');
          expect(gradePage(result)).to.contain(`class="score ${status === 'pass' ? 'pass' : 'fail'}"`);
        }
      });

    it('keeps the columns of the parts that have points by default, and adds no other', () => {
      expect(overviewCsv([gradeWithout(({ id }) => id !== 'starts')])).to.match(
        /^submission,points,max,election,replication,seconds,/,
      );
    });

    it('does not count an assertion that was not measured as one that did not pass', () => {
      const result = gradeWithout(({ id }) => id !== 'higher-term');
      const rows = result.rows.map((row) => ({ ...row, status: 'notMeasured' as const }));
      expect(gradeMarkdown({ ...result, rows })).to.contain('assertions checked: 1 not measured.');
    });

    it('has the score of a part that it has checked in full', () => {
      const result = gradeWithout(({ part }) => part !== 'election');
      expect(gradescopeResults(result).score).to.equal(7.5);
      expect(overviewCsv([result])).to.contain('\na,7.5,7.5,');
    });
  });

  describe('the overview of a course', () => {
    const course = [
      sampleGrade('alpha'),
      broken,
      sampleGrade('=beta', { 'update-waits': { status: 'fail' } }),
    ];

    it('has a row for each submission, and a column for each assertion that failed somewhere', () => {
      const page = overviewPage(course);
      expect(page).to.contain('3 submissions').and.contain('full score 1 of 3');
      expect(page.match(/<th scope="row">/g)).to.have.length(3);
      expect(page.match(/class="turned"/g)).to.have.length(1);
      expect(page).to.contain('href="group%20%3C7%3E%20%7C%20a/report.html#update-waits"');
      expect(page).to.contain('2 of 3');
    });

    it('takes the median of an even number of scores as the mean of the middle two', () => {
      const medianOf = (...scores: number[]) =>
        /median ([\d.]+)/.exec(overviewPage(scores.map((points) => ({ ...sampleGrade('a'), points }))))?.[1];
      expect([medianOf(15, 0, 4, 9), medianOf(15, 0, 4), medianOf(7)]).to.deep.equal(['6.5', '4', '7']);
    });

    it('has a CSV for programs: no byte order mark, unchanged names, and no formulas', () => {
      const lines = overviewCsv(['007', '3.10', '=1+1'].map((name) => sampleGrade(name))).split('\n');
      expect(lines.map((line) => line.split(',')[0])).to.deep.equal([
        'submission',
        '007',
        '3.10',
        "'=1+1",
        '',
      ]);
    });

    it('has a CSV for spreadsheets, with a byte order mark and no formulas', () => {
      const lines = spreadsheetCsv(course).trimEnd().split('\n');
      expect(lines).to.have.length(4);
      const [head = '', first = '', , last = ''] = lines;
      expect(head.split(',').slice(0, 3)).to.deep.equal(['\uFEFFsubmission', 'points', 'max']);
      expect(first.startsWith('alpha,15,15,7.5,7.5,81,pass')).to.equal(true);
      expect(last.startsWith("'=beta,")).to.equal(true);
      for (const line of lines) expect(line.split(',')).to.have.length(7 + assertions.length);
    });

    it('keeps its columns in line if the result of an earlier release lacks a part', () => {
      const sample = sampleGrade('current');
      const current = { ...sample, parts: sample.parts.map((part) => ({ ...part, pointsMax: 5 })) };
      const earlier = { ...current, name: 'earlier', parts: current.parts.slice(0, 2) };
      const [head, first, second] = spreadsheetCsv([earlier, current]).split('\n');
      expect(head).to.contain(',election,replication,network,seconds,');
      expect(first).to.equal(second?.replace('current', 'earlier'));
      expect(overviewPage([earlier, current]).match(/<td class="number part">0</g)).to.have.length(2);
    });

    it('keeps spreadsheets from reading a name as a number, a date or a formula', () => {
      const cellOf = (name: string): string | undefined =>
        /\n([^]*?),15,15,/.exec(spreadsheetCsv([sampleGrade(name)]))?.[1];
      for (const name of [
        '007',
        '3.10',
        '1e5',
        '1-2',
        'March1',
        '12:30',
        '5%',
        'TRUE',
        '123456789012',
        '@a',
        ' =1',
        '-x',
      ])
        expect(cellOf(name)).to.equal(`'${name}`);
      for (const name of ['Müller', '李雷', 'group7', '20451234', 'a1', 'may', 'team-2'])
        expect(cellOf(name)).to.equal(name);
      expect(cellOf('Li, "Lei"')).to.equal('"Li, ""Lei"""');
      expect(cellOf('a;=1+1')).to.equal(`"a;'=1+1"`);
    });

    for (const [reason, result] of [
      [STALL_REMARK, sampleGrade('slow', { stable: { status: 'fail', remarks: [STALL_REMARK] } })],
      [NO_TIME_LEFT, sampleGrade('slow', { linearizable: { status: 'notReached', summary: NO_TIME_LEFT } })],
      ['The budget was used up.', { ...sampleGrade('slow'), endedEarly: 'The budget was used up.' }],
    ] as const)
      it(`flags an untrusted result in the row, the CSV and the last line: ${reason}`, () => {
        const results = [sampleGrade('alpha'), result];
        expect(overviewPage(results).match(/aria-label="cannot be trusted: [^"]*/g)).to.deep.equal([
          `aria-label="cannot be trusted: ${reason}`,
        ]);
        const lastCells = overviewCsv(results)
          .trimEnd()
          .split('\n')
          .map((line) => line.split(',').at(-1));
        expect(lastCells).to.deep.equal(['doubt', '', reason]);
        expect(scoreText(result)).to.contain(`? ${reason}`);
        expect(warningsText(results, 2, [])).to.match(/^1 of 2 rows cannot be trusted: slow\./);
      });

    it('still distrusts a result in which an earlier release noted a stall of the machine', () => {
      const remarks = ['The machine let nobody run for a while: grade again when it has less to do.'];
      expect(scoreText(sampleGrade('slow', { stable: { status: 'fail', remarks } }))).to.contain(
        `? ${STALL_REMARK}`,
      );
    });

    it('keeps its columns on the terminal aligned, whatever characters a name has', () => {
      const texts = ['group7', '李雷', 'Mu\u0308ller', 'a\u001b[2J\n'].map((name) =>
        nameText('1 of 4', name),
      );
      expect(texts.map((text) => stringWidth(text))).to.deep.equal([37, 37, 37, 37]);
      expect(texts.join('')).not.to.match(/\p{Cc}/u);
    });

    it('has no assertion columns when nothing failed', () => {
      expect(overviewPage([sampleGrade('one')]))
        .to.contain('1 submission')
        .and.not.contain('class="turned"');
    });
  });
});
