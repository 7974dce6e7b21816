import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pino } from 'pino';
import { parseClusterFile, serverOf } from '../../../../src/config/clusterFile.js';
import { defaultOptions } from '../../../../src/config/options.js';
import { watchedTokens } from '../../../../src/config/tokensFile.js';
import { startServer, type RunningServer } from '../../../../src/server/start.js';
import { freePorts } from '../../../../lab/cluster/ports.js';
import { until } from '../../../../lab/cluster/waiting.js';
import { exchangeRaw } from '../../../support/xmlrpcServer.js';

/** The token of a level; all of them are in {@link ALL_TOKENS}. */
export function tokenOf(level: string): string {
  return `s3cret:of-${level}-0123456789`;
}

export const ALL_TOKENS: readonly string[] = [
  `read ${tokenOf('read')} monitor`,
  `write ${tokenOf('write')} laptop`,
  `operate ${tokenOf('operate')} admin`,
  `peer ${tokenOf('peer')} servers`,
  `monitor ${tokenOf('monitor')} prometheus`,
  `backup ${tokenOf('backup')} backups`,
];

export function bearer(level: string): string {
  return `Authorization: Bearer ${tokenOf(level)}`;
}

export function basic(level: string): string {
  return `Authorization: Basic ${Buffer.from(`anybody:${tokenOf(level)}`).toString('base64')}`;
}

/** A whole request. @param line such as `GET /keys` */
export function requestText(line: string, headers: readonly string[] = [], body = ''): string {
  const isChunked = headers.includes('Transfer-Encoding: chunked');
  const length = isChunked ? [] : [`Content-Length: ${Buffer.byteLength(body)}`];
  const sent = isChunked ? `${body.length.toString(16)}\r\n${body}\r\n0\r\n\r\n` : body;
  return [`${line} HTTP/1.1`, 'Host: localhost', ...length, ...headers, '', sent].join('\r\n');
}

/** The only server of a cluster, in this process, so that a test need not wait until it reads its tokens. */
export class GuardedServer {
  readonly logLines: string[] = [];
  port = 0;
  private readonly folder = mkdtempSync(join(tmpdir(), 'surfstore-tokens-'));
  private readonly file = join(this.folder, 'tokens');
  private readonly tokens;
  private running: RunningServer | undefined;

  constructor() {
    this.write(ALL_TOKENS);
    this.tokens = watchedTokens(this.file);
  }

  /** Resolves when it leads. */
  async start(): Promise<void> {
    [this.port = 0] = await freePorts(1);
    const cluster = parseClusterFile(`M: 1\nmetadata0: 127.0.0.1:${this.port}`, 'cluster.txt');
    this.running = await startServer({
      ...{ cluster, server: serverOf(cluster, '0'), tokens: this.tokens, listener: {} },
      options: { ...defaultOptions, allowOrigins: 'https://example.org' },
      log: pino({ level: 'trace' }, { write: (line) => void this.logLines.push(line) }),
    });
    await until('it is ready', async () => (await this.ask('GET /readyz')).status === 200, 60_000);
  }

  /** Resolves when the server has read these lines. */
  async change(lines: readonly string[]): Promise<void> {
    this.write(lines);
    // The first may be one that the timer began before the change.
    await this.tokens.check();
    await this.tokens.check();
  }

  ask(line: string, headers: readonly string[] = [], body = ''): ReturnType<typeof exchangeRaw> {
    return exchangeRaw(this.port, requestText(line, [...headers, 'Connection: close'], body));
  }

  async stop(): Promise<void> {
    await this.running?.stop();
    rmSync(this.folder, { recursive: true });
  }

  private write(lines: readonly string[]): void {
    writeFileSync(this.file, lines.join('\n'), { mode: 0o600 });
  }
}
