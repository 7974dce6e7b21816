// Runs the bundled program. Takes the place of program.js when scripts/bundleProgram.mjs has put that, and all that it
// imports, into the file beside this one.
//
// Compiling the program would take a quarter of a server's start, so the build keeps what V8 has compiled, and V8 takes
// it from there. Where Node is not the one of the build, V8 refuses that and compiles the program as usual.

import { createRequire } from 'node:module';

// An import of a built-in module would also load all its lazy parts.
const require = createRequire(import.meta.url);
const { readFileSync } = require('node:fs');
const { fileURLToPath } = require('node:url');
const { Script } = require('node:vm');

const isKeyCommand = /^kv (?:get|set|put|append|list|delete)$/.test(process.argv.slice(2, 4).join(' '));
const bundle = fileURLToPath(new URL(isKeyCommand ? 'keys.bundle' : 'program.bundle', import.meta.url));

/** Most key commands use none of these modules, so they are loaded on first use. */
function requireLazily(name) {
  if (!/^node:(?:tls|crypto|child_process)$/.test(name)) return require(name);
  return new Proxy({}, { get: (_empty, member) => require(name)[member] });
}

function compiledByTheBuild() {
  try {
    return readFileSync(`${bundle}.cache`);
  } catch {
    return undefined;
  }
}

// V8 also refuses code that was compiled under other flags, and most servers set the size of their heap. The heap keeps
// that size; only worker threads would lose it, and a server has none.
if (process.argv[2] === 'server' && process.env.SURFSTORE_TUNE_V8 !== '0')
  require('node:v8').setFlagsFromString('--max-old-space-size=0');

const filename = `${bundle}.js`;
// The bundle is plain ASCII, which is read soonest, and kept in a byte per character, as Latin-1.
const script = new Script(readFileSync(filename, 'latin1'), {
  filename,
  cachedData: compiledByTheBuild(),
});
const module = { exports: {} };
script.runInThisContext()(isKeyCommand ? requireLazily : require, module, import.meta.url);

export const { runProgram, runCommand, embedServer } = module.exports;

/** All that V8 has compiled of the program so far, for the build to keep. */
export const compiledCode = () => script.createCachedData();
