import assert from 'node:assert/strict';
import { Connection } from '../../../src/client/cluster/connection.js';
import { KeyValueClient, MetadataClient, SurfStoreClient } from '../../../src/client/index.js';
import { HISTORY_BYTES } from '../../../src/protocol/history.js';
import type { Version } from '../../../src/protocol/pagedReads.js';
import type { NameSpace } from '../../../src/protocol/records.js';
import { atEnd, LONG_TIMEOUT_MS } from '../../cluster/cluster.js';
import { LoadRunner } from '../../cluster/loadRunner.js';
import { until } from '../../cluster/waiting.js';
import type { Testbed } from '../testbed.js';
import { slowdown, type Workload } from './workload.js';

/** Each name is written through one API, by all senders in turn. The value says who has sent it. */
const WRITERS: readonly (readonly [
  NameSpace,
  (on: Connection, name: string, value: string[], round: number) => Promise<unknown>,
])[] = [
  ['keys', (on, key, value) => new MetadataClient(on).transact([{ key, value }])],
  ['keys', (on, key, value) => new KeyValueClient(on).put(key, value)],
  ['files', (on, name, value, round) => new SurfStoreClient(on).updateFile(name, round, value)],
];
const SENDERS = [
  ['write', ''],
  ['write', 'laptop "é"'],
  ['peer', ''],
] as const;

/** Every server must know the token and the note with which each version was sent. */
export const authors: Workload = {
  async start(bed, prng) {
    const operator = bed.cluster.connect(MetadataClient, bed.access.clientOptions('peer'));
    const { files, keys } = await operator.getHistory();
    await operator.keepHistory({
      files_bytes: files.bytes_max || HISTORY_BYTES,
      keys_bytes: keys.bytes_max === 0 && !bed.plan.workloads.includes('etcd') ? HISTORY_BYTES : undefined,
    });
    const counts = { writes: 0, withAuthor: 0, withoutAuthor: 0 };
    const acknowledged = (): number => counts.writes;
    const runner = new LoadRunner({
      clients: WRITERS.length,
      prng,
      pauseMsMax: 30 * slowdown(bed),
      acknowledged,
    });
    const open = new Map<number, Connection>();
    atEnd(() => open.forEach((connection) => connection.close()));
    runner.start((number, own) => async (round) => {
      const [role, note] = own.pick(SENDERS);
      const { servers, ...options } = bed.access.clientOptions(role);
      // A new connection begins with a random server, which is often a follower.
      const connection = new Connection({ ...options, servers: own.shuffle(servers), note });
      open.set(number, connection);
      await WRITERS[number]?.[1](connection, `authors/${number}`, [role, note], round);
      connection.close();
      counts.writes += 1;
    });
    const checkReplica = async (id: number): Promise<void> => {
      for (const [number, [of]] of WRITERS.entries())
        for (const version of requireAuthors(bed, await versionsAt(bed, id, of, `authors/${number}`), id))
          counts[version.author === undefined ? 'withoutAuthor' : 'withAuthor'] += 1;
    };
    return {
      runner,
      checkReplica,
      async verify() {
        await runner.end();
        for (const id of bed.members) await checkReplica(id);
        assert.ok(counts.withAuthor > 0, 'no author was recorded');
        return counts;
      },
    };
  },
};

/** The newest versions in one server's own history, oldest first. */
async function versionsAt(bed: Testbed, id: number, of: NameSpace, name: string): Promise<Version[]> {
  let text = '';
  const answers = async (): Promise<boolean> => {
    const { status, body } = await bed.access.request(id, '/versions', { body: { of, name, limit: 10_000 } });
    text = body.toString();
    return status === 200;
  };
  await until(`server ${id} lists the versions of ${name}`, answers, LONG_TIMEOUT_MS);
  const { versions, oldest } = JSON.parse(text) as { versions: Version[]; oldest: number };
  return versions.filter(({ revision }) => revision >= oldest).reverse();
}

function requireAuthors(bed: Testbed, versions: readonly Version[], id: number): readonly Version[] {
  for (const version of versions) {
    const { author, note = '', revision } = version;
    const [role, sent] = (
      'hashlist' in version ? version.hashlist : 'value' in version ? version.value : []
    ) as string[];
    // While a cluster switches to tokens, some servers still ignore them.
    const isSwitching = [...bed.plan.faults, ...bed.plan.during].includes('enable-tls');
    const hasToken = bed.plan.secure || (isSwitching && author?.kind === 'token');
    const wanted = hasToken ? { kind: 'token', name: role } : { kind: 'anonymous', name: '' };
    const seen = { server: id, revision, author, note };
    assert.deepEqual(seen, { ...seen, author: wanted, note: sent });
  }
  return versions;
}
