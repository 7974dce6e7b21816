import assert from 'node:assert/strict';
import { XmlRpcFault } from '../../../src/wire/xmlrpc/index.js';
import { type Cluster, ELECTION_MS, LONG_TIMEOUT_MS } from '../../cluster/cluster.js';
import { OpenCall, timed } from '../../cluster/waiting.js';
import type { FaultContext } from './fault.js';
import { connectedMajority, type Shape, shapes } from './shapes.js';
import { measure, timedFault } from './timed.js';

/** The faults of a write that waited at a server that no longer leads: steppedDown, superseded. */
const REPLACED_FAULTS: readonly number[] = [4, 5];
/** The pauses of the client must not count as time without a leader. */
const EAGER = { deadlineMs: ELECTION_MS, backoff: { minMs: 20, maxMs: 20 } };

/**
 * Cuts the links in each shape for this cluster size in turn. A connected majority must commit a write within the
 * contract's time. A write that waits at the old leader may fail only because that leader was replaced.
 */
export const partialPartition = timedFault({
  whyNot: (context) => (pickShape(context) === undefined ? 'no shape has this many servers' : undefined),
  async inject(context) {
    const { bed, operator, prng, turn } = context;
    const { cluster, members } = bed;
    const shape = pickShape(context) ?? assert.fail();
    await measure(context, shape.name, async (leader) => {
      const term = await cluster.term(leader);
      const servers = [leader, ...prng.shuffle(bed.others(leader))];
      const unheardBy = (to: number): number[] =>
        servers.filter((_id, from) => from !== to && !shape.arrives(from, to));
      await cluster.crash(...servers.filter((_id, part) => shape.crashed.includes(part)));
      await Promise.all(servers.map((id, to) => cluster.call(id, 'makeUnreachableFrom', [unheardBy(to)])));
      const waiting = new OpenCall(writeAtOldLeader(cluster, leader, term, `waits ${turn}`));
      const probe = operator.withClient((client) => client.updateFile('probe', 1, []), EAGER);
      const served = await timed(() => probe).catch((error: unknown) => {
        if (connectedMajority(shape).length === 0) return undefined;
        const starvation = bed.starvation?.before(Date.now(), ELECTION_MS) ?? '';
        return assert.fail(`${shape.name}: no write was committed (${String(error)}); ${starvation}`);
      });
      await Promise.all(members.map((id) => cluster.call(id, 'makeUnreachableFrom', [[]])));
      await cluster.heal(LONG_TIMEOUT_MS);
      await waiting.value(ELECTION_MS, 'the end of the write that waited');
      return served === undefined ? {} : { served: served.tookMs };
    });
  },
});

async function writeAtOldLeader(cluster: Cluster, leader: number, term: number, name: string): Promise<void> {
  try {
    await cluster.call(leader, 'updatefile', [name, 1, []], LONG_TIMEOUT_MS);
  } catch (error) {
    if (!(error instanceof XmlRpcFault) || !REPLACED_FAULTS.includes(error.faultCode)) throw error;
    // A leader that hears of an election steps down just before that election is won.
    const hasSuccessor = (await cluster.leaders()).some((id) => id !== leader);
    const hasNewTerm = (await cluster.term(leader)) > term;
    assert.ok(hasSuccessor || hasNewTerm, `a write ended in ${error.message} without an election`);
  }
}

function pickShape({ bed, turn }: FaultContext): Shape | undefined {
  const fitting = shapes.filter(({ servers }) => servers === bed.members.length);
  return fitting[turn % fitting.length];
}
