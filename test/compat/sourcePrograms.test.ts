import { expect } from 'chai';
import { cpSync, existsSync, readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import ts from 'typescript';
import { Cluster, stopEverything, temporaryFolder } from '../../lab/cluster/cluster.js';
import { Program, root } from '../../lab/cluster/program.js';
import { MetadataClient } from '../../src/client/index.js';
import { releasesWithData, unpackData } from './release.js';
import { compile } from '../support/compiler.js';

const fileOf = (release: string, name: string) => join(import.meta.dirname, release, name);

describe('programs that were written for a release', () => {
  afterEach(stopEverything);

  it('compile with the present types, also as libraries with declarations', () => {
    const folder = temporaryFolder();
    const filter = (path: string) => /\.(d\.ts|json)$/.test(path) || statSync(path).isDirectory();
    for (const path of ['package.json', 'dist/src'])
      cpSync(join(root, path), join(folder, 'node_modules', 'surfstore', path), { recursive: true, filter });
    const releases = readdirSync(import.meta.dirname).filter((name) =>
      existsSync(fileOf(name, 'client.mjs')),
    );
    const files = releases.map((release) => {
      const file = join(folder, `${release}.mts`);
      cpSync(fileOf(release, 'program.mts'), file);
      return file;
    });
    const settings = {
      strict: true,
      declaration: true,
      module: 'nodenext',
      target: 'esnext',
      skipDefaultLibCheck: true,
    };
    const program = compile(files, settings, folder);
    expect(files).to.have.length.of.at.least(8);
    expect(ts.formatDiagnostics(ts.getPreEmitDiagnostics(program), ts.createCompilerHost({}))).to.equal('');
  });

  for (const release of releasesWithData('python.tar.gz'))
    for (const isUpgraded of [false, true])
      it(`run in Python: that of ${release} with ${isUpgraded ? 'the present' : 'its own'} package`, async () => {
        const PYTHONPATH = isUpgraded ? join(root, 'python') : temporaryFolder();
        if (!isUpgraded) unpackData(release, PYTHONPATH, 'python.tar.gz');
        const cluster = await Cluster.start(1, { inProcess: true });
        await cluster.connect(MetadataClient).keepHistory({ keys_bytes: 2 ** 20 });
        const env = { PYTHONPATH, SURFSTORE_CLUSTER: cluster.configFile };
        const program = new Program(['python3', '-B', fileOf(release, 'program.py')], { env });
        expect(await program.output()).to.equal('done');
      });
});
