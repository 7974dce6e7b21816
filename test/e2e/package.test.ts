import { expect } from 'chai';
import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Etcd3 } from 'etcd3';
import { minVersion, satisfies } from 'semver';
import ts from 'typescript';
import { Cluster, stopEverything, temporaryFolder } from '../../lab/cluster/cluster.js';
import { root } from '../../lab/cluster/program.js';
import { blocksOf, readPages } from '../docs/markdown.js';
import { Tree } from '../support/sourceTree.js';
import { compile } from '../support/compiler.js';
import { pack } from './packing.js';
import { itWorksAsLibrary } from './packedLibrary.js';

describe('the package', () => {
  let paths: readonly string[] = [];
  let unpackInto: (folder: string) => void;

  before(() => ({ paths, unpackInto } = pack()));

  it('holds the program, its types, the documents, the files for operators and the licence, and nothing else', () => {
    for (const path of [
      'LICENSE',
      'README.md',
      'package.json',
      'chaos/README.md',
      'docs/openapi.yaml',
      'docs/reference/key-value.md',
      'packaging/alerts.yml',
      'packaging/surfstore-backup.service',
      'packaging/surfstore@.service',
      'dist/src/cli/main.js',
      'dist/chaos/main.js',
      'dist/lab/sim/main.js',
      'dist/src/client/index.js',
      'dist/src/client/index.d.ts',
      'dist/src/config/clusterFile.js',
      'dist/web/ui/index.html',
      'dist/web/ui/app.js',
      'dist/web/ui/app.css',
    ]) {
      expect(paths).to.include(path);
    }
    const unexpected = paths.filter(
      (path) =>
        !/^(dist\/(src|cjs|leveldb|lab|chaos|web)|docs|packaging)\/|^(LICENSE|(README|CHANGELOG|CONTRIBUTING|SECURITY)\.md|package\.json|(chaos|lab)\/README\.md|myconfig\.txt)$/.test(
          path,
        ),
    );
    expect(unexpected).to.deep.equal([]);
  });

  it('has types that compile without those of Node.js, however modules are resolved', () => {
    const folder = mkdtempSync(join(tmpdir(), 'surfstore-types-'));
    try {
      for (const path of paths.filter((path) => /package\.json$|\.d\.ts$/.test(path)))
        cpSync(join(root, path), join(folder, 'node_modules', 'surfstore', path));
      const files = ['program.mts', 'program.cts'].map((name) => join(folder, name));
      const lines = [
        "import { hashesOf, SurfStoreClient, type FileInfo } from 'surfstore';",
        "export const client = new SurfStoreClient(['localhost:9001'], { deadlineMs: 1 });",
        'export const hashes = (file: FileInfo): string[] => hashesOf(file.hashList);',
        "export { serverOf } from 'surfstore/cluster-file';",
      ];
      for (const file of files) writeFileSync(file, lines.join('\n'));
      for (const resolution of [
        // Unlike nodenext, it refuses to let CommonJS require an ES module.
        { module: 'node16' },
        { module: 'nodenext' },
        { module: 'preserve', moduleResolution: 'bundler' },
        { module: 'esnext', moduleResolution: 'node', ignoreDeprecations: '6.0' },
      ]) {
        const settings = {
          ...resolution,
          strict: true,
          types: [],
          target: 'es2022',
          skipDefaultLibCheck: true,
        };
        const errors = ts.getPreEmitDiagnostics(compile(files, settings, folder));
        expect(errors.map(({ messageText }) => messageText)).to.deep.equal([]);
      }
    } finally {
      rmSync(folder, { recursive: true });
    }
  });

  it('serves the etcd API outside the checkout, with 64-bit ids', async () => {
    const folder = temporaryFolder();
    let client: Etcd3 | undefined;
    try {
      unpackInto(folder);
      const main = join(folder, 'dist', 'src', 'cli', 'main.js');
      const cluster = await Cluster.start(1, {
        main,
        flags: ['--etcd', '--in-memory'],
      });
      client = new Etcd3({ hosts: `127.0.0.1:${cluster.port(0)}` });
      const lease = { ID: '9007199254740993', TTL: '60' };
      expect(await client.leaseClient.leaseGrant(lease)).to.include(lease);
    } finally {
      client?.close();
      await stopEverything();
    }
  });

  it('installs no package with an install script, and has its own copy of LevelDB', async () => {
    const { packages } = JSON.parse(readFileSync(join(root, 'package-lock.json'), 'utf8')) as {
      packages: Record<string, { dev?: true; hasInstallScript?: true }>;
    };
    expect(Object.entries(packages).filter(([, each]) => each.hasInstallScript && !each.dev)).to.deep.equal(
      [],
    );
    const folder = temporaryFolder();
    for (const path of paths.filter((each) => each.startsWith('dist/leveldb/')))
      cpSync(join(root, path), join(folder, path));
    const program = `const db = new (require('./dist/leveldb/index.cjs').ClassicLevel)('db');
      db.put('a', 'b').then(() => console.log(db.getSync('a')))`;
    try {
      expect(execFileSync(process.execPath, ['--eval', program], { cwd: folder, encoding: 'utf8' })).to.equal(
        'b\n',
      );
    } finally {
      await stopEverything();
    }
  });

  it('has types under which every TypeScript block of the manual is strictly correct', async () => {
    const folder = temporaryFolder();
    try {
      for (const path of paths.filter((path) => /package\.json$|\.d\.ts$/.test(path)))
        cpSync(join(root, path), join(folder, 'node_modules', 'surfstore', path));
      const files = readPages()
        .flatMap(blocksOf)
        .filter(({ language, notRun = '' }) => language === 'ts' && !notRun.startsWith('an excerpt of'))
        .map(({ page, line, text }) => {
          const file = join(folder, `${page.replaceAll('/', '-')}-${line}.mts`);
          writeFileSync(file, text);
          return file;
        });
      const settings = {
        strict: true,
        module: 'nodenext',
        target: 'es2022',
        skipLibCheck: true,
        types: ['node'],
        typeRoots: [join(root, 'node_modules', '@types')],
      };
      const errors = ts.getPreEmitDiagnostics(compile(files, settings, folder));
      expect(files).not.to.be.empty;
      expect(errors.map(({ file, messageText }) => [file?.fileName, messageText])).to.deep.equal([]);
    } finally {
      await stopEverything();
    }
  });

  it('needs no package that asks for a newer Node.js than it does itself', () => {
    const { packages } = JSON.parse(readFileSync(join(root, 'package-lock.json'), 'utf8')) as {
      readonly packages: Readonly<
        Record<string, { readonly dev?: boolean; readonly engines?: { readonly node?: string } }>
      >;
    };
    const oldest = minVersion(packages['']?.engines?.node ?? '') ?? '';
    const refusing = Object.entries(packages).filter(
      ([, { dev, engines }]) => dev !== true && !satisfies(oldest, engines?.node ?? '*'),
    );
    expect(refusing.map(([path]) => path)).to.deep.equal([]);
  });

  it('is built first when npm packs or installs it from its sources', async () => {
    const tree = new Tree();
    try {
      const { scripts } = JSON.parse(readFileSync(tree.path('package.json'), 'utf8')) as {
        readonly scripts: Readonly<Record<string, string>>;
      };
      // npm runs this script then.
      execFileSync('bash', ['-c', scripts['prepare'] ?? ''], { cwd: tree.folder, stdio: 'ignore' });
      expect(existsSync(tree.path('dist', 'src', 'cli', 'main.js'))).to.equal(true);
    } finally {
      await tree.remove();
    }
  });

  it('holds the program as V8 compiled it at the build, which V8 takes', function () {
    if (readFileSync(join(root, 'dist', '.node-version'), 'utf8') !== process.version) this.skip();
    const folder = join(root, 'dist', 'src', 'cli');
    // In a process of its own: V8 refuses the cache where an earlier test has set one of its flags.
    for (const name of ['program', 'keys']) {
      const program = `
        const cachedData = fs.readFileSync('${name}.bundle.cache');
        const source = fs.readFileSync('${name}.bundle.js', 'latin1');
        String(new vm.Script(source, { cachedData }).cachedDataRejected)`;
      const rejected = execFileSync(process.execPath, ['--print', program], {
        cwd: folder,
        encoding: 'utf8',
      });
      expect(rejected, name).to.equal('false\n');
    }
  });

  describe('as a library, on a cluster with TLS and tokens whose first server has crashed', () => {
    itWorksAsLibrary((folder) => unpackInto(folder));
  });
});
