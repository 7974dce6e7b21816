import { expect } from 'chai';
import { existsSync, rmSync } from 'node:fs';
import { dirname } from 'node:path';
import { pathToFileURL } from 'node:url';
import { stopEverything, temporaryFile } from '../../../lab/cluster/cluster.js';
import { Program, surfstoreCommand } from '../../../lab/cluster/program.js';
import { checkServers } from '../../../lab/robustness/checks/servers.js';
import { randomPlan, runsOf } from '../../../lab/robustness/combinations.js';
import { faults } from '../../../lab/robustness/faults/index.js';
import { nightlyRuns } from '../../../lab/robustness/night.js';
import { scenarios, type Scenario } from '../../../lab/robustness/scenarios.js';
import { workloads } from '../../../lab/robustness/workloads/index.js';

async function robustness(...args: readonly string[]): Promise<string> {
  const program = new Program([
    process.execPath,
    '--import',
    './test/support/loader.mjs',
    'lab/robustness/main.ts',
    ...args,
  ]);
  return `${await program.closed} ${program.stdout}${program.stderr}`;
}

/** Runs the harness on a build whose servers run this code first, and removes the logs that it keeps. */
async function failureOf(bug: string, ...args: readonly string[]): Promise<string> {
  const product = pathToFileURL(surfstoreCommand[1] ?? '').href;
  const source = `import fs from 'node:fs'; if (process.argv[2] === 'server') { ${bug} } await import('${product}');`;
  const output = await robustness(
    '--servers',
    '1',
    '--seed',
    '7',
    ...args,
    '--main',
    temporaryFile('a bug.mjs', source),
  );
  const [, logs = ''] = /the servers' logs: (.*)/.exec(output) ?? [];
  expect(existsSync(logs), output).to.equal(true);
  rmSync(dirname(logs), { recursive: true });
  return output;
}

describe('the robustness harness', function () {
  afterEach(stopEverything);

  it('has scenarios that name only known workloads and faults', () => {
    const plans = Object.values<Scenario>(scenarios).map(({ run }) => run);
    for (const plan of plans) {
      expect(Object.keys(workloads)).to.include.members([...(plan.workloads ?? [])]);
      expect(Object.keys(faults)).to.include.members([...(plan.faults ?? []), ...(plan.during ?? [])]);
    }
  });

  it('pairs every workload that installs nothing with every fault that does not choose its own', () => {
    const pairs = Array.from({ length: 500 }, (_none, seed) => randomPlan(seed)).flatMap((plan) =>
      plan.workloads?.flatMap((workload) => plan.faults?.map((fault) => `${workload} ${fault}`)),
    );
    const free = Object.values(faults).filter(({ planNeeds }) => planNeeds?.workloads === undefined);
    const drawn = Object.values(workloads).filter(({ installs, isSolitary }) => !installs && !isSolitary);
    expect(new Set(pairs).size).to.equal(drawn.length * free.length);
  });

  it('runs the core scenarios every night, gives all others their turn within two weeks, and installs nothing', () => {
    const nights = Array.from({ length: 14 }, (_none, seed) =>
      nightlyRuns(seed).map((plan) => JSON.stringify(plan)),
    );
    for (const [name, { run, when }] of Object.entries<Scenario>(scenarios)) {
      if (run.workloads?.some((workload) => workloads[workload]?.installs))
        expect(when, name).to.equal('programs');
      for (const plan of runsOf(run)) {
        const { length } = nights.filter((night) => night.includes(JSON.stringify(plan)));
        if (when === undefined) expect(length, name).to.be.above(0);
        else expect(length, name).to.equal(when === 'nightly' ? nights.length : 0);
      }
    }
  });

  it('finds a server that loses its data at a restart, and prints the command that repeats the run', async () => {
    const bug = 'fs.rmSync(process.argv.at(-1), { recursive: true, force: true });';
    expect(await failureOf(bug, '--workloads', 'appends', '--faults', 'kill', '--clients', '1'))
      .to.match(/^1 .*FAILED workload appends: .* is lost/s)
      .and.match(
        /to repeat: npm run check -- robustness --workloads appends --faults kill --servers 1 --clients 1 --seed 7 --main '.*a bug.mjs'/,
      );
  });

  it('fails as soon as a server exits by itself', async () => {
    const bug = 'setTimeout(() => process.exit(9), 1500);';
    expect(await failureOf(bug, '--workloads', 'files', '--seconds', '600')).to.match(
      /^1 .*FAILED server 0 exited by itself with exit code 9/s,
    );
  });

  it('fails when a server exceeds its memory bound', async function () {
    if (process.platform !== 'linux') this.skip();
    const server = new Program([
      process.execPath,
      '-e',
      'setInterval(() => {}, 1000); console.log(Buffer.alloc(2 ** 27, 1).length)',
    ]);
    await server.firstLine();
    expect(checkServers([server], new Set())).to.be.above(128);
    expect(() => checkServers([server], new Set(), 128)).to.throw('and 128 are allowed');
  });

  it('says why a fault does not apply, and which names exist', async () => {
    expect(await robustness('--faults', 'lost-disk', '--in-memory')).to.match(
      /^77 .*lost-disk does not apply: it needs data directories/s,
    );
    expect(await robustness('--faults', 'kil')).to.match(/^2 .*Choose from kill, pause/s);
  });
});
