// Puts the modules of the program and of its packages into one file, where the compiler and the installer have left them
// in hundreds, and beside it what V8 makes of that file: a server then starts with a third of the CPU time. The packages'
// licences stay in node_modules/, and as comments at the end of the file. Outside stays main.js, which must load nothing
// before it has looked at the limit of open files. A second, small bundle has only the commands that read and write single
// keys, because scripts call them in loops.
//
//   node scripts/bundleProgram.mjs FOLDER     replaces FOLDER/src/cli/program.js
//
// Used by scripts/build.sh, which gives the folder that becomes dist/. The other modules stay as they are: they are the
// library, and what names a file by its place, like `new URL('../../web/', import.meta.url)`, is as deep in the tree.

import { copyFile, writeFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { setFlagsFromString } from 'node:v8';
import { Script } from 'node:vm';
import { build } from 'esbuild';

const [folder, ...more] = process.argv.slice(2);
if (folder === undefined || more.length > 0) {
  console.error('usage: node scripts/bundleProgram.mjs FOLDER');
  process.exit(2);
}

/** Loading string-width compiles Unicode tables, which takes a third of a command's start. Only tables need it. */
const lazyStringWidth = {
  name: 'lazy string-width',
  setup({ onResolve, onLoad }) {
    onResolve({ filter: /^string-width$/, namespace: 'file' }, ({ path, importer }) =>
      importer.startsWith(resolve(folder)) ? { path, namespace: 'lazy' } : undefined,
    );
    onLoad({ filter: /./, namespace: 'lazy' }, () => ({
      contents:
        "let loaded; export default (...args) => (loaded ??= require('string-width').default)(...args);",
      resolveDir: import.meta.dirname,
    }));
  },
};

/** Leaves out the modules of all other commands. */
const onlyKeyCommands = {
  name: 'only key commands',
  setup({ onResolve }) {
    onResolve({ filter: /./ }, ({ path, kind }) =>
      kind === 'dynamic-import' && !path.endsWith('/kvCommands.js') ? { path, external: true } : undefined,
    );
  },
};

const program = resolve(folder, 'src', 'cli', 'program.js');
const options = {
  entryPoints: [program],
  write: false,
  bundle: true,
  // Only `surfstore certs` needs it, and every server would read it at its start.
  external: ['@peculiar/x509'],
  // Its main file is a UMD module, whose calls of `require` no bundler can follow.
  alias: { 'jsonc-parser': 'jsonc-parser/lib/esm/main.js' },
  platform: 'node',
  target: 'node20',
  format: 'cjs',
  define: { 'import.meta.url': 'urlOfModule' },
  banner: { js: "(function (require, module, urlOfModule) {\n'use strict';" },
  footer: { js: '})' },
  logLevel: 'error',
};

/** Writes each character beyond ASCII as an escape: esbuild leaves those in regular expressions and comments. */
const inAscii = (text) =>
  text.replace(/[^\0-\x7f]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`);

const fileOf = (name) => resolve(program, '..', name);

async function writeBundle(name, plugins) {
  const { outputFiles } = await build({ ...options, plugins: [lazyStringWidth, ...plugins] });
  const source = inAscii(outputFiles[0].text);
  await writeFile(fileOf(name), source);
  return source;
}

await writeBundle('program.bundle.js', []);
const keyCommands = await writeBundle('keys.bundle.js', [onlyKeyCommands]);
// One command runs most of the small bundle, so all of it is compiled. V8 takes a cache only under the flags it was made with.
setFlagsFromString('--no-lazy');
const compiled = new Script(keyCommands);
setFlagsFromString('--lazy');
await writeFile(fileOf('keys.bundle.cache'), compiled.createCachedData());
await copyFile(join(import.meta.dirname, 'programLoader.mjs'), program);

// A first command has V8 compile the functions that every command needs.
const { runProgram, compiledCode } = await import(pathToFileURL(program).href);
process.argv.splice(2, Infinity, '--version');
await runProgram();
await writeFile(fileOf('program.bundle.cache'), compiledCode());
// Only this version of Node.js can use the cache.
await writeFile(join(folder, '.node-version'), process.version);
