import { expect } from 'chai';
import { cpSync, statSync } from 'node:fs';
import { join } from 'node:path';
import ts from 'typescript';
import { Cluster, stopEverything, temporaryFolder } from '../../lab/cluster/cluster.js';
import { Program, root } from '../../lab/cluster/program.js';
import { LAST_RELEASE } from '../../lab/robustness/faults/upgrade.js';
import { MetadataClient } from '../../src/client/index.js';
import { unpackData } from './release.js';
import { compile } from '../support/compiler.js';

const fileOf = (name: string) => join(import.meta.dirname, LAST_RELEASE, name);

describe('programs that were written for the last release', () => {
  afterEach(stopEverything);

  it('compile with the present types, also as libraries with declarations', () => {
    const folder = temporaryFolder();
    const filter = (path: string) => /\.(d\.ts|json)$/.test(path) || statSync(path).isDirectory();
    for (const path of ['package.json', 'dist/src'])
      cpSync(join(root, path), join(folder, 'node_modules', 'surfstore', path), { recursive: true, filter });
    const files = ['program.mts', 'mocks.mts'].map((name) => {
      cpSync(fileOf(name), join(folder, name));
      return join(folder, name);
    });
    const settings = {
      strict: true,
      declaration: true,
      module: 'nodenext',
      target: 'esnext',
      skipDefaultLibCheck: true,
    };
    const program = compile(files, settings, folder);
    expect(ts.formatDiagnostics(ts.getPreEmitDiagnostics(program), ts.createCompilerHost({}))).to.equal('');
  });

  for (const name of ['program.py', 'asyncProgram.py'])
    for (const isUpgraded of [false, true])
      it(`run in Python: ${name} with ${isUpgraded ? 'the present' : 'its own'} package`, async () => {
        const PYTHONPATH = isUpgraded ? join(root, 'python') : temporaryFolder();
        if (!isUpgraded) unpackData(LAST_RELEASE, PYTHONPATH, 'python.tar.gz');
        const cluster = await Cluster.start(1, { inProcess: true });
        await cluster.connect(MetadataClient).keepHistory({ keys_bytes: 2 ** 20 });
        const env = { PYTHONPATH, SURFSTORE_CLUSTER: cluster.configFile };
        const program = new Program(['python3', '-B', fileOf(name)], { env });
        expect(await program.output()).to.equal('done');
      });
});
