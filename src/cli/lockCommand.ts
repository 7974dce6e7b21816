import { spawn } from 'node:child_process';
import { hostname } from 'node:os';
import { Option, type Command } from 'commander';
import { ClientError, type Lock, type MetadataClient } from '../client/index.js';
import { shown } from '../config/savedText.js';
import { exitCodeOf, onStopSignal } from '../server/process/signals.js';
import { messageOf } from '../util/errors.js';
import { clientCommand, CommandError, EXIT, parseDuration, parseTimeToLive, warn } from './command.js';
import { withMetadataClient } from './revisionCommands.js';

/** After the lock is lost, the command has this long to end on SIGTERM before it is killed. */
const GRACE_MS = 2_000;
/** The longest delay of a timer. */
const WAIT_MS_MAX = 2 ** 31 - 1;

const HOLDER_CHARS_MAX = 100;

interface LockFlags {
  readonly timeout: number;
  readonly ttl: number;
  readonly wait?: number;
}

export function lockCommand(program: Command): void {
  clientCommand(program, 'lock', 'run a command while holding a lock; exits with the code of the command')
    .argument('<key>', 'the key of the lock')
    .argument('<command...>', 'after --: the command; SURFSTORE_REVISION holds its fencing token')
    .addOption(
      new Option('--ttl <duration>', 'how long the lock outlives a holder that has failed')
        .argParser(parseTimeToLive)
        .default(10_000, '10s'),
    )
    .option(
      '--wait <duration>',
      'give up if the lock is not free within this time (default: never)',
      parseDuration,
    )
    .action((config: string, key: string, words: string[], flags: LockFlags) =>
      withMetadataClient(config, flags.timeout, async (client) => {
        await explainWait(client, key);
        const lock = await acquire(client, key, flags);
        try {
          process.exitCode = await runHolding(lock, words);
        } finally {
          if (!lock.signal.aborted) await lock.release().catch(warnOfRelease);
        }
      }),
    );
}

/** Says why the command is about to wait. Also reports a cluster that is down, which a lock would wait for. */
async function explainWait(client: MetadataClient, key: string): Promise<void> {
  const [holder] = (await client.getRecords({ keys: [key] })).keys;
  if (holder === undefined || 'removed' in holder) return;
  warn(
    holder.ttl_ms === undefined
      ? `waiting until the key ${shown(key)} is deleted: it is an ordinary key that never expires; choose another name`
      : `waiting for the lock ${shown(key)}, which is held by ${JSON.stringify(holder.value).slice(0, HOLDER_CHARS_MAX)}`,
  );
}

async function acquire(client: MetadataClient, key: string, { ttl, wait }: LockFlags): Promise<Lock> {
  const signal = wait === undefined ? undefined : AbortSignal.timeout(Math.min(Math.ceil(wait), WAIT_MS_MAX));
  try {
    return await client.lock(key, { ttlMs: ttl, value: [`${hostname()} ${process.pid}`], signal });
  } catch (error) {
    if (!(error instanceof ClientError) || error.code !== 'aborted') throw error;
    throw new CommandError(
      `the lock ${JSON.stringify(key)} was not acquired in time; the command was not run`,
    );
  }
}

/**
 * Runs the command, forwards stop signals to it, and ends it when the lock is lost.
 * @returns its exit code, as a shell would report it
 * @throws CommandError if it cannot be started, or the lock is lost while it runs
 */
function runHolding(
  { revision, signal: lost }: Lock,
  [program = '', ...args]: readonly string[],
): Promise<number> {
  // In a process group of its own, the command's children can be ended too, but the command loses the terminal.
  const hasGroup = !process.stdin.isTTY;
  const env = { ...process.env, SURFSTORE_REVISION: String(revision) };
  return new Promise((resolve, reject) => {
    if (program === '') throw new CommandError('the command is empty', EXIT.usage);
    const child = spawn(program, args, { stdio: 'inherit', env, detached: hasGroup });
    const send = (signal: NodeJS.Signals): void => {
      try {
        if (child.pid !== undefined) process.kill(hasGroup ? -child.pid : child.pid, signal);
      } catch {
        // The command has ended.
      }
    };
    const end = (): void => {
      send('SIGTERM');
      setTimeout(() => send('SIGKILL'), GRACE_MS).unref();
    };
    // The terminal sends its own SIGINT to a command in the same group.
    onStopSignal((signal) => (hasGroup || signal !== 'SIGINT' ? send(signal) : undefined));
    lost.addEventListener('abort', end);
    child.once('error', (error) =>
      reject(new CommandError(`cannot run ${program}: ${error.message}`, EXIT.usage)),
    );
    child.once('exit', (code, signal) => {
      lost.removeEventListener('abort', end);
      if (!lost.aborted) resolve(signal === null ? (code ?? EXIT.failure) : exitCodeOf(signal));
      else {
        if (hasGroup) send('SIGKILL');
        reject(new CommandError(`${messageOf(lost.reason)}; the command was ended`));
      }
    });
  });
}

/** The command has done its work, so this failure does not change the exit code. */
function warnOfRelease(error: unknown): void {
  process.stderr.write(`surfstore: the lock could not be released, and will expire: ${messageOf(error)}\n`);
}
