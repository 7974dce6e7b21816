import { expect } from 'chai';
import type { ClusterMember, ClusterMembers, ServerStatus } from '../../src/client/index.js';
import { withLines } from '../../src/cli/operate/memberFolder.js';
import { clusterFileOf, membersTable } from '../../src/cli/operate/memberOutput.js';
import { waitForVoters } from '../../src/cli/operate/memberWaits.js';
import { parseClusterFile } from '../../src/config/clusterFile.js';
import { withoutPlaceholders } from '../../src/config/placeholder.js';
import { messageOf } from '../../src/util/errors.js';

/** Servers 1, which leads, and 3. */
function viewWith(third: Partial<ClusterMember>): ClusterMembers {
  const voter = { state: 'voter', directory: 'd', problem: '' } as const;
  const members = [
    { ...voter, id: 1, address: 'a:1' },
    { ...voter, id: 3, address: '[::1]:3', ...third },
  ];
  return { index: 20, cluster: 'c', server: 1, leader: 1, isCommitted: true, hasAllBlocks: true, members };
}

describe('member commands', () => {
  it('print a cluster file in which every member keeps its id', () => {
    const { servers } = parseClusterFile(clusterFileOf(viewWith({})), 'printed');
    expect(withoutPlaceholders(servers).map(({ id, host }) => [id, host])).to.deep.equal([
      [1, 'a'],
      [3, '::1'],
    ]);
    expect(() => clusterFileOf(viewWith({ address: '' }))).to.throw('knows no address of server 3');
  });

  it('edit a cluster file without renumbering its servers, or losing its comments', () => {
    const edited = (text: string, id: number, address?: string): string =>
      withLines(text, 'file', new Map([[id, address]]));
    const start = '# ours\nM: 2\nmetadata0: a:1 # rack 1\nmetadata1: b:1\nmetadata2: ignored:1\n';
    const grown = edited(start, 3, 'd:1');
    expect(grown).to.equal(
      '# ours\nM: 4\nmetadata0: a:1 # rack 1\nmetadata1: b:1\nmetadata2: unused.invalid:3 # not a member\nmetadata3: d:1\nmetadata2: ignored:1\n',
    );
    expect(edited(grown, 3)).to.equal(start);
    expect(edited(start, 0)).to.include('M: 2\nmetadata0: unused.invalid:1 # not a member\nmetadata1: b:1\n');
  });

  it("list the leader's problems, and say when the answer is not the leader's", () => {
    expect(membersTable(viewWith({ problem: 'wrong token' }))).to.include('server 3: wrong token');
    expect(membersTable({ ...viewWith({}), leader: -1, isCommitted: false })).to.include(
      'not known to be committed, according to server 1, which does not lead',
    );
  });

  const peer = { id: 3, address: '', matchIndex: 20, nextIndex: 21, lastContactMs: 10 };
  const cases: readonly (readonly [string, Partial<ClusterMember>, Partial<ServerStatus>, string])[] = [
    ['a voter that has caught up', {}, {}, 'votes'],
    ['a learner with a problem', { state: 'learner', problem: 'wrong token' }, {}, 'reports: wrong token'],
    ['the slot of a dead machine', {}, { peers: [{ ...peer, lastContactMs: 9_000 }] }, 'does not answer'],
    ['a new directory behind the slot of the old one', {}, { learners: [3] }, '20 of 25 log entries'],
    ['a voter that lacks the change', {}, { peers: [{ ...peer, matchIndex: 19 }] }, '19 of 25 log entries'],
  ];
  for (const [name, member, status, expected] of cases)
    it(`judge ${name}`, async () => {
      const client = {
        members: () => Promise.resolve(viewWith(member)),
        status: () =>
          Promise.resolve({ role: 'leader', lastIndex: 25, peers: [peer], ...status } as ServerStatus),
      };
      expect(await waitForVoters(client, [3], 0, () => '').then(() => 'votes', messageOf)).to.include(
        expected,
      );
    });
});
