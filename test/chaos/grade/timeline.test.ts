import { expect } from 'chai';
import { appendFileSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { diagramFigure } from '../../../chaos/grade/output/diagram.js';
import { gradescopeResults } from '../../../chaos/grade/output/gradescope.js';
import { assignments } from '../../../chaos/grade/assertions/assignments.js';
import { findDenialProofs } from '../../../chaos/grade/history/crashedAnswers.js';
import { defaultRubric } from '../../../chaos/grade/rubric.js';
import { Scorecard, type Finding } from '../../../chaos/grade/scorecard.js';
import { scriptOf } from '../../../chaos/grade/script/script.js';
import { ServerLog } from '../../../chaos/grade/subject/serverLog.js';
import { drawDiagram, type Arrow } from '../../../chaos/grade/timeline/diagram.js';
import { Excerpt } from '../../../chaos/grade/timeline/excerpt.js';
import { readPeerCalls } from '../../../chaos/grade/timeline/peerCalls.js';
import { PeerTraffic } from '../../../chaos/grade/timeline/peerTraffic.js';
import { GRADER, Timeline, type TimedCall } from '../../../chaos/grade/timeline/timeline.js';
import { Trace } from '../../../chaos/grade/timeline/trace.js';
import { stopEverything } from '../../../lab/cluster/cluster.js';
import {
  serializeFault,
  serializeMethodCall,
  serializeMethodResponse,
  type XmlRpcValue,
} from '../../../src/wire/xmlrpc/index.js';
import { folderWith } from './support/folders.js';
import { sampleGrade } from './support/sample.js';

let now = 0;

function post(body: string | Buffer, headers = ''): Buffer {
  const head = `POST /RPC2 HTTP/1.1\r\n${headers}Content-Length: ${Buffer.byteLength(body)}\r\n\r\n`;
  return Buffer.concat([Buffer.from(head), Buffer.from(body)]);
}

const ok = (body: string): string =>
  `HTTP/1.1 200 OK\r\ncontent-length: ${Buffer.byteLength(body)}\r\n\r\n${body}`;

/** Records one connection, on which the caller and the callee take turns. */
function converse(
  traffic: PeerTraffic,
  turns: readonly (string | Buffer)[],
  link: Parameters<PeerTraffic['record']>[0] = { caller: 0, callee: 1 },
): void {
  const connection = { hasCallerClosed: false };
  for (const [turn, content] of turns.entries()) {
    now += 1;
    const bytes = Buffer.from(content);
    if (bytes.length > 0) traffic.record(link, bytes, turn % 2 === 0, connection);
  }
}

/** A cluster of three running servers, with a clock that advances by 10 ms for each event. */
class Recording {
  readonly timeline = new Timeline(3);

  constructor() {
    for (const server of [0, 1, 2]) this.timeline.recordFault(server, 'start');
  }

  send(server: number, text: string, kind: TimedCall['kind'] = 'call'): TimedCall {
    now += 10;
    return this.timeline.begin({ client: GRADER, server, text, kind, request: { method: text, params: [] } });
  }

  answer(call: TimedCall, text: string, isResult = true): TimedCall {
    now += 1;
    const leads = call.kind === 'statePoll' ? text === 'True' : undefined;
    this.timeline.end(call, {}, { text, isResult, leads });
    return call;
  }

  call(server: number, text: string, answer: string, kind?: TimedCall['kind']): TimedCall {
    return this.answer(this.send(server, text, kind), answer);
  }

  hook(kind: 'crash' | 'restore', ...servers: readonly number[]): void {
    for (const server of servers) this.call(server, `${kind}()`, 'True', kind);
  }

  signal(kind: 'pause' | 'resume' | 'kill' | 'exit', server: number): void {
    now += 10;
    this.timeline.recordFault(server, kind);
  }

  peerCall(caller: number, callee: number, method: string, params: XmlRpcValue[], answer: XmlRpcValue): void {
    const turns = [post(serializeMethodCall(method, params)), ok(serializeMethodResponse(answer))];
    converse(this.timeline.traffic, turns, { caller, callee });
  }

  excerpt(...calls: readonly TimedCall[]): Excerpt {
    return new Excerpt(this.timeline, { calls, marked: calls });
  }
}

const withoutTimes = (lines: readonly string[]): string[] =>
  lines.map((line) => line.replace(/^[\d.]+ s {2}/, ''));

describe('grade: the timeline', () => {
  beforeEach(() => {
    now = 0;
    performance.now = () => now;
  });
  afterEach(() => Reflect.deleteProperty(performance, 'now'));

  describe('an excerpt', () => {
    it('shows that a call has waited, and every fault and new leader meanwhile', () => {
      const recording = new Recording();
      recording.call(2, 'isLeader()', 'True', 'statePoll');
      recording.hook('crash', 0, 1);
      const update = recording.send(2, 'update()');
      recording.signal('pause', 2);
      recording.hook('restore', 1, 0);
      for (const answer of ['False', 'True', 'True']) recording.call(0, 'isLeader()', answer, 'statePoll');
      recording.call(0, 'unrelated()', '1');
      recording.signal('resume', 2);
      recording.answer(update, 'True');
      const map = recording.call(0, 'map()', '{}');
      recording.signal('kill', 0);
      expect(recording.excerpt(map, update).lines()).to.deep.equal([
        '0.043 s  servers 0 and 1 are crashed; the last leader that was seen is server 2',
        '0.043 s  server 2: update() is sent',
        '0.053 s  pause server 2',
        '0.063 s  restore servers 0 and 1',
        '0.096 s  server 0: isLeader() -> True (1 ms)',
        '0.129 s  resume server 2',
        '0.130 s  server 2: update() -> True (sent 87 ms before)',
        '0.140 s  server 0: map() -> {} (1 ms)',
      ]);
    });

    it('counts repeated crashes, and leaves out no fault however many there are', () => {
      const recording = new Recording();
      const first = recording.call(0, 'first()', '1');
      for (let round = 0; round < 30; round += 1) {
        recording.hook('crash', round < 20 ? 1 : round % 2);
        recording.hook('restore', round < 20 ? 1 : round % 2);
      }
      recording.signal('exit', 2);
      const lines = withoutTimes(recording.excerpt(first, recording.call(0, 'last()', '2')).lines());
      expect(lines[2]).to.equal('crash and restore server 1, 20 times until 0.450 s');
      expect(lines.filter((line) => line.startsWith('crash and restore'))).to.have.length(11);
      expect(lines.at(-2)).to.equal('server 2 exited without being killed');
    });

    it('does not take a hook without a result for a fault, and keeps an answer on one line', () => {
      const recording = new Recording();
      const first = recording.call(0, 'first()', '1');
      recording.answer(recording.send(1, 'crash()', 'crash'), 'a fault: no\n0.1 s  crash server 2', false);
      const last = recording.call(0, 'last()', '2');
      expect(withoutTimes(recording.excerpt(first, last).lines())[2]).to.equal(
        'server 1: crash() -> a fault: no 0.1 s  crash server 2 (1 ms)',
      );
      expect(withoutTimes(recording.excerpt(last).lines())[0]).to.equal(
        'the last crash of server 1 has failed',
      );
    });

    it('shares no evidence with another one that merely begins with the same update', () => {
      const recording = new Recording();
      const update = recording.call(0, 'update()', 'True');
      const lagging = recording.call(1, 'version()', '0');
      const lost = recording.call(0, 'map()', '{}');
      const loss = recording.excerpt(update, lost);
      expect(loss.sharesEvidenceWith(recording.excerpt(update, lagging))).to.equal(false);
      expect(loss.sharesEvidenceWith(recording.excerpt(lost))).to.equal(true);
    });

    it('of a check shows a poll only when its answer has changed, and nothing of the check before', () => {
      const recording = new Recording();
      const trace = new Trace(recording.timeline);
      recording.call(0, 'earlier()', '1');
      trace.restart();
      for (const answer of ['0', '0', '1', '1']) recording.call(1, 'version()', answer, 'poll');
      expect(withoutTimes(trace.excerpt([])?.lines() ?? [])).to.deep.equal([
        'all servers are up',
        'server 1: version() -> 0 (1 ms)',
        'server 1: version() -> 1 (1 ms)',
      ]);
    });
  });

  describe("the servers' messages", () => {
    const call = serializeMethodCall('raft.vote', [3, 'é', [true], new Map([['a', 1]])]);
    const answer = serializeMethodResponse([3, false]);
    const vote = 'raft.vote(3, "é", [True], {"a": 1}) -> [3, False]';
    const chunked = (text: string): string =>
      [text.slice(0, 20), text.slice(20), '']
        .map((piece) => `${Buffer.byteLength(piece).toString(16)};x\r\n${piece}\r\n`)
        .join('');
    const request = post(call);

    async function textsOf(traffic: PeerTraffic): Promise<string[]> {
      const { calls } = await readPeerCalls(traffic, { from: 0, to: Infinity }, (text) => text === '10');
      return calls.map(({ text, answer }) => (answer === undefined ? text : `${text} -> ${answer}`));
    }

    for (const { name, turns, expected } of [
      { name: 'one connection', turns: [request, ok(answer), request, ok(answer)], expected: [vote, vote] },
      {
        name: 'HTTP/1.0 without a length',
        turns: [request, `HTTP/1.0 200 OK\n\n${answer}`],
        expected: [vote],
      },
      {
        name: 'chunks',
        turns: [
          `POST / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n${chunked(call)}`,
          `HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n${chunked(answer)}`,
          request,
          ok(answer),
        ],
        expected: [vote, vote],
      },
      {
        name: 'gzip',
        turns: [post(gzipSync(call), 'Content-Encoding: gzip\r\n'), ok(answer)],
        expected: [vote],
      },
      {
        name: '100 Continue, and a request in pieces',
        turns: [
          request.subarray(0, 9),
          '',
          request.subarray(9, 60),
          'HTTP/1.1 100 Continue\r\n\r\n',
          request.subarray(60),
          ok(answer),
        ],
        expected: [vote],
      },
      {
        name: 'pipelining',
        turns: [Buffer.concat([request, request]), ok(answer) + ok(serializeFault(1, 'crashed'))],
        expected: [vote, vote.replace('[3, False]', 'a fault: crashed')],
      },
      { name: 'no answer', turns: [request], expected: [vote.replace('[3, False]', 'no answer so far')] },
      { name: 'other bytes', turns: ['\x01\x02\x03', '{"ok": true}'], expected: ['3 bytes', '12 bytes'] },
      {
        name: 'other HTTP, and damaged gzip',
        turns: [post('{}', 'Content-Encoding: gzip\r\n'), 'HTTP/1.1 500 Oops\r\n\r\n'],
        expected: ['POST /RPC2 HTTP/1.1, 68 bytes -> HTTP/1.1 500 Oops, 21 bytes'],
      },
      {
        name: 'a long list, whose wanted items stay',
        turns: [
          post(serializeMethodCall('f', [Array.from({ length: 20 }, (_, item) => item), 7])),
          ok(answer),
        ],
        expected: ['f([0, 1, 2, … 7 more, 10, … 6 more, 17, 18, 19], 7) -> [3, False]'],
      },
    ])
      it(`are read from ${name}`, async () => {
        const traffic = new PeerTraffic();
        converse(traffic, turns);
        expect(await textsOf(traffic)).to.deep.equal(expected);
      });

    it('are parsed only up to a limit, however well they are compressed', async () => {
      const traffic = new PeerTraffic();
      const large = post(
        gzipSync(serializeMethodCall('f', ['x'.repeat(3_000_000)])),
        'Content-Encoding: gzip\r\n',
      );
      for (let count = 0; count < 50; count += 1) converse(traffic, [large, ok(answer)]);
      const { calls } = await readPeerCalls(traffic, { from: 0, to: Infinity }, () => false);
      expect(calls).to.have.length(50);
      expect(calls.filter(({ method }) => method === 'f').map(({ at }) => at)).to.deep.equal([
        89, 91, 93, 95, 97, 99,
      ]);
    });

    it('are cut in the middle, and not dropped, if each holds a whole log', async () => {
      const traffic = new PeerTraffic(400_000);
      const log = Array.from({ length: 2_000 }, (_, index) => `entry ${index}`);
      const append = post(serializeMethodCall('append', [3, log, 7]));
      for (let count = 0; count < 50; count += 1) converse(traffic, [append, ok(answer)]);
      const texts = await textsOf(traffic);
      expect(texts).to.have.length(50);
      expect(texts[0]).to.contain('bytes in all');
      for (const text of texts)
        expect(text).to.match(/^append\(3, \["entry 0", .*"entry 1999"\], 7\) -> \[3, False\]$/);
    });

    it('do not include the rest of a request whose beginning was dropped', async () => {
      const traffic = new PeerTraffic();
      converse(traffic, [request.subarray(100), ok(answer), request, ok(answer)]);
      expect(await textsOf(traffic)).to.deep.equal([vote]);
    });

    it('are kept in a bounded ring', async () => {
      const traffic = new PeerTraffic(10_000);
      converse(traffic, Array.from({ length: 100 }, () => [request, ok(answer)]).flat());
      expect(traffic.since(0).reduce((sum, { bytes }) => sum + bytes.length, 0)).to.be.within(3_000, 10_000);
      expect(traffic.droppedUntil).to.equal((traffic.since(0)[0]?.at ?? 0) - 1);
      expect(new Set(await textsOf(traffic))).to.deep.equal(new Set([vote]));
    });
  });

  describe('a diagram', () => {
    /** A vote and an append among thousands of heartbeats. */
    function recordLoss(): { recording: Recording; excerpt: Excerpt } {
      const recording = new Recording();
      const heartbeats = (leader: number, term: number): void => {
        for (let beat = 0; beat < 500; beat += 1)
          recording.peerCall(leader, 1, 'append', [term, [], beat], true);
      };
      recording.hook('crash', 2);
      heartbeats(0, 1);
      const update = recording.call(0, 'update("<i>lost</i>")', 'True');
      recording.peerCall(0, 1, 'append', [1, ['<i>lost</i>'], 500], true);
      heartbeats(0, 1);
      recording.hook('crash', 0);
      recording.hook('restore', 2);
      recording.peerCall(2, 1, 'vote', [2], true);
      heartbeats(2, 2);
      return { recording, excerpt: recording.excerpt(update, recording.call(2, 'map()', '{}')) };
    }

    async function arrowsOf(excerpt: Excerpt): Promise<Arrow[]> {
      return (await drawDiagram(excerpt)).rows.filter((row) => 'caller' in row);
    }

    it('opens with the vote and the append, folds the heartbeats, and marks the contradiction', async () => {
      const arrows = await arrowsOf(recordLoss().excerpt);
      const open = arrows.filter(({ isOpen }) => isOpen);
      expect(
        open.map(({ caller, text, isMarked }) => [caller, text, isMarked]),
      ).to.deep.include.ordered.members([
        [0, 'append(1, [], 0)', false],
        [GRADER, 'update("<i>lost</i>")', true],
        [0, 'append(1, ["<i>lost</i>"], 500)', false],
        [2, 'vote(2)', false],
        [2, 'append(2, [], 0)', false],
        [GRADER, 'map()', true],
      ]);
      expect(arrows.reduce((sum, { repeats }) => sum + 1 + (repeats?.count ?? 0), 0)).to.equal(1_504);
      expect(open.find(({ text }) => text === 'vote(2)')?.conditions).to.deep.equal(['crashed', 'up', 'up']);
    });

    it('opens with at most 40 arrows, and says how many messages it has left out', async () => {
      const recording = new Recording();
      const first = recording.call(0, 'first()', '1');
      for (let term = 0; term < 1_000; term += 1) recording.peerCall(0, 1, 'vote', [term], term);
      const excerpt = recording.excerpt(first, recording.call(0, 'last()', '2'));
      const arrows = await arrowsOf(excerpt);
      expect(arrows.filter(({ isOpen }) => isOpen)).to.have.length(40);
      expect(JSON.stringify(await drawDiagram(excerpt))).to.contain(`${1_002 - arrows.length} messages`);
    });

    it('folds two methods that alternate on one link', async () => {
      const recording = new Recording();
      const first = recording.call(0, 'first()', '1');
      for (let beat = 0; beat < 100; beat += 1)
        recording.peerCall(0, 1, beat % 2 ? 'ping' : 'append', [], true);
      const arrows = await arrowsOf(recording.excerpt(first, recording.call(0, 'last()', '2')));
      expect(arrows.map(({ repeats }) => repeats?.count)).to.deep.equal([undefined, 49, 49, undefined]);
    });

    it('says until when messages were dropped', async () => {
      const { recording, excerpt } = recordLoss();
      recording.timeline.traffic.droppedUntil = 1_500;
      expect(JSON.stringify(await drawDiagram(excerpt))).to.contain('messages until 1.500 s were dropped');
    });

    it("shows a server's text as text", async () => {
      const diagram = await drawDiagram(recordLoss().excerpt);
      expect(diagramFigure(diagram).markup).to.contain('&lt;i&gt;lost').and.not.contain('<i>lost');
    });
  });

  it('a script keeps two crashes apart if a call lies between them, however close they are', () => {
    const recording = new Recording();
    recording.hook('crash', 1);
    const update = recording.call(2, 'update', 'True');
    recording.hook('crash', 2, 0);
    const script = scriptOf(recording.excerpt(update, recording.call(1, 'map', '{}')));
    const steps = script !== undefined && 'steps' in script ? script.steps : [];
    expect(steps.flatMap((step) => /crash\(.*\)|"update"/.exec(step) ?? [])).to.deep.equal([
      'crash(1)',
      '"update"',
      'crash(2, 0)',
    ]);
  });

  describe('a crashed server that claims to lead', () => {
    const value = { kind: 'value', value: true, ms: 1 } as const;
    let recording: Recording;
    const poll = (server: number): TimedCall => recording.send(server, 'isLeader', 'statePoll');
    const claim = (): TimedCall => recording.answer(poll(0), 'True');
    const failures = (): string[] =>
      findDenialProofs(recording.timeline).map(([id, { summary }]) => `${id}: ${summary}`);
    const stepsOf = (excerpt: Excerpt | undefined): readonly string[] => {
      const script = excerpt && scriptOf(excerpt);
      return script !== undefined && 'steps' in script ? script.steps : [];
    };
    beforeEach(() => {
      recording = new Recording();
    });

    it('fails crash-state, however often it was restored before', () => {
      recording.hook('restore', 0);
      recording.hook('crash', 0);
      recording.hook('restore', 1);
      recording.answer(poll(0), 'False');
      claim();
      expect(failures()).to.deep.equal([
        'crash-state: Server 0 was crashed and not restored, and isLeader gave True.',
      ]);
    });

    it('fails it too if it says that it is not crashed', () => {
      recording.hook('crash', 0);
      const reply = { ...value, value: false };
      const asked = recording.send(0, 'isCrashed', 'statePoll');
      recording.timeline.end(asked, reply, { text: 'False', isResult: true, reply });
      expect(failures().join()).to.contain('isCrashed gave False');
    });

    const races: Record<string, () => void> = {
      'it was asked before the crash was answered': () => {
        const crash = recording.send(0, 'crash', 'crash');
        const asked = poll(0);
        recording.answer(crash, 'True');
        recording.answer(asked, 'True');
      },
      'the crash has failed': () => {
        recording.answer(recording.send(0, 'crash', 'crash'), 'a fault', false);
        claim();
      },
      'a restore was sent before its answer': () => {
        recording.hook('crash', 0);
        const asked = poll(0);
        recording.send(0, 'restore', 'restore');
        recording.answer(asked, 'True');
      },
      'an earlier restore was answered only after the crash was sent': () => {
        const restore = recording.send(0, 'restore', 'restore');
        recording.hook('crash', 0);
        recording.answer(restore, 'True');
        claim();
      },
      'an earlier restore was never answered': () => {
        const reply = { kind: 'silent', text: 'within 1 s', ms: 1 } as const;
        const restore = recording.send(0, 'restore', 'restore');
        recording.timeline.end(restore, reply, { text: 'no answer', isResult: false, reply });
        recording.hook('crash', 0);
        claim();
      },
      'it is a new process': () => {
        recording.hook('crash', 0);
        recording.timeline.recordFault(0, 'start');
        claim();
      },
    };
    for (const [race, play] of Object.entries(races))
      it(`is not blamed if ${race}`, () => {
        play();
        expect(failures()).to.deep.equal([]);
      });

    it('is not waited for by the script of a missing leader', () => {
      claim();
      recording.timeline.checkStarts.push((now += 1));
      const from = now;
      recording.hook('crash', 0);
      claim();
      now += 5_000;
      for (const server of [1, 2]) recording.answer(poll(server), 'False');
      const steps = stepsOf(new Excerpt(recording.timeline, { calls: [], period: { from, to: now } }));
      expect(steps.filter((step) => !step.startsWith('sleep'))).to.deep.equal([
        'start(0, 1, 2)',
        'elect(0)',
        'crash(0)',
        'expect_no_leader()',
      ]);
    });

    it('nor does a script wait for an election among a minority of the processes', () => {
      claim();
      for (const server of [1, 2]) recording.signal('kill', server);
      recording.timeline.checkStarts.push((now += 1));
      const steps = stepsOf(recording.excerpt(recording.call(0, 'update', 'True')));
      expect(steps.map((step) => step.split('(')[0])).to.deep.equal(['start', 'expect']);
    });
  });

  describe('the evidence on Gradescope', () => {
    afterEach(stopEverything);

    /** The output of each test, if these failures come to light together. */
    async function outputsOf(excerpts: Readonly<Record<string, Excerpt>>): Promise<string[]> {
      const card = new Scorecard(defaultRubric(assignments.surfstore), () => undefined);
      const findingOf = (excerpt: Excerpt): Finding => ({
        status: 'fail',
        summary: 'It is wrong.',
        details: excerpt.lines(),
        rules: ['One rule.', 'Another rule.'],
        excerpt,
      });
      card.recordProofs(Object.entries(excerpts).map(([id, excerpt]) => [id, findingOf(excerpt)]));
      await card.drawDiagrams();
      const { tests } = gradescopeResults({ ...sampleGrade('a'), ...card.score() });
      return Object.keys(excerpts).map((id) => tests.find(({ tags }) => tags.includes(id))?.output ?? '');
    }

    it('has the messages between the servers instead of general advice, once for each race', async () => {
      const recording = new Recording();
      const update = recording.call(0, 'update()', 'True');
      recording.peerCall(2, 1, 'vote', [2], true);
      const version = recording.call(2, 'version()', '0');
      const [lost, stale] = await outputsOf({
        'nothing-lost': recording.excerpt(update, recording.call(2, 'map()', '{}')),
        linearizable: recording.excerpt(version),
      });
      expect(lost).to.contain('server 2 to server 1: vote(2) -> True').and.not.contain('General advice');
      expect(stale).to.contain('The evidence is under test').and.not.contain('vote(2)');
    });

    it('keeps the general advice if no message can be read', async () => {
      const recording = new Recording();
      const update = recording.call(0, 'update()', 'True');
      converse(recording.timeline.traffic, ['\x01\x02', '\x03']);
      const [lost] = await outputsOf({
        'nothing-lost': recording.excerpt(update, recording.call(2, 'map()', '{}')),
      });
      expect(lost).to.contain('- Another rule.');
    });

    it('has the lines that a server printed in that time, and no others', async () => {
      const recording = new Recording();
      const { output, checkStarts } = recording.timeline;
      const file = join(folderWith({ 'server0.log': 'before\n' }), 'server0.log');
      output.watch([new ServerLog(file)]);
      output.stop();
      output.sample();
      checkStarts.push((now += 10));
      const update = recording.call(0, 'update()', 'True');
      appendFileSync(file, 'voted for 2\n');
      output.sample();
      appendFileSync(file, 'after\n');
      const [lost = ''] = await outputsOf({ 'nothing-lost': recording.excerpt(update) });
      expect(lost.match(/server 0 wrote: .*/g)).to.deep.equal(['server 0 wrote: voted for 2']);
    });

    it('quotes only those errors and last words that were logged during a check', () => {
      const { timeline } = new Recording();
      const { output } = timeline;
      const trace = new Trace(timeline);
      const file = join(folderWith({ 'server0.log': 'Error: no saved state\n' }), 'server0.log');
      output.watch([new ServerLog(file)]);
      output.stop();
      output.sample();
      now += 10;
      trace.restart();
      appendFileSync(file, 'KeyError: 3\nterm 2\n');
      now += 10;
      expect(output.lastErrorsIn(trace.period)).to.deep.equal(['server 0 wrote: KeyError: 3']);
      expect(output.lastWordsIn(trace.period)).to.deep.equal([
        'server 0 wrote: KeyError: 3',
        'server 0 wrote: term 2',
      ]);
    });

    it("begins with an exception between the servers, but not with a crashed server's refusal", async () => {
      const recording = new Recording();
      const failAt = (callee: number, text: string): void =>
        converse(
          recording.timeline.traffic,
          [post(serializeMethodCall('vote', [1])), ok(serializeFault(1, text))],
          { caller: 0, callee },
        );
      recording.hook('crash', 2);
      const first = recording.call(0, 'first()', '1');
      failAt(2, 'crashed');
      failAt(1, 'KeyError');
      const [output] = await outputsOf({
        'third-elects': recording.excerpt(first, recording.call(0, 'last()', '2')),
      });
      expect(output)
        .to.match(
          /^FAIL: Server 0 called vote\(1\) at server 1, which gave a fault: KeyError\. It is wrong\./,
        )
        .and.contain('server 0 to server 1: vote(1) -> a fault: KeyError');
    });

    it('shows a cut however long ago, and a late message however usual, and offers no script for them', async () => {
      const recording = new Recording();
      const { timeline } = recording;
      timeline.recordNetworkChange(2, 'cut all links of server 2');
      now += 60_000;
      const turns = [post(serializeMethodCall('append', [1])), ok(serializeMethodResponse(true))];
      for (const isLate of [false, false, true, false])
        converse(timeline.traffic, turns, { caller: 0, callee: 1, isLate });
      const excerpt = recording.excerpt(recording.call(2, 'map()', '{}'));
      expect(excerpt.lines()[0]).to.contain('earlier in the network: cut all links of server 2');
      const [output] = await outputsOf({ 'nothing-lost': excerpt });
      expect(output)
        .to.contain('0.000 s  cut all links of server 2')
        .and.contain('append(1) -> True (the grader delivered this request late)')
        .and.contain('which a script cannot bring about')
        .and.not.contain('Python');
    });
  });
});
