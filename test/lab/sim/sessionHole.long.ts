import { expect } from 'chai';
import { checkClientHistory } from '../../../lab/sim/historyCheck.js';
import type { Plan } from '../../../lab/sim/plan.js';
import { Reference } from '../../../lab/sim/reference.js';
import type { Entry } from '../../../src/raft/types.js';
import { runPlan, type RunResult } from '../../../lab/sim/run.js';
import type { RequestId } from '../../../src/protocol/command.js';
import { decodeCommand } from '../../../src/server/stateMachine/entry/forms.js';
import { encodeOpenSession } from '../../../lab/sim/commandTexts.js';
import { ServiceState } from '../../../src/server/stateMachine/serviceState.js';
import { Sessions } from '../../../src/server/stateMachine/sessions.js';
import { pinnedPlan } from './pinnedPlan.js';

/** The seed that first showed the bug, and others in case the plan generator changes. */
const SEEDS = [5, ...Array.from({ length: 40 }, (_, index) => 100 + index)];

/** Few sessions are remembered, and writes are repeated. */
function planOf(seed: number, sessionsMax = 1, opensByWrite = false): Plan {
  const plan = pinnedPlan(seed, { servers: 3, chaosMs: 8_000 });
  const clients = plan.clients.map((client) => ({ ...client, isNumbered: true, breaks: 0.1, opensByWrite }));
  return { ...plan, sessionsMax, clients };
}

function run(...of: Parameters<typeof planOf>): Promise<RunResult> {
  return runPlan(planOf(...of), { checkHistory: checkClientHistory });
}

function isFirst({ sequence }: RequestId): boolean {
  return sequence === 1;
}

/** State machines, and their reference, for which the first request of a session that they do not know is that of a new client. */
function withTheHole(): () => void {
  // eslint-disable-next-line @typescript-eslint/unbound-method -- called with its own object below
  const { once } = Sessions.prototype;
  // eslint-disable-next-line @typescript-eslint/unbound-method -- called with its own object below
  const { apply } = Reference.prototype;
  Sessions.prototype.once = function (numbered, change) {
    const result = once.call(this, numbered, change);
    if (result !== 'sessionExpired' || !isFirst(numbered.request)) return result;
    this.open(Number(numbered.request.clientId));
    return once.call(this, numbered, change);
  };
  Reference.prototype.apply = function (entry) {
    const effect = apply.call(this, entry);
    const request = effect.result === 'sessionExpired' ? decodeCommand(entry.command)?.request : undefined;
    if (request === undefined || !isFirst(request)) return effect;
    apply.call(this, {
      ...entry,
      index: Number(request.clientId.slice(0, -10)),
      command: encodeOpenSession(),
    });
    return apply.call(this, entry);
  };
  return () => {
    Sessions.prototype.once = once;
    Reference.prototype.apply = apply;
  };
}

/** State machines, and their reference, that believe a session to be new however long ago its server made it up. */
function withoutTheLimit(): () => void {
  // eslint-disable-next-line @typescript-eslint/unbound-method -- called with its own object below
  const { apply } = ServiceState.prototype;
  // eslint-disable-next-line @typescript-eslint/unbound-method -- called with its own object below
  const { apply: applyToReference } = Reference.prototype;
  const credulous = (entry: Entry): Entry => ({
    ...entry,
    command: entry.command.replace(/"opens":\d+/, '"opens":true'),
  });
  ServiceState.prototype.apply = function (entry) {
    return apply.call(this, credulous(entry));
  };
  Reference.prototype.apply = function (entry) {
    return applyToReference.call(this, credulous(entry));
  };
  return () => {
    ServiceState.prototype.apply = apply;
    Reference.prototype.apply = applyToReference;
  };
}

/** An update that took effect twice may show by either: the second time it is refused. */
const TWICE = ['a write takes effect once', 'refused updates have no effect'];

/** The first seed that shows a write that takes effect twice. */
async function firstHole(
  ...settings: readonly [sessionsMax?: number, opensByWrite?: boolean]
): Promise<number> {
  for (const seed of SEEDS) {
    const { violation } = await run(seed, ...settings);
    if (violation === null) continue;
    expect(violation.rule, violation.message).to.be.oneOf(TWICE);
    return seed;
  }
  throw new Error('no seed shows it');
}

describe('the first request of a session that is retried after the session was evicted', () => {
  it('is applied twice by servers that treat it as a new session, and never by the production code', async () => {
    const restore = withTheHole();
    const seed = await firstHole().finally(restore);
    const { violation } = await run(seed);
    expect(violation?.message ?? '').to.equal('');
  });

  it('is not applied twice if it opens its own session either, because such a request expires after a number of entries', async () => {
    const restore = withoutTheLimit();
    const seed = await firstHole(2, true).finally(restore);
    for (const [each, sessionsMax] of [
      [seed, 2],
      ...SEEDS.slice(0, 3).map((other, at) => [other, 1 + 3 * at] as const),
    ] as const) {
      const { violation } = await run(each, sessionsMax, true);
      expect(violation?.message ?? '', `seed ${each}`).to.equal('');
    }
  });
});
