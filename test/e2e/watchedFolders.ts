import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { Cluster, LONG_TIMEOUT_MS, temporaryFolder } from '../../lab/cluster/cluster.js';
import { Program, surfstoreCommand } from '../../lab/cluster/program.js';
import { until } from '../../lab/cluster/waiting.js';
import { describeTree } from '../../lab/robustness/scripts/rescue.js';
import { systemCodeOf } from '../../src/sync/folder/fileSystem.js';

/** A server, a folder with enough files for deletions in incremental rounds, and an empty folder. */
export async function twoFolders() {
  const { cluster } = await Cluster.startWithLeader(1, { durable: true, inProcess: true });
  const a = temporaryFolder();
  const b = temporaryFolder();
  const env = { XDG_STATE_HOME: temporaryFolder() };
  const write = (name: string, text = name) => {
    mkdirSync(dirname(join(a, name)), { recursive: true });
    writeFileSync(join(a, name), text);
  };
  for (let file = 0; file < 220; file += 1) write(`d${file % 10}/sub/${file}`);
  // Only whole milliseconds are synced, and this time is easily rounded the wrong way.
  execFileSync('touch', ['-d', '2024-01-01T00:00:00.000999999Z', join(a, 'd9/sub/9')]);
  const areEqual = () => {
    try {
      return isDeepStrictEqual(describeTree(a), describeTree(b));
    } catch (error) {
      if (systemCodeOf(error) === 'ENOENT') return false;
      throw error;
    }
  };
  return {
    a,
    b,
    write,
    equal: () =>
      until('the trees are equal', areEqual, LONG_TIMEOUT_MS).catch((error: unknown) => {
        assert.deepEqual(describeTree(a), describeTree(b));
        throw error;
      }),
    sync: (folder: string, flags: readonly string[] = [], command = surfstoreCommand) =>
      new Program([...command, 'sync', cluster.configFile, folder, '--tree', ...flags], { env }),
  };
}
