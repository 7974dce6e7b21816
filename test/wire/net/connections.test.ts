import { expect } from 'chai';
import { addressOf, connectionFailureText } from '../../../src/wire/net/connections.js';
import { SlotMap } from '../../../src/util/slotMap.js';

function refused(address: string, port = 9001): Error {
  const text = `connect ECONNREFUSED ${address}:${port}`;
  return Object.assign(new Error(text), { code: 'ECONNREFUSED', syscall: 'connect', address, port });
}

describe('net: an address', () => {
  it('has an IPv6 host in brackets, and any other as it is', () => {
    expect(addressOf({ host: '::1', port: 9001 })).to.equal('[::1]:9001');
    expect(addressOf({ host: '127.0.0.1', port: 9001 })).to.equal('127.0.0.1:9001');
    expect(addressOf({ host: 'localhost', port: 80 })).to.equal('localhost:80');
  });
});

describe('net: why a connection failed', () => {
  it('names each address of the host and its reason, an AggregateError having no message', () => {
    const both = new AggregateError([refused('::1'), refused('127.0.0.1')]);
    expect(connectionFailureText(both)).to.equal(
      'connect ECONNREFUSED [::1]:9001; connect ECONNREFUSED 127.0.0.1:9001',
    );
    expect(connectionFailureText(new AggregateError([refused('::1'), refused('::1')]))).to.equal(
      'connect ECONNREFUSED [::1]:9001',
    );
  });

  it('is the message of any other error, or its name', () => {
    expect(connectionFailureText(new Error('socket hang up'))).to.equal('socket hang up');
    expect(connectionFailureText(new TypeError())).to.equal('TypeError');
    expect(connectionFailureText('thrown')).to.equal('thrown');
  });
});

describe('the items in flight', () => {
  it('has numbers that are never used again, though its places are', () => {
    const open = new SlotMap<string>();
    const numbers = new Set<number>();
    const first = open.add('a');
    const second = open.add('b');
    for (let round = 0; round < 5_000; round += 1) {
      const number = open.add(`c${round}`);
      numbers.add(number);
      expect(open.get(number)).to.equal(`c${round}`);
      expect(open.take(number)).to.equal(`c${round}`);
      expect(open.take(number), 'taken already').to.equal(undefined);
    }
    expect(numbers.size).to.equal(5_000);
    expect(open.size).to.equal(2);
    expect(open.all()).to.have.deep.members([
      [first, 'a'],
      [second, 'b'],
    ]);
  });

  it('can be emptied while it is listed', () => {
    const open = new SlotMap<number>();
    for (let item = 0; item < 10; item += 1) open.add(item);
    for (const [number] of open.all()) open.take(number);
    expect(open.size).to.equal(0);
    expect(open.all()).to.deep.equal([]);
  });
});
