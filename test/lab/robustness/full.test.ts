import { expect } from 'chai';
import { isHealthyButFull } from '../../../lab/robustness/checks/fullHealth.js';
import { ABSENT, Batch } from '../../../lab/robustness/full/batch.js';
import { whyNotFull } from '../../../lab/robustness/full/condition.js';
import { dataKinds, type DataKind } from '../../../lab/robustness/full/dataKinds.js';
import { defaultPlan } from '../../../lab/robustness/plan.js';
import { scenarios, type Scenario } from '../../../lab/robustness/scenarios.js';
import type { NamedRecord } from '../../../src/protocol/records.js';

const pairs: DataKind = { of: 'keys', names: 2, content: (stamp) => ({ value: stamp }) };
const removed: NamedRecord[] = ['b/0', 'b/1'].map((name) => ({ name, revision: 0, removed: true }));

function stored(revision: number, ...values: readonly string[]): NamedRecord[] {
  return values.map((value, at) => ({ name: `b/${at}`, revision, value }));
}

describe('the condition full', () => {
  let batch: Batch;
  beforeEach(() => {
    batch = new Batch(pairs, 'b/');
    batch.noteAcknowledged('first', 5);
  });

  it('makes each write conditional on the last acknowledged one', () => {
    expect(batch.steps('second')).to.deep.equal([
      { key: 'b/0', ifRevision: 5, value: 'second' },
      { key: 'b/1', value: 'second' },
    ]);
    batch.noteAcknowledged(ABSENT, 6);
    expect(batch.steps('third')[0]).to.deep.equal({ key: 'b/0', ifRevision: 0, value: 'third' });
  });

  it('accepts an unanswered write whether or not it was applied', () => {
    batch.noteUnanswered('second');
    batch.reconcile(stored(5, 'first', 'first'));
    batch.reconcile(stored(8, 'second', 'second'));
    expect(batch.steps(ABSENT)[0]).to.deep.equal({ key: 'b/0', ifRevision: 8, delete: true });
    batch.noteUnanswered(ABSENT);
    batch.reconcile(removed);
    expect(batch.steps('third')[0]).to.include({ ifRevision: 0 });
  });

  it('finds a write that is lost, rolled back or half applied', () => {
    batch.noteUnanswered('second');
    batch.noteAcknowledged('third', 9);
    for (const records of [removed, stored(8, 'second', 'second'), stored(9, 'third', 'second')])
      expect(() => batch.reconcile(records)).to.throw('write of b/ at revision 9 is lost or damaged');
  });

  it('finds a deletion that is lost', () => {
    batch.noteAcknowledged(ABSENT, 6);
    expect(() => batch.reconcile(stored(5, 'first', 'first'))).to.throw('at revision 6 is lost');
  });

  it('overwrites with other contents of the same size', () => {
    for (const kind of Object.values<DataKind>(dataKinds)) {
      const [first = '', second] = ['01', '02'].map((stamp) => JSON.stringify(kind.content(stamp)));
      expect(second).to.have.length(first.length).and.not.equal(first);
    }
  });

  it('excuses a degraded cluster only for being full', () => {
    const full = 'server 0 is nearly full: files and keys take 99 % of --state-bytes-max';
    const judge = (answering: number, ...notes: string[]): boolean =>
      isHealthyButFull({ level: 'degraded', headline: `server 0 leads, ${answering} of 3 answer`, notes });
    expect(judge(3, full)).to.equal(true);
    expect(judge(3, full, 'server 1 cannot be restarted safely: its log is corrupt')).to.equal(false);
    expect(judge(2, full)).to.equal(false);
    expect(judge(3)).to.equal(false);
  });

  it('has a scenario that applies for every kind of data', () => {
    const plans = Object.values<Scenario>(scenarios)
      .map(({ run }) => ({ ...defaultPlan, ...run }))
      .filter((plan) => plan.full !== undefined && whyNotFull(plan) === undefined);
    expect([...new Set(plans.map(({ full }) => full))]).to.have.members(Object.keys(dataKinds));
    expect(whyNotFull({ ...defaultPlan, faults: ['upgrade'] })).to.contain('excludes upgrade');
  });
});
