// Lets mocha and the checks import TypeScript: `node --import ./test/support/loader.mjs`. tsx does the same, but it also
// redefines the name of every closure at run time, and rewrites the packages, which makes the tests slower.
import { existsSync, readFileSync } from 'node:fs';
import { register } from 'node:module';
import { fileURLToPath } from 'node:url';
import { transform } from 'esbuild';

const HOOKS = '?hooks';
const REQUIRE_COMPILER =
  "import { createRequire } from 'node:module'; export default createRequire(import.meta.url)('./typescript.js');";

if (!import.meta.url.endsWith(HOOKS)) {
  process.setSourceMapsEnabled(true);
  register(import.meta.url + HOOKS);
}

/** The sources import each other under the names that they have in the build. */
export function resolve(specifier, context, next) {
  if (!/^\.\.?\/.*\.js$/.test(specifier) || !context.parentURL?.endsWith('.ts')) return next(specifier);
  const source = new URL(specifier.replace(/js$/, 'ts'), context.parentURL);
  return existsSync(source) ? { url: source.href, shortCircuit: true } : next(specifier);
}

export async function load(url, _context, next) {
  // Node.js would search the compiler's 9 MB for named exports, and the tests use only the default export.
  if (url.endsWith('/typescript/lib/typescript.js'))
    return { format: 'module', source: REQUIRE_COMPILER, shortCircuit: true };
  if (!url.endsWith('.ts')) return next(url);
  const sourcefile = fileURLToPath(url);
  const { code } = await transform(readFileSync(sourcefile), {
    sourcefile,
    loader: 'ts',
    target: 'node20',
    sourcemap: 'inline',
    sourcesContent: false,
    tsconfigRaw: { compilerOptions: { verbatimModuleSyntax: true } },
  });
  return { format: 'module', source: code, shortCircuit: true };
}
