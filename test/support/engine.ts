// Tests run much code briefly, on cores that are all busy. V8's defaults assume spare cores: they spend a large part of
// the CPU time on optimizing functions that soon fall out of use. Servers with a process of their own are not affected.
import { setFlagsFromString } from 'node:v8';

export const ENGINE_FLAGS = [
  '--no-flush-bytecode',
  // Later versions have a cheap optimizing compiler for such functions, and lack this flag.
  ...(process.versions.node.startsWith('20.') ? ['--interrupt-budget=400000'] : []),
];
for (const flag of ENGINE_FLAGS) setFlagsFromString(flag);

// Node.js parses these certificates at every start. Only npm needs them, unless npm has a file of its own.
if (process.env['npm_config_cafile'] !== undefined) delete process.env['NODE_EXTRA_CA_CERTS'];
