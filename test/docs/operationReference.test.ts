import { expect } from 'chai';
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parse } from 'yaml';
import { stopEverything, temporaryFolder } from '../../lab/cluster/cluster.js';
import { ENGINE_FLAGS } from '../support/engine.js';
import { root } from './markdown.js';

describe('documents: the files that derive from the table of operations', () => {
  after(stopEverything);

  it('are what the table generates', () => {
    const folder = temporaryFolder();
    const script = join(root, 'scripts', 'operationReference.mjs');
    execFileSync(process.execPath, [...ENGINE_FLAGS, '--import', 'tsx', script, folder], { cwd: root });
    for (const path of ['docs/openapi.yaml', 'docs/reference/calls.md', 'python/surfstore/_operations.py'])
      expect(readFileSync(join(root, path), 'utf8'), 'run npm run operation-reference').to.equal(
        readFileSync(join(folder, path), 'utf8'),
      );
  });

  it('define every component that openapi.yaml refers to', () => {
    const text = readFileSync(join(root, 'docs/openapi.yaml'), 'utf8');
    const { components } = parse(text) as { components: Record<string, object> };
    const references = [...text.matchAll(/#\/components\/(\w+)\/(\w+)/g)];
    expect(references).not.to.have.length(0);
    for (const [, kind, name] of references) expect(components[kind], kind).to.have.property(name);
  });
});
