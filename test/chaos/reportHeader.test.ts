import { expect } from 'chai';
import { runChecks } from '../../chaos/checks/index.js';
import { summaryTable } from '../../chaos/output/summaryTable.js';
import { injectedFaults } from '../../chaos/report/injected.js';
import { resultHeader, resultWord, runDetails } from '../../chaos/report/results.js';
import type { CheckResult, FaultSpan, StatusSample } from '../../lab/kit/runRecord.js';
import { facts } from './support/facts.js';
import { passingRecord } from './support/sampleRecords.js';

describe('chaos: the head of the report', () => {
  const record = passingRecord();
  const ofEmptyRun = (wanted: CheckResult['name']): CheckResult[] =>
    runChecks(facts()).filter(({ name }) => name === wanted);

  it('says PASS if the only check that did not pass was not exercised', () => {
    const skipped = ofEmptyRun('crashed servers stand still');
    expect(skipped[0]).to.include({ verdict: 'unknown', exercised: false });
    const run = { ...record, checks: [...record.checks, ...skipped] };
    expect(resultHeader(run).markup).to.contain('verdict pass').and.contain('1 not exercised');
    expect(summaryTable(run)).to.contain('NOT EXERCISED');
    expect(resultWord({ ...record, checks: skipped })).to.equal('UNKNOWN');
  });

  it('names the checks that failed', () => {
    const failed: CheckResult = { name: 'calls are answered', verdict: 'fail', summary: '', details: [] };
    expect(resultHeader({ ...record, checks: [failed] }).markup).to.contain(
      '1 failed (“calls are answered”)',
    );
  });

  it('still counts a check that could not be decided', () => {
    const checks = [...record.checks, ...ofEmptyRun('linearizable'), ...ofEmptyRun('blocked calls finish')];
    expect(resultWord({ ...record, checks })).to.equal('PASS with 1 unknown');
  });

  it('lists the faults that occurred, not those that were enabled', () => {
    const span = (kind: FaultSpan['kind'], server: number, startedAt: number): FaultSpan => ({
      kind,
      server,
      startedAt,
      endedAt: startedAt + 50,
    });
    const samples: StatusSample[] = [
      { server: 0, at: 0, role: 'leader', crashed: false, term: 1, leader: 0, commitIndex: 1 },
    ];
    const faults = [
      span('crash', 0, 100),
      span('crash', 1, 200),
      span('unreachable', 0, 300),
      span('unreachable', 1, 301),
      span('unreachable', 1, 400),
    ];
    expect(injectedFaults({ ...record, samples, faults })).to.equal(
      'Faults: 2 crashes (1 of the leader), 2 network partitions.',
    );
    const calm = resultHeader({ ...record, scenario: 'random', shows: 'Enabled: bridge.', faults: [] });
    expect(calm.markup).to.contain('No fault was injected.').and.not.contain('bridge');
  });

  it('links to the logs of the servers, if there are any', () => {
    expect(runDetails(record, ['server0.log']).markup).to.contain('<a href="server0.log">');
    expect(runDetails(record, []).markup).not.to.contain('Server logs');
  });
});
