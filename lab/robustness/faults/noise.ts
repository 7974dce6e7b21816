import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { roleLogFlags } from '../../cluster/roleLog.js';
import type { Prng } from '../../kit/prng.js';
import { needsDisks, needsThreeMembers, type Fault, type FaultContext } from './fault.js';
import { heavyKinds, lightKinds, type NoiseKind, NoiseMaker } from './noiseKinds.js';
import { measure, timedFault } from './timed.js';

/** Noise within this time before an election may have led to it: the longest election timeout, and two elections. */
const BEFORE_MS = 2_500;
const PERIOD_MS = 20_000;

export const noise = noiseFault(heavyKinds);
/** Also makes the leader appear down to all followers at once, which is evidence enough for an election. */
export const noiseWithRefusals = noiseFault([...heavyKinds, 'refusal at all']);

/** Faults around a leader that stays alive must cause no election: first each kind once, then many at the same time. */
function noiseFault(heavy: readonly NoiseKind[]): Fault {
  return timedFault({
    planNeeds: { proxies: true },
    whyNot: needsThreeMembers,
    prepare(bed) {
      bed.flags.push(...roleLogFlags);
      return bed.proxies === undefined ? 'it needs --proxies' : needsDisks(bed);
    },
    async inject(context) {
      const { bed, loads, prng, turn, say } = context;
      const proxies = bed.proxies ?? assert.fail();
      const maker = new NoiseMaker(bed, proxies);
      let beganAt = 0;
      await measure(context, 'noise', async () => {
        beganAt = Date.now();
        if (turn > 0) await makeForAPeriod(context, maker, heavy);
        else
          for (const kind of prng.shuffle([...heavy, ...lightKinds]))
            await maker.make(kind, prng).then(() => loads.progress());
        return {};
      });
      const probes = proxies.all.reduce((sum, proxy) => sum + proxy.probes, 0);
      say(
        `${JSON.stringify(maker.counts)}, ${maker.misses} without a target; ${probes} probes of the leader`,
      );
      assert.ok(probes > 0, 'no noise has made a follower probe its leader');
      for (const { at, role, term, server } of bed.roles.since(beganAt)) {
        const before = maker.records.filter((record) => record.at <= at && record.at > at - BEFORE_MS);
        if (role !== 'candidate' || before.some(({ kind }) => kind === 'refusal at all')) continue;
        const causes = before.map((record) => `${at - record.at} ms before: ${record.kind}, ${record.text}`);
        const starvation = bed.starvation?.before(at, BEFORE_MS);
        assert.fail(
          [`server ${server} began term ${term} beside a live leader`, ...causes, starvation].join('\n'),
        );
      }
    },
  });
}

async function makeForAPeriod(
  { bed, loads, prng }: FaultContext,
  maker: NoiseMaker,
  heavy: readonly NoiseKind[],
): Promise<void> {
  const endsAt = performance.now() + PERIOD_MS;
  const repeat = async (
    kinds: readonly NoiseKind[],
    own: Prng,
    minMs: number,
    maxMs: number,
  ): Promise<void> => {
    while (performance.now() < endsAt) {
      await sleep(own.between(minMs, maxMs));
      await maker.make(own.pick(kinds), own);
    }
  };
  await Promise.all([
    ...Array.from({ length: bed.minority }, (_none, at) => repeat(heavy, prng.fork(1 + at), 300, 2_000)),
    repeat(lightKinds, prng.fork(0), 50, 800),
    // Writes renew what followers know of their leader every few milliseconds. Without them, only heartbeats do.
    sleep(prng.between(3_000, 14_000)).then(() => loads.whilePaused(() => sleep(prng.between(1_000, 6_000)))),
  ]);
}
