import { expect } from 'chai';
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { stopEverything, temporaryFolder } from '../../lab/cluster/cluster.js';
import { root } from './markdown.js';
import { ENGINE_FLAGS } from '../support/engine.js';

describe('documents: the reference of the commands', () => {
  after(stopEverything);

  it('is what their definitions generate, whatever the heap and the environment', () => {
    const file = join(temporaryFolder(), 'commands.md');
    const flags = [...ENGINE_FLAGS, '--max-old-space-size=300', '--import', 'tsx'];
    execFileSync(process.execPath, [...flags, join(root, 'scripts', 'commandReference.mjs'), file], {
      cwd: root,
      env: { ...process.env, SURFSTORE_CLUSTER: 'localhost:9001', SURFSTORE_LOG_LEVEL: 'debug' },
    });
    const page = readFileSync(join(root, 'docs', 'reference', 'commands.md'), 'utf8');
    expect(page, 'run npm run command-reference').to.equal(readFileSync(file, 'utf8'));
  });
});
