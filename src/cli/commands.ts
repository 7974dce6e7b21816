import type { Command } from 'commander';

type Declare = (program: Command) => void;

interface CommandModule {
  /** The commands that the module declares. */
  readonly names: readonly string[];
  readonly load: () => Promise<Declare>;
}

function from<Module>(
  names: string,
  load: () => Promise<Module>,
  pick: (module: Module) => Declare,
): CommandModule {
  return { names: names.split(', '), load: async () => pick(await load()) };
}

/** Declares a subcommand of `kv`. */
function belowKv(declare: Declare): Declare {
  return (program) => program.commands.filter((command) => command.name() === 'kv').forEach(declare);
}

// prettier-ignore
const MODULES: readonly CommandModule[] = [
  from('server', () => import('./run/serverCommand.js'), (m) => m.serverCommand),
  from('cluster', () => import('./run/clusterCommand.js'), (m) => m.clusterCommand),
  from('demo', () => import('./run/demoCommand.js'), (m) => m.demoCommand),
  from('init', () => import('./operate/initCommand.js'), (m) => m.initCommand),
  from('status', () => import('./operate/statusCommand.js'), (m) => m.statusCommand),
  from('health', () => import('./operate/healthCommand.js'), (m) => m.healthCommand),
  from('transfer', () => import('./operate/transferCommand.js'), (m) => m.transferCommand),
  from('member', () => import('./operate/memberCommand.js'), (m) => m.memberCommand),
  from('files, get, update, version', () => import('./data/clientCommands.js'), (m) => m.fileCommands),
  from('put, cat, rm', () => import('./data/contentCommands.js'), (m) => m.contentCommands),
  from('forget', () => import('./undo/forgetCommand.js'), (m) => m.forgetCommand),
  from('kv', () => import('./data/kvCommands.js'), (m) => m.kvCommands),
  from('kv log', () => import('./undo/logCommand.js'), (m) => belowKv((kv) => m.logCommand(kv, 'keys'))),
  from('kv export', () => import('./exchange/exportCommand.js'), (m) => belowKv(m.exportCommand)),
  from('kv import', () => import('./exchange/importCommand.js'), (m) => belowKv(m.importCommand)),
  from('watch', () => import('./programs/watchCommand.js'), (m) => m.watchCommand),
  from('run', () => import('./programs/runCommand.js'), (m) => m.runProgramCommand),
  from('transact, mv', () => import('./data/revisionCommands.js'), (m) => m.revisionCommands),
  from('lock', () => import('./data/lockCommand.js'), (m) => m.lockCommand),
  from('lease', () => import('./data/leaseCommand.js'), (m) => m.leaseCommand),
  from('log', () => import('./undo/logCommand.js'), (m) => (program) => m.logCommand(program, 'files')),
  from('undelete, revert', () => import('./undo/revertCommands.js'), (m) => m.revertCommands),
  from('diff', () => import('./exchange/diffCommand.js'), (m) => m.diffCommand),
  from('history', () => import('./undo/historyCommand.js'), (m) => m.historyCommand),
  from('blocks', () => import('./operate/blocksCommand.js'), (m) => m.blocksCommand),
  from('crash, restore', () => import('./data/clientCommands.js'), (m) => m.faultCommands),
  from('sync', () => import('./data/syncCommand.js'), (m) => m.syncCommand),
  from('chaos, check-history', () => import('./run/toolCommands.js'), (m) => m.chaosCommand),
  from('grade', () => import('./run/toolCommands.js'), (m) => m.gradeCommand),
  from('learn', () => import('./run/toolCommands.js'), (m) => m.learnCommand),
  from('sim', () => import('./run/toolCommands.js'), (m) => m.simCommand),
  from('backup', () => import('./operate/backupCommand.js'), (m) => m.backupCommand),
  from('recover', () => import('./operate/recoverCommand.js'), (m) => m.recoverCommand),
  from('setup', () => import('./operate/setupCommand.js'), (m) => m.setupCommand),
  from('token', () => import('./operate/tokenCommand.js'), (m) => m.tokenCommand),
  from('certs', () => import('./operate/certsCommand.js'), (m) => m.certsCommand),
];

/**
 * Declares the command that these words begin with, and loads no other command's code. If they name none, it declares
 * all commands, or all subcommands of the first word, which the help and the suggestions need.
 */
export async function declareCommands(
  program: Command,
  [first = '', second = '']: readonly string[],
): Promise<void> {
  const named = MODULES.filter(({ names }) => names.includes(first) || names.includes(`${first} ${second}`));
  for (const { load } of named.length > 0 ? named : MODULES) (await load())(program);
  const subcommands = program.commands.find((command) => command.name() === first)?.commands ?? [];
  if (named.length === 0 || subcommands.some((command) => command.name() === second)) return;
  for (const { names, load } of MODULES)
    if (names.some((name) => name.startsWith(`${first} `))) (await load())(program);
}
