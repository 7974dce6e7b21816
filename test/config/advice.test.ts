import { expect } from 'chai';
import { completeCommands } from '../../src/config/advice.js';
import { parseTokens } from '../../src/config/tokensFile.js';

describe('the commands in a message', () => {
  const complete = (text: string): string =>
    completeCommands(text, { word: 'a:1', isFile: false, timeout: ' --timeout 5s' });

  it('get the cluster, and the timeout if they take one', () => {
    expect(complete("the peer's fault: see surfstore health; run surfstore member remove 2")).to.equal(
      "the peer's fault: see surfstore health a:1; run surfstore member remove a:1 --timeout 5s 2",
    );
  });

  it('name the arguments that only the user knows', () => {
    expect(complete('surfstore member add')).to.equal('surfstore member add CLUSTER_FILE --timeout 5s ID');
  });

  it('are not looked for in quoted names', () => {
    const names = String.raw`"a\" surfstore health b" 'it'\''s surfstore health b' $'\012 surfstore health b'`;
    expect(complete(`surfstore rm ${names}`)).to.equal(`surfstore rm a:1 --timeout 5s ${names}`);
  });
});

describe('the word monitor in the name of a token', () => {
  const token = '0b9e7a41c2d84f6e9d3b';
  const parse = (name: string) => parseTokens(`peer 6f1c0e0b7d5a4c39a2e8\nread ${token} ${name}`, 'tokens');

  it('remains a name before a short word', () => {
    expect(parse('monitor europe').holderOf(token)).to.include({ level: 'read', name: 'monitor europe' });
  });

  it('is refused if a secret follows', () => {
    expect(() => parse('annmonitor 5d41402abc4b2a76b971'))
      .to.throw('line break')
      .with.property('message')
      .not.to.include('5d41');
  });
});
