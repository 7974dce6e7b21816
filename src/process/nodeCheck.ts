// Importing this module ends the process on Node.js 22.7.0. Once V8 has optimized a caller, that release writes a
// string of Latin-1 characters as Latin-1 where UTF-8 was asked for.

import { writeSync } from 'node:fs';

if (process.version === 'v22.7.0') {
  writeSync(
    process.stderr.fd,
    `surfstore: node is ${process.version}, which corrupts text that is not ASCII (nodejs/node issue 54521): ` +
      'install Node.js ^20.15 || >=22.2 <22.7 || >=22.8\n',
  );
  process.exit(1);
}
