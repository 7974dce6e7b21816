import { expect } from 'chai';
import { systemClock } from '../../../src/driver/clock.js';
import { LeaderBusyError, LeaderRouter, type RoutedNode } from '../../../src/driver/leaderRouter.js';
import type { CommandResult } from '../../../src/protocol/command.js';
import { createBudgets, type ServerBudgets } from '../../../src/server/admission/budgets.js';
import { waitPolicyOf } from '../../../src/server/admission/waitPolicy.js';
import { RpcLeaderCalls } from '../../../src/server/peers/leaderCalls.js';
import { encodeCommand } from '../../../src/server/stateMachine/entry/encode.js';
import { BodyBudget } from '../../../src/util/bodyBudget.js';
import { Budget } from '../../../src/util/budget.js';
import { failure, kindOf, RouterBench, turn } from '../../driver/routerBench.js';
import { closePeerClients, peerAt } from '../../support/peerClients.js';
import { occupy } from '../../support/tickets.js';
import { until } from '../../support/xmlrpcServer.js';
import { Service } from '../api/service.js';
import { closeListeners, listen, listenerOf } from '../listener/listeners.js';

describe('a write at a follower whose leader has no memory', () => {
  describe('over the wire', () => {
    let leader: Service;
    let budgets: ServerBudgets;
    let router: LeaderRouter<CommandResult>;

    beforeEach(async () => {
      leader = await Service.leading({ bodyBytesMax: 8_000_000, stateBytesMax: 100_000_000 });
      budgets = createBudgets({
        bodies: new BodyBudget(1_000_000),
        work: new Budget(10_000_000, false),
        waitPolicyOf: (request) =>
          waitPolicyOf(request, { xmlrpc: leader.surface, operations: leader.operations }, leader.node, 0),
      });
      const { dispatch, requestFault, waitFault } = leader.surface;
      const port = await listen(listenerOf({ budgets, xmlrpc: { dispatch, requestFault, waitFault } }));
      const follower = { isLeader: false, knownLeader: 1, requireRunning: () => undefined };
      router = new LeaderRouter(
        follower as unknown as RoutedNode<CommandResult>,
        { propose: () => expect.fail('a follower proposes nothing') },
        new RpcLeaderCalls(2, peerAt(port)),
        systemClock,
        { callsMax: 10, charsMax: Infinity },
      );
    });

    afterEach(async () => {
      closePeerClients();
      await closeListeners();
    });

    function put(chars: number, timeoutMs: number): Promise<unknown> {
      const command = encodeCommand({ type: 'kvPut', key: 'k', value: 'x'.repeat(chars) });
      return router.propose(command, timeoutMs).promise.catch((error: unknown) => error);
    }

    for (const { budget, chars, reason } of [
      { budget: 'work', chars: 5_000, reason: 'other large requests came first' },
      { budget: 'bodies', chars: 400_000, reason: 'requests that are still arriving' },
      { budget: 'jobs', chars: 400_000, reason: 'other large requests came first' },
    ] as const)
      it(`is refused with the leader's reason, and not done, if it waits for ${budget}`, async () => {
        const others = occupy(budgets[budget], -1);
        const error = await put(chars, 1_000);
        expect(error)
          .to.be.instanceOf(LeaderBusyError)
          .and.include({ kind: 'overloaded', outcome: 'notDone' });
        expect(String(error)).to.include(reason);
        expect(budgets[budget].waiting).to.equal(0);
        others.release();
        expect(leader.state.keys.size).to.equal(0);
      });

    it('succeeds if the memory becomes free in time, even after a refusal', async () => {
      const others = occupy(budgets.work, -1);
      const written = put(200_000, 15_000);
      await until(() => budgets.work.counts.waits === 2);
      others.release();
      expect(await written).to.include({ repeated: false });
      expect(leader.state.keys.size).to.equal(1);
    });
  });

  it('stays in doubt if an earlier attempt may have been done', async () => {
    const bench = RouterBench.knowing(1);
    const call = bench.write();
    bench.last.reject(failure('timedOut'));
    await turn();
    bench.clock.pass(700);
    bench.last.reject(new LeaderBusyError(1, 'busy'));
    await turn();
    expect(kindOf(call)).to.equal('timedOut');
    expect(String(call.outcome)).to.include('has no memory for the write: busy');
  });

  it('stays in doubt, and blames no majority, if its last attempt gets no answer', async () => {
    const bench = RouterBench.knowing(1);
    const call = bench.write();
    bench.last.reject(new LeaderBusyError(1, 'busy'));
    await turn();
    bench.clock.pass(1_000);
    await turn();
    expect(kindOf(call)).to.equal('timedOut');
    expect(String(call.outcome)).to.include('has no memory for the write: busy').and.not.include('majority');
  });
});
