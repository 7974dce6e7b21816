import { expect } from 'chai';
import { withBusyMachine } from '../../chaos/checks/busyMachine.js';
import type { RunFacts } from '../../chaos/checks/facts.js';
import { runChecks } from '../../chaos/checks/index.js';
import type { Attempt } from '../../chaos/clients/attempts.js';
import type { VerdictName } from '../../lab/kit/runRecord.js';
import { facts, follows, leads } from './support/facts.js';

const machines = {
  idle: { stalledMs: () => 0, measureAllowance: () => Promise.resolve(1) },
  busy: { stalledMs: () => 0, measureAllowance: () => Promise.resolve(3) },
  // From second 10 to second 16.
  stalled: {
    stalledMs: (from: number, to: number) => Math.max(0, Math.min(to, 16_000) - Math.max(from, 10_000)),
    measureAllowance: () => Promise.resolve(1),
  },
};

/** Three calls without a result, to a server that has long been the leader. */
function calls(sentAt: number, endedAt: number, changes: Partial<Attempt> = {}): Partial<RunFacts> {
  const attempt = {
    operation: 1,
    server: 0,
    sentAt,
    endedAt,
    answered: false,
    gaveResult: false,
    ...changes,
  };
  return { samples: [leads(0, 1, 0)], attempts: [attempt, attempt, attempt] };
}

interface Case {
  readonly what: string;
  readonly check: VerdictName;
  readonly seen: Partial<RunFacts>;
  readonly excusedOn: readonly string[];
}

const cases: readonly Case[] = [
  {
    what: 'calls that time out',
    check: 'calls are answered',
    seen: calls(5_000, 6_499.5, { gaveUpAfterMs: 1_500 }),
    excusedOn: ['busy'],
  },
  {
    what: 'calls that time out in a stall',
    check: 'calls are answered',
    seen: calls(9_900, 16_000, { gaveUpAfterMs: 1_500 }),
    excusedOn: ['busy', 'stalled'],
  },
  {
    what: 'faults of the leader',
    check: 'calls are answered',
    seen: calls(5_000, 5_010, { answered: true }),
    excusedOn: [],
  },
  {
    what: 'late answers',
    check: 'blocked calls finish',
    seen: calls(9_000, 17_000),
    excusedOn: ['busy', 'stalled'],
  },
  {
    what: 'missed deadlines',
    check: 'blocked calls finish',
    seen: calls(1_000, 5_000, { deadlineMs: 1_500 }),
    excusedOn: ['busy'],
  },
  { what: 'calls that hang', check: 'blocked calls finish', seen: calls(1_000, 50_000), excusedOn: [] },
  {
    what: 'two leaders during a stall',
    check: 'one leader at a time',
    seen: { dialect: 'assignment', samples: [leads(0, 0, 0), leads(1, 0, 9_900), follows(0, 0, 16_100)] },
    excusedOn: ['stalled'],
  },
  {
    what: 'an expectation that a stall has used up',
    check: 'the story goes as expected',
    seen: { expectations: [{ at: 16_000, isMet: false, text: 'a leader within 5 s' }] },
    excusedOn: ['stalled'],
  },
  {
    what: 'two leaders of a term',
    check: 'one leader per term',
    seen: { samples: [leads(0, 1, 11_000), leads(1, 1, 12_000)] },
    excusedOn: [],
  },
];

describe('chaos: failures on a busy machine', () => {
  for (const { what, check, seen, excusedOn } of cases)
    for (const [state, machine] of Object.entries(machines)) {
      const verdict = excusedOn.includes(state) ? 'unknown' : 'fail';
      it(`gives ${what} the verdict ${verdict} if the machine is ${state}`, async () => {
        const results = await withBusyMachine(runChecks(facts(seen)), facts(seen), machine);
        expect(results.find(({ name }) => name === check)?.verdict).to.equal(verdict);
      });
    }
});
