#!/usr/bin/env node
import '../process/nodeCheck.js';
import { DESCRIPTORS_MIN, descriptorLimit } from '../process/descriptors.js';
import { installDefaultSignalHandlers } from '../process/signals.js';

installDefaultSignalHandlers();

// Loading the program opens many files at once. If there are too many, Node only says that it cannot find a package, so
// the limit is checked before anything else is loaded. Node has already raised its soft limit to the hard one.
const limit = descriptorLimit();
if (limit < DESCRIPTORS_MIN) {
  process.stderr.write(
    `surfstore: a process may have only ${limit} files and connections open here, and only root can raise ` +
      `that hard limit: start again from a shell that has not lowered it, after \`ulimit -n ${4 * DESCRIPTORS_MIN}\` ` +
      `(at least ${DESCRIPTORS_MIN})\n`,
  );
  process.exitCode = 1;
} else {
  const { runProgram } = await import('./program.js');
  await runProgram();
}
