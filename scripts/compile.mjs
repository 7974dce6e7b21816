// Compiles each module of the product and its tools to JavaScript. It checks no types: `npm run typecheck` does that.
//
//   node scripts/compile.mjs FOLDER     writes FOLDER/src, FOLDER/chaos and FOLDER/lab
//
// Used by scripts/build.sh, which gives the folder that becomes dist/.

import { readdirSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { build } from 'esbuild';

const [folder, ...more] = process.argv.slice(2);
if (folder === undefined || more.length > 0) {
  console.error('usage: node scripts/compile.mjs FOLDER');
  process.exit(2);
}

/** These modules are compiled, and so is every module that they import. */
const SHIPPED = /^(?:src\/(?!dashboard\/)|chaos\/|lab\/(?:[^/]+$|explore\/|kit\/|sim\/(?!sync\/)))/;

const root = join(import.meta.dirname, '..');
const options = { absWorkingDir: root, platform: 'node', target: 'node20', format: 'esm', logLevel: 'error' };
const imports = ['src', 'chaos', 'lab']
  .flatMap((top) => readdirSync(join(root, top), { recursive: true }).map((path) => join(top, path)))
  // Editors keep their lock files under hidden names.
  .filter((path) => SHIPPED.test(path) && path.endsWith('.ts') && !path.includes('/.'))
  .map((path) => `import ${JSON.stringify(`./${path}`)};`);

try {
  const { metafile } = await build({
    ...options,
    stdin: { contents: imports.join('\n'), resolveDir: root },
    bundle: true,
    packages: 'external',
    metafile: true,
    write: false,
  });
  await build({
    ...options,
    entryPoints: Object.keys(metafile.inputs).filter((path) => path !== '<stdin>'),
    outbase: root,
    outdir: resolve(folder),
    sourcemap: true,
    sourcesContent: false,
  });
} catch (error) {
  // esbuild has printed its own errors.
  if (!('errors' in error)) throw error;
  process.exitCode = 1;
}
