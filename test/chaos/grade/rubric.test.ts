import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { assignments } from '../../../chaos/grade/assertions/assignments.js';
import { areSameRules } from '../../../chaos/grade/course/rules.js';
import {
  defaultRubric,
  omittedCapsText,
  parseRubric,
  rubricText,
  type Rubric,
} from '../../../chaos/grade/rubric.js';
import type { AssertionResult, Status } from '../../../chaos/grade/score.js';
import { Scorecard } from '../../../chaos/grade/scorecard.js';
import { UsageError } from '../../../chaos/flags.js';
import { root } from '../../../lab/cluster/program.js';
import { readLink } from '../../../lab/playground/model/permalink.js';

const { surfstore } = assignments;
const { assertions } = surfstore;
const usual = defaultRubric(surfstore);
const parsedFile = (text: string): Rubric => parseRubric(text, 'r.yaml', surfstore);
const parsed = (lines: string): Rubric => parsedFile(`version: 2\n${lines}`);

describe('grade: the rubric', () => {
  it('is read back as it is printed', () => {
    expect(parsedFile(rubricText(usual))).to.deep.equal(usual);
  });

  it('keeps the defaults that a file leaves out', () => {
    const rubric = parsed('points: {election: 60}\nweights: {little-log: 0}\n');
    expect(rubric.points).to.deep.equal({ election: 60, replication: 7.5, network: 0 });
    expect(rubric.weights['little-log']).to.equal(0);
    expect(rubric.weights['stable']).to.equal(usual.weights['stable']);
    expect(rubric.caps).to.deep.equal(usual.caps);
    expect(parsed('')).to.deep.equal(usual);
    expect(parsed('caps: []').caps).to.deep.equal([]);
  });

  it('is refused unless it has version 2', () => {
    for (const text of ['', 'version: 1', 'points: {election: 60}'])
      expect(() => parsedFile(text)).to.throw(UsageError, 'a rubric needs the line "version: 2"; add it');
    expect(() => parsedFile('version: 3')).to.throw(UsageError, 'version must be 2, not 3');
  });

  it('resumes a course that was graded with version 1 only if it has the same weights and caps', () => {
    const command = 'grade --submissions subs';
    const caps = [
      { unless: 'third-elects', part: 'election', atMost: 1.5 },
      { unless: 'first-update', part: 'replication', atMost: 0 },
    ];
    const weights = { ...usual.weights, 'even-update-waits': 0, 'one-of-one-updates': undefined };
    const stored = JSON.stringify({ command, rubric: { version: 1, points: usual.points, weights, caps } });
    const same = parsed(
      `weights: { even-update-waits: 0, one-of-one-updates: 0 }\ncaps: ${JSON.stringify(caps)}`,
    );
    expect(areSameRules(stored, command, same)).to.equal(true);
    expect(areSameRules(stored, command, usual)).to.equal(false);
  });

  it('suggests caps that can be pasted into the file', () => {
    const caps = omittedCapsText(parsed('caps: []')).match(/\{.*\}/g) ?? [];
    expect(parsed(`caps: [${caps.join()}]`)).to.deep.equal(usual);
  });

  it('warns of each default cap that its list of caps leaves out', () => {
    const rubric = parsed(`caps: ${JSON.stringify(usual.caps.slice(1))}`);
    expect(omittedCapsText(rubric)).to.match(
      /^Warning: .*\{ unless: third-elects, part: election, share: 0.2 \}\n$/,
    );
    expect(omittedCapsText(usual)).to.equal('');
  });

  it("keeps all default caps in the manual's example", () => {
    const example = /## The rubric[^]*?```yaml\n([^]*?)```/.exec(
      readFileSync(join(root, 'docs/course/grading.md'), 'utf8'),
    );
    const rubric = parsedFile(example?.[1] ?? '');
    expect([rubric.points['election'], rubric.caps]).to.deep.equal([40, usual.caps]);
  });

  for (const [text, complaint] of [
    ['weights: {no-such: 1}', 'weights has no "no-such"'],
    ['weights: {stable: -1}', 'weights.stable must be a number of 0 or more, not -1'],
    ['weights: [1, 2]', 'weights must be a map'],
    ['points: {elections: 1}', 'points has no "elections"'],
    ['grades: {}', 'there is no "grades" in a rubric'],
    ['caps: [{unless: stable, part: nothing, atMost: 1}]', 'caps[0].part must be election or replication'],
    ['caps: [{unless: none, part: election, atMost: 1}]', 'caps[0].unless must be the id of an assertion'],
    ['caps: [{ifFails: [none], part: election, share: 1}]', 'caps[0].ifFails must be the id of an assertion'],
    ['caps: [{ifFails: stable, part: election, share: 25}]', 'caps[0].share must be between 0 and 1'],
    ['caps: [{unless: stable, part: election, share: 1, atMost: 1}]', 'both atMost and share'],
    ['caps: [{unless: stable, ifFails: alone, part: election, share: 1}]', 'both unless and ifFails'],
    ['points: {election: [', 'r.yaml: '],
  ] as const) {
    it(`says what is wrong with ${text}`, () => {
      expect(() => parsed(text)).to.throw(UsageError, complaint);
    });
  }

  for (const { name, parts, assertions: all, caps } of Object.values(assignments))
    it(`has unique assertion ids, and points for every part that the assignment names, in the assignment ${name}`, () => {
      expect(new Set(all.map(({ id }) => id)).size).to.equal(all.length);
      for (const { id, points } of parts) {
        expect(points > 0).to.equal(id !== 'network');
        expect(all.some(({ part }) => part === id)).to.equal(true);
      }
      expect(all.map(({ id }) => id)).to.include.members(
        caps.flatMap((cap) => ('unless' in cap ? cap.unless : cap.ifFails)),
      );
      for (const { id, part, title, source, weight } of all) {
        expect(
          [title, source].every((text) => text.length > 10),
          id,
        ).to.equal(true);
        expect(parts.map((each) => each.id)).to.include(part);
        expect(weight, id).to.be.above(0);
      }
    });
});

describe('grade: the score', () => {
  const result = (status: Status): AssertionResult => ({ status, summary: status, details: [], remarks: [] });

  function cardWith(
    statuses: Readonly<Record<string, Status>>,
    rest: Status = 'pass',
    rubric = usual,
  ): Scorecard {
    const card = new Scorecard(rubric, () => undefined);
    for (const { id } of assertions) card.record(id, result(statuses[id] ?? rest));
    return card;
  }

  it('is full when every assertion passes', () => {
    const { points, pointsMax, parts: scored } = cardWith({}).score();
    expect([points, pointsMax]).to.deep.equal([15, 15]);
    expect(scored[0]?.points).to.equal(7.5);
  });

  it('loses the weighted share of an assertion that fails or is not reached, within its part', () => {
    const score = cardWith({ stable: 'fail', alone: 'notReached' }).score();
    const weights = assertions.filter(({ part }) => part === 'election').map(({ weight }) => weight);
    const sum = weights.reduce((total, weight) => total + weight, 0);
    expect(score.parts[0]?.points).to.be.closeTo(7.5 * (1 - 0.75 / sum), 0.01);
    expect(score.parts[1]?.points).to.equal(7.5);
  });

  it("is that of release 1.0 under the changelog's rubric, whatever the newer checks find", () => {
    const changes = readFileSync(join(root, 'CHANGELOG.md'), 'utf8');
    const rubric = parsedFile(
      /## 1\.1\n[^]*?#### The grader[^]*?```yaml\n([^]*?)```/.exec(changes)?.[1] ?? '',
    );
    const newer = ['update-travels', 'killed-follower', 'ten-servers', 'other-address'];
    const older = assertions.filter(({ id }) => !newer.includes(id));
    const caps = usual.caps.map((cap) =>
      'ifFails' in cap ? { ...cap, ifFails: cap.ifFails.filter((id) => !newer.includes(id)) } : cap,
    );
    const oldRubric = defaultRubric({ ...surfstore, assertions: older, caps });
    for (const failed of ['', ...older.map(({ id }) => id)]) {
      const oldCard = new Scorecard(oldRubric, () => undefined);
      for (const { id } of older) oldCard.record(id, result(id === failed ? 'fail' : 'pass'));
      for (const status of ['pass', 'fail'] as const) {
        const statuses = {
          ...Object.fromEntries(newer.map((id) => [id, status])),
          [failed]: 'fail' as const,
        };
        expect(cardWith(statuses, 'pass', rubric).score().parts, failed).to.deep.equal(oldCard.score().parts);
      }
    }
  });

  it('counts the network faults only if the rubric gives them points', () => {
    const failed = { 'late-votes': 'fail' } as const;
    expect(cardWith(failed).score()).to.include({ points: 15, pointsMax: 15 });
    const counted = cardWith(failed, 'pass', parsed('points: { network: 3 }'));
    expect(counted.score()).to.include({ points: 17.5, pointsMax: 18 });
  });

  it('does not count what could not be measured', () => {
    expect(cardWith({ 'little-cpu': 'notMeasured' }).score().points).to.equal(15);
  });

  it('is capped at 0 for replication as long as no update is accepted', () => {
    const score = cardWith({ 'first-update': 'fail' }).score();
    expect(score.parts[1]?.points).to.equal(0);
    expect(score.caps.map(({ unless }) => unless)).to.deep.equal(['first-update']);
    expect(score.points).to.equal(7.5);
  });

  for (const id of [
    ...['survives-leader', 'keeps-all', 'nothing-lost', 'cut-stands-still', 'cut-update-waits'],
    'update-travels',
    ...['update-waits', 'map-waits', 'refusal-waits', 'no-early-answers', 'even-update-waits'],
  ])
    it(`is at most a quarter for replication when ${id} fails`, () => {
      const pointsBy = (rubric: Rubric): number[] =>
        cardWith({ [id]: 'fail' }, 'pass', rubric)
          .score()
          .parts.map(({ points }) => points);
      expect(pointsBy(usual)).to.deep.equal([7.5, 1.87, 0]);
      expect(pointsBy(parsed('points: {replication: 60}'))).to.deep.equal([7.5, 15, 0]);
    });

  it('ranks servers under the same cap if the rubric scales, and applies only the strictest cap', () => {
    const scaling = parsed('capMode: scale');
    const replicationBy = (rubric: Rubric, ...failed: string[]): number | undefined =>
      cardWith(Object.fromEntries(failed.map((id) => [id, 'fail'])), 'pass', rubric).score().parts[1]?.points;
    const failures = [
      ['nothing-lost'],
      ['nothing-lost', 'map-waits'],
      ['nothing-lost', 'map-waits', 'linearizable'],
    ];
    expect(failures.map((ids) => replicationBy(usual, ...ids))).to.deep.equal([1.87, 1.87, 1.87]);
    expect(failures.map((ids) => replicationBy(scaling, ...ids))).to.deep.equal([1.8, 1.74, 1.62]);
    expect(replicationBy(scaling, 'linearizable')).to.equal(replicationBy(usual, 'linearizable'));
    expect(omittedCapsText(scaling)).to.equal('');
    expect(parsedFile(rubricText(scaling))).to.deep.equal(scaling);
    expect(() => parsed('capMode: true')).to.throw(UsageError, 'capMode must be limit or scale, not true');
  });

  it('is not capped at a quarter unless a wrong answer was seen', () => {
    const card = cardWith({ 'nothing-lost': 'notReached' });
    card.record('update-waits', { ...result('fail'), isSafe: true });
    expect(card.score().caps).to.deep.equal([]);
  });

  for (const failed of ['', 'stable', 'third-elects'])
    it(`is the sum of its rows in hundredths, when ${failed || 'nothing'} fails`, () => {
      const rubric = parsed('points: {election: 40, replication: 60}');
      const { rows, points, pointsMax } = cardWith({ [failed]: 'fail' }, 'pass', rubric).score();
      const sum = (key: 'points' | 'pointsMax'): number =>
        rows.reduce((all, row) => all + Math.round(row[key] * 100), 0) / 100;
      expect([sum('points'), sum('pointsMax'), pointsMax]).to.deep.equal([points, 100, 100]);
      const short = rows.filter((row) => row.status === 'pass' && row.points !== row.pointsMax);
      if (failed === 'third-elects') expect(points).to.equal(68);
      else expect(short).to.deep.equal([]);
    });

  it('is full only when every assertion passes, however the points are rounded', () => {
    for (const text of ['points: {election: 0.1, replication: 0.2}', 'points: {election: 33.333}']) {
      const { points, pointsMax } = cardWith({}, 'pass', parsed(text)).score();
      expect(points, text).to.equal(pointsMax);
    }
    expect(cardWith({ stable: 'fail' }, 'pass', parsed('weights: {stable: 0.001}')).score().points).to.equal(
      14.99,
    );
  });

  it('is 0 when nothing was checked', () => {
    const card = new Scorecard(usual, () => undefined);
    card.close('The budget was used up.');
    const { points, rows } = card.score();
    expect(points).to.equal(0);
    expect(
      rows.every(({ status, summary }) => status === 'notReached' && summary.includes('budget')),
    ).to.equal(true);
  });

  it('keeps the first result of an assertion, except that a failure replaces a pass', () => {
    const card = new Scorecard(usual, () => undefined);
    card.record('stable', result('pass'));
    card.record('stable', result('fail'));
    card.record('stable', result('pass'));
    expect(card.statusOf('stable')).to.equal('fail');
    card.record('alone', result('notReached'));
    card.record('alone', result('pass'));
    expect(card.statusOf('alone')).to.equal('notReached');
  });

  it('accepts no result once the scorecard is closed', () => {
    const card = new Scorecard(usual, () => undefined);
    card.close('over');
    card.record('stable', result('fail'));
    expect(card.statusOf('stable')).to.equal('notReached');
  });
});

describe('grade: the documents', () => {
  const read = (name: string): string => readFileSync(join(root, 'docs', name), 'utf8');

  it('tell instructors what each assertion means, what it is worth, and where it comes from', () => {
    const rows = read('reference/grader.md').split('\n');
    const all = Object.values(assignments).flatMap((assignment) => assignment.assertions);
    for (const { id, weight, title, source } of all) {
      const row = rows.find((line) => line.startsWith(`| \`${id}\``) && line.includes(title));
      expect(row, id)
        .to.contain(title)
        .and.contain(source)
        .and.match(new RegExp(`\\| ${weight} +\\|`));
    }
  });

  it('link the mistakes of students to bugs of the Raft page', async () => {
    const links = read('reference/grader.md').match(/(?<=raft\.html)#v1\.[\w-]+/g) ?? [];
    const bugs = await Promise.all(links.map(async (link) => (await readLink(link)).bug));
    expect([...new Set(bugs)])
      .to.have.length(11)
      .and.not.include(undefined);
  });

  it('mention only existing assertions in the guide for students', () => {
    const text = read('course/students.md');
    const named = [...text.matchAll(/^\*\*\d+\. [^*]*\*\*\s+\((?<ids>[^)]*)\)/gm)].flatMap((match) =>
      (match.groups?.['ids'] ?? '').split(/,\s+/).map((id) => id.replaceAll('`', '')),
    );
    expect(named).to.have.length.above(15);
    for (const id of named) expect(assertions.map((assertion) => assertion.id)).to.include(id);
  });
});
