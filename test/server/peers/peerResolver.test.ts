import { expect } from 'chai';
import type { RequestMessage } from '../../../src/raft/types.js';
import type { Members } from '../../../src/server/peers/members.js';
import { nameOfServer, PeerResolver } from '../../../src/server/peers/peerResolver.js';
import { adding, configurationAfter, membersOf } from '../../support/members.js';

/** Servers in one process, each with a list of its own; a name leads to one of them, or to none. */
class Net {
  nowMs = 0;
  asked = 0;
  /** The servers that neither answer nor refuse. */
  readonly silent = new Set<string>();
  /** The peer lists of the servers that say that their members were changed. */
  readonly reconfigured = new Set<string>();
  private readonly servers = new Map<string, PeerResolver>();

  /** @param peers the name of the server that it finds at each number but its own */
  add(
    name: string,
    id: number,
    roster: string,
    peers: Readonly<Record<number, string>>,
    isNamed = false,
    members: Members = membersOf(id, Object.keys(peers).length + 1, roster),
  ): void {
    const ask = (peer: number, isInDoubt: boolean): Promise<string> => {
      this.asked += 1;
      if (this.silent.has(peers[peer] ?? '')) return new Promise(() => undefined);
      const server = this.servers.get(peers[peer] ?? '');
      return server === undefined
        ? Promise.reject(new Error('connection refused'))
        : Promise.resolve(server.tell(isInDoubt));
    };
    this.servers.set(name, new PeerResolver({ name, roster, isNamed }, members, ask, () => this.nowMs));
  }

  /** The address `name` leads to another machine from now on. */
  redirect(name: string, to: string): void {
    const server = this.servers.get(to);
    if (server !== undefined) this.servers.set(name, server);
  }

  /** The core of this server accepts every sender by the id of its cluster. */
  acceptById(name: string): void {
    (this.servers.get(name) ?? expect.fail(`no server ${name}`)).isKnownById = () => true;
  }

  remove(name: string): void {
    this.servers.delete(name);
  }

  /** How `to` classifies a request with that id and peer list: own cluster, other cluster, or undecided. */
  judges(to: string, from: number, roster: string): 'same' | 'other' | undefined {
    const sender = {
      ...(this.reconfigured.has(roster) && { isReconfigured: true as const }),
      roster,
      cluster: null,
      standing: 'voter',
      directory: '',
      starts: 1,
      run: 'r',
    } as const;
    const request: RequestMessage = {
      ...{ type: 'preVote', from, to: 9, term: 1, lastLogIndex: 0, lastLogTerm: 0, sender },
    };
    const judged = this.servers.get(to)?.resolved(request);
    if (judged === undefined) return undefined;
    return judged.sender?.roster === roster ? 'other' : 'same';
  }

  /** The first decision, while the sender keeps retrying. */
  async verdict(to: string, from: number, roster: string): Promise<'same' | 'other'> {
    for (;;) {
      const judged = this.judges(to, from, roster);
      if (judged !== undefined) return judged;
      await this.pass(100);
    }
  }

  async pass(ms: number): Promise<void> {
    this.nowMs += ms;
    await new Promise(setImmediate);
  }
}

/** Servers a, b and c, each of which knows the others by addresses of its own. */
function three(): Net {
  const net = new Net();
  net.add('a', 0, 'A', { 1: 'b', 2: 'c' });
  net.add('b', 1, 'B', { 0: 'a', 2: 'c' });
  net.add('c', 2, 'C', { 0: 'a', 1: 'b' });
  return net;
}

describe('who is reached under which number', () => {
  it('makes one cluster of servers with different lists, and soon nobody asks any more', async () => {
    const net = three();
    for (const [to, from, roster] of [
      ['a', 1, 'B'],
      ['b', 0, 'A'],
      ['c', 0, 'A'],
    ] as const)
      expect(await net.verdict(to, from, roster)).to.equal('same');
    const { asked } = net;
    for (let times = 0; times < 100; times += 1) {
      await net.pass(1_000);
      expect(net.judges('a', 1, 'B')).to.equal('same');
    }
    expect(net.asked).to.equal(asked);
  });

  it('neither waits for a silent server nor sends it a second probe', async () => {
    const net = three();
    net.silent.add('c');
    expect(await net.verdict('a', 1, 'B')).to.equal('same');
    net.silent.add('b');
    const { asked } = net;
    for (let times = 0; times < 20; times += 1) {
      net.judges('a', 2, 'C');
      await net.pass(200);
    }
    expect(net.asked).to.equal(asked + 1);
  });

  it('does not hold back a message that the core accepts whatever its list, as during a move', () => {
    const net = three();
    expect(net.judges('a', 1, 'B')).to.equal(undefined);
    net.acceptById('a');
    expect(net.judges('a', 1, 'B')).to.equal('other');
  });

  it('needs nobody who was never there, and tells as soon as two clusters share servers', async () => {
    const net = new Net();
    net.add('a', 0, 'A', { 1: 'b', 2: 'c' });
    net.add('b', 1, 'B', { 0: 'a', 2: 'd' });
    expect(await net.verdict('a', 1, 'B')).to.equal('same');
    net.add('c', 2, 'A', { 0: 'a', 1: 'b' });
    net.add('d', 2, 'B', { 0: 'a', 1: 'b' });
    for (let times = 0; times < 3; times += 1) {
      await net.pass(6_000);
      net.judges('a', 1, 'B');
    }
    expect(await net.verdict('a', 1, 'B')).to.equal('other');
  });

  it('leaves it to the lists when only one side has reached a server, unless the other belonged to the cluster before', async () => {
    const net = three();
    expect(await net.verdict('a', 1, 'B')).to.equal('same');
    net.remove('c');
    net.add('b', 1, 'B', { 0: 'a', 2: 'c' });
    expect(await net.verdict('b', 0, 'A'), 'b was started again').to.equal('same');
    net.add('b', 1, 'another', { 0: 'a', 2: 'c' });
    expect(await net.verdict('b', 0, 'A'), 'with another file').to.equal('other');
  });

  it('does not depend on which server answers first', async () => {
    const net = new Net();
    net.add('a', 0, 'A', { 1: 'b', 2: 'c' });
    net.add('b', 1, 'slip', { 0: 'a', 2: 'nobody' });
    net.add('c', 2, 'A', { 0: 'a', 1: 'b' });
    expect(await net.verdict('b', 0, 'A')).to.equal('other');
    // Started again, a hears from b before it hears from c.
    net.add('a', 0, 'A', { 1: 'b', 2: 'c' });
    expect(await net.verdict('a', 1, 'slip')).to.equal('other');
  });

  it('never joins lists of different lengths, whose majorities need not share a server', async () => {
    const net = three();
    net.add('c', 2, 'five', { 0: 'a', 1: 'b', 3: 'd', 4: 'e' });
    expect(await net.verdict('a', 2, 'five')).to.equal('other');
    expect(await net.verdict('c', 0, 'A')).to.equal('other');
  });

  it('keeps two servers together while the third one comes back on another machine', async () => {
    const net = three();
    expect(await net.verdict('a', 1, 'B')).to.equal('same');
    expect(await net.verdict('b', 0, 'A')).to.equal('same');
    await net.pass(60_000);
    net.add('new c', 2, 'C', { 0: 'a', 1: 'b' });
    net.redirect('c', 'new c');
    for (let times = 0; times < 10; times += 1) {
      net.judges('c', 0, 'A');
      await net.pass(100);
      expect([net.judges('a', 1, 'B'), net.judges('b', 0, 'A')]).to.deep.equal(['same', 'same']);
    }
    expect([net.judges('c', 0, 'A'), net.judges('a', 2, 'C')]).to.deep.equal(['same', 'same']);
  });

  it('takes a server back that knows the others by new addresses', async () => {
    const net = three();
    expect(await net.verdict('a', 1, 'B')).to.equal('same');
    net.add('b', 1, 'B2', { 0: 'a', 2: 'c' });
    expect(await net.verdict('b', 0, 'A')).to.equal('same');
    expect(await net.verdict('a', 1, 'B2')).to.equal('same');
  });

  it('tells apart servers that share a host name and a port, or an address', () => {
    const names = [
      nameOfServer('10.0.0.3:9000', undefined, 'clone'),
      nameOfServer('10.0.0.4:9000', undefined, 'clone'),
      nameOfServer('localhost:9000', undefined, 'one'),
      nameOfServer('localhost:9000', undefined, 'two'),
      nameOfServer('localhost:9000', '127.0.0.2', 'two'),
    ];
    expect(new Set(names).size).to.equal(names.length);
    expect(nameOfServer('10.0.0.3:9000', undefined, 'clone'), 'after a restart').to.equal(names[0]);
  });

  it('does not matter where the user has named the cluster', async () => {
    const net = new Net();
    net.add('a', 0, 'one', { 1: 'b' }, true);
    net.add('b', 1, 'two', { 0: 'a' }, true);
    expect(await net.verdict('a', 1, 'two')).to.equal('other');
    expect(net.asked).to.equal(0);
  });

  it('is not asked for lists without end', async () => {
    const net = three();
    for (let list = 0; list < 1_000; list += 1) net.judges('a', 1, `list ${list}`);
    expect(net.judges('a', 1, 'one more')).to.equal('other');
    expect(await net.verdict('a', 1, 'list 5')).to.equal('other');
  });

  for (const answer of [
    '',
    'null',
    '{}',
    '[]',
    '{"name":1,"roster":"B","reached":[],"sameLists":[]}',
    '{"name":"b","roster":"B","reached":[null,7],"sameLists":[]}',
  ])
    it(`takes ${answer === '' ? 'no text' : answer} for no answer`, async () => {
      let nowMs = 0;
      const own = { name: 'a', roster: 'A', isNamed: false };
      const server = new PeerResolver(
        own,
        membersOf(0, 2),
        () => Promise.resolve(answer),
        () => nowMs,
      );
      const sender = {
        roster: 'B',
        cluster: null,
        standing: 'voter',
        directory: '',
        starts: 1,
        run: 'r',
      } as const;
      const message = {
        type: 'preVote',
        from: 1,
        to: 0,
        term: 1,
        lastLogIndex: 0,
        lastLogTerm: 0,
        sender,
      } as const;
      expect(server.resolved(message)).to.equal(undefined);
      await new Promise(setImmediate);
      nowMs = 10_000;
      expect(server.resolved(message)).to.equal(message);
    });
});

describe('who is reached, after an operator has changed the members', () => {
  /** Server a was started with three lines, and has since added server 3. Servers 1 and 2 are down. */
  function grown(): Net {
    const net = new Net();
    const members = membersOf(0, 3);
    members.configurationChanged(configurationAfter(3, adding(3)));
    net.add('a', 0, 'A', { 1: 'b', 2: 'c', 3: 'd' }, false, members);
    net.reconfigured.add('A');
    return net;
  }

  it('accepts a new server with a longer file, although the two reach different parts of the cluster', async () => {
    const net = grown();
    net.add('b', 1, 'A', { 0: 'a', 2: 'c' });
    net.add('d', 3, 'D', { 0: 'a' }, false, membersOf(3, 5));
    expect(await net.verdict('d', 0, 'A')).to.equal('same');
    expect(await net.verdict('a', 3, 'D')).to.equal('same');
  });

  it('accepts a new server that reaches the same servers through proxies', async () => {
    const net = grown();
    net.add('d', 3, 'D', { 0: 'a' }, false, membersOf(3, 5, 'proxy'));
    expect(await net.verdict('d', 0, 'A')).to.equal('same');
    expect(await net.verdict('a', 3, 'D')).to.equal('same');
  });

  it('refuses a server of another cluster, which finds another server at a shared id', async () => {
    const net = grown();
    net.add('x', 0, 'X', { 3: 'd' }, false, membersOf(0, 4, 'other'));
    net.add('d', 3, 'X', { 0: 'x' }, false, membersOf(3, 4, 'other'));
    expect(await net.verdict('d', 0, 'A')).to.equal('other');
    expect(await net.verdict('a', 3, 'X')).to.equal('other');
  });

  it('accepts a leader that was added while this server was down, on the word of a peer', async () => {
    const net = grown();
    net.add('d', 3, 'D', { 0: 'a', 1: 'b' }, false, membersOf(3, 4));
    net.add('b', 1, 'A', { 0: 'a' }, false, membersOf(1, 3));
    net.reconfigured.add('D').add('Z');
    expect(await net.verdict('a', 3, 'D')).to.equal('same');
    expect(await net.verdict('b', 3, 'D')).to.equal('same');
    expect(await net.verdict('b', 4, 'Z')).to.equal('other');
  });
});
