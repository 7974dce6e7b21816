// Lets mocha and the checks import TypeScript: `node --import ./test/support/loader.mjs`. tsx does the same, but it also
// redefines the name of every closure at run time, and rewrites the packages, which makes the tests slower.
import { createHash, randomUUID } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { register } from 'node:module';
import { fileURLToPath } from 'node:url';

const HOOKS = '?hooks';
/** Shared by the workers of mocha and the runs of a check. `npm ci` empties it, so it belongs to one version of esbuild. */
const CACHE = new URL('../../node_modules/.cache/loader/', import.meta.url);
const OPTIONS = {
  loader: 'ts',
  target: 'node20',
  sourcemap: 'inline',
  sourcesContent: false,
  tsconfigRaw: { compilerOptions: { verbatimModuleSyntax: true } },
};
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
  return { format: 'module', source: await compile(fileURLToPath(url)), shortCircuit: true };
}

async function compile(sourcefile) {
  const source = readFileSync(sourcefile);
  const options = { ...OPTIONS, sourcefile };
  const cached = new URL(
    createHash('sha256').update(JSON.stringify(options)).update(source).digest('hex'),
    CACHE,
  );
  const compiled = existsSync(cached) ? readFileSync(cached) : '';
  // A power failure can leave an empty file, which would load as a test file without tests.
  if (compiled.length > 0) return compiled;
  const { code } = await (await import('esbuild')).transform(source, options);
  try {
    const unfinished = new URL(randomUUID(), CACHE);
    mkdirSync(CACHE, { recursive: true });
    writeFileSync(unfinished, code);
    renameSync(unfinished, cached);
  } catch {
    // On a full or read-only disk, the file is compiled again next time.
  }
  return code;
}
