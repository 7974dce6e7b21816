import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';

/** A client's credentials for servers that have tokens and TLS. */
export interface Secrets {
  readonly token: string;
  /** The path of `ca.crt`. */
  readonly ca: string;
}

/** Writes the files of `--tokens` and `--tls` into a directory; returns the servers' flags, and a client's secrets. */
export function makeSecrets(
  main: string,
  config: string,
  directory: string,
  isLimited = false,
): { flags: string[]; secrets: Secrets } {
  const [tls, tokens] = [join(directory, 'tls'), join(directory, 'tokens.txt')];
  const [peer, token] = [randomBytes(16).toString('hex'), randomBytes(16).toString('hex')];
  execFileSync(process.execPath, [main, 'certs', config, tls]);
  const level = isLimited ? 'write:files=file-,write:files=bench,write:keys=bench' : 'write';
  writeFileSync(tokens, `peer ${peer} servers\n${level} ${token} bench\n`, { mode: 0o600 });
  return {
    flags: ['--tokens', tokens, '--tls', tls, '--tls-only'],
    secrets: { token, ca: join(tls, 'ca.crt') },
  };
}
