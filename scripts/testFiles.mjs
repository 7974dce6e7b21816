// Prints the files of `npm test`, sorted by name instead of by path. Tests that mostly wait, as in test/e2e, then run
// beside tests that mostly compute, and no core stays idle.

import { readdirSync } from 'node:fs';
import { basename, join } from 'node:path';

const files = readdirSync('test', { recursive: true })
  // Editors keep their lock files under hidden names.
  .filter((path) => path.endsWith('.test.ts') && !/(^|\/)\./.test(path))
  .sort()
  .sort((one, other) => basename(one).localeCompare(basename(other), 'en'));
// The shell would split a name at a space, so the name becomes a pattern.
console.log(files.map((path) => join('test', path).replace(/\s/g, '?')).join('\n'));
