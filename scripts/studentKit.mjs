// Builds a folder for students: the tester, its documentation, a starter and the Raft page, without a solution or the answers.
//
//   npm run student-kit -- FOLDER
//
// Each file but the starter has the same path as in this tree, so the paths in scripts, messages and pages stay valid.

import { cpSync, existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { build } from 'esbuild';

const { name, version } = JSON.parse(readFileSync(join(import.meta.dirname, '..', 'package.json'), 'utf8'));
const GUIDE = 'docs/course/students.md';
const PAGES = [GUIDE, 'docs/reference/grader.md'];
const COPIED = [
  ...PAGES,
  'docs/images/grade-diagram.png',
  'dist/web/raft.html',
  'run-tester.sh',
  'scripts/start.sh',
  'myconfig.txt',
  'LICENSE',
];
const WRITTEN = {
  // The tester reads its release from this file, by the name of the package.
  'package.json': `${JSON.stringify({ name, version, private: true, type: 'module', exports: { './package.json': './package.json' } })}\n`,
  'scripts/build.sh': '# The kit is already built.\nensure_ready() { :; }\n',
  'README.md': `# SurfStore student kit

- \`run-tester.sh\` tests your server. Start with [the guide](${GUIDE}).
- [\`starter/server.py\`](starter/server.py) is a server without Raft, to begin with. Hand in \`starter/run-server.sh\` with it.
- [The Raft page](dist/web/raft.html) runs a cluster in your browser.
`,
};

const [folder, ...more] = process.argv.slice(2);
if (folder === undefined || folder.startsWith('-') || more.length > 0) {
  console.error('usage: npm run student-kit -- FOLDER');
  process.exit(2);
}
const root = join(import.meta.dirname, '..');
// npm runs scripts at the root, and keeps the caller's folder in INIT_CWD.
const kit = resolve(process.env.INIT_CWD ?? '.', folder);
// Whatever is in the folder would be handed out with the kit.
if (existsSync(kit)) {
  console.error(`student-kit: ${kit} already exists: remove it, or name another folder`);
  process.exit(2);
}

for (const path of COPIED) cpSync(join(root, path), join(kit, path));
for (const file of ['server.py', 'run-server.sh'])
  cpSync(join(root, 'chaos/grade/starter', file), join(kit, 'starter', file));
for (const [path, text] of Object.entries(WRITTEN)) writeFileSync(join(kit, path), text);
for (const path of PAGES) removeDeadLinks(join(kit, path));
const { metafile } = await build({
  absWorkingDir: root,
  entryPoints: ['chaos/grade/main.ts'],
  inject: ['src/process/nodeCheck.ts'],
  outfile: join(kit, 'dist/chaos/grade/main.js'),
  bundle: true,
  minify: true,
  lineLimit: 200,
  metafile: true,
  platform: 'node',
  target: 'node20',
  format: 'esm',
  // CommonJS packages require the modules of Node.js.
  banner: { js: "const require = (await import('node:module')).createRequire(import.meta.url);" },
  logLevel: 'error',
});
writeFileSync(join(kit, 'THIRD-PARTY-LICENSES'), licensesOf(Object.keys(metafile.inputs)));
console.log(`student-kit: ${kit} is ready to hand out`);

/** Replaces each relative link whose target is not in the kit with its text. */
function removeDeadLinks(page) {
  const text = readFileSync(page, 'utf8').replace(
    /!?\[([^[\]]*)\]\((?!\w+:)([^)#]+)[^)]*\)/g,
    (link, label, target) => (existsSync(join(dirname(page), target)) ? link : label),
  );
  writeFileSync(page, text);
}

/** The licenses of the packages that these modules belong to, and of Preact, which the Raft page contains. */
function licensesOf(modules) {
  const packages = modules.flatMap((path) => /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(path) ?? []);
  return [...new Set([...packages, 'node_modules/preact'])]
    .flatMap((path) =>
      readdirSync(join(root, path))
        .filter((name) => /^licen[cs]e/i.test(name))
        .map(
          (name) =>
            `${path.split('node_modules/').at(-1)}\n\n${readFileSync(join(root, path, name), 'utf8')}`,
        ),
    )
    .join('\n\n');
}
