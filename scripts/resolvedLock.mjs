// Copies the package's manifest and lock file, and adds the conventional path of each tarball.
//
//   node scripts/resolvedLock.mjs FOLDER     for `npm ci --prefix FOLDER --replace-registry-host=always`
//
// The lock file names no registry, so npm would first download the list of all versions of every package, which takes
// longer than the rest of the installation. npm still verifies each tarball against the hash in the lock file.

import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';

const [folder] = process.argv.slice(2);
const read = (name) => JSON.parse(readFileSync(join(import.meta.dirname, '..', name), 'utf8'));

const lock = read('package-lock.json');
for (const [path, entry] of Object.entries(lock.packages)) {
  const name = entry.name ?? path.split('node_modules/').at(-1);
  if (path !== '')
    entry.resolved ??= `https://registry.invalid/${name}/-/${basename(name)}-${entry.version}.tgz`;
}
mkdirSync(folder, { recursive: true });
writeFileSync(join(folder, 'package-lock.json'), JSON.stringify(lock));
writeFileSync(join(folder, 'package.json'), JSON.stringify({ ...read('package.json'), scripts: {} }));
