// Sequences of crashes in which one forgotten rule of figure 2 loses data. In each, `a` is the first leader.
import type { Prng } from '../../../lab/kit/prng.js';
import { majorityOf } from '../../../src/raft/config.js';
import { StepEnded } from '../steps/rpcHarness.js';
import type { Subject } from '../subject/subject.js';
import type { Steering } from './steering.js';

export interface Scenario {
  readonly title: string;
  play(steering: Steering): Promise<void>;
}

/** More than a small batch of entries. */
const MISSED_UPDATES = 10;
/** More than the entries that the next two leaders append. */
export const UNCOMMITTED_UPDATES = 10;

/** A majority that is up has not thereby accepted an update. The pause keeps the old leader from passing it on in time. */
const returningMajority: Scenario = {
  title: 'The majority returns while a crashed leader with a waiting update is paused',
  async play(steering) {
    const [a, b, c] = await steering.begin();
    await steering.crash(b, c);
    await steering.leaveWaiting(a, 1);
    await steering.crash(a);
    await steering.whilePaused(a, async () => {
      await steering.restore(b, c);
      await steering.elect();
    });
  },
};

/** Comparing logs, counting votes and replies, keeping the log, and the first read of a leader. */
const staleCandidate: Scenario = {
  title: 'A server that missed updates campaigns first',
  async play(steering) {
    const [a, , c] = await steering.begin();
    await steering.crash(c);
    await steering.put(a);
    await steering.crash(a);
    await steering.restore(c);
    const leader = await steering.favour(c);
    await steering.readAndWrite(leader);
    await replaceLeader(steering, leader, a);
  },
};

/** Comparing terms before lengths, the consistency check, deleting conflicts, and the answers to waiting updates. */
const formerLeader: Scenario = {
  title: 'A former leader with a long uncommitted log campaigns first',
  async play(steering) {
    const [a, b, c] = await steering.begin();
    await steering.crash(b, c);
    await steering.leaveWaiting(a, UNCOMMITTED_UPDATES);
    await steering.crash(a);
    await steering.restore(b, c);
    const second = await steering.elect();
    const file = await steering.put(second);
    await steering.awaitHeartbeat();
    await steering.crash(second);
    await steering.restore(a);
    const third = await steering.favour(a);
    await steering.inspect(a, third, file);
    await steering.readAndWrite(third);
    await replaceLeader(steering, third, second);
  },
};

/** What a follower's reply says about its log, and applying every entry. */
const laggingFollower: Scenario = {
  title: 'The majority depends on a follower that is far behind',
  async play(steering) {
    const [a, b, c] = await steering.begin();
    await steering.crash(c);
    const missed = await steering.putMany(a, MISSED_UPDATES);
    await steering.crash(b);
    await steering.restore(c);
    await steering.put(a);
    const leader = await replaceLeader(steering, a, b);
    await steering.inspect(leader === b ? c : b, leader, ...missed.slice(0, 3));
  },
};

/** One vote per term. Without an empty entry, two leaders of one term write different entries with the same index. */
const sameTerm: Scenario = {
  title: 'A server that missed an election campaigns in the same term',
  async play(steering) {
    const [a, b, c] = await steering.begin();
    await steering.crash(a, b, c);
    await steering.restore(a, b);
    const second = await steering.elect();
    const voter = second === a ? b : a;
    await steering.crash(voter);
    await steering.leaveWaiting(second, 1);
    await steering.crash(second);
    await steering.restore(voter, c);
    const third = await steering.favour(c);
    const file = await steering.put(third);
    await steering.restore(second);
    await steering.inspect(second, third, file);
  },
};

/** A follower's uncommitted entries count for nothing, and an update that was left waiting may still take effect. */
const unknownOutcome: Scenario = {
  title: 'Updates wait at two leaders in a row',
  async play(steering) {
    const [a, b, c] = await steering.begin();
    const file = await steering.put(a);
    await steering.crash(b, c);
    await steering.leaveWaiting(a, 2, file);
    await steering.crash(a);
    await steering.restore(b, c);
    const second = await steering.elect();
    const voter = second === b ? c : b;
    await steering.restore(a);
    await steering.awaitHeartbeat();
    await steering.crash(a, voter);
    await steering.leaveWaiting(second, 1);
    await steering.crash(second);
    await steering.restore(a, voter);
    await steering.readAndWrite(await steering.elect());
  },
};

/**
 * A follower commits only what an append has checked. The third leader begins beyond the conflict in the log of `a`, and
 * may then go back by a whole term, so that a small batch ends before the entry that `a` must delete.
 */
const uncheckedEntry: Scenario = {
  title: 'A former leader with an uncommitted entry returns two elections later',
  async play(steering) {
    const [a, b, c] = await steering.begin();
    await steering.putMany(a, MISSED_UPDATES);
    await steering.crash(b, c);
    await steering.leaveWaiting(a, 1);
    await steering.crash(a);
    await steering.restore(b, c);
    const second = await steering.elect();
    const file = await steering.put(second);
    const third = await replaceLeader(steering, second, second);
    await steering.restore(a);
    await steering.inspect(a, third, file);
  },
};

/** A leader forgets what its followers had in its earlier term. With three servers, those entries were committed. */
const secondLeadership: Scenario = {
  title: 'A former leader of five servers is elected again',
  async play(steering) {
    const [a, b, ...others] = await steering.begin();
    await steering.crash(...others);
    await steering.leaveWaiting(a, UNCOMMITTED_UPDATES);
    await steering.awaitHeartbeat();
    await steering.crash(a, b);
    await steering.restore(...others);
    await leadAgain(steering, { former: a, second: await steering.elect(), others });
  },
};

/** By the number of servers, the most telling first. */
export const scenarios: Readonly<Record<3 | 5, readonly Scenario[]>> = {
  3: [
    returningMajority,
    staleCandidate,
    formerLeader,
    laggingFollower,
    sameTerm,
    unknownOutcome,
    uncheckedEntry,
  ],
  5: [secondLeadership],
};

/**
 * Round after round, a leader writes with or without a majority and is crashed. The next majority includes a server that
 * is stale, has led before, or has uncommitted entries, and that server is favoured.
 */
export function randomElections(prng: Prng, goesOn: () => boolean): Scenario {
  return {
    title: 'Random crashes, after which a stale server or a former leader campaigns first',
    async play(steering) {
      let [leader] = await steering.begin();
      const { servers } = steering;
      const majority = majorityOf(servers.length);
      const pick = (from: readonly Subject[], count: number): Subject[] => prng.shuffle(from).slice(0, count);
      do {
        const followers = steering.up.filter((server) => server !== leader);
        await steering.crash(...pick(followers, steering.up.length - majority));
        await steering.putMany(leader, prng.between(0, 3));
        const stale = servers.filter((server) => !steering.up.includes(server));
        if (prng.chance(0.5)) {
          await steering.crash(
            ...pick(
              steering.up.filter((server) => server !== leader),
              prng.between(1, majority - 1),
            ),
          );
          await steering.leaveWaiting(leader, prng.between(1, 6));
        }
        await steering.crash(...steering.up);
        const candidate = prng.pick([leader, ...stale]);
        await steering.restore(
          candidate,
          ...pick(
            servers.filter((server) => server !== candidate),
            majority - 1,
          ),
        );
        leader = await steering.favour(candidate);
        await steering.inspect(prng.pick(steering.up), leader);
        await steering.readAndWrite(leader);
      } while (goesOn());
    },
  };
}

/** Crashes the leader at once, so that only its last majority knows what it has committed, and asks the next one. */
async function replaceLeader(steering: Steering, leader: Subject, crashed: Subject): Promise<Subject> {
  await steering.crash(leader);
  await steering.restore(crashed);
  const next = await steering.elect();
  await steering.readAndWrite(next);
  return next;
}

/**
 * Of five servers, the three `others` are up, and `second` leads them. The former leader loses its uncommitted entries, is
 * elected again, and gets an update that reaches only one follower. The next leader is elected without these two.
 */
export async function leadAgain(
  steering: Steering,
  {
    former,
    second,
    others,
  }: { readonly former: Subject; readonly second: Subject; readonly others: readonly Subject[] },
  beforeUpdate?: () => void,
): Promise<void> {
  await steering.restore(former);
  await steering.inspect(former, second);
  await steering.crash(second);
  if ((await steering.favour(former)) !== former)
    throw new StepEnded('the former leader could not be elected again');
  const [holder = former, ...rest] = others.filter((server) => server !== second);
  await steering.crash(...rest);
  beforeUpdate?.();
  await steering.leaveWaiting(former, 1);
  await steering.lookAtWaiting(former);
  await steering.crash(former, holder);
  await steering.restore(...steering.servers.filter((server) => server !== former && server !== holder));
  await steering.readAndWrite(await steering.elect());
}
