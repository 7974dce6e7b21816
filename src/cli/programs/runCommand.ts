import { setTimeout as sleep } from 'node:timers/promises';
import { type Command, InvalidArgumentError, Option } from 'commander';
import type { MetadataClient } from '../../client/index.js';
import { onEachStopSignal } from '../../process/signals.js';
import { separatorProblem } from '../../protocol/prefixes.js';
import { messageOf } from '../../util/errors.js';
import { listedBriefly } from '../../util/format.js';
import { ChildCommand, type Ending, exitAs } from '../data/child/childCommand.js';
import { withMetadataClient } from '../shared/metadataClient.js';
import {
  clientCommand,
  type ClientFlags,
  CommandError,
  parseTimeToLive,
  refuseIf,
  UsageError,
  warn,
} from '../shared/command.js';
import { parseDuration } from '../shared/duration.js';
import { intact } from '../shared/givenValues.js';
import { acceptProgram } from '../surfstoreCommand.js';
import { KeyCopy, settleOption } from './keyCopy.js';
import { type RegisteredKey, Registration } from './registration.js';
import {
  absenceOf,
  changedNames,
  environmentWith,
  settingsOf,
  type VariableRules,
  type Variables,
  variablesOf,
} from './variables.js';

/** The pause after the cluster has refused a read, as it does once the token has expired. */
const RETRY_MS = 2_000;

interface Flags extends ClientFlags, VariableRules {
  readonly restart?: boolean;
  readonly settle: number;
  readonly stopTimeout: number;
  readonly register?: readonly RegisteredKey[];
  readonly ttl: number;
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
      '--register <key=value>',
      'keep this key under a lease while the command runs; repeatable',
      parseEntry,
    )
    .addOption(
      new Option('--ttl <duration>', 'how long a registered key remains after this process has failed')
        .argParser(parseTimeToLive)
        .default(10_000, '10s'),
    );
  const programWords = acceptProgram(command);
  command.action((config: string, prefixes: string[], flags: Flags) => {
    if (programWords().length === 0)
      throw new UsageError('give a prefix, and the command after --, as in: run app/ -- ./server');
    if (prefixes.includes('')) throw new UsageError('the prefix is empty; give one such as app/');
    for (const prefix of prefixes) refuseIf(separatorProblem(prefix));
    const supervisor = new Supervisor(programWords(), flags);
    return withMetadataClient(config, flags, (client) => supervisor.run(client, prefixes));
  });
}

function parseEntry(text: string, earlier: readonly RegisteredKey[] = []): RegisteredKey[] {
  const [, key, value] = /^([^=]+)=(.*)$/s.exec(intact(text, 'the registered key')) ?? [];
  if (key === undefined || value === undefined)
    throw new InvalidArgumentError('Write KEY=VALUE, such as services/shop/a=10.0.0.7:8080.');
  if (earlier.some((entry) => entry.key === key)) throw new InvalidArgumentError('Give each key only once.');
  return [...earlier, { key, value }];
}

/** Runs the command until it ends for another reason than a restart. */
class Supervisor {
  private readonly command: ChildCommand;
  /** Those of the running command, or of the next one during a restart. */
  private variables: Variables = new Map();
  private isRestarting = false;
  private isStopping = false;

  constructor(
    private readonly words: readonly string[],
    private readonly flags: Flags,
  ) {
    this.command = new ChildCommand(words, () => (this.isStopping = true));
  }

  async run(client: MetadataClient, prefixes: readonly string[]): Promise<void> {
    const { command, flags } = this;
    const copy = await KeyCopy.read(client, prefixes, (all) => settingsOf(all, flags));
    this.variables = variablesOf(copy.prefixes, flags, this.words);
    // An environment may have no overrides, but its prefix may also be mistyped.
    for (const { prefix, keys } of copy.prefixes) if (keys.size === 0) warn(absenceOf(prefix));
    const registrations = (flags.register ?? []).map((entry) => new Registration(client, entry, flags.ttl));
    const ended = new AbortController();
    try {
      for (const registration of registrations) await registration.begin();
      if (flags.restart === true) void this.restartOnChanges(copy, ended.signal);
      // Many programs reload on SIGHUP, and go on.
      onEachStopSignal((name) => (name === 'SIGHUP' ? command.forward(name) : command.stop(name)));
      let ending: Ending;
      do {
        this.isRestarting = false;
        ending = await command.run({ env: environmentWith(this.variables) });
      } while (this.mustStartAgain());
      exitAs(ending);
    } finally {
      ended.abort();
      await Promise.all(registrations.map((registration) => registration.end()));
    }
  }

  private mustStartAgain(): boolean {
    return this.isRestarting && !this.isStopping;
  }

  private async restartOnChanges(copy: KeyCopy, ended: AbortSignal): Promise<void> {
    for (let reported: string | undefined; ;)
      try {
        await copy.awaitBurst(this.flags.settle, ended);
        reported = undefined;
        this.restartWith(variablesOf(copy.prefixes, this.flags, this.words));
      } catch (error) {
        if (ended.aborted) return;
        if (messageOf(error) !== reported) warn(`the command keeps its variables: ${messageOf(error)}`);
        reported = messageOf(error);
        if (!(error instanceof CommandError)) await sleep(RETRY_MS, undefined, { ref: false });
      }
  }

  private restartWith(variables: Variables): void {
    const names = changedNames(this.variables, variables);
    if (names.length === 0) return;
    if (this.isStopping) {
      warn('the variables have changed, but the command is not restarted after a signal to stop');
      return;
    }
    warn(`restarting the command after a change of ${listedBriefly(names)}`);
    this.variables = variables;
    this.isRestarting = true;
    this.command.terminate(this.flags.stopTimeout);
  }
}
