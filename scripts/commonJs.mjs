// Copies the library as CommonJS modules, with their types, for `require` and for Jest.
//
//   node scripts/commonJs.mjs FOLDER     reads FOLDER/src, and writes FOLDER/cjs
//
// Used by scripts/build.sh, which gives the folder that becomes dist/.

import { cpSync, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { build } from 'esbuild';

const [folder, ...more] = process.argv.slice(2);
if (folder === undefined || more.length > 0) {
  console.error('usage: node scripts/commonJs.mjs FOLDER');
  process.exit(2);
}

const from = resolve(folder, 'src');
const to = resolve(folder, 'cjs');

/** The files with this extension that the entry points of the package import, directly or not. */
function reachable(extension) {
  const modules = ['client/index', 'config/clusterFile'].map((name) => name + extension);
  const files = new Set(modules.filter((file) => existsSync(join(from, file))));
  for (const file of files)
    for (const [, name] of readFileSync(join(from, file), 'utf8').matchAll(
      /(?:from |import\()['"](\..+?)\.js['"]/g,
    ))
      files.add(join(dirname(file), name + extension));
  return [...files];
}

mkdirSync(to);
// Node.js and TypeScript take the module format of all files below from here.
writeFileSync(join(to, 'package.json'), '{ "type": "commonjs" }\n');
for (const file of reachable('.d.ts')) cpSync(join(from, file), join(to, file));
await build({
  entryPoints: reachable('.js').map((file) => join(from, file)),
  outbase: from,
  outdir: to,
  platform: 'node',
  target: 'node20',
  format: 'cjs',
  // Jest runs `import()` only with an experimental flag.
  supported: { 'dynamic-import': false },
  logLevel: 'error',
});
