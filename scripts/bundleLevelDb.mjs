// Copies the package classic-level into the build, with its prebuilt binaries. Only the migration from release 0.1 uses
// it, and as a dependency it would run an install script for every user.
//
//   node scripts/bundleLevelDb.mjs FOLDER     writes FOLDER/leveldb
//
// Used by scripts/build.sh, which gives the folder that becomes dist/.

import { cpSync, existsSync, readFileSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join, resolve } from 'node:path';
import { build } from 'esbuild';

const [folder, ...more] = process.argv.slice(2);
if (folder === undefined || more.length > 0) {
  console.error('usage: node scripts/bundleLevelDb.mjs FOLDER');
  process.exit(2);
}

const entry = createRequire(import.meta.url).resolve('classic-level');
const from = dirname(entry);
const to = resolve(folder, 'leveldb');
const { metafile } = await build({
  entryPoints: [entry],
  outfile: join(to, 'index.cjs'),
  bundle: true,
  metafile: true,
  platform: 'node',
  logLevel: 'error',
});
cpSync(join(from, 'prebuilds'), join(to, 'prebuilds'), { recursive: true });

const packages = new Set(Object.keys(metafile.inputs).map((file) => /.*node_modules\/[^/]+/.exec(file)[0]));
const licences = [...packages, join(from, 'deps/leveldb/leveldb-1.20'), join(from, 'deps/snappy/snappy')]
  .flatMap((each) => ['LICENSE', 'LICENSE.md', 'COPYING'].map((name) => join(each, name)))
  .filter((file) => existsSync(file));
writeFileSync(
  join(to, 'LICENSES'),
  licences
    .map((file) => `${file.split('node_modules/').at(-1)}\n\n${readFileSync(file, 'utf8')}`)
    .join('\n\n'),
);
