import { expect } from 'chai';
import { TooLargeError } from '../../../src/protocol/inputError.js';
import { Proposals } from '../../../src/server/service/proposals.js';
import type { Command } from '../../../src/server/stateMachine/commandTable.js';
import { decodeCommand, isPacked, packCommand } from '../../../src/server/stateMachine/entry/forms.js';
import { commandOf, encodeCommand } from '../../../src/server/stateMachine/entry/encode.js';
import { ServiceState } from '../../../src/server/stateMachine/serviceState.js';
import { packJson, unpackJson } from '../../../src/util/slices/packedJson.js';
import { completed, SLICE_CHARS } from '../../../src/util/slices/sliced.js';

const MIB = 1024 * 1024;
const EVERY_UNIT = Array.from({ length: 0x10000 }, (_, unit) => String.fromCharCode(unit));
const ESCAPED = ['\0', '\x1f', '\n', '"', '\\', '\udc80', '\ud822', '\\u0000'];

function apply(state: ServiceState, command: string): string {
  return state.apply({ term: 1, index: state.lastApplied + 1, kind: 'command', command });
}

function stateAt(level: number): ServiceState {
  const state = new ServiceState();
  apply(state, encodeCommand({ type: 'raiseLevel', level, historyBytes: 16 * MIB }));
  return state;
}

async function textOf(command: Command, bodyBytesMax = 8 * MIB): Promise<string> {
  return new Proposals(new ServiceState(), bodyBytesMax).textOf(command);
}

describe('packed JSON', () => {
  it('has a form that never changes', () => {
    const bytes = Buffer.from('5b22000a1fc0c1fcfff800c3a9222c315d', 'hex').toString('base64');
    expect(completed(packJson(['\0\n\x1f"\\\udcff\ud800é', 1]))).to.equal(bytes);
    expect(completed(unpackJson(bytes))).to.deep.equal(['\0\n\x1f"\\\udcff\ud800é', 1]);
  });

  it('keeps every code unit, in texts, lists and the names of members', () => {
    const members = Object.fromEntries([...EVERY_UNIT, '__proto__'].map((unit) => [unit, [unit, 1.5, null]]));
    for (const value of [EVERY_UNIT.join(''), EVERY_UNIT, members, { [EVERY_UNIT.join('')]: true }])
      expect(JSON.stringify(completed(unpackJson(completed(packJson(value)))))).to.equal(
        JSON.stringify(value),
      );
  });

  it('has the same form for a short value as for an item of a long list', () => {
    const bytesOf = (value: unknown): string => atob(completed(packJson(value)));
    const long = 'x'.repeat(SLICE_CHARS);
    const texts = [...EVERY_UNIT.slice(0, 0x101), ...ESCAPED, '', '\0é😀\u2028\uffff', '\0"\n\\n'];
    for (const value of [
      ...texts,
      texts,
      Object.fromEntries([...texts, '__proto__'].map((text) => [text, { text, omitted: undefined }])),
      [undefined, null, true, -0, 1e21, NaN, [], {}],
    ])
      expect(`[${bytesOf(value)},"${long}"]` === bytesOf([value, long]), JSON.stringify(value)).to.equal(
        true,
      );
  });

  it('is read in slices that cut no character', () => {
    for (const character of ['é', '€', '😀', '\ud822', '\udc5c'])
      for (const start of ['', 'a', 'aa', 'aaa']) {
        const value = start + character.repeat(2 * SLICE_CHARS);
        const packed = completed(packJson(value));
        expect(completed(unpackJson(packed)) === value).to.equal(true);
        expect([...unpackJson(packed)].length).to.be.at.least(3);
      }
  });
});

describe('a command for the log', () => {
  it('keeps its text unless it is full of escapes', async () => {
    const document = JSON.stringify({ name: 'web', image: 'nginx:1.27', replicas: 3 });
    for (const value of [
      'x',
      '\0\0\0',
      'a line\n'.repeat(50_000),
      document.repeat(100),
      '€'.repeat(99_999),
    ]) {
      // A long text would be attached, but one in a list is not.
      const command: Command = { type: 'kvPut', key: 'k', value: [value] };
      expect(await textOf(command)).to.equal(JSON.stringify(command));
    }
  });

  it('takes a third more than its value does in memory, whatever needs escaping', async () => {
    for (const character of ESCAPED)
      for (const count of [1_000, 200_000]) {
        const command: Command = { type: 'kvPut', key: 'k', value: character.repeat(count) };
        const text = await textOf(command);
        const bytes = character.length * count * (character.isWellFormed() ? 1 : 2);
        expect(text.length).to.be.below((bytes * 4) / 3 + 100);
        expect(decodeCommand(text)).to.deep.equal(command);
      }
  });

  it('has the same limit whatever its bytes are', async () => {
    const commandsOf = (bytes: number): Command[] => [
      ...['x', '\0', '"', '&'].map((unit): Command => ({
        type: 'kvPut',
        key: 'k',
        value: unit.repeat(bytes),
      })),
      {
        type: 'transact',
        steps: [{ key: 'k', value: Buffer.alloc(bytes, 0xff).toString('base64'), encoding: 'base64' }],
      },
    ];
    for (const command of commandsOf(95_000))
      expect(JSON.stringify(decodeCommand(await textOf(command, 100_000)))).to.equal(JSON.stringify(command));
    for (const command of commandsOf(96_000))
      expect(await textOf(command, 100_000).catch((error: unknown) => error)).to.be.instanceOf(TooLargeError);
  });

  it('is recognized as the retry of a plain command from before that level', () => {
    for (const count of [100, 200_000]) {
      const state = stateAt(4);
      const append = (item: string): Command =>
        commandOf({ type: 'kvAppend', key: 'k', items: [item] }, { clientId: 'laptop', sequence: 1 });
      const item = '\0\udc80'.repeat(count);
      apply(state, encodeCommand(append(item)));
      apply(state, encodeCommand({ type: 'raiseLevel', level: 5 }));
      const retry = completed(packCommand(append(item)));
      expect(isPacked(retry)).to.equal(true);
      expect(apply(state, retry)).to.equal('applied');
      completed(state.decodeAhead(retry));
      expect(apply(state, retry)).to.equal('applied');
      expect(apply(state, completed(packCommand(append(`${item}!`))))).to.equal('reused');
      expect(state.keys.get('k')).to.deep.equal([item]);
    }
  });
});

describe('a snapshot of escaped data', () => {
  function filled(level: number): ServiceState {
    const state = stateAt(level);
    for (const unit of ['\0', '\x01']) {
      apply(state, encodeCommand({ type: 'kvPut', key: 'zeros', value: unit.repeat(100_000) }));
      apply(
        state,
        encodeCommand({ type: 'kvPut', key: '\udcff'.repeat(4_000), value: [unit.repeat(9_000)] }),
      );
      apply(state, encodeCommand({ type: 'kvPut', key: 'plain', value: 'text' }));
    }
    return state;
  }
  const chunksOf = (reader: Iterator<string>): string[] => [...{ [Symbol.iterator]: () => reader }];

  it('packs state and history at level 5, and loads the same state', () => {
    const state = filled(5);
    const chunks = chunksOf(state.snapshot(32_768));
    expect(chunks.join('').length).to.be.below(1.4 * (state.bytes + state.historyBytes));
    expect(chunks.join('')).to.include('{"k":"plain","v":"text"');
    const copy = new ServiceState();
    const loader = copy.load();
    for (const chunk of chunks) loader.add(chunk);
    loader.install(state.lastApplied);
    expect(copy.keys.list()).to.deep.equal(state.keys.list());
    expect([copy.bytes, copy.historyBytes]).to.deep.equal([state.bytes, state.historyBytes]);
    expect(chunksOf(copy.snapshot(32_768))).to.deep.equal(chunks);
  });

  it('makes each chunk again as it was', () => {
    const reader = filled(5).snapshot(32_768);
    for (let chunk = reader.next(); chunk.done !== true; chunk = reader.next())
      expect(reader.remake?.()()).to.equal(chunk.value);
  });

  it('packs nothing below level 5, nor in a backup for release 0.6', () => {
    for (const reader of [filled(4).snapshot(32_768), filled(5).frozenView(32_768, 4)])
      expect(chunksOf(reader).join(''))
        .to.match(/^\[\{"level":4\}/)
        .and.not.include('packed');
  });
});
