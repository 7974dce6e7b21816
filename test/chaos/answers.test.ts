import { expect } from 'chai';
import { callsAnswered } from '../../chaos/checks/callsAnswered.js';
import { noMajorityNoAnswer } from '../../chaos/checks/noMajorityNoAnswer.js';
import { oneLeaderAtATime } from '../../chaos/checks/leaders.js';
import { replicasEqual } from '../../chaos/checks/replicasEqual.js';
import type { Attempt } from '../../chaos/clients/attempts.js';
import type { FaultSpan } from '../../lab/kit/runRecord.js';
import { facts, follows, leads, updated } from './support/facts.js';

describe('chaos: the checks of answers and leaders', () => {
  const attempt = (sentAt: number, result: 'value' | 'fault', changes: Partial<Attempt> = {}): Attempt => ({
    ...{ operation: 1, server: 0, sentAt, endedAt: sentAt + 10, answered: true },
    ...{ gaveResult: result === 'value', ...(result === 'fault' ? { reason: 'Exception: KeyError' } : {}) },
    ...changes,
  });
  const many = (results: readonly ('value' | 'fault')[]): Attempt[] =>
    results.map((result, place) => attempt(5_000 + 100 * place, result));

  describe('calls are answered', () => {
    const samples = [leads(0, 1, 1_000)];

    it('passes when the leader returns results', () => {
      expect(callsAnswered(facts({ samples, attempts: many(['value', 'value']) })).verdict).to.equal('pass');
    });

    it('fails when one update in ten ends in an exception, and says which', () => {
      const attempts = Array.from({ length: 5 }, (_, place) =>
        many(Array.from({ length: 10 }, (_, n) => (n === 9 ? 'fault' : 'value'))).map((each) => ({
          ...each,
          sentAt: each.sentAt + 2_000 * place,
          endedAt: each.sentAt + 2_000 * place + 5,
        })),
      ).flat();
      const result = callsAnswered(facts({ samples, attempts }));
      expect(result.verdict).to.equal('fail');
      expect(result.summary).to.contain('5 of 50 calls').and.contain('Exception: KeyError');
    });

    describe('when clients hang up', () => {
      const gaveUp = (afterMs: number, changes: Partial<Attempt> = {}): Attempt =>
        attempt(5_000, 'fault', {
          endedAt: 5_000 + afterMs,
          answered: false,
          gaveUpAfterMs: afterMs,
          ...changes,
        });
      const verdictOf = (failed: Attempt, other = attempt(5_000, 'value')): string =>
        callsAnswered(facts({ samples, attempts: [other, failed, failed, failed] })).verdict;

      it('ignores a call that was abandoned before its deadline', () => {
        expect(verdictOf(gaveUp(400, { deadlineMs: 1_500 }))).to.equal('pass');
      });

      it('counts a call that the server has cut, or left unanswered beyond its deadline', () => {
        expect(verdictOf(attempt(5_000, 'fault', { answered: false, deadlineMs: 1_500 }))).to.equal('fail');
        expect(verdictOf(gaveUp(4_000, { deadlineMs: 1_500 }))).to.equal('fail');
      });

      it('ignores a timeout only if a patient client waited as long for a result at the same time', () => {
        const slow = (sentAt: number): Attempt => attempt(sentAt, 'value', { endedAt: sentAt + 1_800 });
        expect(verdictOf(gaveUp(1_500), slow(5_100))).to.equal('pass');
        expect(verdictOf(gaveUp(1_500), slow(20_000))).to.equal('fail');
        expect(verdictOf(gaveUp(1_500))).to.equal('fail');
      });
    });

    it('takes a fault of another implementation for a refusal only if another update took the version', () => {
      const verdictFor = (version: number): string => {
        const operations = [updated(0, 1, 'x'), updated(1, version, 'y', false)];
        const attempts = many(['value', 'fault', 'fault', 'fault']);
        return callsAnswered(facts({ dialect: 'assignment', samples, attempts, operations })).verdict;
      };
      expect([1, 2].map(verdictFor)).to.deep.equal(['pass', 'fail']);
    });

    it('fails when servers refuse every call, even if no leader is observed', () => {
      const attempts = many(['fault', 'fault', 'fault']);
      const result = callsAnswered(facts({ attempts }));
      expect(result.verdict).to.equal('fail');
      expect(result.summary).to.contain('None of 3 calls returned a result');
    });

    it('ignores refusals by a server that loses its leadership, or holds it only briefly', () => {
      const wavering = [leads(0, 1, 1_000), follows(0, 2, 5_500)];
      expect(
        callsAnswered(facts({ samples: wavering, attempts: [attempt(5_000, 'fault')] })).verdict,
      ).not.to.equal('pass');
      const mixed = [...many(['fault']), attempt(3_000, 'value')];
      expect(callsAnswered(facts({ samples: wavering, attempts: mixed })).summary).to.contain('1 of 1 call');
    });

    it('says why no call can be checked, although calls returned results', () => {
      const brief = [leads(0, 1, 4_900), follows(0, 2, 5_500)];
      expect(callsAnswered(facts({ samples: brief, attempts: many(['value', 'value']) })).summary).to.match(
        /^2 of 2 calls returned a result, but none can be checked: a call counts only if its server is the leader, with a majority up, from 1.00 s before/,
      );
    });

    it('ignores calls that were made while there was no majority', () => {
      const faults: FaultSpan[] = [1, 2].map((server) => ({
        ...{ server, kind: 'crash', startedAt: 4_000, endedAt: 30_000 },
      }));
      const attempts = [...many(['fault', 'fault', 'fault']), attempt(2_500, 'value')];
      expect(callsAnswered(facts({ samples, faults, attempts })).verdict).to.equal('pass');
    });
  });

  describe('nothing is answered without a majority', () => {
    const faults: FaultSpan[] = [1, 2].map((server) => ({
      ...{ server, kind: 'crash', startedAt: 10_000, heldFrom: 10_050, heldTo: 20_000, endedAt: 20_010 },
    }));
    const checked = (...attempts: Attempt[]) => noMajorityNoAnswer(facts({ faults, attempts }));

    it('passes when calls wait until the majority is back', () => {
      expect(checked(attempt(12_000, 'value', { endedAt: 20_300 })).verdict).to.equal('pass');
    });

    it('passes when calls end in a fault', () => {
      expect(checked(attempt(12_000, 'fault')).verdict).to.equal('pass');
    });

    it('fails when a call is answered before the majority is back, however long it waited', () => {
      for (const endedAt of [12_001, 14_400]) {
        const result = checked(attempt(12_000, 'value', { endedAt }));
        expect(result.verdict).to.equal('fail');
        expect(result.operations).to.deep.equal([1]);
      }
    });

    it('ignores calls that were sent before a crash was known to be in effect', () => {
      expect(checked(attempt(10_100, 'value')).verdict).to.equal('unknown');
      const unsure = faults.map(({ server, kind, startedAt, endedAt }) => ({
        server,
        kind,
        startedAt,
        endedAt,
      }));
      const result = noMajorityNoAnswer(facts({ faults: unsure, attempts: [attempt(12_000, 'value')] }));
      expect(result.verdict).to.equal('unknown');
    });
  });

  it('name no indexes of servers that reveal none', () => {
    for (const versions of [
      [1, 1],
      [1, 2],
    ]) {
      const replicas = versions.map((a, server) => ({
        server,
        commitIndex: 0,
        lastApplied: 0,
        versions: { a },
        lists: {},
      }));
      const { summary, details } = replicasEqual(
        facts({ dialect: 'assignment', replicas: { afterMs: 1, replicas } }),
      );
      expect(details[0]).to.equal('server 0: a 1');
      expect(summary).not.to.contain('index');
    }
  });

  describe('one leader at a time', () => {
    it('passes when the old leader steps down soon after a successor is elected', () => {
      const samples = [leads(0, 0, 1_000), leads(1, 0, 9_000), follows(0, 0, 9_700)];
      expect(oneLeaderAtATime(facts({ samples })).verdict).to.equal('pass');
    });

    it('fails when both remain leaders', () => {
      const samples = [leads(0, 0, 1_000), leads(1, 0, 9_000), follows(0, 0, 15_000)];
      const result = oneLeaderAtATime(facts({ samples }));
      expect(result.verdict).to.equal('fail');
      expect(result.summary).to.contain('Servers 0 and 1 were both leaders for 6.00 s');
    });

    it('passes when the old leader is not heard by a majority', () => {
      const faults: FaultSpan[] = [1, 2].map((server) => ({
        ...{ server, kind: 'unreachable', startedAt: 8_000, endedAt: 20_000, from: [0] },
      }));
      const samples = [leads(0, 0, 1_000), leads(1, 0, 9_000), follows(0, 0, 20_300)];
      expect(oneLeaderAtATime(facts({ samples, faults })).verdict).to.equal('pass');
    });

    it('is unknown when there is no leader', () => {
      expect(oneLeaderAtATime(facts()).verdict).to.equal('unknown');
    });
  });
});
