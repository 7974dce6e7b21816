import { expect } from 'chai';
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { stopEverything, temporaryFolder } from '../../lab/cluster/cluster.js';
import { root } from './markdown.js';
import { ENGINE_FLAGS } from '../support/engine.js';

describe('documents: the reference of the library', () => {
  after(stopEverything);

  it('is what the doc comments generate', () => {
    const file = join(temporaryFolder(), 'library.md');
    execFileSync(process.execPath, [...ENGINE_FLAGS, join(root, 'scripts', 'libraryReference.mjs'), file], {
      cwd: root,
    });
    const page = readFileSync(join(root, 'docs', 'reference', 'library.md'), 'utf8');
    expect(page, 'run npm run library-reference').to.equal(readFileSync(file, 'utf8'));
  });
});
