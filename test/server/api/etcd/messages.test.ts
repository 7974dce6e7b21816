import { join } from 'node:path';
import { expect } from 'chai';
import protobuf, { type Service, type Type } from 'protobufjs';
import { root } from '../../../../lab/cluster/program.js';
import { LongBytes, LongList } from '../../../../src/server/api/etcd/method.js';
import { createBudgets } from '../../../../src/server/admission/budgets.js';
import { encoded, encodeFrame } from '../../../../src/server/api/etcd/transport/binaryMessages.js';
import { requestsIn } from '../../../../src/server/api/etcd/transport/jsonRequests.js';
import { encodeJson } from '../../../../src/server/api/etcd/transport/jsonResponses.js';
import type { Encode } from '../../../../src/server/api/etcd/transport/pieces.js';
import { schema, signatureOf } from '../../../../src/server/api/etcd/transport/schema.js';
import { framed } from '../../../../lab/cluster/rawGrpc.js';
import { stateWithHistory } from '../../stateMachine/revisedStates.js';
import { apply, put } from '../../stateMachine/serviceStates.js';

const { eventBatches } = createBudgets();

/** Fields of Status that the package does not have yet. */
const NEWER_FIELDS = ['storageVersion', 'dbSizeQuota'];

/** Everything but the names of the types. The package has changed the case of the values of enums. */
function shapeOf(type: Type, outer: readonly Type[] = []): unknown {
  if (outer.includes(type)) return outer.indexOf(type);
  const fields = type.fieldsArray.filter(({ name }) => !NEWER_FIELDS.includes(name));
  return fields.map(({ name, id, repeated, partOf, resolvedType: inner, type: scalar }) => [
    ...[name, id, repeated, partOf?.name],
    inner instanceof protobuf.Type
      ? shapeOf(inner, [...outer, type])
      : JSON.stringify(inner?.values ?? scalar)
          .replaceAll('_', '')
          .toLowerCase(),
  ]);
}

function methodOf(service: Service, name: string): unknown {
  const { requestType = '', responseType = '', requestStream, responseStream } = service.methods[name] ?? {};
  return [
    requestStream,
    responseStream,
    ...[requestType, responseType].map((type) => shapeOf(service.lookupType(type))),
  ];
}

function piecesOf(encode: Encode, type: Type, response: object): Buffer[] {
  return [...encode(type, response, eventBatches)].filter((piece) => piece !== undefined);
}

/** The same response with its keys and events in batches. */
function inBatches(value: unknown, name = '', onBuild = (): unknown => undefined): unknown {
  if (typeof value !== 'object' || value === null || Buffer.isBuffer(value)) return value;
  if (!Array.isArray(value))
    return Object.fromEntries(
      Object.entries(value).map(([key, member]) => [key, inBatches(member, key, onBuild)]),
    );
  if (name === 'responses' || value.length === 0) return value.map((item) => inBatches(item));
  const batchAt = (_: unknown, at: number) => (): object[] => {
    onBuild();
    return value.slice(100 * at, 100 * (at + 1)) as object[];
  };
  return new LongList(Array.from({ length: Math.ceil(value.length / 100) }, batchAt));
}

describe('the messages of the etcd API', () => {
  it('are declared as in the package etcd3, which lacks only Lock and Election', () => {
    const theirs = new protobuf.Root()
      .loadSync(join(root, 'node_modules/etcd3/proto/rpc.proto'), { keepCase: true })
      .resolveAll();
    for (const service of ['KV', 'Watch', 'Lease', 'Auth', 'Cluster', 'Maintenance'])
      for (const { name } of schema.lookupService(service).methodsArray)
        expect(methodOf(schema.lookupService(service), name), name).to.deep.equal(
          methodOf(theirs.lookupService(service), name),
        );
  });

  const kvs = Array.from({ length: 3000 }, (_, at) => ({
    key: Buffer.from(`key${at}`),
    version: at,
    value: Buffer.alloc(at === 7 ? 300_000 : at % 50, at),
    lease: '9007199254740993',
  }));
  const watched = { watch_id: -1, events: kvs.map((kv, at) => ({ type: at % 2, kv })) };
  const inner = { header: {}, responses: [{ response_delete_range: { prev_kvs: kvs } }] };
  for (const [method, response] of [
    ['KV/Range', { header: { revision: 5 }, kvs, more: false, count: 3 }],
    ['KV/Txn', { succeeded: true, responses: [{ response_range: { kvs: [] } }, { response_txn: inner }] }],
    ['Watch/Watch', watched],
  ] as const)
    it(`are the same in pieces and in batches as in one step, for a long response of ${method}`, () => {
      const type = signatureOf(method).response;
      const whole = encoded(type, response);
      for (const form of [response, inBatches(response) as object]) {
        const binary = piecesOf(encodeFrame, type, form);
        const json = piecesOf(encodeJson, type, form);
        for (const pieces of [binary, json]) expect(pieces.length).to.be.above(2);
        expect(Buffer.concat(binary).equals(framed(whole))).to.equal(true);
        expect(String(Buffer.concat(json))).to.equal(JSON.stringify(type.decode(whole)));
      }
    });

  for (const [transport, encode] of Object.entries({ gRPC: encodeFrame, JSON: encodeJson })) {
    const type = signatureOf('Watch/Watch').response;

    it(`share the bytes of a large event among its watchers, in ${transport}`, () => {
      const one = piecesOf(encode, type, watched);
      const other = piecesOf(encode, type, { ...watched, watch_id: 2 });
      expect(one.filter((piece) => other.includes(piece))).to.have.length(1);
    });

    it(`build each batch of events once for all its watchers, in ${transport}`, () => {
      let built = 0;
      const response = inBatches(watched, '', () => (built += 1)) as object;
      for (let id = 0; id < 10; id += 1) piecesOf(encode, type, { ...response, watch_id: id });
      expect(built).to.equal(watched.events.length / 100);
    });
  }

  it('have a frame of the right length for more events than they keep encoded', () => {
    const type = signatureOf('Watch/Watch').response;
    const event = { kv: { value: Buffer.alloc(2 ** 20) } };
    let built = 0;
    const batches = Array.from({ length: 50 }, () => () => ((built += 1) > 0 ? [event] : []));
    const frame = Buffer.concat(piecesOf(encodeFrame, type, { events: new LongList(batches) }));
    expect(frame.readUInt32BE(1)).to.equal(frame.length - 5);
    expect(built).to.be.above(batches.length);
  });

  for (const [transport, encode] of Object.entries({ gRPC: encodeFrame, JSON: encodeJson }))
    it(`are the same whether long values are cached or encoded again, in ${transport}`, () => {
      const type = signatureOf('KV/Range').response;
      const text = 'ab€😀'.repeat(30_001);
      const state = stateWithHistory(0);
      apply(state, put('long', text));
      const stored = state.keys.recordOf('long') ?? expect.fail();
      const kvs = (value: unknown) => [
        [{ key: Buffer.from('long'), value, lease: 7 }],
        ['a', 'b'].map((key) => ({ key: Buffer.from(key), value: Buffer.alloc(9_000, key) })),
      ];
      const whole = Buffer.concat(piecesOf(encode, type, { kvs: kvs(Buffer.from(text)).flat(), count: 3 }));
      const response = {
        kvs: new LongList(kvs(new LongBytes(stored)).map((batch) => () => batch)),
        count: 3,
      };
      for (let cached = 0; cached < 5; cached += 1) {
        let left = cached;
        const pieces = [...encode(type, response, eventBatches, () => (left -= 1) >= 0)];
        expect(Buffer.concat(pieces.filter((piece) => piece !== undefined)).equals(whole)).to.equal(true);
      }
    });

  it('give a long list as its JSON at that revision, and leave no copy of it behind', () => {
    for (const length of [0, 1, 4_096, 10_000]) {
      const list = Array.from({ length }, (_, at) => (at % 4_095 === 0 ? { long: '€'.repeat(70_000) } : at));
      const state = stateWithHistory(0, put('list', list));
      const stored = state.keys.recordOf('list') ?? expect.fail();
      state.keys.append({ key: 'list', items: ['later'] });
      expect(Buffer.concat([...new LongBytes(stored).parts()]).toString()).to.equal(JSON.stringify(list));
      expect(stored).to.have.property('list').that.does.not.have.property('view');
    }
  });

  describe('in JSON', () => {
    const type = signatureOf('KV/Range').request;
    const read = (body: string): unknown[] =>
      [...requestsIn(body, type)].map((bytes) => type.decode(bytes).toJSON());

    it('may have camel case, null, unknown members, 64-bit numbers and line breaks in Base64', () => {
      expect(
        read(
          '{"rangeEnd":"YQ\\n==","key":null,"x":"}\\"","limit":9007199254740993} {"sort_order":"DESCEND","sort_target":3}',
        ),
      ).to.deep.equal([
        { range_end: 'YQ==', limit: '9007199254740993' },
        { sort_order: 'DESCEND', sort_target: 'MOD' },
      ]);
    });

    it('are refused if a member has an invalid value', () => {
      for (const [name, value] of [
        ['key', 'YQ'],
        ['key', 1],
        ['limit', 1.5],
        ['limit', String(2n ** 63n)],
        ['sort_order', 'toString'],
        ['keys_only', 'true'],
      ] as const)
        expect(() => read(JSON.stringify({ [name]: value }))).to.throw(`${name} must be`);
    });
  });
});
