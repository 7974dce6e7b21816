import { hostname } from 'node:os';
import { Option, type Command } from 'commander';
import type { KeyRecord, Lock, Client } from '../../client/index.js';
import { isTimeout } from '../../client/cluster/errors.js';
import { shown } from '../../config/savedText.js';
import { onEachStopSignal } from '../../process/signals.js';
import { messageOf } from '../../util/errors.js';
import {
  CommandError,
  parseTimeToLive,
  UsageError,
  warn,
  writeCommand,
  withClient,
} from '../shared/command.js';
import { parseDuration } from '../shared/duration.js';
import { ChildCommand, exitAs } from './child/childCommand.js';

/** After a stop signal, the release of the lock may take this much longer. */
const RELEASE_MS = 1_000;

const HOLDER_CHARS_MAX = 100;

interface LockFlags {
  readonly timeout: number;
  readonly ttl: number;
  readonly wait?: number;
  readonly value?: string;
}

export function lockCommand(program: Command): void {
  writeCommand(program, 'lock', 'run a command while holding a lock; exits with the code of the command')
    .argument('<key>', 'the key of the lock')
    .argument('<command...>', 'after --: the command; SURFSTORE_REVISION holds its fencing token')
    .option('--fair', "serve waiters in order, and exclude etcd's clients, as every lock does")
    .addOption(
      new Option('--ttl <duration>', 'how long the lock remains held after its holder has failed')
        .argParser(parseTimeToLive)
        .default(10_000, '10s'),
    )
    .option(
      '--wait <duration>',
      'give up if the lock is not free within this time; 0s tries once (default: never)',
      parseDuration,
    )
    .option(
      '--value <text>',
      'the value of the key while the lock is held (default: host name and process id)',
    )
    .action((config: string, key: string, rest: string[], flags: LockFlags) => {
      // In `lock -- KEY -- COMMAND`, the first `--` escapes the key.
      const words = rest[0] === '--' ? rest.slice(1) : rest;
      if (words.length === 0) throw new UsageError('the command is missing after --');
      return withClient(config, flags, ({ client }) => runLocked(client, key, words, flags));
    });
}

async function runLocked(
  client: Client,
  key: string,
  words: readonly string[],
  { ttl, wait, value: given }: LockFlags,
): Promise<void> {
  const command = new ChildCommand(words);
  const onWait = waitExplainer(key);
  // This read also reports a cluster that is down, which a lock would wait for.
  const [holder] = (await client.call('getRecords', { keys: [key] })).keys;
  if (holder !== undefined && !('removed' in holder)) onWait(holder);

  const waiting = new AbortController();
  const { signal } = waiting;
  let onSignal = (name: NodeJS.Signals): void => waiting.abort(name);
  onEachStopSignal((name) => onSignal(name));
  const onRenewal = (leftMs: number): void => command.limitTo(leftMs);
  const value = given ?? `${hostname()} ${process.pid}`;
  const attempt = (deadlineMs: number | undefined): Promise<Lock> =>
    client.lock(key, { ttlMs: ttl, value, signal, onWait, onRenewal, deadlineMs });
  let lock: Lock;
  try {
    lock = await acquire(attempt, key, wait);
  } catch (error) {
    if (!signal.aborted) throw error;
    exitAs(signal.reason as NodeJS.Signals);
    return;
  }
  try {
    onSignal = (name) => command.stop(name);
    const env = { ...process.env, SURFSTORE_REVISION: String(lock.revision) };
    exitAs(await command.run({ env, lost: lock.signal }));
  } finally {
    onSignal = () => void setTimeout(() => client.close(), RELEASE_MS).unref();
    if (!lock.signal.aborted) await lock.release().catch(warnOfRelease);
  }
}

/** Says why the command waits, once for each kind of holder. */
function waitExplainer(name: string): (holder: KeyRecord) => void {
  let wasPermanent: boolean | undefined;
  return ({ value, ttl_ms: ttlMs, lease }) => {
    const isPermanent = (ttlMs ?? lease) === undefined;
    if (wasPermanent === isPermanent) return;
    wasPermanent = isPermanent;
    warn(
      wasPermanent
        ? `waiting until the key ${shown(name)} is deleted: it is an ordinary key that never expires; choose another name`
        : `waiting for the lock ${shown(name)}, which is held by ${value === '' && lease !== undefined ? 'a client of etcd' : JSON.stringify(value).slice(0, HOLDER_CHARS_MAX)}`,
    );
  };
}

/** The first attempt is limited by `--timeout`, however short the wait is. */
async function acquire(
  attempt: (deadlineMs: number | undefined) => Promise<Lock>,
  key: string,
  waitMs: number | undefined,
): Promise<Lock> {
  if (waitMs === undefined) return attempt(undefined);
  const endsAt = performance.now() + waitMs;
  for (let deadlineMs = 0; deadlineMs >= 0; deadlineMs = endsAt - performance.now())
    try {
      return await attempt(deadlineMs);
    } catch (error) {
      if (!isTimeout(error)) throw error;
    }
  throw new CommandError(`the lock ${JSON.stringify(key)} was not acquired in time; the command was not run`);
}

/** The command has done its work, so this failure does not change the exit code. */
function warnOfRelease(error: unknown): void {
  process.stderr.write(`surfstore: the lock could not be released, and will expire: ${messageOf(error)}\n`);
}
