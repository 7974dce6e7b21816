import { expect } from 'chai';
import type { CommandResult } from '../../../src/protocol/command.js';
import { LocalResults } from '../../../src/server/replica/localResults.js';
import { encodeOpenSession, encodePut, encodeUpdateFile } from '../../../lab/sim/commandTexts.js';
import { ServiceState } from '../../../src/server/stateMachine/serviceState.js';
import { turn, watched } from '../../driver/routerBench.js';

describe('a forwarded write whose entry this server applies before the leader answers', () => {
  const request = { clientId: 'a', sequence: 1, opens: true } as const;
  const put = encodePut('k', 'v', request);
  let state: ServiceState;
  let forward: (command: string) => ReturnType<typeof watched>;
  let leader: { resolve: (result: CommandResult) => void; reject: (error: Error) => void };
  let cancellations: number;

  beforeEach(() => {
    state = new ServiceState();
    cancellations = 0;
    const call = <T>() => ({
      promise: new Promise<T>((resolve, reject) => (leader = { resolve: resolve as never, reject })),
      cancel: () => void (cancellations += 1),
    });
    const results = new LocalResults({ propose: call, readIndex: call }, state);
    forward = (command) => watched(results.propose(0, command));
  });

  async function apply(command: string): Promise<void> {
    state.apply({ term: 1, index: state.lastApplied + 1, kind: 'command', command });
    await turn();
  }

  it('gets the result of that entry, whatever becomes of the call to the leader', async () => {
    const call = forward(put);
    await apply(put);
    expect(call.outcome).to.equal('applied');
    call.cancel();
    leader.reject(new Error('the connection broke'));
    await turn();
    expect([call.outcome, cancellations]).to.deep.equal(['applied', 0]);
  });

  it('does not get the result of another command with its request id', async () => {
    const call = forward(put);
    await apply(encodePut('k', 'other', request));
    expect(call.outcome).to.equal('waits');
    await apply(put);
    expect(call.outcome).to.equal('reused');
  });

  it('waits for the leader if it has no request id, because the entry may be that of another call', async () => {
    const call = forward(encodeOpenSession());
    await apply(encodeOpenSession());
    expect(call.outcome).to.equal('waits');
    leader.resolve('applied');
    await turn();
    expect(call.outcome).to.equal('applied');
  });

  it('waits for the leader if the entry has found no session', async () => {
    const expired = encodePut('k', 'v', { clientId: 'b', sequence: 2 });
    const call = forward(expired);
    await apply(expired);
    expect(call.outcome).to.equal('waits');
  });

  it('waits for the leader if it changes a file', async () => {
    const update = encodeUpdateFile('f', 1, ['h'], request);
    const call = forward(update);
    await apply(update);
    expect([call.outcome, state.files.size]).to.deep.equal(['waits', 1]);
  });

  it('gets nothing once it is canceled', async () => {
    const call = forward(put);
    call.cancel();
    await apply(put);
    expect([call.outcome, cancellations]).to.deep.equal(['waits', 1]);
  });
});
