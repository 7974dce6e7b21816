import { expect } from 'chai';
import { RevokedTokenError, ServiceError } from '../../../src/protocol/errors.js';
import { RevocationGate } from '../../../src/server/replica/revocationGate.js';
import { TokenTable } from '../../../src/server/stateMachine/tokenTable.js';

const DIGEST = 'a'.repeat(64);

describe('the gate for revoked tokens', () => {
  let table: TokenTable;
  let reads: (() => void)[];
  let proposed: string[];
  let gate: RevocationGate;
  const cancel = (): void => undefined;
  const write = (command: string): Promise<unknown> =>
    gate.propose(command, 'commit', 'none', [DIGEST]).promise.catch((error: unknown) => error);

  beforeEach(() => {
    table = new TokenTable();
    reads = [];
    proposed = [];
    gate = new RevocationGate(
      { read: () => ({ promise: new Promise((resolve) => reads.push(resolve)), cancel }) },
      {
        propose: (command) => {
          if (command === 'new' && table.isEmpty) throw new ServiceError('levelTooLow', 'not yet');
          proposed.push(command);
          return { promise: Promise.resolve('applied'), cancel };
        },
        raiseIfDue: cancel,
      },
      table,
    );
  });

  it('makes one read in a term, and none for a write without a token', async () => {
    await gate.propose('anonymous').promise;
    const first = write('first');
    reads[0]?.();
    await first;
    await write('second');
    expect([reads.length, proposed]).to.deep.equal([1, ['anonymous', 'first', 'second']]);
  });

  it('lets a new leader apply the revocations of its predecessor first', async () => {
    const first = write('first');
    reads[0]?.();
    await first;
    gate.reconsider();
    const late = write('late');
    table.revoke([DIGEST]);
    reads[1]?.();
    expect(await late).to.be.instanceOf(RevokedTokenError);
    expect(proposed).to.deep.equal(['first']);
  });

  it('lets a new leader apply its log before it finds the feature level too low', async () => {
    const { promise } = gate.propose('new');
    table.revoke([DIGEST]);
    reads[0]?.();
    expect(await promise).to.equal('applied');
  });

  it('does not count a read of an earlier term', async () => {
    void write('late');
    gate.reconsider();
    reads[0]?.();
    await Promise.resolve();
    expect([reads.length, proposed]).to.deep.equal([2, []]);
  });
});
