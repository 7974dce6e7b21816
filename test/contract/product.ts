import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { root } from '../../lab/cluster/program.js';
import type { Contract } from './contract.js';
import { declaredLines } from './declarations.js';
import { routeLines } from './httpRoutes.js';
import { seenOfServers } from './servers.js';
import { environmentLines, exitLines, faultLines, formatLines, wordLines } from './tables.js';

/** Asks the product itself, its declarations and its running servers. */
export async function contractOfProduct(): Promise<Contract> {
  // The first two work in processes of their own, while this one reads types.
  const asked = Promise.all([seenOfServers(), commandLines()]);
  const { exports, results } = declaredLines();
  const [seen, commands] = await asked;
  return new Map([
    ['Commands and flags', [...commands, ...wordLines()]],
    ['Exit codes', exitLines()],
    ['Output of commands', seen.outputs],
    ['Environment', environmentLines()],
    ['Package', exports],
    ['XML-RPC', [...seen.methods, ...faultLines()]],
    ['HTTP', routeLines()],
    ['Answers, by example', seen.answers],
    ['Metrics', seen.metrics],
    ['Files', [...seen.files, ...formatLines(), ...results]],
  ]);
}

async function commandLines(): Promise<string[]> {
  const program = join(import.meta.dirname, 'commandsMain.ts');
  const { stdout } = await promisify(execFile)(
    process.execPath,
    ['--import', './test/support/loader.mjs', program],
    { cwd: root },
  );
  return JSON.parse(stdout) as string[];
}
