import { expect } from 'chai';
import { isListOfStrings, SharedJson } from '../../../src/server/api/http/sharedJson.js';
import { bytesOf } from '../../../src/wire/http/body.js';
import { KeyValue } from '../../../src/server/stateMachine/keyValue.js';
import type { JsonValue } from '../../../src/protocol/command.js';
import { ticketOf } from '../../support/tickets.js';
import { Budget } from '../../../src/util/budget.js';

const caches = new Budget(Infinity);

function piecesOf(shared: SharedJson, value: JsonValue): Iterable<string | Uint8Array> {
  const body = shared.of(value, caches);
  return typeof body === 'function' ? body() : body;
}

function textOf(shared: SharedJson, value: JsonValue): string {
  return Buffer.concat(Array.from(piecesOf(shared, value), bytesOf)).toString();
}

async function collect(shared: SharedJson, value: JsonValue) {
  return [...(await ticketOf().reply.measure(() => piecesOf(shared, value))).pieces];
}

const words = (count: number, word = 'item'): string[] =>
  Array.from({ length: count }, (_, k) => `${word} ${k}`);

describe('api: the JSON of values', () => {
  it('is that of the value, short or long, and tells whether it is a list of strings', () => {
    const shared = new SharedJson();
    const values: readonly (readonly [JsonValue, boolean])[] = [
      [null, false],
      [[], true],
      [['a', 'b'], true],
      [['a', 1], false],
      [[['a']], false],
      ['x', false],
      ['x'.repeat(100_000), false],
      [{ a: words(10), b: { c: 1 } }, false],
      [[{ a: 'x'.repeat(100_000) }], false],
      [['x'.repeat(100_000), 'y'], true],
      [words(500), true],
      [words(501), true],
      [words(10_000), true],
      [[...words(10_000), 7], false],
    ];
    for (const [value, isList] of values) {
      const json = JSON.stringify(value);
      expect(textOf(shared, value)).to.equal(json);
      expect(isListOfStrings(value), json.slice(0, 40)).to.equal(isList);
    }
  });

  it('is made once for all that read a long value, at the same time or later', async () => {
    const shared = new SharedJson();
    const one = words(50_000);
    const other = words(50_000, 'other');
    const read = (value: JsonValue) => collect(shared, value);
    const readers = await Promise.all([one, other, one, other, one].map(read));
    expect(readers[2]).to.have.ordered.members(readers[0] ?? []);
    expect(readers[4]).to.have.ordered.members(readers[0] ?? []);
    expect(readers[3]).to.have.ordered.members(readers[1] ?? []);
    const again = await read(other);
    expect((await read(other))[0]).to.equal(again[0]);
    caches.evictAll();
    expect((await read(other))[0], 'after the caches were dropped').not.to.equal(again[0]);
  });

  it('is complete for a reader that outlasts the cache', () => {
    const value = words(50_000);
    const pieces = [];
    for (const piece of piecesOf(new SharedJson(), value)) if (pieces.push(piece) === 4) caches.evictAll();
    expect(pieces.length).to.be.above(5);
    expect(Buffer.concat(pieces.map(bytesOf)).toString()).to.equal(JSON.stringify(value));
  });

  it('leaves the event loop to others while many long values are read at once', async () => {
    const shared = new SharedJson();
    const values = Array.from({ length: 40 }, (_, k) => words(50_000, `list ${k}`));
    let turns = 0;
    const count = (): void => {
      turns += 1;
      turning = setImmediate(count);
    };
    let turning = setImmediate(count);
    await Promise.all(values.map((value) => collect(shared, value)));
    clearImmediate(turning);
    expect(turns).to.be.greaterThan(5);
  });

  it('a long list is the same object for all its readers until it changes', () => {
    const keys = new KeyValue();
    const shared = new SharedJson();
    keys.put({ key: 'k', value: words(50_000) });
    const before = keys.get('k');
    expect(keys.get('k')).to.equal(before);
    const json = textOf(shared, before ?? null);
    keys.append({ key: 'k', items: ['last'] });
    const after = keys.get('k') ?? null;
    expect(after).not.to.equal(before);
    expect(before).to.have.length(50_000);
    expect(textOf(shared, after)).to.equal(`${json.slice(0, -1)},"last"]`);
  });
});
