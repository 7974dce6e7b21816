import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryFolder } from '../../lab/cluster/cluster.js';
import { root } from '../../lab/cluster/program.js';

/** Runs `npm pack` on a copy of the tree that lacks the bundled dependencies, which take long to read and compress. */
export function pack(): { readonly paths: string[]; readonly unpackInto: (folder: string) => void } {
  const cwd = temporaryFolder();
  const parts = readdirSync(root).filter((name) => !['node_modules', '.git'].includes(name));
  execFileSync('cp', ['-R', ...parts, cwd], { cwd: root });
  const manifest = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')) as object;
  // The copy has no scripts, because npm would run `prepare` even with --ignore-scripts.
  writeFileSync(join(cwd, 'package.json'), JSON.stringify({ ...manifest, scripts: {} }));
  // Without the last two flags, npm may ask the registry for a newer npm, and wait for an answer.
  const text = execFileSync('npm', ['pack', '--json', '--offline', '--no-update-notifier'], {
    cwd,
    stdio: 'pipe',
  });
  const [{ filename, files }] = JSON.parse(String(text)) as [{ filename: string; files: { path: string }[] }];
  const input = readFileSync(join(cwd, filename));
  return {
    paths: files.map(({ path }) => path),
    unpackInto: (folder) =>
      void execFileSync('tar', ['-xzf', '-', '-C', folder, '--strip-components=1'], { input }),
  };
}
