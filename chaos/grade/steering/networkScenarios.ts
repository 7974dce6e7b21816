// Sequences of cuts and late messages in which one forgotten rule gives a wrong answer. In each, `a` is the first leader.
// None knows what a message means: the servers are brought into a state in which only one kind of call passes a link.
import type { Network } from '../network/network.js';
import type { PeerLink } from '../network/peerLink.js';
import { StepEnded } from '../steps/rpcHarness.js';
import { until, type Subject } from '../subject/subject.js';
import { leadAgain, UNCOMMITTED_UPDATES } from './scenarios.js';
import type { Steering } from './steering.js';

/** A wrong answer of a hook, which the history of the calls does not cover. */
export interface Violation {
  readonly summary: string;
  readonly reply: object | undefined;
}

export interface NetworkScenario {
  readonly assertionId: string;
  readonly title: string;
  readonly size: number;
  play(steering: Steering, network: Network): Promise<Violation | undefined>;
}

const READ_MS = 1_000;
/** Longer than the interval of heartbeats, and than two election timeouts. */
const CALL_MS = 5_000;
const POLL_INTERVAL_MS = 10;
/** A leader has this long to step down, after so many calls with a server of a later term were answered. */
const STEP_DOWN = { ms: 2_000, answers: 2 };
/** After so many further campaigns, the term of a lone candidate exceeds that of the leader whom the others elect meanwhile. */
const CAMPAIGNS = 2;

const cutOffRead: NetworkScenario = {
  assertionId: 'cut-off-read',
  title: 'A leader is cut off and replaced, and then gets a read',
  size: 3,
  async play(steering, network) {
    const [a, b, c] = await steering.begin();
    network.isolate(a);
    await steering.put(await steering.elect([b, c]));
    await a.map(READ_MS * steering.allowance);
    return undefined;
  },
};

/** The first leader hears of the later term only in answers, and its appends arrive late. The second hears only requests. */
const higherTerm: NetworkScenario = {
  assertionId: 'higher-term',
  title: 'A replaced leader can only call the others, or only be called',
  size: 3,
  async play(steering, network) {
    const [a, b, c] = await steering.begin();
    network.cut({ to: a });
    network.hold('requests', { from: a });
    await steering.leaveWaiting(a, 1);
    const second = await steering.elect([b, c]);
    await steering.put(second);
    network.deliver({ from: a });
    const violation = await awaitStepDown(steering, a, second, network.link(a, second));
    if (violation !== undefined) return violation;
    // A first leader that has stepped down early comes back as a candidate, and causes another election.
    const findLeader = async (): Promise<Subject> => {
      const elected = await steering.elect([b, c]);
      await steering.put(elected);
      return elected;
    };
    const leader = await findLeader().catch(findLeader);
    network.heal();
    network.isolate(leader);
    const third = await steering.elect([a, leader === b ? c : b]);
    await steering.put(third);
    network.repair({ to: leader });
    return awaitStepDown(steering, leader, third, network.link(third, leader));
  },
};

const lateVotes: NetworkScenario = {
  assertionId: 'late-votes',
  title: 'A vote arrives two elections late',
  size: 3,
  async play(steering, network) {
    const [a, b, c] = await steering.begin();
    const link = network.link(c, b);
    network.cut({ to: c });
    await steering.crash(a);
    network.hold('answers', { from: c, to: b });
    // The answer of a crashed voter is no vote.
    if (!(await steering.favourUntil(c, (upSince) => link.heldAt > upSince)))
      throw new StepEnded(`server ${c.id} did not ask server ${b.id} for its vote in time`);
    network.isolate(c);
    await steering.restore(a);
    await steering.put(await steering.elect([a, b]));
    await awaitCondition(steering, () => !link.isAwaited || network.link(c, a).refusals >= CAMPAIGNS);
    network.deliver({ from: c, to: b });
    await steering.awaitHeartbeat();
    if ((await c.leads()) !== true) return undefined;
    network.heal();
    // A candidate that is still in the term of the vote may count it. It is then deposed, and answers with a fault.
    await steering.readAndWrite(c).catch((error: unknown) => {
      if (!(error instanceof StepEnded)) throw error;
    });
    return undefined;
  },
};

const repeatedAppend: NetworkScenario = {
  assertionId: 'repeated-append',
  title: 'An append arrives again after a newer one',
  size: 3,
  async play(steering, network) {
    const [a, b, c] = await steering.begin();
    await steering.crash(c);
    const from = performance.now();
    await steering.put(a);
    const to = performance.now();
    const file = await steering.put(a);
    await steering.crash(a);
    if (!(await network.repeat({ from: a, to: b }, { from, to })))
      throw new StepEnded(`server ${a.id} sent server ${b.id} no HTTP request that could be repeated`);
    await steering.restore(c);
    const leader = await steering.elect();
    await steering.readAndWrite(leader);
    await steering.inspect(leader === b ? c : b, leader, file);
    return undefined;
  },
};

/** The leader's log has grown when the answer arrives, and the newer entry has reached nobody. */
const lateAnswer: NetworkScenario = {
  assertionId: 'late-answer',
  title: 'The answer to an append arrives after the next update',
  size: 3,
  async play(steering, network) {
    const [a, b, c] = await steering.begin();
    await steering.crash(c);
    network.hold('answers', { from: a, to: b });
    await steering.leaveWaiting(a, 1);
    await awaitHeldAnswer(steering, network.link(a, b));
    network.isolate(a);
    await steering.leaveWaiting(a, 1);
    network.deliver({ from: a, to: b });
    await steering.awaitHeartbeat();
    await steering.lookAtWaiting(a);
    await steering.crash(a);
    await steering.restore(c);
    return undefined;
  },
};

/** The answer confirms entries that the leader has lost since. With three servers, those entries could not be lost. */
const oldAnswer: NetworkScenario = {
  assertionId: 'old-answer',
  title: 'The answer to an append arrives when its leader has been elected again',
  size: 5,
  async play(steering, network) {
    const [a, b, ...others] = await steering.begin();
    const route = { from: a, to: b };
    const link = network.link(a, b);
    await steering.crash(b, ...others);
    await steering.leaveWaiting(a, UNCOMMITTED_UPDATES);
    network.cut(route);
    await steering.restore(b);
    network.hold('answers', route);
    network.repair(route);
    await awaitHeldAnswer(steering, link);
    network.cut(route);
    await steering.crash(a, b);
    await steering.restore(...others);
    const second = await steering.elect();
    // A caller that has hung up cannot be misled by the answer.
    if (link.isAwaited)
      await leadAgain(steering, { former: a, second, others }, () => network.deliver(route));
    return undefined;
  },
};

export const networkScenarios: readonly NetworkScenario[] = [
  cutOffRead,
  higherTerm,
  lateVotes,
  repeatedAppend,
  lateAnswer,
  oldAnswer,
];

/**
 * The old leader cannot win another election: either it lacks an entry of its successor, or its calls are cut.
 *
 * @param link the only way by which it can hear of its successor's term
 */
async function awaitStepDown(
  { allowance }: Steering,
  old: Subject,
  successor: Subject,
  link: PeerLink,
): Promise<Violation | undefined> {
  const answersBefore = link.answers;
  let dueAt = Infinity;
  const outcome = await until((CALL_MS + STEP_DOWN.ms) * allowance, async () => {
    const isOverdue = performance.now() > dueAt;
    if (link.answers >= answersBefore + STEP_DOWN.answers)
      dueAt = Math.min(dueAt, performance.now() + STEP_DOWN.ms * allowance);
    const leads = await old.leads();
    if (leads === false) return 'follows';
    return leads === true && isOverdue ? 'leads' : undefined;
  });
  if (outcome === undefined)
    throw new StepEnded(`too few calls of server ${link.caller} to server ${link.callee} were answered`);
  if (outcome === 'follows') return undefined;
  const reply = await old.call('isLeader');
  return {
    summary:
      `Server ${successor.id} was elected after server ${old.id}, and acknowledged an update. Server ${link.callee} then answered ` +
      `${link.answers - answersBefore} calls of server ${link.caller}, but server ${old.id} still claimed to be the leader.`,
    reply,
  };
}

async function awaitHeldAnswer(steering: Steering, link: PeerLink): Promise<void> {
  if (!(await awaitCondition(steering, () => link.hasHeld)))
    throw new StepEnded(`server ${link.callee} answered no call of server ${link.caller}`);
}

async function awaitCondition({ allowance }: Steering, holds: () => boolean): Promise<boolean> {
  return (
    (await until(CALL_MS * allowance, () => Promise.resolve(holds() || undefined), POLL_INTERVAL_MS)) ?? false
  );
}
