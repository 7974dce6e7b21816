// The flags with which `kv import` and `diff --file` read a file of keys.
import { type Command, InvalidArgumentError, Option } from 'commander';
import { endsInWord } from '../../protocol/prefixes.js';
import { UsageError } from '../shared/command.js';
import { SETTINGS_FORMATS, type SettingsFormat } from './settings/setting.js';

export interface KeyFileFlags {
  /** @default one of the exports that `keyFormats.ts` reads */
  readonly format?: SettingsFormat;
  readonly prefix?: string;
  readonly stripPrefix?: string;
}

export function withKeyFileFlags(command: Command): Command {
  return command
    .addOption(
      new Option(
        '--format <format>',
        'read the file as a configuration file in this format, and join nested names with / to form the keys',
      ).choices(SETTINGS_FORMATS),
    )
    .option('--strip-prefix <prefix>', 'remove this from the beginning of each name in the file', parsePrefix)
    .option(
      '--prefix <prefix>',
      'add this to the beginning of each name in the file, after applying --strip-prefix',
      parsePrefix,
    );
}

/** Other commands have a `--prefix` without a value, and `--prefix --dry-run` must not write. */
function parsePrefix(text: string): string {
  if (!text.startsWith('--')) return text;
  throw new InvalidArgumentError('This flag needs a prefix as its value, such as app/.');
}

/** Without a final slash, two words would be joined, or two slashes would meet. @throws CommandError */
export function requireSeparators({ prefix = '', stripPrefix = '' }: KeyFileFlags): void {
  if (endsInWord(prefix) === endsInWord(stripPrefix)) return;
  throw new UsageError(
    `${endsInWord(prefix) ? '--prefix' : '--strip-prefix'} does not end with a separator; add the slash. ` +
      'If the names begin with a slash, end both flags with one, as in --strip-prefix / --prefix /prod/',
  );
}
