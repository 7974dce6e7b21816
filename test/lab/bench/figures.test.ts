import { expect } from 'chai';
import { interleave } from '../../../lab/bench/rounds.js';
import { runtimeMetricsOf } from '../../../lab/bench/serverMetrics.js';
import { figure, labelledTable, rankingTable } from '../../../lab/bench/tables.js';

describe('the figures of the benchmark', () => {
  it('adds up all kinds of garbage collection, and reads the longest delay of the loop', () => {
    const page = [
      '# HELP nodejs_gc_duration_seconds Garbage collection duration by kind',
      'nodejs_gc_duration_seconds_bucket{le="0.001",kind="minor"} 7',
      'nodejs_gc_duration_seconds_sum{kind="minor"} 0.25',
      'nodejs_gc_duration_seconds_sum{kind="major"} 0.5',
      'nodejs_eventloop_lag_max_seconds 0.031',
      'nodejs_eventloop_lag_mean_seconds 0.01',
    ].join('\n');
    expect(runtimeMetricsOf(page)).to.deep.equal({ gcMs: 750, loopDelayMaxMs: 31 });
  });

  it('has no collection at all on a server that has not collected yet, and no delay when none is reported', () => {
    expect(runtimeMetricsOf('')).to.deep.equal({ gcMs: 0, loopDelayMaxMs: Number.NaN });
  });

  it('measures the contenders of a row next to each other, in every round', async () => {
    const order: string[] = [];
    await interleave([{ name: 'a' }, { name: 'b' }], {
      rounds: 2,
      contenders: [{ role: 'ours' }, { role: 'counterpart' }] as const,
      measure: ({ role }, { name }) => Promise.resolve(order.push(`${name} ${role}`)),
    });
    const round = ['a ours', 'a counterpart', 'b ours', 'b counterpart'];
    expect(order).to.deep.equal([...round, ...round]);
  });

  it('takes each ratio within its round, and has no column for an absent contender', () => {
    const rounds = [
      { ours: { perSecond: 10 }, counterpart: { perSecond: 10 } },
      { ours: { perSecond: 1 }, counterpart: { perSecond: 2 } },
      { ours: { perSecond: 8 }, counterpart: { perSecond: 2 } },
    ];
    expect(rankingTable([{ name: 'put', rounds }], 'etcd').split('\n')).to.include.members([
      '| call | per second | of etcd |',
      '| put | 8 | 1.00 |',
    ]);
  });

  it('prints a table, with a dash for unknown values', () => {
    const table = labelledTable(['who', 'ms'], [['a', figure(Number.NaN, 1)]]);
    expect(table).to.equal('| who | ms |\n|---|---:|\n| a | - |');
  });
});
