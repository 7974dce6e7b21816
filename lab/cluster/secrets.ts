import { randomBytes } from 'node:crypto';
import { cpSync, mkdirSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryFolder, type Cluster } from './cluster.js';
import { surfstore } from './program.js';

export function newToken(): string {
  return randomBytes(16).toString('hex');
}

/** The paths of the files with which a client of the etcd API logs in. */
export interface ClientCertificate {
  readonly cert: string;
  readonly key: string;
}

/** The operator's certificates and tokens for a cluster, and the copy that each server has of them. */
export class ClusterSecrets {
  readonly folder = temporaryFolder();
  /** The directory of `surfstore certs`. */
  readonly tls = join(this.folder, 'tls');
  readonly ca = join(this.tls, 'ca.crt');

  constructor(private readonly cluster: Cluster) {}

  /** Runs `surfstore certs`, and returns what it says. */
  certs(...flags: readonly string[]): Promise<string> {
    return surfstore(['certs', this.cluster.configFile, this.tls, ...flags]).output();
  }

  async issueClientCertificate(name: string): Promise<ClientCertificate> {
    await this.certs('--client', name);
    return { cert: `${this.tls}-${name}.crt`, key: `${this.tls}-${name}.key` };
  }

  /** Gives a server the present certificates, and these lines as its tokens. */
  copyTo(id: number, tokens: readonly string[]): void {
    const { tls, tokens: file } = this.pathsOf(id);
    mkdirSync(tls, { recursive: true });
    cpSync(this.tls, tls, { recursive: true });
    writeFileSync(`${file}.new`, tokens.join('\n'), { mode: 0o600 });
    renameSync(`${file}.new`, file);
  }

  flagsOf(id: number, isTlsOnly = true): string[] {
    const { tls, tokens } = this.pathsOf(id);
    return ['--tokens', tokens, '--tls', tls, ...(isTlsOnly ? [] : ['--allow-plain'])];
  }

  private pathsOf(id: number): { tls: string; tokens: string } {
    return {
      tls: join(this.folder, `server${id}`, 'tls'),
      tokens: join(this.folder, `server${id}`, 'tokens.txt'),
    };
  }
}
