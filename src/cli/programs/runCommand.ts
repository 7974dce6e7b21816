import { type Command, InvalidArgumentError, Option } from 'commander';
import type { Client } from '../../client/index.js';
import { shown } from '../../config/savedText.js';
import { separatorProblem } from '../../protocol/prefixes.js';
import { exitAs } from '../data/child/childCommand.js';
import {
  clientCommand,
  type ClientFlags,
  parseTimeToLive,
  refuseIf,
  UsageError,
  warn,
  withClient,
} from '../shared/command.js';
import { parseDuration } from '../shared/duration.js';
import { intact } from '../shared/givenValues.js';
import { acceptProgram } from '../surfstoreCommand.js';
import { KeyCopy, type PrefixKeys, settleOption } from './keyCopy.js';
import type { RegisteredKey } from './registration.js';
import { belongsToLock, RestartLock } from './restartLock.js';
import { restartOnChanges } from './restarts.js';
import { Supervisor, type SupervisorRules } from './supervisor.js';
import { absenceOf, type Settings, settingsOf, type VariableRules, variablesOf } from './variables.js';

interface Flags extends ClientFlags, VariableRules, SupervisorRules {
  readonly restart?: boolean;
  readonly settle: number;
  readonly oneAtATime?: string;
}

export function runProgramCommand(program: Command): void {
  const command = clientCommand(
    program,
    'run',
    'run the command after -- with keys as its environment variables; exits with the code of the command',
  )
    .argument(
      '<prefix...>',
      'under app/, the key app/db/host gives DB_HOST; later prefixes override earlier ones',
    )
    .option('--keep-case', 'keep the letter case of the keys, so that app/db/host gives db_host')
    .option(
      '--allow <name>',
      'let a key set this variable, although it is already set or makes programs load code; repeatable',
      (name, earlier: string[] | undefined) => [...(earlier ?? []), ...name.split(',')],
    )
    .option(
      '--skip-invalid-names',
      'leave out the keys that give no valid variable name, such as app/2fa/issuer',
    )
    .option('--restart', 'stop the command and start it again after its variables have changed')
    .addOption(settleOption())
    .addOption(
      new Option('--stop-timeout <duration>', 'in a restart, the time from SIGTERM to SIGKILL')
        .argParser(parseDuration)
        .default(30_000, '30s'),
    )
    .option(
      '--check <command>',
      'a line for the shell that succeeds if the command works; a restart that fails it gets the earlier variables',
    )
    .addOption(
      new Option('--check-timeout <duration>', 'the time for one check, and for a started command to pass')
        .argParser(parseDuration)
        .default(30_000, '30s'),
    )
    .addOption(
      new Option(
        '--trial <duration>',
        'a restart has succeeded once the check has kept passing for this long',
      )
        .argParser(parseDuration)
        .default(5_000, '5s'),
    )
    .option('--one-at-a-time <lock>', 'hold this lock from the stop until the restart has succeeded')
    .option(
      '--register <key=value>',
      'keep this key under a lease while the command runs and passes its check; repeatable',
      parseEntry,
    )
    .addOption(
      new Option(
        '--ttl <duration>',
        'how long a registered key or the lock remains after this process has failed',
      )
        .argParser(parseTimeToLive)
        .default(10_000, '10s'),
    );
  const programWords = acceptProgram(command);
  command.action((config: string, prefixes: string[], flags: Flags) => {
    if (programWords().length === 0)
      throw new UsageError('give a prefix, and the command after --, as in: run app/ -- ./server');
    if (prefixes.includes('')) throw new UsageError('the prefix is empty; give one such as app/');
    for (const prefix of prefixes) refuseIf(separatorProblem(prefix));
    if (programWords()[0] === '') throw new UsageError('the command is empty');
    requireCoherent(command, flags);
    return withClient(config, flags, ({ client }) => runProgram(client, prefixes, programWords(), flags));
  });
}

function parseEntry(text: string, earlier: readonly RegisteredKey[] = []): RegisteredKey[] {
  const [, key, value] = /^([^=]+)=(.*)$/s.exec(intact(text, 'the registered key')) ?? [];
  if (key === undefined || value === undefined)
    throw new InvalidArgumentError('Write KEY=VALUE, such as services/shop/a=10.0.0.7:8080.');
  if (earlier.some((entry) => entry.key === key)) throw new InvalidArgumentError('Give each key only once.');
  return [...earlier, { key, value }];
}

/** @throws UsageError for flags that would have no effect, or would block each other */
function requireCoherent(command: Command, flags: Flags): void {
  const { check, oneAtATime: lock, register = [] } = flags;
  const isGiven = (name: keyof Flags): boolean => command.getOptionValueSource(name) === 'cli';
  if (check?.trim() === '')
    throw new UsageError("the check is empty; give one such as 'curl -fs localhost:8080'");
  if (lock === '') throw new UsageError('the name of the lock is empty; give one such as locks/shop');
  if (flags.checkTimeout === 0) throw new UsageError('no check passes in no time: raise --check-timeout');
  if (check === undefined && isGiven('checkTimeout')) throw new UsageError('--check-timeout needs --check');
  if ((check === undefined || flags.restart !== true) && (lock !== undefined || isGiven('trial')))
    throw new UsageError(`${lock === undefined ? '--trial' : '--one-at-a-time'} needs --restart and --check`);
  for (const { key } of register)
    if (belongsToLock(key, lock))
      throw new UsageError(
        `the registered key ${shown(key)} would block the lock: give the lock another name`,
      );
}

async function runProgram(
  client: Client,
  prefixes: readonly string[],
  words: readonly string[],
  flags: Flags,
): Promise<void> {
  const { oneAtATime: lockName, settle: settleMs } = flags;
  const lock = lockName === undefined ? undefined : new RestartLock(client, lockName, flags.ttl);
  await lock?.verify();
  // The key of the lock could otherwise count as an override, and cause the next restart.
  const withoutLock = ({ prefix, keys }: PrefixKeys): PrefixKeys => ({
    prefix,
    keys: new Map([...keys].filter(([key]) => !belongsToLock(key, lockName))),
  });
  const copy = await KeyCopy.read(client, prefixes, (all) => settingsOf(all.map(withoutLock), flags));
  const settings = (): Settings => {
    const { prefixes: selected, revision } = copy;
    return { variables: variablesOf(selected, flags, words), prefixes: selected, revision };
  };
  const supervisor = new Supervisor(client, lock, words, flags, settings());
  // An environment may have no overrides, but its prefix may also be mistyped.
  for (const { prefix, keys } of copy.prefixes) if (keys.size === 0) warn(absenceOf(prefix));
  const ended = new AbortController();
  try {
    await supervisor.prepare();
    if (flags.restart === true)
      void restartOnChanges({ copy, settings, supervisor, lock, settleMs }, ended.signal);
    exitAs(await supervisor.run());
  } finally {
    ended.abort();
    await Promise.all([supervisor.deregister(), lock?.release()]);
  }
}
