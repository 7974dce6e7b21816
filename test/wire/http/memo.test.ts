import { expect } from 'chai';
import { Memo } from '../../../src/wire/http/message.js';

describe('the memory of heads', () => {
  let read: string[];
  let memo: Memo<string | null>;

  beforeEach(() => {
    read = [];
    memo = new Memo((text) => {
      read.push(text);
      return text === 'nothing' ? null : text.toUpperCase();
    });
  });

  it('reads a text once, also one that means nothing', () => {
    for (const text of ['a', 'nothing', 'a', 'nothing']) memo.of(text);
    expect(read).to.deep.equal(['a', 'nothing']);
    expect([memo.of('a'), memo.of('nothing')]).to.deep.equal(['A', null]);
  });

  it('does not grow with clients that send other texts each time, or long ones', () => {
    const long = 'x'.repeat(2_000);
    for (const text of [long, long]) expect(memo.of(text)).to.equal(long.toUpperCase());
    expect(read).to.have.length(2);
    for (let number = 0; number < 1_000; number += 1) expect(memo.of(`a${number}`)).to.equal(`A${number}`);
    memo.of('a0');
    expect(read.filter((text) => text === 'a0')).to.have.length(2);
  });
});
