import { Command, type ErrorOptions, type ParseOptionsResult } from 'commander';
import { rememberFlags } from './shared/advice.js';
import {
  CLUSTER_VARIABLE,
  looksLikeCluster,
  mayBeCluster,
  withDefaultCluster,
} from './shared/clusterArgument.js';
import { pathOf } from './shared/commandPath.js';

/** The commands that users mean when they type those of similar programs. Commander suggests only by spelling. */
const MEANT: Readonly<Record<string, readonly string[]>> = {
  files: ['ls', 'list', 'dir'],
  put: ['upload', 'cp', 'add', 'store', 'write'],
  cat: ['download', 'read', 'show'],
  rm: ['del', 'delete', 'remove'],
  mv: ['move', 'rename'],
  cluster: ['start', 'up'],
  crash: ['kill', 'stop'],
  status: ['leader', 'info'],
  transact: ['txn'],
  run: ['exec', 'env'],
  'backup save': ['snapshot', 'backup create'],
  'backup check': ['backup verify'],
  'member list': ['peers', 'member ls'],
  'member remove': ['member rm', 'member delete'],
  'member move': ['member replace', 'member update', 'member mv'],
  'blocks verify': ['blocks check'],
  log: ['versions'],
  revert: ['undo', 'rollback', 'rewind'],
  'revert --keys': ['kv revert'],
  'undelete --keys': ['kv undelete'],
  'lease keep-alive': ['lease renew'],
  'kv set': ['set', 'kv add', 'kv write', 'kv create', 'kv update'],
  'kv get': ['kv cat', 'kv read', 'kv show'],
  'kv list': ['keys', 'kv ls', 'kv keys'],
  'kv delete': ['kv rm', 'kv del', 'kv remove'],
  'kv export': ['export', 'dump', 'kv dump'],
  'kv import': ['import', 'kv load'],
  'diff --keys': ['kv diff'],
  'watch --keys': ['kv watch'],
};

/** The words after `--` of the commands that may run a program. */
const programWords = new WeakMap<Command, readonly string[]>();

/** Lets a command take a program after its prefix and `--`. @returns a function that gives the program's words, if any */
export function acceptProgram(command: Command): () => readonly string[] {
  programWords.set(command, []);
  return () => programWords.get(command) ?? [];
}

/** A command that takes its cluster from the environment if none is given, and suggests commands by their meaning. */
export class SurfStoreCommand extends Command {
  override createCommand(name?: string): Command {
    return new SurfStoreCommand(name);
  }

  override parseOptions(args: string[]): ParseOptionsResult {
    rememberFlags(this);
    const { operands, unknown } = super.parseOptions(args);
    // These are --help or a wrong flag, and commander responds to them first.
    if (unknown.length > 0) return { operands, unknown };
    if (this.name() === 'version' && operands.length === 0)
      this.error('version needs the name of a file; for the version of the program, use --version');
    const hasExtraOperand = (): boolean => operands.length > (mayBeCluster(operands[0] ?? '') ? 2 : 1);
    if (pathOf(this) === 'kv get' && /(?:^| )--revision \d+(?: |$)/.test(args.join(' ')) && hasExtraOperand())
      this.error('--revision takes no value; to read a past revision, use kv get KEY --at REVISION');
    // The cluster is only for the revert that the log of a backup suggests.
    if (this.name() === 'log' && this.getOptionValue('fromBackup') !== undefined && operands.length === 1)
      return { operands: [process.env[CLUSTER_VARIABLE] ?? 'CLUSTER', ...operands], unknown };
    const escapeAt = args.includes('--')
      ? operands.length - args.slice(args.indexOf('--') + 1).length
      : undefined;
    if (programWords.has(this) && escapeAt !== undefined) {
      // Without a prefix before it, `--` escapes the prefix, and only a second one begins the program.
      const isEscape = escapeAt <= (looksLikeCluster(operands[0] ?? '') ? 1 : 0);
      const programAt = isEscape ? operands.indexOf('--', escapeAt + 1) : escapeAt;
      if (programAt > 0) {
        const words = operands.splice(programAt).slice(isEscape ? 1 : 0);
        if (words.length === 0) this.error('the command is missing after --');
        programWords.set(this, words);
        return { operands: withDefaultCluster(this, operands, isEscape ? escapeAt : undefined), unknown };
      }
    }
    return { operands: withDefaultCluster(this, operands, escapeAt), unknown };
  }

  override error(message: string, options?: ErrorOptions): never {
    return super.error(this.clarified(message, options?.code), options);
  }

  private clarified(message: string, code: string | undefined): string {
    const [problem = ''] = message.split('\n');
    const [word = '', next] = this.args;
    if (code === 'commander.missingArgument')
      return `${problem}: ${this.registeredArguments[this.args.length]?.description ?? ''}`;
    if (code === 'commander.unknownOption' && this.commands.length > 0 && next !== undefined)
      return `${problem}: put flags after the name of the command`;
    const typed = `${pathOf(this)} ${word}`.trim();
    const meant = Object.keys(MEANT).find((command) => MEANT[command]?.includes(typed));
    return code === 'commander.unknownCommand' && meant !== undefined
      ? `${problem}\n(Did you mean ${meant}?)`
      : message;
  }
}
