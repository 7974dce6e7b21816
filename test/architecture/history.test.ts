import { readdirSync, readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { expect } from 'chai';
import ts from 'typescript';
import { compile } from '../support/compiler.js';
import { moduleOf } from './graph.js';

const root = join(import.meta.dirname, '..', '..');
const OWNERS = /^src\/server\/(?:stateMachine|revisions)\//;

/** The exports that are, return or contain a whole history, by their modules. */
const routes: Readonly<Record<string, readonly string[]>> = {
  'src/server/stateMachine/history': ['History', 'historyOf'],
  'src/server/stateMachine/historyRecords': ['HistoryLoader'],
  'src/server/revisions/keyView': ['retainedHistory'],
};

describe('the history', () => {
  const sources = readdirSync(join(root, 'src'), { recursive: true, encoding: 'utf8' })
    .filter((path) => /\.tsx?$/.test(path))
    .map((path) => `src/${path.replaceAll('\\', '/')}`)
    .map((path) => ({ path, text: readFileSync(join(root, path), 'utf8') }));

  it('can be obtained as a whole only in stateMachine and revisions', () => {
    const intruders = sources
      .filter(({ path }) => !OWNERS.test(path))
      // Parsing is slow, and a file that imports a module contains its name.
      .filter(({ text }) => Object.keys(routes).some((file) => text.includes(`/${basename(file)}.js`)))
      .filter(({ path, text }) =>
        moduleOf(path, text).uses.some(({ file, names }) =>
          routes[file]?.some((route) => names.includes(route) || names.includes('*')),
        ),
      );
    expect(intruders.map(({ path }) => path)).to.deep.equal([]);
  });

  it('is returned only by the exported functions that are listed as routes', () => {
    const returning = sources
      .filter(({ path }) => OWNERS.test(path))
      .flatMap(({ text }) => [...text.matchAll(/^export function (\w+)[^(]*\([^)]*\): History</gm)])
      .map(([, name]) => name);
    expect(returning).to.include('historyOf');
    expect(Object.values(routes).flat()).to.include.members(returning);
  });

  it('shows commands only its replicated part, and the users of the state only a summary', () => {
    const rules = join(import.meta.dirname, 'historyTypes.ts');
    const { config } = ts.readConfigFile(join(root, 'tsconfig.json'), (path) => ts.sys.readFile(path)) as {
      config: { compilerOptions: object };
    };
    const program = compile([rules], config.compilerOptions, root);
    const errors = program
      .getSemanticDiagnostics(program.getSourceFile(rules))
      .map(({ file, start = 0, messageText }) => ({
        line: (file?.getLineAndCharacterOfPosition(start).line ?? 0) + 1,
        message: ts.flattenDiagnosticMessageText(messageText, ' '),
      }));
    expect(errors).to.deep.equal([]);
  });
});
