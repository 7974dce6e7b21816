import { expect } from 'chai';
import { encodeCommand } from '../../../src/server/stateMachine/entry/encode.js';
import { typeOf } from '../../../src/server/stateMachine/entry/head.js';
import { raisingOnDemand } from '../../../src/server/upgrade/waitingLeader.js';

describe('a transaction that a leader at a low feature level has ignored', () => {
  const transaction = encodeCommand({
    type: 'transact',
    steps: [{ key: 'k', value: '/w==', encoding: 'base64' }],
  });

  /** The outcome, and the commands that were sent to a leader with these answers. */
  async function forward(...answers: readonly (string | Error)[]): Promise<unknown[]> {
    const sent: unknown[] = [];
    const propose = (_leader: number, command: string) => {
      const answer = answers[sent.push(typeOf(command)) - 1];
      return { promise: answer instanceof Error ? Promise.reject(answer) : Promise.resolve(answer) };
    };
    const { promise } = raisingOnDemand({ propose }, { current: 2 }).propose(1, transaction);
    return [await promise.catch((error: unknown) => (error as Error).message), ...sent];
  }

  it('is sent again after a command that raises the level', async () => {
    expect(await forward('none', 'refused', 'applied')).to.deep.equal([
      'applied',
      ...['transact', 'renewLeases', 'transact'],
    ]);
  });

  it("fails with the leader's reason if the level cannot rise", async () => {
    expect(await forward('none', new Error('levelTooLow'))).to.deep.equal([
      'levelTooLow',
      ...['transact', 'renewLeases'],
    ]);
  });
});
