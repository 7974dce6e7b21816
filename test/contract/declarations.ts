import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import ts from 'typescript';
import { root } from '../../lab/cluster/program.js';
import { TypeLines } from './typeLines.js';
import { compile } from '../support/compiler.js';

interface PackageJson {
  readonly exports: Readonly<Record<string, string | { readonly types: string }>>;
}

/** Files that other programs read are JSON of these types. The operations of a chaos run are in a file of their own. */
const results = [
  {
    name: 'result.json of chaos',
    file: 'lab/kit/runRecord.ts',
    type: 'RunRecord',
    except: ['operations'],
  },
  {
    name: 'history.jsonl of chaos',
    file: 'lab/kit/linearizability/history.ts',
    type: 'Operation',
    except: [],
  },
  { name: 'result.json of grade', file: 'chaos/grade/result.ts', type: 'GradeResult', except: [] },
] as const;

interface DeclaredLines {
  /** The exports of the package, with their types. */
  readonly exports: readonly string[];
  /** The members of the files of results. */
  readonly results: readonly string[];
}

/** Asks the compiler what the types of the build are, whatever they are called inside. */
export function declaredLines(): DeclaredLines {
  const { exports } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')) as PackageJson;
  const modules = Object.entries(exports).flatMap(([path, target]) =>
    typeof target === 'string' ? [] : [{ name: `surfstore${path.slice(1)}`, file: target.types }],
  );
  const { checker, exportsOf } = typesOf([...modules, ...results].map(({ file }) => file));
  return {
    exports: [
      ...Object.keys(exports).map((path) => `import 'surfstore${path.slice(1)}'`),
      ...modules.flatMap(({ name, file }) =>
        new TypeLines(checker, exportsOf(file)).ofModule().map((line) => `${name}: ${line}`),
      ),
    ],
    results: results.flatMap(({ name, file, type, except }) => {
      const symbol = exportsOf(file).find((exported) => exported.name === type);
      if (symbol === undefined)
        throw new Error(`${file} has no ${type}: say where the type of ${name} is now`);
      return new TypeLines(checker, []).ofJson(symbol, except).map((line) => `${name}: ${line}`);
    }),
  };
}

function typesOf(files: readonly string[]): {
  readonly checker: ts.TypeChecker;
  readonly exportsOf: (file: string) => readonly ts.Symbol[];
} {
  const { config } = ts.readConfigFile(join(root, 'tsconfig.json'), (path) => ts.sys.readFile(path)) as {
    readonly config: { readonly compilerOptions: object };
  };
  const paths = files.map((file) => join(root, file));
  const program = compile(paths, { ...config.compilerOptions, types: ['node'] }, root);
  const checker = program.getTypeChecker();
  return {
    checker,
    exportsOf: (file) => {
      const source = program.getSourceFile(join(root, file));
      const module = source && checker.getSymbolAtLocation(source);
      return module === undefined ? [] : checker.getExportsOfModule(module);
    },
  };
}
