import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { freePorts } from '../../../src/wire/net/freePorts.js';
import { ClusterError, type Cluster, type Processes } from '../../cluster/cluster.js';
import { ProxiedCluster } from '../../cluster/proxiedCluster.js';
import type { ServerId } from '../../../lab/kit/runRecord.js';
import { UsageError } from '../../flags.js';
import { MachineError, requireShell } from '../../prerequisites.js';
import { Network } from '../network/network.js';
import { Timeline } from '../timeline/timeline.js';
import { Trace } from '../timeline/trace.js';
import { requireNoListener } from './ports.js';
import { scriptAdvice } from './scripts.js';
import { FLUSH_HINT, ServerLog } from './serverLog.js';
import { SubjectProcess, MemoryWatch } from './subjectProcess.js';
import { giveToUser, letRead } from './confinement.js';
import { shellLine, wordsOf, type Submission } from './template.js';

/** How a shell ends if it finds no program of some name. */
const NOT_FOUND = 'exit code 127';

export interface SubjectClusterOptions {
  readonly submission: Submission;
  readonly size: number;
  /** Where `serverN.log` of each server goes. */
  readonly logDir: string;
  /** How long a process may take until it listens on its port. */
  readonly startMs: number;
  /** The factor by which all time limits are stretched on this machine. */
  readonly allowance: number;
  /**
   * Whether servers reach each other through proxies, which the grader controls. Without proxies, each gets a second
   * port for its peers.
   */
  readonly counts?: boolean;
  /** The address in the config files, for servers without proxies. @default localhost */
  readonly host?: string;
}

/** The processes of a submission on free ports. Each server is started separately, and gets its own config file. */
export class SubjectCluster extends ProxiedCluster<SubjectProcess> implements Cluster, Processes {
  readonly processes: Processes = this;
  readonly dialect = 'assignment';
  /** Changes before a process is started. */
  epoch = 0;
  readonly timeline: Timeline;
  readonly trace: Trace;
  readonly network: Network;
  private readonly deathReports: string[] = [];
  /** Those of the servers that have not been started again. */
  private readonly lastingDeaths = new Map<ServerId, string>();
  private readonly memoryWatch: MemoryWatch | undefined;
  private killedProcessorMs = 0;
  private isClosed = false;

  private constructor(
    private readonly options: SubjectClusterOptions,
    ports: readonly number[],
    /** By server, its own port and those of its proxies to the others. Empty without proxies. */
    private readonly routes: readonly (readonly number[])[],
    /** By server, the port on which it may listen for its peers. Empty with proxies. */
    readonly peerPorts: readonly number[],
  ) {
    const folder = mkdtempSync(join(tmpdir(), 'surfstore-grade-'));
    const route =
      options.counts === false ? undefined : (from: number, to: number) => routes[from]?.[to] ?? 0;
    super(ports, route, { host: options.host ?? 'localhost', folder, dataRoot: undefined }, options.logDir);
    this.timeline = new Timeline(options.size);
    this.trace = new Trace(this.timeline);
    this.network = new Network(routes, this.timeline);
    const { memoryMb } = options.submission.confinement;
    if (memoryMb !== undefined) this.memoryWatch = new MemoryWatch(() => this.latest.values(), memoryMb);
  }

  /** Prepares everything; no server is running yet. @throws MachineError when a port is taken */
  static async prepare(options: SubjectClusterOptions): Promise<SubjectCluster> {
    const { size, logDir, submission, counts = true } = options;
    mkdirSync(logDir, { recursive: true });
    const routes = counts ? await chooseRoutes(size) : [];
    const spare = counts ? [] : await ascendingPorts(2 * size);
    const own = counts
      ? routes.map((ports, id) => ports[id] ?? 0)
      : (submission.ports ?? spare).slice(0, size);
    if (own.length < size)
      throw new UsageError(`--ports names ${own.length} ports, and ${size} servers are started`);
    await Promise.all(own.map(requireNoListener));
    const cluster = new SubjectCluster(options, own, routes, spare.slice(size));
    // The traceback of an earlier run must not explain a failure of this one.
    for (const id of cluster.ids) rmSync(cluster.log(id).file, { force: true });
    cluster.timeline.output.watch(cluster.ids.map((id) => cluster.log(id)));
    letRead(cluster.layout.folder, submission.confinement);
    for (const link of cluster.network.links) {
      cluster.addProxy(link.callee, link);
      await link.listen();
    }
    return cluster;
  }

  get allowance(): number {
    return this.options.allowance;
  }

  process(server: ServerId): SubjectProcess | undefined {
    return this.latest.get(server);
  }

  /**
   * @throws ClusterError when it does not start listening on its port; the last lines that it wrote are in the message
   * @throws MachineError when its port is taken, or the machine cannot run the start line
   */
  async start(server: ServerId): Promise<void> {
    // The children of a server that has died may still hold its port.
    this.latest.get(server)?.killNow();
    await requireNoListener(this.port(server));
    if (this.isClosed) throw new ClusterError('the run is over');
    this.epoch += 1;
    const { start, cwd, confinement } = this.options.submission;
    const home = this.folderOf(server);
    const line = shellLine(start, {
      id: server,
      configFile: this.writeConfigOf(server),
      ports: this.routes[server] ?? this.ports,
      peerPorts: this.routes[server] ?? this.peerPorts,
      dir: home,
    });
    this.log(server).markStart();
    const started = SubjectProcess.start(line, { cwd, home, confinement, logFile: this.log(server).file });
    if (!started.wasSpawned)
      throw new MachineError(`the system could not start a process for server ${server} in ${cwd}`);
    this.latest.set(server, started);
    this.lastingDeaths.delete(server);
    this.timeline.recordFault(server, 'start');
    void started.ended.then(() => {
      if (started.deathCause !== undefined) this.timeline.recordFault(server, 'exit');
    });
    const problem = await started.listens(this.ports[server] ?? 0, this.options.startMs, this.options.host);
    if (problem === undefined) return;
    // A process that exits by itself flushes its output.
    const hints = started.deathCause?.startsWith('exit') === true ? [] : [FLUSH_HINT];
    this.recordIfRunning(server, 'kill');
    await started.kill();
    this.latest.delete(server);
    const lines = this.log(server).tail(12);
    if (started.deathCause === NOT_FOUND) requirePrograms(start, lines);
    const written = lines.map((line) => writtenText(server, line));
    throw new ClusterError(
      [`server ${server} ${problem}`, ...hints, ...written, ...scriptAdvice(start, cwd)].join('\n'),
    );
  }

  override kill(server: ServerId): Promise<void> {
    this.noteDeaths();
    this.recordIfRunning(server, 'kill');
    this.killedProcessorMs += this.latest.get(server)?.processorTime()?.totalMs ?? 0;
    return super.kill(server);
  }

  override pause(server: ServerId): Promise<void> {
    this.recordIfRunning(server, 'pause');
    return super.pause(server);
  }

  override resume(server: ServerId): Promise<void> {
    this.recordIfRunning(server, 'resume');
    return super.resume(server);
  }

  /** The CPU time that all servers have used so far; 0 where the system does not report it. */
  processorMs(): number {
    const running = [...this.latest.values()].map((process) => process.processorTime()?.totalMs ?? 0);
    return running.reduce((sum, ms) => sum + ms, this.killedProcessorMs);
  }

  deaths(): readonly string[] {
    this.noteDeaths();
    return this.deathReports;
  }

  /** Like {@link deaths}, without the servers that have been started again. */
  currentDeaths(): string[] {
    this.noteDeaths();
    return [...this.lastingDeaths.values()];
  }

  log(server: ServerId): ServerLog {
    return new ServerLog(this.logFile(server));
  }

  /** The last lines that one server has printed during the check in progress. */
  lastWords(): string[] {
    return this.timeline.output.lastWordsIn(this.trace.period);
  }

  override close(): Promise<void> {
    this.isClosed = true;
    return super.close();
  }

  protected cleanUp(): void {
    this.isClosed = true;
    this.memoryWatch?.end();
    this.timeline.output.stop();
    for (const id of this.ids) this.log(id).shorten();
    rmSync(this.layout.folder, { recursive: true, force: true, maxRetries: 5 });
  }

  private recordIfRunning(server: ServerId, kind: 'kill' | 'pause' | 'resume'): void {
    if (this.latest.get(server)?.isRunning === true) this.timeline.recordFault(server, kind);
  }

  private noteDeaths(): void {
    for (const [server, process] of this.latest) {
      const { deathCause } = process;
      if (deathCause === undefined) continue;
      process.killNow();
      const lastLines = this.log(server).tail(3);
      const report = `server ${server} ended on its own (${deathCause})${lastLines.length > 0 ? `: ${lastLines.join(' | ')}` : ''}`;
      this.deathReports.push(report);
      this.lastingDeaths.set(server, report);
      this.latest.delete(server);
    }
  }

  private folderOf(server: ServerId): string {
    const folder = join(this.layout.folder, `server${server}`);
    mkdirSync(folder, { recursive: true });
    giveToUser(folder, this.options.submission.confinement);
    return folder;
  }
}

/** The ports ascend in every config file, because a server may number its peers by sorting their addresses. */
async function ascendingPorts(count: number): Promise<number[]> {
  return (await freePorts(count)).sort((one, other) => one - other);
}

/** The ports of each server's config file. Each ordered pair of servers has its own proxy, so that a message's sender is known. */
async function chooseRoutes(size: number): Promise<number[][]> {
  const ports = await ascendingPorts(size * size);
  return Array.from({ length: size }, (_, caller) => ports.filter((_port, place) => place % size === caller));
}

/**
 * A program that the start line names without a path, such as `python3`, belongs to the machine. One with a path, or one
 * that only a script of the submission names, is the submission's concern.
 *
 * @throws MachineError if the shell has written that it found no such program
 */
function requirePrograms(start: string, written: readonly string[]): void {
  const missing = written
    .map((line) => /: ([^\s/]+): (?:command )?not found$/.exec(line)?.[1])
    .find((name) => name !== undefined && wordsOf(start).includes(name));
  if (missing !== undefined)
    throw new MachineError(
      `the start line needs ${missing}, which was not found on this machine: install it, or correct the start line`,
    );
  // A shell reports a missing program in this way if PATH has a folder that its user cannot read.
  const denied = written.flatMap((line) => /: ([\w.+-]+): Permission denied$/.exec(line)?.[1] ?? []);
  requireShell('the start line', ...denied.filter((name) => wordsOf(start).includes(name)));
}

/** Whether a note of a trace is one that a server wrote. */
export function isFromLog(line: string): boolean {
  return /^server \d+ wrote: /.test(line);
}

function writtenText(server: ServerId, line: string): string {
  return `server ${server} wrote: ${line}`;
}
