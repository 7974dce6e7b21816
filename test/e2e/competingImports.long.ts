import { createHash } from 'node:crypto';
import { loadavg } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import { Cluster, stopEverything, temporaryFile } from '../../lab/cluster/cluster.js';
import { type Program, surfstore } from '../../lab/cluster/program.js';
import { timed, until } from '../../lab/cluster/waiting.js';
import { Prng } from '../../lab/kit/prng.js';
import { MetadataClient } from '../../src/client/index.js';
import { listRecords } from '../../src/protocol/pagedReads.js';
import { plainTextOf, type RecordOf, STEPS_MAX } from '../../src/protocol/records.js';
import { SEED } from '../support/seed.js';

type State = Map<string, string>;

const PREFIX = 'app/';
const PIPELINES = ['blue', 'green'];
const OWN_KEYS = 500;
const SHARED_KEYS = STEPS_MAX - PIPELINES.length * OWN_KEYS;
/** The run lasts until it has had this many commits and kills of each pipeline, and kills of the leader. */
const EVENTS_MIN = 3;

const keysOf = (group: string, count: number, value: string): State =>
  new Map(Array.from({ length: count }, (_, at) => [`${PREFIX}${group}/${at}`, value]));

const digestOf = (state: State): string =>
  createHash('sha256')
    .update([...state].map(String).sort().join('\n'))
    .digest('hex');

function startImport(cluster: Cluster, note: string, state: State): Program {
  const file = temporaryFile('settings.json', JSON.stringify(Object.fromEntries(state)));
  const flags = ['--format', 'json', '--delete-missing', PREFIX, '--note', note, '--timeout', '2m'];
  return surfstore(['kv', 'import', file, ...flags], { env: { SURFSTORE_CLUSTER: cluster.configFile } });
}

function applyTo(state: State, records: Iterable<RecordOf<'keys'>>): State {
  for (const record of records)
    if ('removed' in record) state.delete(record.name);
    else state.set(record.name, plainTextOf(record.value));
  return state;
}

/** A commit of all 10,000 keys, one that lacks the other pipeline's keys, or one that leaves most keys unchanged. */
function drawCommit(random: Prng, pipeline: string, note: string, present: State): State {
  const shared = keysOf('shared', SHARED_KEYS, note);
  const all = [...shared, ...PIPELINES.flatMap((group) => [...keysOf(group, OWN_KEYS, note)])];
  const base = random.pick<Iterable<[string, string]>>([all, shared, present]);
  return new Map([...base, ...keysOf(pipeline, OWN_KEYS, note)]);
}

describe(`imports of 10,000 keys on three durable servers (seed ${SEED})`, () => {
  afterEach(stopEverything);

  it('show only whole commits while two pipelines compete, and they and the leader are killed', async () => {
    const { cluster } = await Cluster.startWithLeader(3, { durable: true });
    const client = cluster.connect(MetadataClient, { deadlineMs: 120_000 });
    // A watcher that an election has delayed must not fall out of the history.
    await client.keepHistory({ keys_bytes: 64 * 2 ** 20 });
    const random = new Prng(SEED);
    const present = keysOf('shared', SHARED_KEYS, 'first');
    const notes = new Map([[digestOf(present), 'first']]);
    const { tookMs: importMs } = await timed(() => startImport(cluster, 'first', present).output());
    const seen: string[] = [];
    const acknowledged: string[] = [];
    const kills: string[] = [];
    const { revision: start } = await client.getHistory();
    let listings = 0;
    let conflicts = 0;

    const hasEnough = (events: readonly string[], subject: string): boolean =>
      events.filter((event) => event.startsWith(subject)).length >= EVENTS_MIN;
    let hasEnded = false;
    const isOver = (): boolean =>
      hasEnded ||
      (hasEnough(kills, 'leader') &&
        PIPELINES.every((each) => hasEnough(seen, each) && hasEnough(kills, each)));

    function requireCommit(state: State, where: string): string {
      const note = notes.get(digestOf(state));
      if (note !== undefined) return note;
      throw new Error(
        `${where} is no commit: ${state.size} keys of ${[...new Set(state.values())].join(', ')}`,
      );
    }

    async function watch(): Promise<void> {
      const query = { of: 'keys', prefix: PREFIX, everyChange: true, at: start } as const;
      for await (const { records } of client.watch(query))
        for (const revision of new Set(records.map((record) => record.revision))) {
          const changes = records.filter((record) => record.revision === revision);
          seen.push(requireCommit(applyTo(present, changes), `revision ${revision}`));
        }
    }

    async function listCommit(): Promise<string> {
      const { records, revision } = await listRecords(client, { of: 'keys', prefix: PREFIX, at: undefined });
      listings += 1;
      return requireCommit(applyTo(new Map(), records.values()), `the listing at revision ${revision}`);
    }

    async function listPeriodically(): Promise<void> {
      while (!isOver()) {
        await listCommit();
        await sleep(importMs / 2);
      }
    }

    async function runPipeline(pipeline: string, random: Prng): Promise<void> {
      for (let count = 1; !isOver(); count += 1) {
        const note = `${pipeline}-${count}`;
        const commit = drawCommit(random, pipeline, note, present);
        notes.set(digestOf(commit), note);
        const program = startImport(cluster, note, commit);
        const killer = random.chance(0.4)
          ? setTimeout(() => program.killNow(), random.between(0, importMs))
          : undefined;
        const status = await program.closed;
        clearTimeout(killer);
        if (status === 0) acknowledged.push(note);
        else if (status === 'SIGKILL') kills.push(pipeline);
        else {
          expect(program.stderr).to.include('another client has changed it meanwhile');
          conflicts += 1;
        }
      }
    }

    async function killLeaders(random: Prng): Promise<void> {
      while (!isOver()) {
        await sleep(random.between(0, 3 * importMs));
        const leader = await cluster.leader();
        await cluster.kill(leader);
        kills.push('leader');
        await sleep(random.between(0, importMs / 2));
        await cluster.restart(leader);
      }
    }

    const watching = watch();
    const loops = [
      listPeriodically(),
      killLeaders(random.fork(0)),
      ...PIPELINES.map((pipeline, at) => runPipeline(pipeline, random.fork(at + 1))),
    ];
    try {
      await Promise.race([watching, Promise.all(loops)]);
    } finally {
      // No loop may start a process after the clean-up.
      hasEnded = true;
      await Promise.allSettled(loops);
    }
    await Promise.all(loops);
    const last = await listCommit();
    await Promise.race([watching, until('the watcher has caught up', () => seen.includes(last))]);

    expect(seen).to.include.members(acknowledged);
    expect(new Set(seen).size, 'no commit is stored twice').to.equal(seen.length);
    console.log(
      `      ${seen.length} commits, ${listings} listings, ${conflicts} conflicts, ${kills.length} kills`,
    );
  });

  it('cause no election at the size limit of a request', async () => {
    const { cluster } = await Cluster.startWithLeader(3, { durable: true });
    const readTerms = () => Promise.all(cluster.ids.map((id) => cluster.term(id)));
    const before = await readTerms();
    // With its name and its condition, a step has about 835 bytes, so a request has over 99% of the default 8 MiB.
    for (const letter of 'abcde')
      await startImport(cluster, letter, keysOf('shared', STEPS_MAX, letter.repeat(783))).output();
    const after = await readTerms();
    console.log(
      `      terms ${before.join()}, then ${after.join()}; load average ${loadavg()[0].toFixed(1)}`,
    );
    expect(after).to.deep.equal(before);
  });
});
