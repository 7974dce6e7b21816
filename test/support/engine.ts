// Tests run much code briefly, on cores that are all busy. V8's defaults assume spare cores: they spend a large part of
// the CPU time on optimizing functions that soon fall out of use. Servers with a process of their own are not affected.
import { setFlagsFromString } from 'node:v8';

// Later versions have a cheap optimizing compiler for such functions, and lack this flag.
if (process.versions.node.startsWith('20.')) setFlagsFromString('--interrupt-budget=1000000');
setFlagsFromString('--no-flush-bytecode');
