import { expect } from 'chai';
import { SLICE_CHARS } from '../../../src/util/slices/sliced.js';
import type { CommandResult } from '../../../src/protocol/command.js';
import { encodeAppend, encodePut, encodeUpdateFile } from '../../../lab/sim/commandTexts.js';
import { entryLabel } from '../../../src/server/stateMachine/entry/label.js';
import { ServiceState } from '../../../src/server/stateMachine/serviceState.js';
import { counted } from '../../support/slices.js';

const words = Array.from({ length: SLICE_CHARS / 4 }, (_, at) => `w\u20ac"${at}`);
const record = { words, byWord: Object.fromEntries(words.map((word) => [word, [1]])) };
const request = { clientId: 'me', sequence: 1 };

const commands = [
  encodeUpdateFile('file', 1, words),
  encodePut('list', words, request),
  encodePut('list', words, request),
  encodePut('list', [...words, 'other'], request),
  encodeAppend('list', [record, 'x'.repeat(2 * SLICE_CHARS), 7], { ...request, sequence: 2 }),
  encodePut('record', record, { clientId: 'name', sequence: 0 }),
  `${encodePut('broken', words)}}`,
];

function apply(state: ServiceState, command: string): CommandResult {
  return state.apply({ term: 1, index: state.lastApplied + 1, kind: 'command', command });
}

function chunksOf(state: ServiceState): string[] {
  const reader = state.snapshot(32_768);
  const chunks: string[] = [];
  for (let step = reader.next(); step.done !== true; step = reader.next()) chunks.push(step.value);
  return chunks;
}

/** The longest text that `JSON.parse` reads, or `JSON.stringify` writes, during the action. */
function longestJsonIn(action: () => void): number {
  const { parse, stringify } = JSON;
  let longest = 0;
  const noted = (text: string): string => {
    longest = Math.max(longest, text.length);
    return text;
  };
  Object.assign(JSON, {
    parse: (text: string): unknown => parse(noted(text)),
    stringify: (value: unknown) => noted(stringify(value)),
  });
  try {
    action();
  } finally {
    Object.assign(JSON, { parse, stringify });
  }
  return longest;
}

describe('a long command', () => {
  it('that is decoded ahead gives the results, sizes and snapshot of one that is not', () => {
    const ahead = new ServiceState();
    const plain = new ServiceState();
    const results = commands.map((command) => {
      counted(ahead.decodeAhead(command));
      expect(ahead.growthBy(command)).to.equal(plain.growthBy(command));
      const result = apply(ahead, command);
      expect([result, ahead.bytes]).to.deep.equal([apply(plain, command), plain.bytes]);
      return result;
    });
    expect(results).to.deep.equal(['applied', 'applied', 'applied', 'reused', 'applied', 'applied', 'none']);
    expect(chunksOf(ahead).join() === chunksOf(plain).join()).to.equal(true);
  });

  it('meets the limit of a list at the same item, decoded ahead or not', () => {
    const items = [{ words }, ...words];
    const chars = JSON.stringify({ words }).length + 1 + words.join('').length + 3 * words.length;
    const room = 4 * 1024 * 1024 - chars - 3;
    const state = new ServiceState();
    counted(state.decodeAhead(encodePut('k', items)));
    apply(state, encodePut('k', items));
    expect(apply(state, encodeAppend('k', ['x'.repeat(room + 1)]))).to.equal('tooLarge');
    expect(apply(state, encodeAppend('k', ['x'.repeat(room)]))).to.equal('applied');
  });

  it('is decoded once: its growth, its entry and that of its retry read no JSON', () => {
    const state = new ServiceState();
    for (const command of commands.slice(0, -1)) {
      expect(longestJsonIn(() => counted(state.decodeAhead(command)))).to.be.below(2 * SLICE_CHARS);
      const later = (): unknown => [state.growthBy(command), apply(state, command), apply(state, command)];
      expect(longestJsonIn(later)).to.equal(0);
    }
  });

  it('that never reaches the log is forgotten', () => {
    const state = new ServiceState();
    const command = encodePut('k', words);
    counted(state.decodeAhead(command));
    expect(counted(state.decodeAhead(command)).pauses).to.equal(0);
    state.apply({ term: 1, index: 30_000, kind: 'command', command: encodePut('other', 1) });
    expect(counted(state.decodeAhead(command)).pauses).to.be.above(0);
  });

  it('goes into a snapshot, and comes out of it, in slices', () => {
    const state = new ServiceState();
    const loaded = new ServiceState();
    for (const command of commands) apply(state, command);
    const reader = state.snapshot(32_768);
    const loader = loaded.load();
    const longest = longestJsonIn(() => {
      for (let step = reader.next(); step.done !== true; step = reader.next()) loader.add(step.value);
    });
    loader.install(state.lastApplied);
    expect(longest).to.be.below(2 * SLICE_CHARS);
    expect(loaded.bytes).to.equal(state.bytes);
    expect(chunksOf(loaded).join() === chunksOf(state).join()).to.equal(true);
  });

  it('has a label that is made of its beginning', () => {
    const labels = [0, 1, 4].map((at) => entryLabel({ kind: 'command', command: commands[at] ?? '' }));
    expect(labels.map((label) => label.slice(0, 9))).to.deep.equal([
      'file v1',
      'list=["w\u20ac',
      'list+=[{"',
    ]);
  });
});
