import { expect } from 'chai';
import { ClientError, kindOf } from '../../src/client/cluster/errors.js';
import { isCompacted, isConflict } from '../../src/client/index.js';
import { changeRefusals } from '../../src/protocol/errors.js';
import { FETCHING_BLOCKS } from '../../src/protocol/members.js';

describe('client: the kind of an error', () => {
  for (const [message, kind] of [
    ['conflict: the key "compacted: ; nothing is listening at " exists', 'conflict'],
    ['notFound: there is no file "notAllowed"', 'notFound'],
    ['compacted: the oldest revision is 7', 'compacted'],
    [`notChanged: ${changeRefusals.changeInProgress}`, 'changeInProgress'],
    [`notChanged: server 2 ${FETCHING_BLOCKS}`, 'fetchingBlocks'],
    ['server 0: HTTP status 403: notAllowed: the token may only read', 'notAllowed'],
    ['HTTP status 413: too large', 'requestTooLarge'],
    ['no answer within the deadline; the last answer was: compacted: no', undefined],
  ] as const)
    it(`is ${kind ?? 'unknown'} for ${JSON.stringify(message.slice(0, 40))}`, () => {
      expect(kindOf(new ClientError('refused', message, 'notDone'))).to.equal(kind);
    });

  it('is known for an error that another release has created', () => {
    const foreign = (message: string): unknown =>
      Object.assign(Object.create(ClientError.prototype), { code: 'refused', message });
    expect(isConflict(foreign('conflict: the key "a" exists'))).to.equal(true);
    expect(isCompacted(foreign('compacted: the oldest revision is 7'))).to.equal(true);
    expect(isConflict(new Error('conflict: of another library'))).to.equal(false);
  });
});
