import { expect } from 'chai';
import { readFileSync } from 'node:fs';
import { killPrograms } from '../../lab/cluster/program.js';
import {
  brokenLines,
  brokenText,
  contractFile,
  formatContract,
  linesOnlyIn,
  parseContract,
} from './contract.js';
import { contractOfProduct } from './product.js';

describe('contract.txt', () => {
  after(() => killPrograms());

  it('is what the product does', async () => {
    const text = readFileSync(contractFile, 'utf8');
    const contract = parseContract(text);
    const product = await contractOfProduct();
    const broken = brokenLines(contract, product);
    if (broken.length > 0) expect.fail(brokenText(broken));
    expect(linesOnlyIn(product, contract), '`npm run contract` adds what is new').to.deep.equal([]);
    expect(text).to.equal(formatContract(product));
  });

  it('tells a changed line from those that are as they were, whatever their order', () => {
    const flags = (...lines: readonly string[]): ReadonlyMap<string, readonly string[]> =>
      new Map([['Flags', lines]]);
    const contract = parseContract(formatContract(flags('--b', '--a, by default 1')));
    expect(linesOnlyIn(contract, flags('--a, by default 1', '--b', '--c'))).to.deep.equal([]);
    expect(linesOnlyIn(contract, flags('--b', '--a, by default 2'))).to.deep.equal(['--a, by default 1']);
    expect(linesOnlyIn(contract, new Map([['Words', ['--b']]]))).to.have.length(2);
  });

  it('loses a line only if its change is accepted', () => {
    const contract = new Map([['Flags', ['--a', '--b']]]);
    expect(brokenLines(contract, new Map(), '--a\n--bb\n')).to.deep.equal(['--b']);
  });
});
