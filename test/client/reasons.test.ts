import { expect } from 'chai';
import { ClientError, isNothingListening } from '../../src/client/cluster/errors.js';
import { lostCall, serviceFailure, type Failure } from '../../src/client/cluster/failures.js';
import { ClientOperation } from '../../src/client/cluster/operation.js';
import { ServiceError, type ErrorKind } from '../../src/protocol/errors.js';
import { clientErrorOf } from './cluster.js';

const three = [0, 1, 2].map((id) => ({ id, host: 'h', port: 9000 + id }));

function says(kind: ErrorKind, explanation = 'so it is'): Failure {
  return serviceFailure(kind, new ServiceError(kind, explanation), 'notDone');
}

const lost = (code: string): Failure =>
  lostCall(Object.assign(new Error(code), { code, sent: code !== 'ECONNREFUSED' }));
const refused = lost('ECONNREFUSED');
const reset = lost('ECONNRESET');
const silent = lost('ETIMEDOUT');
const names = (leader: number): Failure => ({ ...says('notLeader'), leader });

/** The error of a read that has had these failures at servers 0, 1, 2, 0 ... when its deadline is over. */
const reasonAfter = (...failures: readonly Failure[]): Promise<string> => reasonAt(three, failures);

async function reasonAt(servers: typeof three, failures: readonly Failure[]): Promise<string> {
  const backoff = { minMs: 1, maxMs: 1, random: () => 0 };
  const operation = new ClientOperation('read', {}, { deadlineMs: Infinity, backoff, servers });
  failures.forEach((failure, at) => operation.noteFailure(failure, at % servers.length));
  operation.remainingMs = () => 0;
  return (await clientErrorOf(operation.pause())).message;
}

describe('client: the reason for an operation without an answer', () => {
  it('says how many servers are up and how many are needed', async () => {
    expect(await reasonAfter(says('noLeader'), says('crashed'), refused)).to.equal(
      'no leader was found within the deadline; 1 of 3 servers is up, and 2 are needed (down: server 1 at h:9001, ' +
        'crashed by its hook, server 2 at h:9002); the last answer was: ECONNREFUSED',
    );
    expect(await reasonAfter(refused, refused, refused)).to.equal(
      'no leader was found within the deadline; nothing is listening at h:9000, h:9001, h:9002',
    );
    expect(await reasonAfter(refused, says('crashed'), refused)).to.contain(
      '; 0 of 3 servers are up, and 2 are needed',
    );
  });

  it('lets a program recognize that nothing is listening', async () => {
    const errorOf = async (...failures: readonly Failure[]): Promise<ClientError> =>
      new ClientError('noLeader', await reasonAfter(...failures), 'notDone');
    expect(isNothingListening(await errorOf(refused, refused, refused))).to.equal(true);
    expect(isNothingListening(await errorOf(refused, says('crashed'), refused))).to.equal(false);
  });

  it('says what to do when the only known server is a follower', async () => {
    expect(await reasonAt(three.slice(0, 1), [names(2)])).to.contain(
      '; the client knows only a follower: give it the other servers too; ',
    );
  });

  it('does not take a silent server for one that is down, or up', async () => {
    expect(await reasonAfter(refused, refused, silent)).to.contain('; at most 1 of 3 servers is up');
    expect(await reasonAfter(says('noLeader'), refused, silent)).to.equal(
      'no answer within the deadline; 1 of 3 servers answers, and 2 are needed (down: server 1 at h:9001; ' +
        'no answer: server 2 at h:9002)',
    );
  });

  it('does not doubt the majority of a leader that has outrun slow followers', async () => {
    const outrun = { ...silent, leader: 0 };
    expect(await reasonAfter(says('overloaded'), outrun, outrun)).to.equal(
      'no answer within the deadline; server 0 leads, but refuses the call: overloaded: so it is',
    );
  });

  it('names a leader that has no majority', async () => {
    const read = says('noLeader', 'no majority has confirmed the read within 5 ms');
    for (const waits of [says('timedOut'), read])
      expect(await reasonAfter(waits, refused, refused)).to.match(
        /^no answer within the deadline; 1 of 3 servers is up, .*; server 0 leads, but a majority does not confirm the call; /,
      );
  });

  it('names a leader that does not answer, or refuses', async () => {
    expect(await reasonAfter(reset, names(0), names(0), reset)).to.equal(
      'no answer within the deadline; server 0 leads, but does not answer: ECONNRESET',
    );
    expect(await reasonAfter(says('overloaded', 'delete keys'), names(0), names(0))).to.equal(
      'no answer within the deadline; server 0 leads, but refuses the call: overloaded: delete keys; ' +
        'the last answer was: notLeader: so it is',
    );
  });

  it('blames no leader that is dead, or that nobody names any more', async () => {
    const none = says('noLeader');
    for (const failures of [
      [refused, names(0), names(0)],
      [reset, names(0), names(0), reset, none, none],
    ])
      expect(await reasonAfter(...failures)).to.match(
        /^no leader was found within the deadline; the last answer/,
      );
  });
});
