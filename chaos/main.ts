#!/usr/bin/env node
import { Command, CommanderError } from 'commander';
import { randomInt } from 'node:crypto';
import { existsSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { counted } from '../src/util/format.js';
import { disableDebuggerSignal } from '../src/process/signals.js';
import { dateText } from './format.js';
import { findCluster } from '../src/cli/shared/clusterArgument.js';
import { clusterFileIn, useFolderCredentials } from '../src/cli/shared/clusterFolder.js';
import { parseServerAddresses } from '../src/client/cluster/addresses.js';
import { ClientError } from '../src/client/cluster/errors.js';
import { credentialsOf } from '../src/client/cluster/credentials.js';
import type { Endpoint } from '../src/wire/net/connections.js';
import { exposureOf } from '../src/wire/net/credentials.js';
import { readClusterFile } from '../src/config/clusterFile.js';
import { expandHomePaths } from '../src/config/homePaths.js';
import type { ApplicationSettings } from './application/application.js';
import { COMMAND_LOG } from './application/commandOutput.js';
import type { CalledServer } from './calls/agent.js';
import { attachedCluster, findDialect } from './cluster/attached.js';
import { deleteFilesOfRun } from './cleanUp.js';
import { ClusterError, type Cluster } from './cluster/cluster.js';
import { ManagedCluster, serverProgram } from './cluster/managed.js';
import { addFlags, type Flags, commandLine, flagsOf, splitArguments, UsageError } from './flags.js';
import { measureAllowance } from './machine.js';
import { evaluationText } from './output/evaluationText.js';
import { createFolder, writeRun } from './output/files.js';
import { scenarioList } from './output/scenarioList.js';
import { summaryTable } from './output/summaryTable.js';
import { MachineError, requireShell } from './prerequisites.js';
import { runChaos, type RunSettings } from './run.js';
import type { RunRecord } from '../lab/kit/runRecord.js';
import { clientFaultsFrom, planFrom, type RunPlan } from './runPlan.js';

/** The exit codes: no check failed, a check failed, wrong usage, or nothing was checked. */
const EXIT = { pass: 0, fail: 1, usage: 2, noRun: 3 } as const;

const SERVERS = 5;
const DISCOVERY_MS = 5_000;
const SAME_SIGNAL_MS = 1_000;
const SEED_MAX = 1_000_000;
const QUOTE_HINT = "put the whole command in quotes, as in --run 'python3 app.py'";

const { own, serverFlags } = splitArguments(process.argv.slice(2));

function createProgram(): Command {
  const program = new Command('chaos')
    .description(
      'Inject faults into a SurfStore cluster while clients use it, and check whether the cluster kept its guarantees. ' +
        'With --managed, flags after -- are passed to the servers.',
    )
    .configureHelp({ helpWidth: 80, commandUsage: (command) => `surfstore chaos ${command.usage()}` })
    .argument(
      '[config]',
      'cluster file, HOST:PORT or URL of a running cluster; its existing files and keys are not touched',
    )
    .configureOutput({
      outputError: (text, write) => {
        const isUnquoted = own.includes('--run') && /too many arguments|unknown option|'--run /.test(text);
        write(
          `chaos: ${text.trim().replace(/^error: /, '')} (${isUnquoted ? `${QUOTE_HINT}; ` : ''}see --help)\n`,
        );
      },
    })
    .exitOverride();
  return expandHomePaths(addFlags(program)).action((config: string | undefined) =>
    perform(config, flagsOf(program)),
  );
}

/** @throws UsageError, ConfigError, ClientError */
async function serversIn(config: string): Promise<CalledServer[]> {
  useFolderCredentials(config);
  const credentials = credentialsOf();
  const called = (server: CalledServer & Endpoint): CalledServer => {
    const exposure = credentials.token === undefined ? undefined : exposureOf(server, credentials);
    if (exposure !== undefined) throw new UsageError(exposure);
    const { id, label, host, port } = server;
    return { id, label, host, port, credentials };
  };
  const addresses = existsSync(config) ? undefined : parseServerAddresses(config);
  // `findCluster` would drop placeholder lines, but the monkey indexes the servers by id.
  if (addresses === undefined) return readClusterFile(clusterFileIn(config)).servers.map(called);
  // The monkey's clients use TLS only if they have a CA certificate.
  if (addresses.some(({ isTls }) => isTls) && credentials.ca?.() === undefined)
    throw new UsageError("an https address needs SURFSTORE_CA, set to the cluster's CA certificate");
  const { servers } = await findCluster(config, DISCOVERY_MS);
  if (servers.some(({ id }, place) => id !== place))
    throw new UsageError(`not all servers can be found from ${config}: give a cluster file`);
  return servers.map(called);
}

async function perform(config: string | undefined, flags: Flags): Promise<void> {
  if (flags.list === true) return void process.stdout.write(`${scenarioList()}\n`);
  checkUsage(config, flags);
  const seed = flags.seed ?? randomInt(SEED_MAX);
  const addresses = config === undefined ? undefined : await serversIn(config);
  const size = addresses?.length ?? flags.servers ?? SERVERS;
  const wanted = planFrom(flags, size, seed, 'own');
  if (flags.run !== undefined) requireShell('--run', 'mkfifo');
  const out = flags.out ?? join('chaos-results', `${dateText(new Date())}-${wanted.scenario}-${seed}`);
  createFolder(out);
  if (flags.writeEvaluation !== undefined) createFolder(dirname(flags.writeEvaluation));
  const interrupted = interruption(config);
  const allowance = await measureAllowance();

  const cluster =
    addresses === undefined
      ? await startCluster(flags, wanted, out, allowance)
      : attachedCluster(addresses, await findDialect(addresses), allowance);
  try {
    if (flags.revisions === true && cluster.dialect !== 'own')
      throw new UsageError(
        '--revisions needs transactions and change feeds, which these servers do not have',
      );
    const plan = cluster.dialect === 'own' ? wanted : planFrom(flags, size, seed, cluster.dialect);
    const settings = settingsOf(flags, plan, seed, cluster, interrupted);
    process.stderr.write(
      `chaos: ${plan.scenario}, seed ${seed}, ${counted(cluster.servers.length, 'server')}\n`,
    );
    const application = applicationOf(flags, cluster, out);
    if (application !== undefined)
      process.stderr.write(
        `chaos: running the command until it ends; its output goes to ${application.logFile}\n`,
      );
    const { record, notes } = await runChaos(cluster, { ...settings, application });
    const files = writeRun(out, record);
    if (flags.writeEvaluation !== undefined) {
      writeFileSync(flags.writeEvaluation, evaluationText(record, notes));
      files.push(flags.writeEvaluation);
    }
    process.stdout.write(`${summaryTable(record)}\n${files.join('\n')}\nagain: ${record.command}\n`);
    process.exitCode = exitCodeOf(record);
    // Another implementation may mark a deletion in another way.
    if (cluster.dialect === 'own' && !isTemporary(flags)) await cleanUp(cluster, record);
  } finally {
    await cluster.close();
  }
}

async function cleanUp(cluster: Cluster, { operations }: RunRecord): Promise<void> {
  const left = await deleteFilesOfRun(cluster, operations);
  if (left.length > 0)
    process.stderr.write(`chaos: these files of the run could not be deleted: ${left.join(', ')}\n`);
}

/** Whether the state of the servers begins and ends with this run. */
function isTemporary({ managed, dataDir }: Flags): boolean {
  return managed === true && dataDir === undefined;
}

/** A run in which no check was decided has not shown that anything works. */
function exitCodeOf({ checks, application }: RunRecord): number {
  if (checks.some(({ verdict }) => verdict === 'fail')) return EXIT.fail;
  if (application?.status === 'interrupted') return EXIT.noRun;
  if (checks.some(({ verdict }) => verdict === 'pass')) return EXIT.pass;
  process.stderr.write('chaos: no check could be decided\n');
  return EXIT.noRun;
}

/** @throws UsageError */
function checkUsage(config: string | undefined, flags: Flags): void {
  if (flags.run !== undefined) {
    if (flags.managed !== true)
      throw new UsageError('--run starts its own servers: add --managed, and give no cluster');
    if (config !== undefined || /^\s*(?:-|$)/.test(flags.run))
      throw new UsageError(`--run takes one command, and no cluster: ${QUOTE_HINT}`);
    if (serverFlags.some((flag) => /^--(?:tls|tokens)/.test(flag)))
      throw new UsageError('--run needs servers without TLS and tokens: remove those flags after --');
  }
  if ((config === undefined) === (flags.managed !== true))
    throw new UsageError('give either the cluster file of a running cluster, or --managed');
  if (flags.managed === true) return;
  const foreign = (['servers', 'dataDir', 'serverProgram'] as const).some(
    (name) => flags[name] !== undefined,
  );
  if (foreign || serverFlags.length > 0)
    throw new UsageError('--servers, --data-dir, --server-program and flags after -- require --managed');
}

function startCluster(
  flags: Flags,
  { needsDisk }: RunPlan,
  out: string,
  allowance: number,
): Promise<Cluster> {
  const hasCommand = flags.run !== undefined;
  return ManagedCluster.start({
    size: flags.servers ?? SERVERS,
    program: flags.serverProgram ?? serverProgram,
    flags: hasCommand ? ['--etcd', ...serverFlags] : serverFlags,
    state:
      flags.dataDir === undefined
        ? needsDisk || hasCommand
          ? 'temporary'
          : 'inMemory'
        : { dataDir: flags.dataDir },
    logDir: out,
    allowance,
  });
}

function applicationOf(flags: Flags, cluster: Cluster, out: string): ApplicationSettings | undefined {
  if (flags.run === undefined || !(cluster instanceof ManagedCluster)) return undefined;
  return {
    command: flags.run,
    faults: clientFaultsFrom(flags),
    serverPorts: cluster.knownPorts,
    logFile: join(out, COMMAND_LOG),
  };
}

function settingsOf(
  flags: Flags,
  plan: RunPlan,
  seed: number,
  cluster: Cluster,
  interrupted: AbortSignal,
): RunSettings {
  // On servers that may hold data from earlier runs, this run's files, keys and clients get unique names.
  const suffix = isTemporary(flags) ? '' : `-${Date.now().toString(36)}`;
  const nameFor = (name: string): string => `${name}${suffix}`;
  if (flags.faults?.split(',').includes('kill') === true && !cluster.durable) {
    process.stderr.write(
      'chaos: without --data-dir a killed server loses its log and its vote, so acknowledged updates may be lost\n',
    );
  }
  return {
    ...plan,
    program: 'surfstore chaos',
    seed,
    durationMs: flags.duration * 1_000,
    clients: flags.clients,
    kvClients: cluster.dialect === 'own' ? (flags.kvClients ?? Math.floor(flags.clients / 2)) : 0,
    revisions: flags.revisions === true,
    files: Array.from({ length: flags.files }, (_, number) => nameFor(`file${number}`)),
    nameFor,
    command: commandLine(own, serverFlags, seed),
    interrupted,
  };
}

/**
 * Ctrl-C ends the scenario; a second one ends everything immediately. `timeout` may deliver its one signal twice: a
 * signal within a second counts as the same one.
 *
 * @param config the cluster file, if the servers outlive the monkey
 */
function interruption(config: string | undefined): AbortSignal {
  const controller = new AbortController();
  let firstAt = 0;
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
    process.on(signal, () => {
      if (controller.signal.aborted) {
        if (performance.now() - firstAt < SAME_SIGNAL_MS) return;
        if (config !== undefined) process.stderr.write(leftBehind(config));
        process.exit(EXIT.noRun);
      }
      process.stderr.write('\nchaos: healing all faults; press Ctrl-C again to exit immediately\n');
      firstAt = performance.now();
      controller.abort();
    });
  }
  return controller.signal;
}

function leftBehind(config: string): string {
  return (
    '\nchaos: servers may still be crashed or cut off from each other. Restore them with ' +
    `surfstore restore ${config} all; to heal their links too, run the monkey again, which heals all faults first\n`
  );
}

/** Prints one line about an error on stderr, and returns its exit code. */
function report(error: unknown): number {
  // Commander has already printed its message; help is not an error.
  if (error instanceof CommanderError) return error.exitCode === 0 ? EXIT.pass : EXIT.usage;
  const message = error instanceof Error ? error.message : String(error);
  process.stderr.write(`chaos: ${message}\n`);
  // A cluster file that cannot be read is a usage error.
  if (error instanceof UsageError || (error instanceof Error && error.name === 'ConfigError'))
    return EXIT.usage;
  if (
    !(error instanceof ClusterError || error instanceof ClientError || error instanceof MachineError) &&
    error instanceof Error &&
    error.stack !== undefined
  )
    process.stderr.write(`${error.stack}\n`);
  return EXIT.noRun;
}

// A reader that goes away (`--list | head`, a closed terminal) is no reason to complain: a run heals what it broke, and
// writes its results to files.
for (const output of [process.stdout, process.stderr]) output.on('error', () => undefined);
disableDebuggerSignal();

try {
  const program = createProgram();
  if (own.length === 0) {
    program.outputHelp({ error: true });
    process.exitCode = EXIT.usage;
  } else await program.parseAsync(own, { from: 'user' });
} catch (error) {
  process.exitCode = report(error);
}
