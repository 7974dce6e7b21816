import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseClusterFile, type ServerAddress } from '../../../src/config/clusterFile.js';
import { TcpProxy } from '../../cluster/tcpProxy.js';
import { freePorts } from '../../../src/wire/net/freePorts.js';
import { ClusterError, type Cluster, type MessageCounts, type Processes } from '../../cluster/cluster.js';
import type { ServerId } from '../../../lab/runRecord.js';
import { UsageError } from '../../flags.js';
import { scriptAdvice } from './scripts.js';
import { FLUSH_HINT, isErrorLine, ServerLog } from './serverLog.js';
import { SubjectProcess, MemoryWatch } from './subjectProcess.js';
import { handOver, letRead } from './confinement.js';
import { shellLine, type Submission } from './template.js';

export interface SubjectClusterOptions {
  readonly submission: Submission;
  readonly size: number;
  /** Where `serverN.log` of each server goes. */
  readonly logDir: string;
  /** How long a process may take until it listens on its port. */
  readonly startMs: number;
  /**
   * Whether servers reach each other through proxies that count what they send. Without proxies, each gets a second
   * port for its peers.
   */
  readonly counts?: boolean;
}

/**
 * The processes of a submission on free ports. Each is started separately, and gets its own config file, in which the
 * others are reached through proxies that count what they send.
 */
export class SubjectCluster implements Cluster, Processes {
  readonly processes: Processes = this;
  readonly dialect = 'assignment';
  readonly durable = false;
  private readonly running = new Map<ServerId, SubjectProcess>();
  private readonly fallen: string[] = [];
  private readonly proxies: TcpProxy[] = [];
  private readonly folder = mkdtempSync(join(tmpdir(), 'surfstore-grade-'));
  private readonly onExit = (): void => this.killNow();
  private readonly memoryWatch: MemoryWatch | undefined;
  private isClosed = false;

  private constructor(
    private readonly options: SubjectClusterOptions,
    private readonly ports: readonly number[],
    /** The ports of the proxies, or those on which the servers talk to each other. */
    readonly peerPorts: readonly number[],
    readonly servers: readonly ServerAddress[],
  ) {
    const { memoryMb } = options.submission.confinement;
    if (memoryMb !== undefined) this.memoryWatch = new MemoryWatch(() => this.running.values(), memoryMb);
  }

  /** Prepares everything; no server is running yet. */
  static async prepare(options: SubjectClusterOptions): Promise<SubjectCluster> {
    const { size, logDir, submission, counts = true } = options;
    mkdirSync(logDir, { recursive: true });
    const ports = await freePorts(2 * size);
    const own = submission.ports?.slice(0, size) ?? ports.slice(0, size);
    if (own.length < size)
      throw new UsageError(`--ports names ${own.length} ports, and ${size} servers are started`);
    const { servers } = parseClusterFile(configText(own), 'the config file of the run');
    const cluster = new SubjectCluster(options, own, ports.slice(size), servers);
    process.once('exit', cluster.onExit);
    // The traceback of an earlier run must not explain a failure of this one.
    for (const { id } of servers) rmSync(cluster.log(id).file, { force: true });
    letRead(cluster.folder, submission.confinement);
    for (const [id, port] of counts ? cluster.peerPorts.entries() : [])
      cluster.proxies.push(await TcpProxy.start(own[id] ?? port, { port }));
    return cluster;
  }

  messageCounts(): MessageCounts {
    return new Map(this.proxies.map(({ requests }, server) => [server, requests]));
  }

  process(server: ServerId): SubjectProcess | undefined {
    return this.running.get(server);
  }

  /**
   * @throws ClusterError when it does not start listening on its port; the last lines that it wrote are in the message
   */
  async start(server: ServerId): Promise<void> {
    if (this.isClosed) throw new ClusterError('the run is over');
    const { start, cwd, confinement } = this.options.submission;
    const home = this.folderOf(server);
    const line = shellLine(start, {
      id: server,
      configFile: this.configFileOf(server),
      ports: this.ports,
      peerPorts: this.peerPorts,
      dir: home,
    });
    const started = SubjectProcess.start(line, { cwd, home, confinement, logFile: this.log(server).file });
    this.running.set(server, started);
    const problem = await started.listens(this.ports[server] ?? 0, this.options.startMs);
    if (problem === undefined) return;
    // A process that exits by itself flushes its output.
    const hints = started.deathCause?.startsWith('exit') === true ? [] : [FLUSH_HINT];
    await started.kill();
    this.running.delete(server);
    const written = this.log(server)
      .tail(12)
      .map((line) => writtenText(server, line));
    throw new ClusterError(
      [`server ${server} ${problem}`, ...hints, ...written, ...scriptAdvice(start, cwd)].join('\n'),
    );
  }

  async kill(server: ServerId): Promise<void> {
    this.noteDeaths();
    await this.running.get(server)?.kill();
    this.running.delete(server);
  }

  async killAll(): Promise<void> {
    await Promise.all(this.servers.map(({ id }) => this.kill(id)));
  }

  pause(server: ServerId): Promise<void> {
    this.running.get(server)?.signal('SIGSTOP');
    return Promise.resolve();
  }

  resume(server: ServerId): Promise<void> {
    this.running.get(server)?.signal('SIGCONT');
    return Promise.resolve();
  }

  deaths(): readonly string[] {
    this.noteDeaths();
    return this.fallen;
  }

  log(server: ServerId): ServerLog {
    return new ServerLog(join(this.options.logDir, `server${server}.log`));
  }

  /**
   * The last words of one server, since all run the same program: the first that logged an error, or else the first
   * that logged anything.
   */
  lastWords(): string[] {
    const all = this.servers.map(({ id }) => ({ id, lines: this.log(id).lastWords() }));
    const chosen =
      all.find(({ lines }) => lines.some(isErrorLine)) ?? all.find(({ lines }) => lines.length > 0);
    return chosen?.lines.map((line) => writtenText(chosen.id, line)) ?? [];
  }

  /** The errors with which the logs of all servers end. */
  lastErrors(): string[] {
    return this.servers.flatMap(({ id }) =>
      this.log(id)
        .lastErrors()
        .map((line) => writtenText(id, line)),
    );
  }

  async close(): Promise<void> {
    this.isClosed = true;
    await this.killAll();
    this.cleanUp();
  }

  /** Kills everything immediately, when our own process exits. */
  killNow(): void {
    this.isClosed = true;
    for (const server of this.running.values()) server.signal('SIGKILL');
    this.cleanUp();
  }

  private cleanUp(): void {
    process.removeListener('exit', this.onExit);
    this.memoryWatch?.end();
    for (const proxy of this.proxies) proxy.close();
    for (const { id } of this.servers) this.log(id).shorten();
    rmSync(this.folder, { recursive: true, force: true, maxRetries: 5 });
  }

  private noteDeaths(): void {
    for (const [server, { deathCause }] of this.running) {
      if (deathCause === undefined) continue;
      const lastLines = this.log(server).tail(3);
      this.fallen.push(
        `server ${server} ended on its own (${deathCause})${lastLines.length > 0 ? `: ${lastLines.join(' | ')}` : ''}`,
      );
      this.running.delete(server);
    }
  }

  private configFileOf(server: ServerId): string {
    const file = join(this.folder, `config-of-server${server}.txt`);
    const { counts = true } = this.options;
    const ports = this.ports.map((port, id) =>
      id === server || !counts ? port : (this.peerPorts[id] ?? port),
    );
    writeFileSync(file, configText(ports));
    return file;
  }

  private folderOf(server: ServerId): string {
    const folder = join(this.folder, `server${server}`);
    mkdirSync(folder, { recursive: true });
    handOver(folder, this.options.submission.confinement);
    return folder;
  }
}

/** Whether a line of a trace is one that a server wrote. */
export function isFromLog(line: string): boolean {
  return /^server \d+ wrote: /.test(line);
}

function writtenText(server: ServerId, line: string): string {
  return `server ${server} wrote: ${line}`;
}

/** In the format that the assignment shows. */
function configText(ports: readonly number[]): string {
  const lines = ports.map((port, id) => `metadata${id}: localhost:${port}\n`);
  return [`M: ${ports.length}\n`, ...lines].join('');
}
