import { expect } from 'chai';
import { shellWord } from '../../src/util/shellWord.js';

describe('a word of a printed command', () => {
  it('is quoted if zsh would replace it with the path of a command', () => {
    expect(['=ls', '--to=5'].map(shellWord)).to.deep.equal(["'=ls'", '--to=5']);
  });
});
