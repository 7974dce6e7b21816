// Bundles the two pages, which load nothing from elsewhere.
//
//   node scripts/bundle.mjs FOLDER     writes FOLDER/web/raft.html, the page that runs Raft in the browser, script and
//                                      style inline, and FOLDER/web/ui/, the dashboard at /ui/ of every server
//
// Used by scripts/build.sh, which gives the folder that becomes dist/.

import { createHash } from 'node:crypto';
import { cp, mkdir, readdir, readFile, writeFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { minifySync } from '@swc/wasm';
import { build } from 'esbuild';
import { replacements, withoutUnusedMethods } from './pageOmissions.mjs';

// An import would first scan all of the compiler for its exports, which doubles the time to load it.
const ts = createRequire(import.meta.url)('typescript');

const [folder, ...more] = process.argv.slice(2);
if (folder === undefined || more.length > 0) {
  console.error('usage: node scripts/bundle.mjs FOLDER');
  process.exit(2);
}

const root = join(import.meta.dirname, '..');
const page = join(root, 'lab', 'playground');
const dashboard = join(root, 'src', 'dashboard');

/**
 * The files whose objects are never stored, sent, hashed or read from a link. Names that no other file uses are
 * internal, even if they are the keys of object literals.
 */
const INTERNAL_FILES =
  /^(?:src\/(?:node|server\/upgrade|raft\/(?!types|output|membership\/configuration))|lab\/sim\/(?!plan|faults|runLink|requests|shapes|revisions))/;
/** The files that declare such data, but are not in the bundle because they hold only types. */
const TYPE_FILES = ['lab/runRecord.ts', 'lab/sim/plan.ts'];

const options = {
  entryPoints: [join(page, 'main.tsx'), join(page, 'style.css')],
  absWorkingDir: root,
  outdir: 'raft',
  write: false,
  bundle: true,
  minify: true,
  format: 'iife',
  target: 'es2022',
  charset: 'utf8',
  tsconfigRaw: {
    compilerOptions: {
      // Calls of `h` are shorter than those of the automatic runtime.
      ...{ jsx: 'react', jsxFactory: 'h', jsxFragmentFactory: 'Fragment' },
      // Leaves out the declarations of fields that have no initial value.
      useDefineForClassFields: false,
    },
  },
  plugins: [replacements],
  inject: ['preact'],
  define: { 'Number.POSITIVE_INFINITY': 'Infinity' },
  legalComments: 'none',
  logLevel: 'error',
};
const { outputFiles } = await build({ ...options, mangleProps: await internalNames() });

/**
 * The properties that can get short names: those of the internal files, and the members of classes that are not also
 * keys. A name stays if it is also a string, since planted bugs depend on such names. So does a name that may belong to
 * an object of the browser or to a recorded run, unless it is private, and the bundle uses it only behind `this.`.
 */
async function internalNames() {
  const { outputFiles, metafile } = await build({ ...options, metafile: true });
  const { members, keys, strings, ofOthers } = usesIn(outputFiles[0].text);
  const inputs = Object.keys(metafile.inputs);
  const privates = await namesIn(root, inputs, /\bprivate (?:readonly |async |get )?(\w+)/g);
  const shared = await namesIn(
    root,
    inputs.filter((path) => !INTERNAL_FILES.test(path)),
    /(\w+)/g,
  );
  const recorded = await namesIn(root, TYPE_FILES, /(\w+)/g);
  const lib = join(root, 'node_modules', 'typescript', 'lib');
  const declarations = (await readdir(lib)).filter((name) => /^lib\.(?:dom|es).*\.d\.ts$/.test(name));
  const platform = await namesIn(lib, declarations, /^\s*(?:readonly |get )?(\w+)\??[(:<]/gm);
  const names = [...new Set([...members, ...keys, ...ofOthers])]
    .filter((name) => /^[a-z]\w+$/.test(name) && name !== 'constructor' && !strings.has(name))
    .filter((name) => !shared.has(name) || (members.has(name) && !keys.has(name)))
    .filter(
      (name) =>
        !(platform.has(name) || recorded.has(name)) ||
        (privates.has(name) && !ofOthers.has(name) && !keys.has(name)),
    );
  return new RegExp(`^(?:${names.join('|')})$`);
}

/** The names in a script: of the members of its classes, of its keys and strings, and of what it takes from other objects than `this`. */
function usesIn(script) {
  const [members, keys, strings, ofOthers] = [new Set(), new Set(), new Set(), new Set()];
  const isThis = (node) => node?.kind === ts.SyntaxKind.ThisKeyword;
  const visit = (node, parent) => {
    if (ts.isStringLiteralLike(node)) strings.add(node.text);
    else if (ts.isObjectLiteralExpression(node))
      for (const { name } of node.properties) keys.add(name?.text ?? '');
    else if (ts.isPropertyAccessExpression(node))
      (isThis(node.expression) ? members : ofOthers).add(node.name.text);
    else if (ts.isObjectBindingPattern(node) && !isThis(parent.initializer))
      for (const { propertyName, name } of node.elements) ofOthers.add((propertyName ?? name).text);
    else if (ts.isClassElement(node)) members.add(node.name?.text ?? '');
    ts.forEachChild(node, (child) => visit(child, node));
  };
  visit(ts.createSourceFile('page.js', script, ts.ScriptTarget.Latest));
  return { members, keys, strings, ofOthers };
}

/** What the pattern's group matches in these files. */
async function namesIn(directory, paths, pattern) {
  const texts = await Promise.all(paths.map((path) => readFile(join(directory, path), 'utf8')));
  return new Set(Array.from(texts.join('\n').matchAll(pattern), ([, name]) => name));
}

/** The output of one kind, by its extension. */
function textOf(extension) {
  const file = outputFiles.find(({ path }) => path.endsWith(extension));
  if (file === undefined) throw new Error(`the bundler made no ${extension}`);
  return file.text;
}

// A second pass sees the bundle as one file, and makes it smaller still.
const { code } = minifySync(withoutUnusedMethods(textOf('.js')), {
  ecma: 2022,
  compress: { passes: 3, keep_fargs: false },
  mangle: true,
});
// A closing tag inside a string of the script would end the script.
const script = code.trim().replaceAll('</script', '<\\/script');
const style = textOf('.css').trim();
const hashOf = (text) => `'sha256-${createHash('sha256').update(text).digest('base64')}'`;
// The policy shows a reader that the page loads nothing. Figures are made of images in memory; lengths are written on elements.
const policy = [
  "default-src 'none'",
  `script-src ${hashOf(script)}`,
  "style-src 'unsafe-inline'",
  'img-src data: blob:',
].join('; ');

const html = `<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta http-equiv="Content-Security-Policy" content="${policy}">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>Raft, seen</title>
<link rel="icon" href="data:,">
<style>${style}</style>
</head>
<body translate="no">
<div id="page"></div>
<noscript>This page runs Raft in your browser and needs JavaScript for it.</noscript>
<script>${script}</script>
</body>
</html>
`;

await mkdir(join(folder, 'web'), { recursive: true });
await writeFile(join(folder, 'web', 'raft.html'), html);

const ui = join(folder, 'web', 'ui');
await build({
  entryPoints: [
    { in: join(dashboard, 'main.tsx'), out: 'app' },
    { in: join(dashboard, 'worker.ts'), out: 'worker' },
  ],
  outdir: ui,
  bundle: true,
  minify: true,
  format: 'esm',
  // `light-dark()` and `dialog` came to all browsers by 2024.
  target: ['chrome123', 'firefox120', 'safari17.5'],
  jsx: 'automatic',
  jsxImportSource: 'preact',
  legalComments: 'inline',
  logLevel: 'warning',
});
for (const file of ['index.html', 'icon.svg']) await cp(join(dashboard, file), join(ui, file));
