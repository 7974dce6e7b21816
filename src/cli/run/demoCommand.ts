import type { Command } from 'commander';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { shellWord } from '../../util/shellWord.js';
import { messageOf } from '../../util/errors.js';
import { freePorts } from '../../wire/net/freePorts.js';
import { runCluster } from './clusterCommand.js';
import { CommandError, print } from '../shared/command.js';

const SERVERS = 5;

export function demoCommand(program: Command): void {
  program
    .command('demo')
    .description('run five servers on free ports of this machine, until Ctrl-C; nothing is kept')
    .action(run);
}

async function run(): Promise<void> {
  const lines = (await freePorts(SERVERS)).map((port, id) => `metadata${id}: localhost:${port}\n`);
  const folder = temporaryFolder();
  try {
    const config = join(folder, 'cluster.txt');
    writeFileSync(config, [`M: ${SERVERS}\n`, ...lines].join(''));
    print(suggestions(shellWord(config)));
    await runCluster(config, () => [
      '--log-level',
      'warn',
      '--log-format',
      'pretty',
      '--allowed-hosts',
      'localhost',
    ]);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/** @throws CommandError */
function temporaryFolder(): string {
  try {
    return mkdtempSync(join(tmpdir(), 'surfstore-demo-'));
  } catch (error) {
    throw new CommandError(`the cluster file needs a temporary folder (${messageOf(error)}): set TMPDIR`);
  }
}

function suggestions(config: string): string {
  return [
    'Five servers are starting. Try these in another terminal:',
    `  surfstore kv set ${config} greeting hello`,
    `  surfstore crash ${config} leader`,
    `  surfstore kv get ${config} greeting`,
    `  surfstore health ${config}`,
    `  surfstore restore ${config} all`,
  ].join('\n');
}
