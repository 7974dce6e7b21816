// The flags with which `kv import` and `diff --file` read a file of keys.
import { type Command, Option } from 'commander';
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
      new Option('--format <format>', 'the file has settings, whose nested names are joined with /').choices(
        SETTINGS_FORMATS,
      ),
    )
    .option('--strip-prefix <prefix>', 'remove this from the beginning of each name in the file')
    .option('--prefix <prefix>', 'then put this in front of each name');
}
