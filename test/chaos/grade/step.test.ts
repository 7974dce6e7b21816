import { mock } from 'node:test';
import { expect } from 'chai';
import { RpcFault } from '../../../chaos/calls/outcome.js';
import { findDenialProofs } from '../../../chaos/grade/history/crashedAnswers.js';
import { assignments } from '../../../chaos/grade/assertions/assignments.js';
import { chooseBest } from '../../../chaos/grade/gradeOne.js';
import type { GradingOutcome } from '../../../chaos/grade/runGrading.js';
import { GradingRun, type GradingOptions } from '../../../chaos/grade/gradingRun.js';
import { StallWatch } from '../../../chaos/machine.js';
import { Terminal } from '../../../chaos/grade/output/terminal.js';
import { onlyFlagOf } from '../../../chaos/grade/result.js';
import { defaultRubric } from '../../../chaos/grade/rubric.js';
import { NOT_ASKED, Scorecard, type Finding, type Proof } from '../../../chaos/grade/scorecard.js';
import { judgeChecks } from '../../../chaos/grade/steps/manyClients.js';
import { StepEnded, type RpcHarness } from '../../../chaos/grade/steps/rpcHarness.js';
import { otherLeader } from '../../../chaos/grade/steps/starts.js';
import { performStep, type RetryPolicy, type Step, type Harness } from '../../../chaos/grade/steps/step.js';
import { succession } from '../../../chaos/grade/steps/succession.js';
import { recordCall } from '../../../chaos/grade/subject/rpcCalls.js';
import { GRADER, Timeline } from '../../../chaos/grade/timeline/timeline.js';
import { Trace } from '../../../chaos/grade/timeline/trace.js';

/** A cluster whose servers use this many processors. */
function clusterUsing(processors: number): Harness['cluster'] {
  const timeline = new Timeline(3);
  const processorMs = () => processors * performance.now();
  const cluster = {
    timeline,
    trace: new Trace(timeline),
    processorMs,
    currentDeaths: () => [],
  };
  return cluster as unknown as Harness['cluster'];
}

/** A step whose assertions have these results at each attempt; the machine stalls during some of them. */
function perform(
  attempts: readonly Readonly<Record<string, boolean>>[],
  {
    stallMs = [],
    hasTime = true,
    isTogether = false,
    proofs = [],
    processors = 0,
  }: {
    stallMs?: readonly number[];
    hasTime?: boolean;
    isTogether?: boolean;
    proofs?: readonly Proof[];
    processors?: number;
  } = {},
): Promise<{ readonly card: Scorecard; readonly events: readonly string[] }> {
  const card = new Scorecard(defaultRubric(assignments.surfstore), () => undefined);
  const events: string[] = [];
  let attempt = -1;
  const step: Step<Harness> = {
    title: 'Something is tried',
    assertionIds: Object.keys(attempts[0] ?? {}),
    perform(_, results) {
      attempt += 1;
      events.push('performed');
      const findings = Object.entries(attempts[attempt] ?? {}).map(([id, isRight]): [string, Finding] => [
        id,
        {
          status: isRight ? 'pass' : 'fail',
          summary: `Attempt ${attempt} ${isRight ? 'held' : 'failed'}.`,
          details: [],
          ...(id === 'nothing-lost' && !isRight && { provedBy: 'calls' }),
          ...(id === 'survives-leader' && { isSafe: isRight }),
        },
      ]);
      if (isTogether) results.recordTogether(new Map(findings));
      else for (const [id, finding] of findings) results.record(id, finding);
      return Promise.resolve();
    },
  };
  const harness: Harness = {
    cluster: clusterUsing(processors),
    findProofs: () => (attempt === 0 ? proofs : []),
    reset: () => Promise.resolve(void events.push('reset')),
  };
  const retryPolicy: RetryPolicy = {
    stalledSince: () => stallMs[attempt] ?? 0,
    hasTime: () => hasTime,
    onRepeat: (ms) => void events.push(`told of ${ms} ms`),
  };
  return performStep(step, harness, card, retryPolicy).then(() => ({ card, events }));
}

function rowOf(card: Scorecard, id: string) {
  const row = card.score().rows.find(({ assertion }) => assertion.id === id);
  if (row === undefined) throw new Error(`there is no ${id}`);
  return row;
}

describe('grade: a step that fails', () => {
  it('is not retried when the machine did not stall', async () => {
    const { card, events } = await perform([{ stable: false }, { stable: true }]);
    expect(card.statusOf('stable')).to.equal('fail');
    expect(events).to.deep.equal(['performed']);
  });

  it('is retried with new processes after a stall of the machine', async () => {
    const { card, events } = await perform(
      [
        { stable: false, replicated: true },
        { stable: true, replicated: false },
      ],
      { stallMs: [400] },
    );
    expect(events).to.deep.equal(['performed', 'told of 400 ms', 'reset', 'performed']);
    expect(card.statusOf('stable')).to.equal('pass');
    expect(rowOf(card, 'stable').remarks.join()).to.contain('Attempt 0 failed.');
    expect(card.statusOf('replicated'), 'what held before is not checked again').to.equal('pass');
  });

  it('takes all results that share a report from the last attempt, which wrote the report', async () => {
    const attempts = [
      { linearizable: true, 'calls-answered': false },
      { linearizable: false, 'calls-answered': true },
    ];
    const { card } = await perform(attempts, { stallMs: [400], isTogether: true });
    expect(rowOf(card, 'linearizable')).to.include({ status: 'fail', summary: 'Attempt 1 failed.' });
    expect(rowOf(card, 'calls-answered')).to.include({ status: 'pass', summary: 'Attempt 1 held.' });
  });

  for (const isTogether of [false, true])
    it(`keeps a loss that it saw during a stall, ${isTogether ? 'with a shared report' : 'on its own'}`, async () => {
      const attempts = [
        { 'nothing-lost': false, 'calls-answered': false },
        { 'nothing-lost': true, 'calls-answered': true },
      ];
      const { card } = await perform(attempts, { stallMs: [400], isTogether });
      expect(rowOf(card, 'nothing-lost')).to.deep.include({
        status: 'fail',
        summary: 'Attempt 0 failed.',
        remarks: [],
      });
      expect(card.statusOf('calls-answered')).to.equal('pass');
    });

  it('is retried after a stall if a version only seemed to be lost', async () => {
    const { card } = await perform([{ 'survives-leader': false }, { 'survives-leader': true }], {
      stallMs: [400],
    });
    expect(card.statusOf('survives-leader')).to.equal('pass');
  });

  it('keeps what the history of a discarded attempt proves about another assertion', async () => {
    const proofs: Proof[] = [
      ['nothing-lost', { status: 'fail', summary: 'It is gone.', details: [], provedBy: 'calls' }],
    ];
    const { card } = await perform([{ stable: false }, { stable: true }], { stallMs: [400], proofs });
    expect([card.statusOf('stable'), card.statusOf('nothing-lost')]).to.deep.equal(['pass', 'fail']);
  });

  it('is named in the flag that repeats a loss which only the audit after it has found', async () => {
    const proofs: Proof[] = [
      ['nothing-lost', { status: 'fail', summary: 'It is gone.', details: [], provedBy: 'calls' }],
    ];
    const { card } = await perform([{ replicated: true }], { proofs });
    expect(onlyFlagOf('nothing-lost', rowOf(card, 'nothing-lost'))).to.equal(
      '--only replicated,nothing-lost',
    );
  });

  it('counts as failed when it fails again without a stall', async () => {
    const { card, events } = await perform([{ stable: false }, { stable: false }], { stallMs: [400] });
    expect(events.filter((event) => event === 'performed')).to.have.length(2);
    expect(rowOf(card, 'stable')).to.include({ status: 'fail', summary: 'Attempt 1 failed.' });
  });

  it('counts as failed, with the advice to grade again, when the machine stalls in every attempt', async () => {
    const always = { stallMs: [400, 400, 400, 400] };
    const { card, events } = await perform(Array(4).fill({ stable: false }), always);
    expect(events.filter((event) => event === 'performed')).to.have.length(3);
    expect(card.statusOf('stable')).to.equal('fail');
    expect(rowOf(card, 'stable').remarks.join()).to.contain('grade again');
  });

  it('does not blame the machine for a stall if the servers themselves kept it busy', async () => {
    const { card } = await perform([{ stable: false }], {
      stallMs: [400],
      hasTime: false,
      processors: 1_000,
    });
    expect(rowOf(card, 'stable').remarks.join())
      .to.contain('the servers themselves')
      .and.not.contain('grade again');
  });

  it('is not retried when there is no time left', async () => {
    const { card, events } = await perform([{ stable: false }], { stallMs: [400], hasTime: false });
    expect(events).to.deep.equal(['performed']);
    expect(card.statusOf('stable')).to.equal('fail');
  });
});

describe('grade: a step that a final failure prevents', () => {
  it('is not retried after a stall', async () => {
    const card = new Scorecard(defaultRubric(assignments.surfstore), () => undefined);
    card.record('third-elects', { status: 'fail', summary: 'No leader.', details: [], remarks: [] });
    const perform = mock.fn(() => Promise.reject(new StepEnded('This needs one leader.', 'third-elects')));
    const harness = { cluster: clusterUsing(0), reset: () => Promise.resolve() };
    const stalling = { stalledSince: () => 400, hasTime: () => true, onRepeat: () => undefined };
    await performStep({ title: 'A step', assertionIds: ['keeps-all'], perform }, harness, card, stalling);
    expect(perform.mock.callCount()).to.equal(1);
    expect(rowOf(card, 'keeps-all')).to.deep.include({ status: 'notReached', remarks: [] });
  });
});

describe('grade: a failure after an election', () => {
  for (const {
    title,
    id = 'replicated',
    elections,
    holdsAt,
    takesUpdates = true,
    isStable = true,
    expected,
  } of [
    { title: 'is retried', elections: 1, holdsAt: 2, expected: { status: 'pass', attempts: 2 } },
    { title: 'counts if it recurs without one', elections: 1, expected: { status: 'fail', attempts: 2 } },
    {
      title: 'is not measured if each attempt meets one',
      elections: 3,
      expected: { status: 'notMeasured', attempts: 3 },
    },
    {
      title: 'counts if no later leader takes an update',
      elections: 3,
      takesUpdates: false,
      expected: { status: 'fail', attempts: 3 },
    },
    {
      title: 'counts if the servers cannot keep a leader',
      elections: 3,
      isStable: false,
      expected: { status: 'fail', attempts: 1 },
    },
    {
      title: 'counts if the assertion judges elections',
      id: 'restored-is-quiet',
      elections: 3,
      expected: { status: 'fail', attempts: 1 },
    },
  ])
    it(title, async () => {
      const card = new Scorecard(defaultRubric(assignments.surfstore), () => undefined);
      card.record('stable', { status: isStable ? 'pass' : 'fail', summary: '', details: [], remarks: [] });
      let attempts = 0;
      const step: Step<Harness> = {
        title: 'Something is tried',
        assertionIds: [id],
        perform(_, results) {
          attempts += 1;
          results.check(id, attempts === holdsAt ? undefined : 'It failed.', 'It holds.');
          return Promise.resolve();
        },
      };
      const harness: Harness = {
        cluster: clusterUsing(0),
        reset: () => Promise.resolve(),
        audit: () => Promise.resolve(takesUpdates),
        wasLeaderReplaced: () => attempts <= elections,
      };
      await performStep(step, harness, card, {
        stalledSince: () => 0,
        hasTime: () => true,
        onRepeat: () => undefined,
      });
      expect({ status: card.statusOf(id), attempts }).to.deep.equal(expected);
    });
});

describe('grade: a leader without a successor', () => {
  /** Three servers without files, of which only server 0 ever leads. */
  async function grade({ leadsWhileCrashed = false, isOnlyElection = false }): Promise<Scorecard> {
    const card = new Scorecard(defaultRubric(assignments.surfstore), () => undefined);
    for (const { id, part } of assignments.surfstore.assertions)
      if (isOnlyElection && part !== 'election')
        card.record(id, { status: 'notMeasured', summary: NOT_ASKED, details: [], remarks: [] });
    const cluster = clusterUsing(0);
    const ask = (server: number, method: string, outcome: Promise<unknown>) =>
      recordCall(cluster.timeline, { client: GRADER, server, method, params: [], isPoll: false }, outcome)
        .reply;
    const subjects = [0, 1, 2].map((id) => ({
      id,
      call: (method: string) => ask(id, method, Promise.resolve(true)),
      update: () => ask(id, 'updatefile', Promise.reject(new RpcFault(1, 'NotImplementedError'))),
      awaitVersion: () => Promise.resolve(false),
    }));
    const harness = {
      ...{ cluster, subjects, majority: 2, allowance: 1 },
      settle: () => Promise.resolve(subjects[0]),
      newFile: () => 'file',
      leader: () => ask(0, 'isLeader', Promise.resolve(leadsWhileCrashed)).then(() => undefined),
      findProofs: () => findDenialProofs(cluster.timeline),
    };
    const never = { stalledSince: () => 0, hasTime: () => false, onRepeat: () => undefined };
    await performStep(succession, harness as unknown as RpcHarness, card, never);
    return card;
  }

  it('is named as the reason why the majority was not crashed', async () => {
    const card = await grade({});
    expect(rowOf(card, 'no-majority-no-leader').summary).to.contain(
      'server 0 had no successor while 2 of 3 servers were up',
    );
    expect(rowOf(card, 'next-leader')).to.include({ status: 'fail' }).and.not.have.property('mayFollowFrom');
  });

  it('is named as the cause if it claims to lead while it is crashed', async () => {
    const card = await grade({ leadsWhileCrashed: true });
    const { summary, mayFollowFrom } = rowOf(card, 'next-leader');
    expect([card.statusOf('crash-state'), mayFollowFrom]).to.deep.equal(['fail', 'crash-state']);
    expect(summary).to.match(/^Server 0 was crashed and not restored, and isLeader\(\) gave True\./);
  });

  it('has no refused update as evidence if only elections are checked', async () => {
    const evidence = async (isOnlyElection: boolean): Promise<string> =>
      rowOf(await grade({ isOnlyElection }), 'next-leader').details.join();
    expect(await evidence(false)).to.contain('NotImplementedError');
    expect(await evidence(true))
      .to.contain('crash server 0')
      .and.not.contain('NotImplementedError');
  });
});

describe('grade: a proof', () => {
  it('of a loss among many clients needs answers that are not linearizable, since servers may only lag', () => {
    const lossWith = (verdict: 'pass' | 'fail'): Finding | undefined => {
      const checks = [
        { name: 'nothing acknowledged is lost', verdict: 'fail', summary: '8 losses.', details: [] },
        { name: 'linearizable', verdict, summary: '', details: [] },
      ] as const;
      return judgeChecks(checks, [], () => undefined).get('nothing-lost');
    };
    expect(lossWith('pass')).to.deep.equal({ status: 'fail', summary: '8 losses.', details: [] });
    expect(lossWith('fail')).to.include({ status: 'fail', provedBy: 'manyClients' });
  });

  it('of an answer without a majority among many clients needs nothing else', () => {
    const check = {
      name: 'nothing is answered without a majority',
      verdict: 'fail',
      summary: '',
      details: [],
    } as const;
    expect(judgeChecks([check], [], () => undefined).get('no-early-answers')).to.include({
      provedBy: 'manyClients',
    });
  });

  it('replaces every result but an earlier failure, and one that was not asked for', () => {
    const summaryAfter = (status: Finding['status'], summary: string): string => {
      const card = new Scorecard(defaultRubric(assignments.surfstore), () => undefined);
      card.record('old-terms', { status, summary, details: [], remarks: [] });
      card.recordProofs([
        ['old-terms', { status: 'fail', summary: 'Proved.', details: [], provedBy: 'calls' }],
      ]);
      return rowOf(card, 'old-terms').summary;
    };
    for (const status of ['pass', 'notReached', 'notMeasured'] as const)
      expect(summaryAfter(status, 'Before.'), status).to.equal('Proved.');
    expect(summaryAfter('fail', 'Before.')).to.equal('Before.');
    expect(summaryAfter('notMeasured', 'Not asked for.')).to.equal('Not asked for.');
  });
});

describe('grade: the best of several runs', () => {
  const run = (points: number, steering: object) =>
    ({
      best: { score: { points }, steering: { hasProvedFailure: false, isOutOfTime: false, ...steering } },
    }) as { best: GradingOutcome };
  const proved = run(9, { hasProvedFailure: true });
  const hurried = run(15, { isOutOfTime: true });
  const complete = run(14, {});

  it('is never one that lacked the time for a scenario that another run failed', () => {
    expect(chooseBest([hurried, proved])).to.equal(proved);
    expect(chooseBest([proved, hurried, complete])).to.equal(complete);
    expect(chooseBest([complete, hurried])).to.equal(hurried);
  });
});

describe('grade: a leader that should have stayed', () => {
  it('is reported as replaced, joined by a second leader, or gone', async () => {
    const fateWith = (...leaders: number[]): Promise<string | undefined> =>
      otherLeader({ leaders: () => Promise.resolve(leaders) } as unknown as RpcHarness, 2, 0, 0);
    expect(await fateWith(2)).to.equal(undefined);
    expect(await fateWith(0)).to.equal('then server 0 became the leader instead');
    expect(await fateWith(0, 2)).to.equal('then server 0 claimed to be the leader too');
    expect(await fateWith()).to.equal('then there was no leader');
  });
});

describe('grade: the budget', () => {
  /** A run of ten seconds whose one step fails after a stall of the machine, and then passes. */
  async function runWith(extraMsMax: number, allowance = 1): Promise<GradingRun> {
    const rubric = defaultRubric(assignments.surfstore);
    const options = { rubric, budgetMs: 10_000, extraMsMax } as GradingOptions;
    const listener = new Terminal(() => undefined);
    const run = new GradingRun(options, allowance, listener, performance.now());
    let attempts = 0;
    const step: Step<Harness> = {
      title: 'Something is tried',
      assertionIds: ['stable'],
      perform(_, results) {
        attempts += 1;
        if (attempts === 1) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 400);
        results.check('stable', attempts === 1 ? 'It failed.' : undefined, 'It holds.');
        return Promise.resolve();
      },
    };
    const nothing = (): Promise<void> => Promise.resolve();
    await run.perform(step, { cluster: clusterUsing(0), reset: nothing, close: nothing });
    run.end('over');
    return run;
  }

  it('grows by the time that was lost to a retry', async () => {
    const run = await runWith(480_000);
    expect(run.card.statusOf('stable')).to.equal('pass');
    expect(run.extraMs).to.be.at.least(390);
  });

  it('grows with the time limits on a slow machine', async () => {
    expect((await runWith(480_000, 3)).extraMs).to.be.at.least(20_000);
  });

  it('does not grow when it was given explicitly', async () => {
    const run = await runWith(0, 3);
    expect(run.card.statusOf('stable')).to.equal('fail');
    expect(run.extraMs).to.equal(0);
  });
});

describe('grade: a stall of the machine', () => {
  afterEach(() => mock.restoreAll());

  it("is detected, and not confused with the grader's own CPU use", () => {
    let nowMs = 0;
    let usedMs = 0;
    mock.method(performance, 'now', () => nowMs);
    mock.method(process, 'cpuUsage', (since?: NodeJS.CpuUsage) => ({
      user: 1_000 * usedMs - (since?.user ?? 0),
      system: 0,
    }));
    const watch = new StallWatch();
    watch.close();
    nowMs += 1_000;
    usedMs += 900;
    expect(watch.longestSince(0)).to.equal(0);
    nowMs += 1_000;
    usedMs += 100;
    expect(watch.longestSince(1_000)).to.be.within(800, 900);
    expect(watch.longestSince(2_000)).to.equal(0);
  });
});
