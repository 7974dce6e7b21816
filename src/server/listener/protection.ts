// Keeps a forgotten flag from opening a server. The data directory remembers how it has been protected.
import { existsSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { pathWord } from '../../config/advice.js';
import { ConfigError, type ServerAddress } from '../../config/clusterFile.js';
import { type ServerOptions, teamFlagOf } from '../../config/options.js';
import { isLoopbackOnly } from '../../process/listenAddresses.js';
import type { ServerSetup } from '../setup.js';
import { syncDirectory } from '../storage/fileSystem.js';

const PROTECTIONS = ['tokens', 'tls'] as const;

/** An empty file, whose existence is the mark. */
function markOf(dataDir: string, protection: (typeof PROTECTIONS)[number]): string {
  return join(dataDir, `needs-${protection}`);
}

/** @throws ConfigError if these options would let in callers whom the operator has not admitted */
export function requireProtection(server: ServerAddress, options: ServerOptions): void {
  const { dataDir, tokens, bind } = options;
  for (const protection of PROTECTIONS)
    if (dataDir !== undefined && options[protection] === undefined && existsSync(markOf(dataDir, protection)))
      throw new ConfigError(
        `${dataDir} has been served with --${protection}: add that flag again; to serve it without, first run: rm ${pathWord(markOf(dataDir, protection))}`,
      );
  const teamFlag = teamFlagOf(options);
  if (teamFlag !== undefined && tokens === undefined && !isLoopbackOnly(server.host, bind))
    throw new ConfigError(
      `other machines can reach this server, so ${teamFlag} needs --tokens FILE; surfstore setup writes a secure cluster. ` +
        "To let everybody read and write on purpose, run echo 'peer *' > open.tokens, and add --tokens open.tokens",
    );
}

/** Marks the data directory, which must be open, with the protections that are in effect. */
export async function rememberProtection({ options, tokens, tls }: ServerSetup): Promise<void> {
  const { dataDir, allowPlain } = options;
  if (dataDir === undefined) return;
  const isInEffect = {
    tokens: tokens !== undefined && tokens.current.everybody.level !== 'peer',
    tls: tls !== undefined && !allowPlain,
  };
  for (const protection of PROTECTIONS) {
    const mark = markOf(dataDir, protection);
    if (!isInEffect[protection] || existsSync(mark)) continue;
    await writeFile(mark, '', { mode: 0o600 });
    await syncDirectory(dataDir);
  }
}
