import { expect } from 'chai';
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parse } from 'yaml';
import { Cluster, stopEverything } from '../../lab/cluster/cluster.js';
import { root } from '../../lab/cluster/program.js';
import { Scrape } from '../server/metrics/scrape.js';

describe('the alert rules', function () {
  after(stopEverything);

  it('name only metrics that a server has', async () => {
    const { groups } = parse(readFileSync(join(root, 'packaging', 'alerts.yml'), 'utf8')) as {
      readonly groups: readonly { readonly rules: readonly { alert: string; expr: string }[] }[];
    };
    const cluster = await Cluster.start(1);
    const scrape = new Scrape(await (await fetch(`http://localhost:${cluster.port(0)}/metrics`)).text());
    const rules = groups.flatMap((group) => group.rules);
    expect(rules).not.to.be.empty;
    for (const { alert, expr } of rules) {
      const names = expr.match(/\bsurfstore_\w+|\bup\b/g) ?? [];
      expect(names, alert).not.to.be.empty;
      // Prometheus adds `up` itself.
      expect([...scrape.values.keys(), 'up'], alert).to.include.members(names);
    }
  });

  it('fire when they should, and only then (needs promtool)', function () {
    const cases = join(import.meta.dirname, 'alertCases.yml');
    const { error, status, stdout, stderr } = spawnSync('promtool', ['test', 'rules', cases], {
      encoding: 'utf8',
    });
    if (error !== undefined) this.skip();
    expect(status, stdout + stderr).to.equal(0);
  });
});
