import { once } from 'node:events';
import { copyFileSync, readFileSync, renameSync } from 'node:fs';
import { request as plainRequest, type IncomingMessage } from 'node:http';
import { request as secureRequest } from 'node:https';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import type { SurfStoreClientOptions } from '../../src/client/index.js';
import { readClusterFile } from '../../src/config/clusterFile.js';
import { LONG_TIMEOUT_MS, type Cluster } from '../cluster/cluster.js';
import { surfstore, type Program } from '../cluster/program.js';
import { ClusterSecrets, newToken } from '../cluster/secrets.js';

/** The operator uses the token of the peers, and the workloads use the other. */
interface Tokens {
  readonly peer: string;
  readonly write: string;
}

export function newTokens(): Tokens {
  return { peer: newToken(), write: newToken() };
}

/** Each token has the name of its role. */
export function linesOf({ peer, write }: Tokens): string[] {
  return [`peer ${peer} peer`, `write ${write} write`];
}

interface RequestOptions {
  readonly method?: string;
  /** @default the token of the workloads */
  readonly token?: string;
  /** An object is sent as JSON. */
  readonly body?: Buffer | object;
  /** The client hangs up after this long. */
  readonly timeoutMs?: number;
  /** The client waits this long before it reads the body of the response. */
  readonly stallMs?: number;
}

/** The current certificates and tokens of a cluster, and the ways in which clients reach it with them. */
export class Access {
  readonly secrets: ClusterSecrets;
  /** The lines of the servers' token file. Without any, servers start without TLS and tokens. */
  tokenFile: readonly string[] = [];
  isTlsOnly = true;
  /** The credentials of the clients. An empty string means none. */
  tokens: Tokens = { peer: '', write: '' };
  ca = '';

  constructor(
    private readonly cluster: Cluster,
    private readonly main: string | undefined,
  ) {
    this.secrets = new ClusterSecrets(cluster);
  }

  get isSecure(): boolean {
    return this.ca !== '';
  }

  /** Turns on TLS and tokens before any server has started. */
  async secure(): Promise<void> {
    await this.secrets.certs();
    this.giveClients(newTokens());
    this.tokenFile = linesOf(this.tokens);
  }

  /** Gives a server the current secrets, and returns the flags that name them. */
  provision(id: number): string[] {
    if (this.tokenFile.length === 0) return [];
    this.secrets.copyTo(id, this.tokenFile);
    return this.secrets.flagsOf(id, this.isTlsOnly);
  }

  /** Gives the clients these tokens, and their own copy of the current `ca.crt`. */
  giveClients(tokens: Tokens): void {
    this.tokens = tokens;
    this.ca = join(this.secrets.folder, 'clients.crt');
    copyFileSync(this.secrets.ca, `${this.ca}.new`);
    renameSync(`${this.ca}.new`, this.ca);
  }

  /** The options of a library client, which follows later rotations of its token and of the authority. */
  clientOptions(role: keyof Tokens = 'write'): SurfStoreClientOptions {
    const { servers } = readClusterFile(this.cluster.configFile);
    const token = this.isSecure ? (): string => this.tokens[role] : '';
    return { servers, token, ca: this.ca, deadlineMs: LONG_TIMEOUT_MS };
  }

  /** Starts a command of the program under test. */
  command(args: readonly string[], role: keyof Tokens, env: Readonly<Record<string, string>> = {}): Program {
    const credentials = this.isSecure && { SURFSTORE_TOKEN: this.tokens[role], SURFSTORE_CA: this.ca };
    return surfstore(args, { main: this.main, env: { ...credentials, ...env } });
  }

  /** One HTTP request on a new connection. The status is 0 if there is no complete response. */
  async request(
    id: number,
    path: string,
    {
      body,
      method = body ? 'POST' : 'GET',
      timeoutMs = LONG_TIMEOUT_MS,
      stallMs = 0,
      token = this.tokens.write,
    }: RequestOptions = {},
  ): Promise<{ status: number; body: Buffer }> {
    const isJson = body !== undefined && !Buffer.isBuffer(body);
    const call = (this.isSecure ? secureRequest : plainRequest)({
      ...{ host: 'localhost', port: this.cluster.port(id), path, method, agent: false },
      ...(this.isSecure && { ca: readFileSync(this.ca) }),
      headers: {
        ...(isJson && { 'Content-Type': 'application/json' }),
        ...(this.isSecure && { Authorization: `Bearer ${token}` }),
      },
      signal: AbortSignal.timeout(timeoutMs),
    });
    // An error after the response has begun ends its body, too.
    call.on('error', () => undefined).end(isJson ? JSON.stringify(body) : body);
    try {
      const [response] = (await once(call, 'response')) as [IncomingMessage];
      if (stallMs > 0) await sleep(stallMs);
      const content = await buffer(response);
      // An aborted request discards the part of its response that has not been read yet.
      const isWhole = Number(response.headers['content-length'] ?? content.length) === content.length;
      return { status: isWhole ? (response.statusCode ?? 0) : 0, body: content };
    } catch (error) {
      return { status: 0, body: Buffer.from(String(error)) };
    }
  }
}
