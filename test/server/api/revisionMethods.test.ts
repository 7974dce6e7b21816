import { expect } from 'chai';
import fc from 'fast-check';
import { hashListFromXml } from '../../../src/server/api/xmlrpc/fileXml.js';
import { encodeCommand } from '../../../src/server/stateMachine/entry/encode.js';
import { serializeValue, type ParsedValue, type XmlRpcValue } from '../../../src/wire/xmlrpc/index.js';
import { enableRevisions } from '../stateMachine/revisedStates.js';
import { parsedValues, Service } from './service.js';

/** Plain objects as structs, at any depth. */
function toXml(value: unknown): ParsedValue {
  if (Array.isArray(value)) return value.map(toXml);
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return value as ParsedValue;
  return new Map(Object.entries(value).map(([name, member]) => [name, toXml(member)]));
}

async function revised(options: Parameters<typeof Service.leading>[0] = {}): Promise<Service> {
  const service = await Service.leading({ servers: 1, ...options });
  await service.node.propose(encodeCommand(enableRevisions)).promise;
  return service;
}

const nested = (depth: number): unknown => (depth === 0 ? 'h' : [nested(depth - 1)]);

describe('api: records, changes and transactions', () => {
  it('gives revisions as decimal strings and values as JSON text over XML-RPC', async () => {
    const service = await revised();
    const call = (name: string, argument: object) => service.call(name, toXml(argument));
    const steps = [
      { file: 'a.txt', ifRevision: '0', hashlist: ['h', 7, Buffer.from('b')] },
      { key: 'k', value: '{"n": [1, null, "\\uffff"]}', ttl_ms: 5_000 },
    ];
    expect(await call('transact', { steps })).to.deep.equal(toXml({ applied: true, revision: '3' }));
    expect(await call('transact', { steps })).to.deep.equal(toXml({ applied: false, failed: 0 }));
    const file = { name: 'a.txt', revision: '3', version: 1, hashlist: ['h', 7, Buffer.from('b')] };
    const key = {
      name: 'k',
      revision: '3',
      value: '{"n":[1,null,"\\uffff"]}',
      created: '3',
      version: 1,
      ttl_ms: 5_000,
    };
    expect(await call('getrecords', { files: ['a.txt', 'none'], keys: ['k'] })).to.deep.equal(
      toXml({ revision: '4', files: [file, { name: 'none', revision: '0', removed: true }], keys: [key] }),
    );
    const page = (await call('getchanges', { of: 'files', cursor: null })) as Map<string, unknown>;
    expect([page.get('records'), page.get('revision'), page.get('more')]).to.deep.equal([
      [toXml(file)],
      '5',
      false,
    ]);
  });

  it('writes long values and hash lists as it writes short ones', async () => {
    const service = await revised();
    const value = JSON.stringify(['<&😀\r'.padEnd(70_000)]);
    const hashlist = Array.from({ length: 2_000 }, (_, at) => [at, Buffer.from('b')]);
    for (const step of [
      { key: 'k', value },
      { file: 'f', hashlist },
    ])
      await service.call('transact', toXml({ steps: [step] }));
    const expected = toXml({
      revision: '4',
      files: [{ name: 'f', revision: '4', version: 1, hashlist }],
      keys: [{ name: 'k', revision: '3', value, created: '3', version: 1 }],
    });
    const records = await service.call('getrecords', toXml({ files: ['f'], keys: ['k'] }));
    expect(serializeValue(records) === serializeValue(expected as XmlRpcValue)).to.equal(true);
  });

  for (const character of ['&', '語'])
    it(`limits a multicall by the encoded size of values of ${character}`, async () => {
      const service = await revised();
      await service.call(
        'transact',
        toXml({ steps: [{ key: 'k', value: `"${character.repeat(16 * 1024)}"` }] }),
      );
      const calls = Array<unknown>(1_000).fill({ methodName: 'getrecords', params: [{ keys: ['k'] }] });
      const results = await service.call('system.multicall', toXml(calls));
      expect(Buffer.byteLength(serializeValue(results)) / 2 ** 20).to.be.within(16, 17);
    });

  it('sends a key that XML cannot carry as base64, and accepts it so', async () => {
    const service = await revised();
    const name = Buffer.from('a\u0001');
    await service.call('transact', toXml({ steps: [{ key: name, value: '1' }] }));
    const page = await service.call('getchanges', toXml({ of: 'keys', prefix: name }));
    expect((page as Map<string, unknown>).get('records')).to.deep.equal([
      toXml({ name, revision: '3', value: '1', created: '3', version: 1 }),
    ]);
  });

  it('answers a repeated request with the revision of the first', async () => {
    const service = await revised();
    const transaction = toXml({
      steps: [{ key: 'k', value: '1' }],
      request: { clientId: 'me', sequence: 1 },
    });
    expect(await service.call('transact', transaction)).to.deep.equal(
      await service.call('transact', transaction),
    );
    expect(service.state.keys.recordOf('k')?.revision).to.equal(3);
  });

  it('refuses a transaction from before a garbage collection', async () => {
    const service = await revised();
    const fault = await service.fault(
      'transact',
      toXml({ steps: [{ file: 'f', hashlist: ['h'] }], epoch: 5 }),
    );
    expect(fault.faultString).to.match(/^epochMoved/);
  });

  it('accepts as JSON every hash list that updatefile can store', async () => {
    const service = await revised();
    const storable = parsedValues.map((value) => {
      try {
        return JSON.parse(JSON.stringify(hashListFromXml(value))) as unknown;
      } catch {
        return nested(64);
      }
    });
    await fc.assert(
      fc.asyncProperty(storable, async (hashlist) => {
        // The generator also makes the doubles NaN and Infinity, which the parser never returns.
        fc.pre(!/"double":"-?(?:NaN|Infinity)"/.test(JSON.stringify(hashlist)));
        expect(await service.json('transact', { steps: [{ file: 'f', hashlist }] })).to.include({
          applied: true,
        });
      }),
    );
  });

  const badSteps: readonly (readonly [step: unknown, text: string])[] = [
    [7, 'either "file" or "key"'],
    [{ file: 'f', key: 'k' }, 'either "file" or "key"'],
    [{ key: 'first' }, 'an earlier step has the same name'],
    [{ key: 'k', ifrevision: 0 }, 'no member "ifrevision"'],
    [{ file: 'f', value: 1 }, 'no member "value"'],
    [{ key: 'k', ifRevision: null, value: 1 }, 'ifRevision must be'],
    [{ key: 'k', ifRevision: -1 }, 'ifRevision must be'],
    [{ key: 'k', ifRevision: '9007199254740993' }, 'ifRevision must be'],
    [{ key: 'k', value: 1, delete: true }, 'not value and delete'],
    [{ key: 'k', delete: false }, 'delete must be true'],
    [{ key: 'k', renew: true }, 'renew needs ifRevision'],
    [{ key: 'k', ttl_ms: 1_000 }, 'ttl_ms needs value'],
    [{ key: 'k', value: 1, ttl_ms: 999 }, 'ttl_ms must be a whole number from 1000 to 86400000'],
    [{ key: 'k', value: 1, ttl_ms: 86_400_001 }, 'ttl_ms must be'],
    [{ key: '', value: 1 }, 'the key must not be empty'],
    [{ key: 'k', value: nested(101) }, 'nested more than 100'],
    [{ file: 'f', version: 1 }, 'version needs hashlist'],
    [{ file: 'f\u0001', hashlist: [] }, 'XML cannot carry'],
    [{ file: 'f'.repeat(4_097), hashlist: [] }, 'at most 4096'],
    [{ file: '\u{1f600}', hashlist: [] }, 'U+1F600'],
    [{ file: 'f', hashlist: ['\u{1f600}'] }, 'U+1F600'],
    [{ file: 'f', hashlist: ['\u0000'] }, 'XML cannot carry'],
    [{ file: 'f', hashlist: nested(65) }, 'nested more than 64'],
    ...[
      [null],
      [1.5],
      [2 ** 53],
      {},
      { base64: '!' },
      { i8: '1' },
      { i8: '9223372036854775808' },
      { double: 'x' },
      { struct: [['a']] },
      { struct: [['a', null]] },
      {
        struct: [
          ['a', 1],
          ['a', 2],
        ],
      },
      { base64: '', i8: '' },
    ].map((hashlist) => [{ file: 'f', hashlist }, 'hashlist must be'] as const),
  ];
  for (const [step, text] of badSteps)
    it(`refuses the step ${JSON.stringify(step).slice(0, 70)}, also when a peer forwards it, and changes nothing`, async () => {
      const service = await revised({ names: 'bmp' });
      const steps = [{ key: 'first', value: 1 }, step];
      const message = await service.json('transact', { steps }).then(String, String);
      expect(message)
        .to.match(/^InputError: step 1: /)
        .and.include(text);
      const fault = await service.fault('propose', JSON.stringify({ type: 'transact', steps }), 1);
      expect(fault.faultCode).to.equal(-32602);
      expect(service.state.lastApplied).to.equal(2);
    });

  for (const [name, argument, text] of [
    ['transact', { steps: [] }, 'a list of 1 to 10000 steps'],
    [
      'transact',
      { steps: Array.from({ length: 10_001 }, () => ({ key: 'k' })) },
      'a list of 1 to 10000 steps',
    ],
    ['transact', { steps: [{ key: 'k', value: 'red' }] }, 'value is not JSON'],
    ['transact', { steps: [{ key: 'k', value: ['red'] }] }, 'a string of JSON text'],
    ['transact', { steps: [{ key: '..', value: '1' }] }, 'relative path segment'],
    ['transact', { steps: [{ key: 'k' }], if: 1 }, 'transact has no member "if"'],
    ['getrecords', { files: 'a' }, 'files must be a list of at most 1000 names'],
    ['getrecords', { keys: Array.from({ length: 1_001 }, () => 'k') }, 'at most 1000'],
    ['getchanges', {}, 'of must be "files" or "keys"'],
    ['getchanges', { of: 'keys', prefx: 'a' }, 'no member "prefx"'],
    ['getchanges', { of: 'keys', limit: 10_001 }, 'limit must be'],
    ['getchanges', { of: 'keys', wait_ms: 600_001 }, 'wait_ms must be'],
    ['getchanges', { of: 'keys', cursor: 'x' }, 'not a cursor'],
  ] as const)
    it(`${name} explains: ${text}`, async () => {
      const service = await revised();
      const { faultCode, faultString } = await service.fault(name, toXml(argument));
      expect([faultCode, faultString.includes(text), service.state.lastApplied], faultString).to.deep.equal([
        -32602,
        true,
        2,
      ]);
    });

  it('does not let a forwarded command raise the revisions', async () => {
    const service = await revised();
    const command = encodeCommand({ type: 'beginTimeline', id: 't', atLeast: 1_000 });
    expect((await service.fault('propose', command, 1)).faultCode).to.equal(-32602);
  });

  it('refuses to answer getrecords with more than 16 MiB', async () => {
    const service = await revised();
    await service.json('transact', { steps: [{ key: 'k', value: 'x'.repeat(20_000) }] });
    const asking = (count: number) =>
      service.json('getrecords', { keys: Array.from({ length: count }, () => 'k') });
    expect((await asking(800)).keys).to.have.lengthOf(800);
    expect(await asking(900).then(String, String)).to.match(/^TooLargeError: .* ask for fewer names/);
  });
});
