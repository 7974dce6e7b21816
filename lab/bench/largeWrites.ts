/** Measures how the largest writes that a server accepts disturb a cluster: see docs/internals/performance.md. */
import { loadavg } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { Argument, Command } from 'commander';
import { quantile } from '../../src/util/format.js';
import { BenchCluster } from './cluster.js';
import { largeCalls, type LargeCall } from './largeCalls.js';
import { LoadProcess } from './loadProcess.js';
import { runAndCleanUp } from '../cluster/interrupts.js';

interface Flags {
  readonly main?: string;
  readonly rounds: number;
}

/**
 * Elections would disturb the measurement of event-loop iterations, which must also work for a version that loses its
 * leader.
 */
const NO_ELECTIONS = ['--election-min-ms', '6000', '--election-max-ms', '7000'];
/** A cluster is at rest when no server uses a twentieth of this time as CPU time. */
const REST_MS = 500;

async function turns(names: readonly string[], { main, rounds }: Flags): Promise<void> {
  console.log(
    `The longest event-loop iteration of a round in ms of CPU: median (min to max) of ${rounds} rounds`,
  );
  for (const [name, call] of callsOf(names)) {
    const cluster = await BenchCluster.open(3, {
      durable: true,
      measuresDelays: true,
      flags: NO_ELECTIONS,
      main,
    });
    const { leader, followers } = await cluster.roles();
    const server = call.to === 'leader' ? leader : (followers[0] ?? leader);
    const idOf = ({ port }: { port: number }): number => cluster.ports.indexOf(port);
    const columns: [number[], number[], number[]] = [[], [], []];
    await turnsUntilRest(cluster);
    for (let round = 1; round <= rounds; round += 1) {
      await call.write(server, round);
      const written = await turnsUntilRest(cluster);
      await call.read(server);
      const read = await turnsUntilRest(cluster);
      columns[0].push(written[idOf(leader)] ?? NaN);
      columns[1].push(Math.max(...followers.map((follower) => written[idOf(follower)] ?? NaN)));
      columns[2].push(read[idOf(server)] ?? NaN);
    }
    await cluster.kill(...cluster.ids);
    const [ofLeader, ofFollowers, ofReading] = columns.map(summaryOf);
    console.log(
      `${name}: leader ${ofLeader}, followers ${ofFollowers}, reading it ${ofReading}; ${loadText()}`,
    );
  }
}

function loadText(): string {
  return `load ${loadavg()[0]?.toFixed(1) ?? ''}`;
}

/**
 * The longest event-loop iteration of each server since the last call, until all have applied the log and taken their
 * snapshots.
 */
async function turnsUntilRest(cluster: BenchCluster): Promise<number[]> {
  const longest = cluster.ids.map(() => 0);
  for (let isAtRest = false; !isAtRest;) {
    await sleep(REST_MS);
    const delays = await Promise.all(cluster.ids.map((id) => cluster.loopDelay(id)));
    delays.forEach(({ turnCpuMaxMs }, id) => (longest[id] = Math.max(longest[id] ?? 0, turnCpuMaxMs)));
    const statuses = await Promise.all(cluster.ids.map((id) => cluster.status(id)));
    const applied = new Set(statuses.map((status) => status['lastApplied']));
    isAtRest = applied.size === 1 && delays.every(({ cpuMs }) => cpuMs < REST_MS / 20);
  }
  return longest;
}

function summaryOf(values: readonly number[]): string {
  const sorted = values.toSorted((a, b) => a - b);
  const [least, median, most] = [0, 0.5, 1].map((share) => quantile(sorted, share).toFixed(0));
  return `${median} (${least} to ${most})`;
}

const CLIENTS = 64;
/** The clients are started again after this long, so that they follow a new leader. */
const JOB_MS = 2_000;
/** A round continues for this long after its write, for the slower followers and the snapshots. */
const AFTERMATH_MS = 4_000;

/** Rounds with the write, each followed by one of the same length without it. */
async function leaders(names: readonly string[], { main, rounds }: Flags): Promise<void> {
  const load = LoadProcess.start();
  for (const [name, call] of callsOf(names)) {
    const cluster = await BenchCluster.open(5, { durable: true, main });
    const lost = { with: 0, without: 0 };
    for (let round = 1; round <= rounds; round += 1) {
      const { leader, followers } = await cluster.roles();
      const startedAt = performance.now();
      let outcome = '';
      const written = await underLoad(cluster, load, async () => {
        outcome = await call.write(call.to === 'leader' ? leader : (followers[0] ?? leader), round).then(
          () => `done in ${((performance.now() - startedAt) / 1000).toFixed(1)} s`,
          (error: unknown) => String(error).replaceAll(/<[^>]*>/g, ' '),
        );
        await sleep(AFTERMATH_MS);
      });
      const control = await underLoad(cluster, load, () => sleep(written.ms));
      lost.with += Math.min(written.terms, 1);
      lost.without += Math.min(control.terms, 1);
      console.log(
        `${name} ${round}: ${outcome}; new terms ${written.terms}, without it ${control.terms}; ` +
          `small writes ${written.writes} and ${control.writes}; ${loadText()}`,
      );
    }
    console.log(
      `${name}: a leader was lost in ${lost.with} of ${rounds} rounds, without it in ${lost.without}`,
    );
    await cluster.kill(...cluster.ids);
  }
}

/** Lets the clients write as fast as they can during the action. */
async function underLoad(
  cluster: BenchCluster,
  load: LoadProcess,
  action: () => Promise<void>,
): Promise<{ terms: number; writes: number; ms: number }> {
  const termNow = async (): Promise<number> =>
    Math.max(...(await Promise.all(cluster.ids.map((id) => cluster.term(id)))));
  const before = await termNow();
  const startedAt = performance.now();
  const run = { ms: 0, writes: 0 };
  const acting = action().finally(() => (run.ms = performance.now() - startedAt));
  while (run.ms === 0) {
    const { leader } = await cluster.roles();
    const job = {
      servers: [leader],
      operation: 'putKey',
      clients: CLIENTS,
      label: 'small',
      pids: [],
    } as const;
    const { perSecond } = await load.measure({ ...job, warmUpMs: 0, durationMs: JOB_MS });
    run.writes += Math.round((perSecond * JOB_MS) / 1000);
  }
  await acting;
  return { ...run, terms: (await termNow()) - before };
}

function* callsOf(names: readonly string[]): Generator<[string, LargeCall]> {
  for (const [name, make] of Object.entries(largeCalls))
    if (names.length === 0 || names.includes(name)) yield [name, make()];
}

const program = new Command('large-writes');
for (const [name, description, measure] of [
  ['turns', 'the longest event-loop iteration on three servers, including the snapshot that follows', turns],
  [
    'leaders',
    `the leaders that five servers with ${CLIENTS} clients lose, with a write and without`,
    leaders,
  ],
] as const)
  program
    .command(name)
    .description(description)
    .addArgument(new Argument('[writes...]', 'default: all').choices(Object.keys(largeCalls)))
    .option('--main <file>', 'the main.js of another build')
    .option('--rounds <count>', 'how often each write is made', Number, 10)
    .action((names: string[], flags: Flags) => runAndCleanUp(() => measure(names, flags)));
await program.parseAsync();
