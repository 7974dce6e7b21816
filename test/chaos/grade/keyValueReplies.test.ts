import { expect } from 'chai';
import { listOf, statusOf, statusProblem } from '../../../chaos/grade/keyValue/keysServer.js';
import { targetIn } from '../../../chaos/grade/keyValue/messagesServer.js';
import type { Reply } from '../../../chaos/grade/subject/reply.js';

const value = (given: unknown): Reply => ({ kind: 'value', value: given, ms: 1 });

describe('grade: answers of a key/value service', () => {
  it('parses a JSON list from a GET, and accepts other forms of a list with a remark', () => {
    expect(listOf(value(['cat', 'dog']))).to.deep.equal({ list: ['cat', 'dog'], remark: undefined });
    for (const other of [{ value: ['cat', 'dog'] }, "['cat', 'dog']"]) {
      const read = listOf(value(other));
      expect(read?.list).to.deep.equal(['cat', 'dog']);
      expect(read?.remark).to.be.a('string');
    }
    for (const none of ['cat,dog', 7, { a: 1 }, { a: [], b: [] }])
      expect(listOf(value(none)), JSON.stringify(none)).to.equal(undefined);
  });

  it('treats an empty answer or a 4xx status as a missing key, but not a 5xx status', () => {
    expect(listOf(value(null))?.list).to.deep.equal([]);
    expect(listOf({ kind: 'fault', text: 'status 404', ms: 1 })?.list).to.deep.equal([]);
    expect(listOf({ kind: 'fault', text: 'status 503 no leader', ms: 1 })).to.equal(undefined);
    expect(listOf({ kind: 'silent', text: 'within 5 s', ms: 1 })).to.equal(undefined);
  });

  it("parses a status with other names than PySyncObj's, but reports those names as missing", () => {
    const right = { state: 2, leader: 'localhost:1', raft_term: 3, commit_idx: 4 };
    expect(statusProblem(value(right))).to.equal(undefined);
    expect(statusOf(value(right))).to.deep.equal({
      role: 'leader',
      leader: 'localhost:1',
      term: 3,
      commitIndex: 4,
    });
    const other = { role: 'LEADER', term: 3, commitIndex: 4 };
    expect(statusOf(value(other))?.role).to.equal('leader');
    expect(statusProblem(value(other))).to.equal('has no state');
    expect(statusProblem(value({ ...right, state: 7 }))).to.contain('0, 1 or 2');
    expect(statusProblem(value({ ...right, raft_term: 'three' }))).to.contain('raft_term');
    expect(statusProblem(value('up'))).to.contain('not a JSON object');
  });
});

describe('grade: redirects of JSON messages', () => {
  const known = { ports: [9001, 9002, 9003], peerPorts: [9101, 9102, 9103] };

  for (const [redirect, server] of [
    [{ payload: { leader: { id: 1, host: 'localhost', port: 9002 } } }, 1],
    [{ leader: 'localhost:9003' }, 2],
    [{ leader: '127.0.0.1:9101' }, 0],
    ['http://localhost:9002/messages', 1],
    [{ leader: 2 }, 2],
    [{ leader: '1' }, 1],
    [{ leader: null }, undefined],
    [{ leader: 'localhost:80' }, undefined],
  ] as const)
    it(`point to ${server === undefined ? 'no server' : `server ${server}`} in ${JSON.stringify(redirect)}`, () => {
      expect(targetIn(redirect, known)).to.equal(server);
    });
});
