import { isBuiltin } from 'node:module';
import { posix } from 'node:path';
import ts from 'typescript';

/**
 * Which folder may import what of ours. A word names a folder of src/ with everything in it, or one file without its
 * extension; `*` stands for everything. `values` are loaded at run time and include types; `types` may only appear in
 * `import type`. A folder may always import itself.
 *
 * A folder that is not listed fails the test, which forces a decision.
 */
const folders: Readonly<
  Record<string, { readonly values: readonly string[]; readonly types: readonly string[] }>
> = {
  raft: { values: [], types: [] },
  wire: { values: [], types: [] },
  'wire/net': { values: [], types: [] },
  'wire/slices': { values: [], types: [] },
  'server/storage': { values: ['wire/errors', 'wire/slices', 'config/savedText'], types: ['raft'] },
  // Translates what an older version stored, commands included.
  'server/migration': {
    values: ['wire/errors', 'server/storage', 'raft/founding', 'server/stateMachine/commandText'],
    types: ['raft'],
  },
  // Both ends of all that servers say to each other.
  peers: {
    values: [
      'wire',
      'node/errors',
      'node/pendingRequests',
      'config/clusterFile',
      'server/api',
      'server/blocks',
      'server/stateMachine/command',
    ],
    types: ['raft', 'node', 'server/dashboard/sample', 'server/replica', 'server/setup'],
  },
  'server/stateMachine': { values: ['wire/slices'], types: ['raft'] },
  node: {
    values: ['raft', 'wire/net', 'wire/slices', 'peers/cutLinks'],
    types: ['server/storage', 'peers', 'server/stateMachine'],
  },
  'wire/http': { values: ['wire/errors', 'wire/net', 'wire/slices'], types: [] },
  'wire/xmlrpc': { values: ['wire/net', 'wire/http', 'wire/slices'], types: [] },
  'server/blocks': { values: ['wire/errors', 'wire/net', 'server/storage/fileSystem'], types: [] },
  sync: {
    values: ['wire/errors', 'client', 'wire/net', 'wire/http', 'server/blocks', 'config/savedText'],
    types: ['wire/xmlrpc'],
  },
  config: { values: ['wire/net'], types: [] },
  certs: { values: ['config'], types: [] },
  client: {
    values: [
      'wire/errors',
      'wire/xmlrpc',
      'wire/net',
      'wire/http',
      'wire/errors',
      'node/errors',
      'node/clientSessions',
      'config/clusterFile',
      'config/moves',
      'config/savedText',
    ],
    types: ['server/stateMachine/command'],
  },
  'server/api': {
    // A surface writes the commands of the state machine it is for.
    values: [
      'backup/format',
      'node',
      'wire/xmlrpc',
      'wire/http',
      'wire/net',
      'wire/slices',
      'config/tokensFile',
      'server/blocks',
      'server/stateMachine/command',
      'server/stateMachine/commandTable',
      'server/stateMachine/commandText',
    ],
    types: ['raft', 'server/storage', 'peers', 'server/stateMachine', 'server/replica', 'config'],
  },
  'server/levels': {
    values: ['node/raftNode', 'server/stateMachine/command', 'server/stateMachine/commandText'],
    types: ['raft', 'node', 'peers/transport', 'server/stateMachine', 'server/replica'],
  },
  'server/metrics': {
    values: ['node', 'wire/xmlrpc'],
    types: [
      'wire/http',
      'raft',
      'server/storage',
      'peers',
      'server/stateMachine',
      'server/api',
      'server/blocks',
      'server/dashboard/sample',
    ],
  },
  'server/dashboard': {
    values: [
      'config/builtFiles',
      'server/api/jsonCall',
      'server/blocks/blockStore',
      'wire/net',
      'node',
      'peers/dashboardCalls',
      'server/stateMachine/commandText',
      'wire/xmlrpc',
    ],
    types: ['server/api', 'server/blocks', 'wire/http', 'raft', 'server/stateMachine'],
  },
  verify: { values: [], types: [] },
  sim: {
    values: [
      'raft',
      'node',
      'server/storage',
      'peers',
      'server/stateMachine',
      'server/levels',
      'verify',
      'wire/xmlrpc/text',
      'config/builtFiles',
      'config/homePaths',
      'config/ownCommand',
      'config/savedText',
    ],
    types: [],
  },
  explore: {
    values: ['raft', 'node', 'sim', 'server/storage/storage', 'config/builtFiles', 'config/ownCommand'],
    types: ['peers', 'server/stateMachine'],
  },
  // A page is bundled: what it imports must run in a browser.
  web: {
    values: [
      'raft',
      'node',
      'sim',
      'explore/storyLink',
      'server/stateMachine',
      'verify',
      'server/dashboard/sample',
      'server/dashboard/verdict',
    ],
    types: ['chaos/report/replay'],
  },
  // The process around a server: its log, its file descriptors, V8.
  'server/process': { values: [], types: ['raft', 'config'] },
  'server/health': {
    values: [
      'raft/output',
      'node',
      'wire/net',
      'server/dashboard/census',
      'server/stateMachine/stateMachine',
      'server/storage/storage',
    ],
    types: ['raft', 'peers', 'config', 'server'],
  },
  // Starts a server from its parts.
  server: { values: ['server', 'raft', 'node', 'peers', 'wire', 'config'], types: [] },
  // Reads and writes the state of servers from outside.
  backup: {
    values: ['server', 'client', 'raft/founding', 'wire/errors', 'wire/http', 'config/savedText'],
    types: ['raft', 'config'],
  },
  cli: { values: ['*'], types: [] },
  chaos: {
    values: [
      'client',
      'verify',
      'wire/net',
      'config/clusterFile',
      'config/homePaths',
      'config/ownCommand',
      'config/savedText',
      'sim/prng',
      'cli/table',
    ],
    types: [],
  },
};

/** Folders without I/O: no package and no part of Node either. */
const pureFolders: readonly string[] = ['raft'];

/** Folders that are bundled for the browser: packages of development become a part of the result, and Node is not there. */
const bundledFolders: Readonly<Record<string, readonly string[]>> = {
  web: ['preact', '@preact/signals', 'uplot'],
};

interface Import {
  /** Undefined when it is computed: `import(name)`. */
  readonly specifier: string | undefined;
  readonly typeOnly: boolean;
  readonly node: ts.Node;
}

/**
 * The imports of a source file that its folder must not have.
 *
 * @param file path from the root of the tree: `src/FOLDER/...` or `chaos/...`
 * @param dependencies names of the packages that are installed at run time
 */
export function importProblems(file: string, text: string, dependencies: readonly string[]): string[] {
  const source = ts.createSourceFile(file, text, ts.ScriptTarget.Latest, true);
  const folder = folderOf(file);
  if (folder === undefined) return [];
  if (folders[folder] === undefined) {
    return [`${file}: folder ${folder} has no line in the table of imports: decide what it may import`];
  }
  return importsOf(source).flatMap(({ specifier, typeOnly, node }) => {
    const problem = importProblem(file, folder, specifier, typeOnly, dependencies);
    return problem === undefined ? [] : [`${file}:${lineOf(source, node)}: ${problem}`];
  });
}

function importProblem(
  file: string,
  folder: string,
  specifier: string | undefined,
  typeOnly: boolean,
  dependencies: readonly string[],
): string | undefined {
  if (specifier === undefined) return 'a computed import cannot be checked: name the module';
  return specifier.startsWith('.')
    ? ownImportProblem(file, folder, specifier, typeOnly)
    : packageProblem(folder, specifier, dependencies);
}

function ownImportProblem(
  file: string,
  folder: string,
  specifier: string,
  typeOnly: boolean,
): string | undefined {
  const target = posix.join(posix.dirname(file), specifier).replace(/\.(?:[jt]s|tsx|css)$/, '');
  const targetFolder = folderOf(target);
  if (targetFolder === undefined) return `${specifier} is outside the source folders`;
  if (targetFolder === folder) return undefined;
  const { values = [], types = [] } = folders[folder] ?? {};
  const name = target.replace(/^src\//, '');
  const covers = (allowed: string): boolean =>
    allowed === '*' || allowed === name || name.startsWith(`${allowed}/`);
  if (values.some(covers)) return undefined;
  if (!types.some(covers)) return `${folder} must not import ${name}`;
  return typeOnly ? undefined : `${folder} may import only types of ${name}: write import type`;
}

function packageProblem(
  folder: string,
  specifier: string,
  dependencies: readonly string[],
): string | undefined {
  if (pureFolders.includes(folder)) return `${folder} is pure and must not import ${specifier}`;
  const bundled = bundledFolders[folder];
  if (bundled !== undefined) {
    const isBundled = bundled.some((name) => specifier === name || specifier.startsWith(`${name}/`));
    return isBundled ? undefined : `${folder} runs in the browser and must not import ${specifier}`;
  }
  if (specifier.startsWith('node:')) return undefined;
  if (isBuiltin(specifier)) return `write node:${specifier}`;
  const name = specifier.split('/', specifier.startsWith('@') ? 2 : 1).join('/');
  return dependencies.includes(name) ? undefined : `${name} is not among the dependencies in package.json`;
}

/** Folders whose own folders each have a line in the table. */
const groups: readonly string[] = ['server', 'wire'];

/** `raft` for `src/raft/...`, `wire/http` for `src/wire/http/...`, `chaos` for `chaos/...`, `src` for a file directly in src/. */
function folderOf(path: string): string | undefined {
  const [top, second = '', ...rest] = path.split('/');
  if (top === 'chaos') return top;
  if (top !== 'src') return undefined;
  if (rest.length === 0) return top;
  return groups.includes(second) && rest.length > 1 ? `${second}/${rest[0] ?? ''}` : second;
}

/** Every way in which a file can name another module. */
function importsOf(source: ts.SourceFile): Import[] {
  const found: Import[] = [];
  const add = (specifier: ts.Node | undefined, typeOnly: boolean, node: ts.Node): void => {
    const text = specifier !== undefined && ts.isStringLiteralLike(specifier) ? specifier.text : undefined;
    found.push({ specifier: text, typeOnly, node });
  };
  const visit = (node: ts.Node): void => {
    if (ts.isImportDeclaration(node)) {
      // `import { type A }` still loads the module, only `import type { A }` does not.
      add(node.moduleSpecifier, node.importClause?.phaseModifier === ts.SyntaxKind.TypeKeyword, node);
    } else if (ts.isExportDeclaration(node) && node.moduleSpecifier !== undefined) {
      add(node.moduleSpecifier, node.isTypeOnly, node);
    } else if (ts.isImportTypeNode(node)) {
      add(ts.isLiteralTypeNode(node.argument) ? node.argument.literal : node.argument, true, node);
    } else if (ts.isExternalModuleReference(node)) {
      add(node.expression, false, node);
    } else if (ts.isCallExpression(node) && node.expression.kind === ts.SyntaxKind.ImportKeyword) {
      add(node.arguments[0], false, node);
    }
    ts.forEachChild(node, visit);
  };
  visit(source);
  return found;
}

function lineOf(source: ts.SourceFile, node: ts.Node): number {
  return source.getLineAndCharacterOfPosition(node.getStart(source)).line + 1;
}
