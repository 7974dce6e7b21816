import { expect } from 'chai';
import { UNRESTRICTED } from '../../../src/config/tokensFile.js';
import { ServiceError } from '../../../src/protocol/errors.js';
import { KeyRangeService } from '../../../src/server/service/keyRangeService.js';
import { encodeCommand } from '../../../src/server/stateMachine/entry/encode.js';
import { nobody, Service } from './service.js';

describe('a serializable read at a revision that the server has not applied', () => {
  /** @param catchUp stands for the linearizable read, and gets a function that applies the revision */
  async function outcomeOf(catchUp: (apply: () => Promise<unknown>) => Promise<unknown>): Promise<unknown> {
    const { node, state } = await Service.leading({ servers: 1 });
    await node.propose(encodeCommand({ type: 'keepHistory', keys_bytes: 10_000 })).promise;
    const put = encodeCommand({ type: 'transact', steps: [{ key: 'k', value: 'v' }] });
    const log = { linearizableRead: () => catchUp(() => node.propose(put).promise) };
    const ranges = new KeyRangeService({ node, state } as never, log as never);
    const query = { key: 'k', revision: state.revisions.current + 1 };
    return ranges.read(query, { principal: UNRESTRICTED, caller: nobody }, { serializable: true }).then(
      ({ count }) => count,
      (error: unknown) => (error as Error).message,
    );
  }

  it('waits for that revision', async () => {
    expect(await outcomeOf((apply) => apply())).to.equal(1);
  });

  it('reports a future revision if no majority answers', async () => {
    expect(await outcomeOf(() => Promise.reject(new ServiceError('noLeader', 'none')))).to.equal('future');
  });
});
