import { expect } from 'chai';
import { budgetNotes } from '../../../src/health/budgetNotes.js';
import { budgetsByName, createBudgets } from '../../../src/server/admission/budgets.js';
import { ServerMetrics } from '../../../src/server/metrics/serverMetrics.js';
import { Budget } from '../../../src/util/budget.js';
import { MeteredServer, stopServers } from './meteredServer.js';

describe('the metrics of the budgets', () => {
  afterEach(stopServers);

  it('give the use, the capacity, the waiters and the counts, the same at each scrape', async () => {
    const work = new Budget(100, false);
    const metrics = new ServerMetrics();
    metrics.watchBudgets(budgetsByName(createBudgets({ work })));
    work.open().force(90);
    const waiter = work.open();
    void waiter.add(50);
    Object.assign(work.counts, { refusals: 2, evictions: 3 });
    await metrics.text();
    const lines = (await metrics.text()).split('\n').filter((line) => line.includes('"work"'));
    waiter.release();
    expect(lines).to.deep.equal([
      'surfstore_budget_used{budget="work"} 90',
      'surfstore_budget_capacity{budget="work"} 100',
      'surfstore_budget_waiting{budget="work"} 1',
      'surfstore_budget_waits_total{budget="work"} 1',
      'surfstore_budget_refusals_total{budget="work"} 2',
      'surfstore_budget_evictions_total{budget="work"} 3',
    ]);
  });

  it('are served for every budget that a warning can name', async () => {
    const server = await MeteredServer.start();
    const text = await (await server.http('/metrics')).text();
    for (const name of budgetNotes.keys())
      expect(text).to.include(`surfstore_budget_used{budget="${name}"} 0`);
    expect(text).to.include('surfstore_server_budgets_exhausted 0');
  });
});
