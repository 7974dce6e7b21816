import { expect } from 'chai';
import { parseServerAddress } from '../../src/client/cluster/addresses.js';
import { hashesOf, KeyValueClient, MetadataClient, SurfStoreClient } from '../../src/client/index.js';
import { resolveOptions } from '../../src/client/cluster/options.js';
import { addressOf } from '../../src/wire/net/connections.js';

describe('client: an address', () => {
  it('may be written as HOST:PORT or as a URL', () => {
    for (const text of ['h:9001', ' h:9001\n', 'h:9001/'])
      expect(parseServerAddress(text), text).to.deep.equal({ host: 'h', port: 9001, isTls: false });
    for (const text of ['HTTP://h:9001/RPC2', 'http://h:9001/ui/#keys'])
      expect(parseServerAddress(text), text).to.deep.equal({
        host: 'h',
        port: 9001,
        isTls: false,
        isPlain: true,
      });
    expect(parseServerAddress('[::1]:9001')).to.deep.equal({ host: '::1', port: 9001, isTls: false });
    expect(parseServerAddress('https://h/ui')).to.deep.equal({ host: 'h', port: 443, isTls: true });
    expect(parseServerAddress('http://h')).to.deep.equal({
      host: 'h',
      port: 80,
      isTls: false,
      isPlain: true,
    });
  });

  it('is nothing else', () => {
    const hosts = ['', 'h', '9001', ':9001', '::1:9001', '[h]:9001', 'a b:1', 'h:0', 'h:65536'];
    for (const text of [...hosts, 'ftp://h:1', 'http://u:p@h:1', 'http://h:1/prefix', 'dir/h:1'])
      expect(parseServerAddress(text), text).to.equal(undefined);
  });
});

describe('client: the arguments of a constructor', () => {
  const a = { host: 'a', port: 1 };
  const b = { host: 'b', port: 2 };

  it('give addresses in any form', () => {
    const forms = ['a:1, b:2', ['a:1', 'b:2'], [a, b], [new URL('http://a:1'), b]];
    for (const form of [...forms, ...forms.map((servers) => ({ servers }))]) {
      const { servers, needsDiscovery } = resolveOptions(form);
      expect([servers.map(addressOf), needsDiscovery]).to.deep.equal([['a:1', 'b:2'], true]);
    }
  });

  it('give settings beside the addresses, or after them', () => {
    for (const options of [
      resolveOptions({ ...a, token: 't' }),
      resolveOptions({ servers: 'a:1', token: 't' }),
      resolveOptions('a:1', { token: 't' }),
    ])
      expect([options.servers.map(addressOf), options.token]).to.deep.equal([['a:1'], 't']);
  });

  it('are used as they are if the servers have ids', () => {
    const servers = [{ id: 2, ...a }];
    expect(resolveOptions({ servers })).to.include({ servers, needsDiscovery: false });
  });

  it('are refused with advice, and without their secrets', () => {
    const cases: readonly (readonly [unknown, RegExp])[] = [
      [undefined, /^the address of a server is undefined: write 'localhost:9001'/],
      [9001, /^the address of a server is 9001: write /],
      ['localhost', /^"localhost" is not the address of a server: write /],
      ['myconfig.txt', /pass readClusterFile\(path\)/],
      ['http://me:secret@a:1', /^"http:\/\/\*\*\*@a:1" .* pass the option token$/],
      [{ host: 'a', port: '1' }, /needs a host name and a port number/],
      [{ url: 'a:1', token: 'secret' }, /^the object \{ url, token \} has neither servers nor a host/],
      [{ servers: [] }, /^a cluster has at least one server: write /],
    ];
    for (const Client of [KeyValueClient, MetadataClient, SurfStoreClient])
      for (const [argument, message] of cases)
        expect(() => new Client(argument as string)).to.throw(TypeError, message);
    expect(() => resolveOptions('a', 9001)).to.throw(TypeError, 'the second argument must be an object');
  });
});

describe('client: hashesOf', () => {
  it('returns a list of strings, and refuses any other hash list', () => {
    expect(hashesOf(['a', 'b'])).to.deep.equal(['a', 'b']);
    expect(() => hashesOf(['a', 7])).to.throw(TypeError, 'item 1 of the hash list is 7, not a string');
    expect(() => hashesOf('a')).to.throw(TypeError, 'must be an array of strings');
  });
});
