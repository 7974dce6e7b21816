import { expect } from 'chai';
import { AddressSelector } from '../../../src/server/peers/addressSelector.js';
import { Members } from '../../../src/server/peers/members.js';
import type { ServerClaim } from '../../../src/server/peers/serverClaim.js';
import { adding, configurationAfter, membersOf } from '../../support/members.js';

describe('the members of a server', () => {
  it('are the servers of the cluster file until a configuration is reported', () => {
    expect(membersOf(0, 1).list).to.deep.equal([
      { id: 0, state: 'voter', address: 'host0:9000', directory: '' },
    ]);
  });

  it('follow the configuration, with gaps, and with the addresses that it gives', () => {
    const members = membersOf(0, 3);
    members.configurationChanged(
      configurationAfter(3, { kind: 'remove', id: 1 }, { kind: 'vacate', id: 2 }, adding(5)),
    );
    expect(members.list.map(({ id, state, address }) => `${id} ${state} ${address}`)).to.deep.equal([
      '0 voter host0:9000',
      '2 vacant host2:9002',
      '5 learner host5:9005',
    ]);
    expect(members.peers).to.deep.equal([2, 5]);
    expect(members.addressOf(5)).to.deep.equal({ id: 5, host: 'host5', port: 9005 });
    expect(members.addressOf(1), 'it may lead a follower that is catching up').to.include({ host: 'host1' });
  });

  it('have no address if the file lacks their line, or has a placeholder', () => {
    const members = new Members(1, [
      { id: 0, host: 'unused.invalid', port: 1 },
      { id: 1, host: 'own', port: 1 },
    ]);
    members.configurationChanged(configurationAfter(3));
    expect(members.list.map(({ address }) => address)).to.deep.equal(['', 'own:1', '']);
    expect(members.servers.map(({ id }) => id)).to.deep.equal([1]);
  });
});

describe('the address of a member that was moved', () => {
  const claimOf = (name: string, fields: Partial<ServerClaim> = {}): ServerClaim => ({
    ...{ id: 1, name, cluster: 'ours', nameHash: '', isVoter: true, isLeader: false, isRetired: false },
    ...fields,
  });

  /** Server `self`, whose file has `host1` for server 1, while the configuration has `new`. */
  class Dialer {
    readonly members: Members;
    readonly asked: string[] = [];
    transfers = 0;

    private answers: Readonly<Record<string, ServerClaim>> = {};
    private readonly selector: AddressSelector;

    constructor(self = 0) {
      this.members = membersOf(self, 3);
      this.members.configurationChanged(configurationAfter(3, { kind: 'move', id: 1, address: 'new:1' }));
      this.selector = new AddressSelector({
        members: this.members,
        localClaim: () => claimOf('own', { id: self, isLeader: true }),
        ask: ({ host }) => {
          this.asked.push(host);
          return Promise.resolve(this.answers[host]);
        },
        superseded: () => void (this.transfers += 1),
        switched: () => undefined,
      });
      selectors.push(this.selector);
    }

    /** The host in use after a round in which these hosts answer. */
    async after(answers: Readonly<Record<string, ServerClaim>>): Promise<string | undefined> {
      this.answers = answers;
      await this.selector.select();
      return this.members.addressOf(1)?.host;
    }
  }

  const selectors: AddressSelector[] = [];
  afterEach(() => selectors.splice(0).forEach((selector) => selector.close()));

  it('stays the line of the file if that leads to the same server, also during an outage', async () => {
    const dialer = new Dialer();
    expect(await dialer.after({ host1: claimOf('b'), new: claimOf('b') })).to.equal('host1');
    expect(await dialer.after({})).to.equal('host1');
  });

  it('is that of the configuration if the member has never answered', async () => {
    expect(await new Dialer().after({})).to.equal('new');
  });

  it('changes when a new process starts, although the old one still answers; the old line is then left alone', async () => {
    const dialer = new Dialer();
    const old = claimOf('old');
    expect(await dialer.after({ host1: old })).to.equal('host1');
    expect(await dialer.after({ host1: old, new: claimOf('b', { cluster: null, isVoter: false }) })).to.equal(
      'new',
    );
    dialer.asked.length = 0;
    expect(await dialer.after({ host1: old, new: claimOf('b') })).to.equal('new');
    expect(dialer.asked).to.deep.equal(['new']);
  });

  for (const mistake of ['typo:1', 'host1:9001'])
    it(`stays in use after a further move to ${mistake}, until the member answers there`, async () => {
      const dialer = new Dialer();
      const { members } = dialer;
      const [host = ''] = mistake.split(':');
      await dialer.after({ new: claimOf('b') });
      members.configurationChanged(configurationAfter(3, { kind: 'move', id: 1, address: mistake }));
      expect(members.addressOf(1)?.host).to.equal('new');
      await dialer.after({});
      expect(await dialer.after({ new: claimOf('b') }), 'after an outage').to.equal('new');
      expect(members.list[1]?.address).to.equal('new:1');
      expect(await dialer.after({ new: claimOf('b'), [host]: claimOf('b') })).to.equal(host);
      expect(members.list[1]?.address).to.equal(mistake);
      expect(members.addressesOf(1).map((each) => each.host)).to.not.include('new');
    });

  for (const self of [0, 1])
    it(`is listed by server ${self} as the line of its file only while the recorded address does not answer`, async () => {
      const dialer = new Dialer(self);
      await dialer.after({ host1: claimOf('own') });
      expect(dialer.members.list[1]?.address).to.equal('host1:9001');
      await dialer.after({ host1: claimOf('own'), new: claimOf('own') });
      expect(dialer.members.list[1]?.address).to.equal('new:1');
    });

  for (const [what, fields] of [
    ['another server id', { id: 2 }],
    ['another cluster', { cluster: 'theirs' }],
    ['the original of a copied cluster', { nameHash: 'original' }],
    ['a retired directory', { isRetired: true }],
  ] as const)
    it(`takes ${what} for no answer`, async () => {
      expect(await new Dialer().after({ host1: claimOf('b'), new: claimOf('x', fields) })).to.equal('host1');
    });

  it('stays that of an old process while it leads, and that process transfers leadership', async () => {
    const answers = { host1: claimOf('old', { isLeader: true }), new: claimOf('b', { cluster: null }) };
    expect(await new Dialer().after(answers)).to.equal('host1');
    const leader = new Dialer(1);
    await leader.after({ new: claimOf('own') });
    expect(leader.transfers, 'a proxy leads to the leader itself').to.equal(0);
    await leader.after(answers);
    expect(leader.transfers).to.equal(1);
  });
});
