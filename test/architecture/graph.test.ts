import { expect } from 'chai';
import { importCircles, moduleOf, unusedExports, upwardImports } from './graph.js';

const nothingPublic = (): boolean => false;

describe('the import graph', () => {
  it('finds circles of any length, of types alone, too, and nothing else', () => {
    const modules = [
      moduleOf('src/a.ts', `import type { B } from './room/b.js';`),
      moduleOf('src/room/b.ts', `export { C } from '../c.js';`),
      moduleOf('src/c.ts', `const a = await import('./a.js');`),
      moduleOf('src/d.ts', `import { A } from './a.js'; type E = import('./e.js').E;`),
      moduleOf('src/e.ts', `import { expect } from 'chai';`),
    ];
    expect(importCircles(modules)).to.deep.equal([['src/a.ts', 'src/c.ts', 'src/room/b.ts']]);
  });

  it('finds exports that nobody imports by name, as a whole or in passing', () => {
    const modules = [
      moduleOf(
        'src/a.ts',
        `export const one = 1; export function two() {} export type Three = 3; export class Four {}`,
      ),
      moduleOf('src/b.ts', `export interface Five {} export const six = 6, seven = 7; const eight = 8;`),
      moduleOf('src/c.ts', `export const nine = 9;`),
      moduleOf(
        'test/d.ts',
        `import { one as first, type Three } from '../src/a.js'; export { six } from '../src/b.js';`,
      ),
      moduleOf('test/e.ts', `import * as c from '../src/c.js';`),
    ];
    expect(unusedExports(modules, nothingPublic)).to.deep.equal([
      'src/a.ts: two',
      'src/a.ts: Four',
      'src/b.ts: Five',
      'src/b.ts: seven',
    ]);
    expect(unusedExports(modules, (file) => file === 'src/a.ts')).to.deep.equal([
      'src/b.ts: Five',
      'src/b.ts: seven',
    ]);
  });

  it('finds imports that point upward, sideways or out of src, and folders without a layer', () => {
    const modules = [
      moduleOf('src/low/a.ts', `import type { B } from '../high/b.js'; import { C } from './deep/c.js';`),
      moduleOf('src/high/b.ts', `import { A } from '../low/a.js'; import { D } from '../beside/d.js';`),
      moduleOf('src/beside/d.ts', `const run = await import('../../lab/sim/run.js');`),
      moduleOf('src/new/e.ts', `import { A } from '../low/a.js';`),
      moduleOf('lab/sim/run.ts', `import { B } from '../../src/high/b.js';`),
    ];
    expect(upwardImports(modules, [['low'], ['high', 'beside']])).to.deep.equal([
      'src/low/a.ts -> src/high/b',
      'src/high/b.ts -> src/beside/d',
      'src/beside/d.ts -> lab/sim/run',
      'src/new/e.ts -> src/low/a',
    ]);
  });
});
