import { build, type Plugin } from 'esbuild';
import { readFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';

/** The entry of each program, by the name of its file. */
const programs = {
  client: 'src/client/index.ts',
  surfstore: 'src/cli/main.ts',
  watchdog: 'src/cli/data/child/watchdogMain.ts',
};

/**
 * Packs the client library and the command line of a release into one file each, for the tests of the next release.
 *
 * @param tree the sources of the release, with the packages that they use
 */
export async function bundlePrograms(tree: string, target: string): Promise<void> {
  for (const [name, entry] of Object.entries(programs))
    await build({
      absWorkingDir: resolve(tree),
      entryPoints: [entry],
      outfile: resolve(target, `${name}.mjs`),
      bundle: true,
      platform: 'node',
      target: 'node20',
      format: 'esm',
      minify: true,
      keepNames: true,
      charset: 'utf8',
      // CommonJS packages require Node.js modules at run time.
      banner: {
        js: "import{createRequire as requireOf}from'node:module';const require=requireOf(import.meta.url);",
      },
      alias: { 'jsonc-parser': 'jsonc-parser/lib/esm/main.js' },
      plugins: [ownVersion(tree), ownWatchdog, withoutLevel],
      logLevel: 'error',
    });
}

/** The program reads its version from its package, which is a different one here. */
function ownVersion(tree: string): Plugin {
  const { version } = JSON.parse(readFileSync(join(tree, 'package.json'), 'utf8')) as {
    readonly version: string;
  };
  const reading = "createRequire(import.meta.url)('surfstore/package.json')";
  return {
    name: 'own version',
    setup: (bundle) =>
      bundle.onLoad({ filter: /\/(?:cli\/assembly|server\/setup)\.ts$/ }, async ({ path }) => {
        const text = await readFile(path, 'utf8');
        if (!text.includes(reading)) throw new Error(`${path} does not read the version as expected`);
        return { contents: text.replace(reading, JSON.stringify({ version })), loader: 'ts' };
      }),
  };
}

/** `surfstore lock` starts the watchdog, which lies beside the program here. */
const ownWatchdog: Plugin = {
  name: 'own watchdog',
  setup: (bundle) =>
    bundle.onLoad({ filter: /\/config\/builtFiles\.ts$/ }, async ({ path }) => ({
      contents: (await readFile(path, 'utf8')).replace('../cli/data/child/watchdogMain.js', './watchdog.mjs'),
      loader: 'ts',
    })),
};

/** The first release stored its data with a native package, which cannot be bundled. Clients do not need it. */
const withoutLevel: Plugin = {
  name: 'without classic-level',
  setup: (bundle) => {
    bundle.onResolve({ filter: /^classic-level$/ }, ({ path }) => ({ path, namespace: 'missing' }));
    bundle.onLoad({ filter: /./, namespace: 'missing' }, () => ({
      contents: `export class ClassicLevel {
        constructor() { throw new Error('this file of the program cannot open data directories'); }
      }`,
    }));
  },
};
