import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { importCircles, moduleOf, unusedExports, upwardImports } from './graph.js';

/** The folders of `src`. A folder may import only from the lines above its own, and never from outside `src`. */
const layers = [
  ['util'],
  ['raft', 'wire'],
  ['protocol', 'config'],
  ['revert', 'process'],
  ['driver', 'client'],
  ['health'],
  ['server', 'sync'],
  ['backup', 'certs', 'dashboard'],
  ['cli'],
];

/** The same for the folders and files of `src/server`. */
const serverLayers = [
  ['setup', 'stateMachine'],
  ['storage', 'revisions'],
  ['blocks', 'upgrade'],
  ['peers'],
  ['admission'],
  ['replica'],
  ['service'],
  ['health', 'metrics'],
  ['api'],
  ['dashboard', 'listener'],
  ['assembly'],
  ['start'],
];

const root = join(import.meta.dirname, '..', '..');

interface TreeFile {
  readonly path: string;
  readonly text: string;
}

/** The text files that are tracked, or will be: everything that is not ignored. */
function filesOfTree(): TreeFile[] {
  const list = execFileSync('git', ['ls-files', '-z', '--cached', '--others', '--exclude-standard'], {
    cwd: root,
  });
  return list
    .toString()
    .split('\0')
    .filter((path) => path !== '' && existsSync(join(root, path)))
    .map((path) => ({ path, text: readFileSync(join(root, path), 'utf8') }))
    .filter(({ text }) => !text.includes('\0'));
}

/** The files that other programs import (`exports` of package.json). */
const publicFiles = ['src/client/index.ts', 'src/config/clusterFile.ts'];

describe('the source tree', () => {
  const files = filesOfTree();
  const modules = files
    .filter(({ path }) => /\.tsx?$/.test(path))
    .map(({ path, text }) => moduleOf(path, text));
  const pathsMatching = (pattern: RegExp): string[] =>
    files.filter(({ text }) => pattern.test(text)).map(({ path }) => path);
  const clientFilesMatching = (pattern: RegExp): string[] =>
    pathsMatching(pattern)
      .filter((path) => /^src\/(?:client|sync|backup|revert|cli)\//.test(path))
      .sort();

  it('has the same line ends wherever it is checked out', () => {
    const paths = files.map(({ path }) => path);
    const attributes = execFileSync('git', ['check-attr', '-z', '--stdin', 'eol'], {
      cwd: root,
      input: paths.join('\0'),
      encoding: 'utf8',
    }).split('\0');
    expect(paths.filter((_path, index) => attributes[3 * index + 2] !== 'lf')).to.deep.equal([]);
  });

  it('has layers in src, which import nothing from lab, chaos or test', () => {
    expect(upwardImports(modules, layers)).to.deep.equal([]);
  });

  it('has layers in src/server', () => {
    const upward = upwardImports(modules, serverLayers, 'src/server/');
    expect(upward.filter((line) => line.includes('-> src/server/'))).to.deep.equal([]);
  });

  it('has layers in src/client', () => {
    const upward = upwardImports(modules, [['cluster'], ['api'], ['calls'], ['index']], 'src/client/');
    expect(upward.filter((line) => line.includes('-> src/client/'))).to.deep.equal([]);
  });

  it('uses connect() in src, and never the three classes of client/calls', () => {
    const importing = modules.filter(
      ({ file, uses }) =>
        file.startsWith('src/') && uses.some((use) => use.file.startsWith('src/client/calls/')),
    );
    expect(importing.map(({ file }) => file)).to.deep.equal(['src/client/index.ts']);
    const named = /^import [^;]*\b(?:SurfStore|KeyValue|Metadata)Client\b[^;]* from /m;
    expect(pathsMatching(named).filter((path) => path.startsWith('src/'))).to.deep.equal([]);
  });

  it('imports the server only in the commands that run a server or work on its files', () => {
    const importing = modules.filter(
      ({ file, uses }) =>
        /^src\/cli\/(?!run\/)/.test(file) && uses.some((use) => use.file.startsWith('src/server/')),
    );
    expect(importing.map(({ file }) => file)).to.have.members([
      'src/cli/operate/backupCommand.ts',
      'src/cli/operate/recoverCommand.ts',
    ]);
  });

  for (const [folder, forbidden] of [
    ['src/server/service/', /^src\/wire\/(?:http|xmlrpc)\//],
    ['lab/', /^chaos\//],
    ['chaos/', /^lab\/(?!kit\/)/],
    ['lab/kit/', /^lab\/(?!kit\/)/],
  ] as const)
    it(`has no import of ${forbidden.source} in ${folder}`, () => {
      const importing = modules.filter(
        ({ file, uses }) => file.startsWith(folder) && uses.some((use) => forbidden.test(use.file)),
      );
      expect(importing.map(({ file }) => file)).to.deep.equal([]);
    });

  it('has one entrance to the log in src/server', () => {
    const proposing = pathsMatching(/\b(?:node|gate|raft|router)\s*\.propose\b/);
    expect(proposing.filter((path) => path.startsWith('src/server/'))).to.deep.equal([
      'src/server/service/replicatedLog.ts',
      'src/server/upgrade/levelGate.ts',
    ]);
  });

  it('has no subclass of RaftNode', () => {
    const subclassing = pathsMatching(/\sextends RaftNode\b/);
    expect(subclassing.filter((path) => /\.tsx?$/.test(path))).to.deep.equal([]);
  });

  it("searches and builds the text of an entry only in the entry's folder and the migration", () => {
    const member = String.raw`"(?:type|opens|by|request|packed|attached)":(?! )`;
    const search = String.raw`\bcommand\.(?:startsWith|endsWith|includes|indexOf|lastIndexOf|match|replace|slice)\(`;
    const test = String.raw`(?:\.test|\.exec|JSON\.parse)\((?:\w+\.)?command\)`;
    const searching = pathsMatching(new RegExp([member, search, test].join('|'))).filter((path) =>
      /^src\/(?!client|cli|server\/stateMachine\/entry\/).*\.ts$/.test(path),
    );
    expect(searching).to.have.members([
      'src/server/upgrade/leveldb/migrate.ts',
      // The frame around attached bytes, which the chunks of snapshots have too.
      'src/util/bytes/attachments.ts',
      // The chunks of snapshots, and Raft's own entries, are not commands.
      'src/server/stateMachine/chunks.ts',
      'src/raft/membership/configuration.ts',
    ]);
  });

  it('opens connections, chooses servers and classifies HTTP statuses only in src/client/cluster', () => {
    expect(clientFilesMatching(/\b(?:HttpClient|XmlRpcClient|requestWithIdleTimeout)\b/)).to.deep.equal([
      'src/client/cluster/pool.ts',
    ]);
    expect(clientFilesMatching(/% (?:this\.)?servers\.length|\.round\(\)/)).to.deep.equal([
      'src/client/cluster/leaderFinder.ts',
      'src/client/cluster/rounds.ts',
    ]);
    expect(clientFilesMatching(/status [<>]=? [45]\d\d|\b(?:429|502|504)\b/)).to.deep.equal([
      'src/client/cluster/failures.ts',
    ]);
  });

  it("reads the text of the cluster's errors in one file of the client", () => {
    const text = String.raw`(?:[mM]essage|faultString|reasonIn\(\w+\)|page\.text)`;
    const reading = new RegExp(
      String.raw`${text}\??\.(?:includes|startsWith|endsWith|match)\(|\.(?:test|exec)\((?:\w+\.)*${text}`,
    );
    expect(clientFilesMatching(reading)).to.deep.equal([
      // It reads the errors of a local parser, to keep the values of settings out of messages.
      'src/cli/exchange/settings/yamlDocument.ts',
      'src/client/cluster/errorText.ts',
      // It reads an error of the local file system.
      'src/sync/folder/folder.ts',
    ]);
  });

  it('compares a feature level with a number only where any level is meant', () => {
    const comparing = pathsMatching(/(?:evel|\.current) (?:[<>]=?|===) [1-9]\b|needsLevel: \d/);
    expect(comparing.filter((path) => path.startsWith('src/'))).to.have.members([
      'src/server/stateMachine/level.ts',
      'src/server/upgrade/entryKinds.ts',
    ]);
  });

  it('has no import cycle, including imports of types', () => {
    expect(importCircles(modules)).to.deep.equal([]);
  });

  it('has no unused export in src, chaos and the tools that are shipped', () => {
    const isExempt = (file: string): boolean =>
      !/^(?:src|chaos|lab\/(?!cluster|system|mutations|sim\/sync))/.test(file) || publicFiles.includes(file);
    expect(unusedExports(modules, isExempt)).to.deep.equal([]);
  });

  it('disables no lint rule without a reason', () => {
    expect(pathsMatching(/eslint-disabl[e](?!.* -- \S)/)).to.deep.equal([]);
  });

  it("names no path of a developer's machine", () => {
    expect(pathsMatching(/\/(?:home|Users)\/\w|\/root\/|\b[A-Z]:\\Users\\/)).to.deep.equal([]);
  });

  it('lists every package in docs/internals/dependencies.md', () => {
    const read = (file: string): string => readFileSync(join(root, file), 'utf8');
    const manifest = JSON.parse(read('package.json')) as Readonly<Record<string, object>>;
    const names = ['dependencies', 'optionalDependencies', 'devDependencies'].flatMap((kind) =>
      Object.keys(manifest[kind] ?? {}),
    );
    const rows = read('docs/internals/dependencies.md')
      .split('\n')
      .filter((line) => line.startsWith('|'));
    expect(names.filter((name) => !rows.some((row) => row.includes(`\`${name}\``)))).to.deep.equal([]);
  });
});
