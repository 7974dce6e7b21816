import assert from 'node:assert/strict';
import { KeyValueClient } from '../../../src/client/index.js';
import { LONG_TIMEOUT_MS } from '../../cluster/cluster.js';
import { timed, until } from '../../cluster/waiting.js';
import { variantOf, type FaultContext } from './fault.js';
import { measure, timedFault } from './timed.js';

const PATIENT = { attemptMs: LONG_TIMEOUT_MS };
/** As long as a hash, but the name of no block. It takes 96 bytes as XML. */
const HASH = 'x'.repeat(64);

type Write = (context: FaultContext) => Promise<unknown>;

/** Writes of several megabytes, which must cause no election even if the links are limited by `--mbit`. */
export const largeValues = timedFault({
  planNeeds: { mbit: 50, rounds: 3 },
  async inject(context) {
    const { cluster, members } = context.bed;
    const [label, write] = variantOf<[string, Write]>(context, [
      ['one list of 7.9 MB under a key', putLists(7_900_000, 1)],
      ['one hash list, 7.9 MB as XML', putHashes(7_900_000)],
      ['a list of 4 MB, three times', putLists(4_000_000, 3)],
    ]);
    const terms = await measure(context, label, async (leader) => {
      const { tookMs } = await timed(() => write(context));
      const { commitIndex } = await cluster.status(leader);
      const hasApplied = async (id: number): Promise<boolean> =>
        Number((await cluster.status(id))['lastApplied']) >= Number(commitIndex);
      const rest = await timed(async () => {
        for (const id of members) await until(`server ${id} has it`, () => hasApplied(id), LONG_TIMEOUT_MS);
      });
      return { acknowledged: tookMs, 'on all servers': tookMs + rest.tookMs };
    });
    assert.equal(terms, 0, `${label}: ${terms} new terms were begun`);
  },
});

/** Writes lists that each take this many bytes as JSON. */
function putLists(bytes: number, count: number): Write {
  return async ({ bed }) => {
    const client = bed.cluster.connect(KeyValueClient, { ...bed.access.clientOptions(), ...PATIENT });
    const list = Array<string>(bytes / 1_000).fill('x'.repeat(997));
    for (let key = 0; key < count; key += 1) await client.put(`large/${key}`, list);
  };
}

function putHashes(bytes: number): Write {
  return async ({ operator, turn }) => {
    const hashes = Array<string>(Math.floor(bytes / 96)).fill(HASH);
    assert.ok(await operator.withClient((client) => client.updateFile(`large/${turn}`, 1, hashes), PATIENT));
  };
}
