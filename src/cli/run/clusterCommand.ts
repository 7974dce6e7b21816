import type { Command } from 'commander';
import { fork, type ChildProcess } from 'node:child_process';
import { join, resolve as resolvePath } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { CredentialOptions } from '../../client/cluster/credentials.js';
import { connect, type Cluster } from '../../client/index.js';
import { mainProgram } from '../../config/builtFiles.js';
import { readClusterFile, type ClusterConfig } from '../../config/clusterFile.js';
import type { ServerOptions } from '../../config/options.js';
import { shellWord } from '../../util/shellWord.js';
import { withoutPlaceholders } from '../../config/placeholder.js';
import { findServerFolder, withFolderDefaults } from '../../config/serverFolder.js';
import { tlsPathsIn } from '../../config/tlsFiles.js';
import { watchedTokens } from '../../config/tokensFile.js';
import { onStopSignal } from '../../process/signals.js';
import { makeDirectory } from '../../server/storage/directory.js';
import { addressOf } from '../../wire/net/connections.js';
import { errorOf } from '../../util/errors.js';
import { messageOf } from '../../util/errors.js';
import { treatOutputAs } from '../../process/stdio.js';
import { CommandError, EXIT, type ExitCode, stopText } from '../shared/command.js';
import { ALL_STOP_MESSAGE, READY_MESSAGE, addServerFlags } from './serverCommand.js';
import {
  clusterTable,
  leaderOf,
  viewCluster,
  waitForLeader,
  type ServerAnswer,
} from '../operate/statusCommand.js';
import { serverOptionsFrom } from './serverLaunch.js';

/** After this time without a leader, the user is told why there is no table yet. */
const LEADER_MS = 15_000;
/** The time in which all servers usually follow a new leader. */
const FOLLOW_MS = 2_000;
const FOLLOW_STEP_MS = 50;
const STOP_MS = 5_000;

/** A server that ends without having been asked to. */
interface UnexpectedExit {
  readonly id: number;
  readonly how: string;
  readonly exitCode: ExitCode;
}

export function clusterCommand(program: Command): void {
  const command = program
    .command('cluster')
    .description('run all servers of a cluster on this machine, one process each, until Ctrl-C')
    .argument('<config>', 'cluster file, or the folder that setup has written');
  addServerFlags(command).action((config: string, flags: Partial<ServerOptions>, self: Command) => {
    const folder = findServerFolder(config);
    const options = serverOptionsFrom(
      folder === undefined ? flags : withFolderDefaults(flags, folder, folder.data),
    );
    return runCluster(config, (id) => flagsOf(self, id), credentialsFor(options), options.dataDir);
  });
}

/** The credentials that servers with these options present to each other. */
function credentialsFor({ tokens, tls }: ServerOptions): CredentialOptions {
  return {
    token: tokens === undefined ? '' : (watchedTokens(tokens).current.peerToken ?? ''),
    ca: tls === undefined ? '' : tlsPathsIn(tls).ca,
  };
}

/**
 * Runs all servers of the cluster file until this process is told to stop.
 *
 * @param credentials for calls to these servers; the credentials in the environment belong to another cluster
 *
 * @param dataDir the parent of the servers' data directories
 */
export async function runCluster(
  config: string,
  serverFlags: (id: number) => readonly string[],
  credentials: CredentialOptions = { token: '', ca: '' },
  dataDir?: string,
): Promise<void> {
  treatOutputAs('optional');
  const cluster = {
    servers: withoutPlaceholders(readClusterFile(findServerFolder(config)?.clusterFile ?? config).servers),
  };
  const children = new Children(config, serverFlags);
  const interrupted = new Promise<'interrupted'>((resolve) => {
    const onSignal = (signal: NodeJS.Signals): void => {
      if (children.isStopping) children.killAll();
      // The servers log only the SIGTERM that they get from here.
      else if (signal === 'SIGHUP') process.stderr.write(`surfstore: ${stopText(signal)}\n`);
      resolve('interrupted');
    };
    onStopSignal(onSignal);
  });
  const ending = new AbortController();
  try {
    // Create the parent here, because a server would create it with the default mode. The servers report any failure.
    if (dataDir !== undefined) await makeDirectory(resolvePath(dataDir)).catch(() => undefined);
    const ready = children.startAll(cluster);
    const started = await Promise.race([ready, children.anyExit, interrupted]);
    if (started === 'interrupted') return;
    if (started !== undefined)
      throw new CommandError(`server ${started.id} could not start (${started.how})`, started.exitCode);
    children.reportsExits = true;
    void introduce(cluster, credentials, ending.signal);
    const ended = await Promise.race([children.allExited(), interrupted]);
    if (ended !== 'interrupted') throw new CommandError('all servers have ended');
  } finally {
    ending.abort();
    await children.stopAll();
  }
}

/** Shows the servers' addresses and the leader, unless the servers are stopped before there is one. */
async function introduce(
  cluster: ClusterConfig,
  credentials: CredentialOptions,
  signal: AbortSignal,
): Promise<void> {
  // The servers run on this machine, whatever their names are.
  const servers = cluster.servers.map((server) => ({ ...server, isPlain: true }));
  const client = connect({ servers, ...credentials });
  signal.addEventListener('abort', () => client.close());
  const notice = `surfstore: no leader was elected within ${LEADER_MS / 1000} s; still waiting\n`;
  const late = setTimeout(() => process.stderr.write(notice), LEADER_MS);
  try {
    const elected = await waitForLeader(() => viewCluster(cluster, client.cluster), Infinity, signal).finally(
      () => clearTimeout(late),
    );
    const views = await waitForFollowers(cluster, client.cluster, elected);
    const [first] = cluster.servers;
    const scheme = credentials.ca === '' ? 'http' : 'https';
    const dashboard = first === undefined ? '' : `Dashboard: ${scheme}://${addressOf(first)}/ui/\n`;
    const stop = `Ctrl-C stops all servers. For a job in the background, use kill ${process.pid}.`;
    process.stdout.write(`${clusterTable(views)}\n${dashboard}${stop}\n`);
  } catch (error) {
    if (!signal.aborted) process.stderr.write(`surfstore: ${messageOf(error)}\n`);
  } finally {
    client.close();
  }
}

/** Waits briefly until all servers know the leader. After the timeout, the status is shown as it is. */
async function waitForFollowers(
  cluster: ClusterConfig,
  client: Cluster,
  elected: readonly ServerAnswer[],
): Promise<readonly ServerAnswer[]> {
  const endsAt = performance.now() + FOLLOW_MS;
  let views = elected;
  while (!views.every(({ status }) => status?.leader === leaderOf(views)?.id)) {
    if (performance.now() >= endsAt) break;
    await sleep(FOLLOW_STEP_MS);
    views = await viewCluster(cluster, client);
  }
  return views;
}

/** The server processes. They end by themselves when this process is gone. */
class Children {
  readonly anyExit: Promise<UnexpectedExit>;
  /** Whether a process that ends is reported at once. */
  reportsExits = false;
  private readonly children = new Map<number, ChildProcess>();
  private readonly exits: Promise<void>[] = [];
  private reportExit: (exit: UnexpectedExit) => void = () => undefined;
  private stopping = false;

  constructor(
    private readonly config: string,
    private readonly flagsOf: (id: number) => readonly string[],
  ) {
    this.anyExit = new Promise((resolve) => (this.reportExit = resolve));
  }

  /** Resolves when all servers answer. */
  async startAll(cluster: ClusterConfig): Promise<undefined> {
    await Promise.all(cluster.servers.map(({ id }) => this.start(id)));
    return undefined;
  }

  async allExited(): Promise<void> {
    await Promise.all(this.exits);
  }

  get isStopping(): boolean {
    return this.stopping;
  }

  /** Tells all servers to stop, and kills those that have not stopped in time. */
  async stopAll(): Promise<void> {
    this.stopping = true;
    // Sending to a child that has just exited fails; the callback receives that error.
    for (const child of this.children.values()) child.send(ALL_STOP_MESSAGE, () => undefined);
    for (const child of this.children.values()) child.kill('SIGTERM');
    const deadline = setTimeout(() => this.killAll(), STOP_MS);
    await this.allExited();
    clearTimeout(deadline);
  }

  killAll(): void {
    for (const child of this.children.values()) child.kill('SIGKILL');
  }

  private start(id: number): Promise<void> {
    const args = ['server', this.config, String(id), ...this.flagsOf(id)];
    let child: ChildProcess;
    try {
      child = fork(mainProgram, args, { stdio: ['ignore', 'ignore', 'inherit', 'ipc'] });
    } catch (error) {
      // For some causes, such as too little memory, Node emits no event.
      throw new CommandError(`server ${id} could not start (${errorOf(error).message})`);
    }
    this.children.set(id, child);
    this.exits.push(
      new Promise((resolve) => {
        const end = (how: string, exitCode: ExitCode): void => {
          if (!this.children.delete(id)) return;
          this.noteExit({ id, how, exitCode });
          resolve();
        };
        child.once('exit', (code, signal) =>
          end(signal ?? `exit code ${code ?? EXIT.failure}`, code === EXIT.usage ? EXIT.usage : EXIT.failure),
        );
        // If the spawn fails, for lack of memory or process slots, there is no exit event.
        child.on('error', (error) => {
          if (child.pid === undefined) end(error.message, EXIT.failure);
        });
      }),
    );
    return new Promise((resolve) => {
      child.on('message', (message) => {
        if (message === READY_MESSAGE) resolve();
      });
    });
  }

  private noteExit(exit: UnexpectedExit): void {
    if (this.stopping) return;
    if (this.reportsExits) process.stderr.write(`surfstore: ${this.exitText(exit)}\n`);
    this.reportExit(exit);
  }

  private exitText({ id, how }: UnexpectedExit): string {
    const running = this.children.size;
    const all = this.exits.length;
    const majority = running > all / 2 ? '' : ', which is not a majority';
    const again = ['surfstore', 'server', this.config, String(id), ...this.flagsOf(id)]
      .map(shellWord)
      .join(' ');
    return `server ${id} has ended (${how}) and is not restarted; ${running} of ${all} still run here${majority}; to start it: ${again}`;
  }
}

/** The flags for one server: those of the command, with the server's own data directory and gRPC port. */
function flagsOf(command: Command, id: number): string[] {
  return command.options.flatMap((option) => {
    const name = option.attributeName();
    if (command.getOptionValueSource(name) !== 'cli') return [];
    const value: unknown = command.getOptionValue(name);
    if (name === 'dataDir') return [option.long ?? '', join(String(value), `server${id}`)];
    if (name === 'grpcPort') return [option.long ?? '', String(Number(value) + id)];
    if (typeof value !== 'boolean') return [option.long ?? '', String(value)];
    return value === option.negate ? [] : [option.long ?? ''];
  });
}
