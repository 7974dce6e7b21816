// The output of `kv export --format`. It is read again as an import would read it, so it is either exact or refused.
import { shown } from '../../config/savedText.js';
import type { KeyRecord } from '../../protocol/records.js';
import { listedBriefly } from '../../util/format.js';
import { CommandError, UsageError } from '../shared/command.js';
import { KeyFile } from './keyFile.js';
import type { SettingsFormat } from './settings/setting.js';
import { SETTINGS_MIB_MAX } from './settings/settingsFile.js';
import { writeSettings } from './settings/settingsText.js';

const ADVICE = 'to export all kinds of keys, omit --format';
const ENV_LIMITS =
  'where a name must be one that a shell can assign, and a value cannot have a carriage return, or both an apostrophe ' +
  'and one of " $ ` \\; give the keys to a program with the command run, or export them with --format json';

/** @throws CommandError, which names the keys that would not come back unchanged */
export async function settingsExport(
  keys: readonly KeyRecord[],
  prefix: string,
  format: SettingsFormat,
): Promise<string> {
  if (keys.length === 0) throw new UsageError('there is no key to export');
  const exactText = async (part: readonly KeyRecord[], as = format): Promise<string | undefined> => {
    if (part.some(({ value, encoding }) => typeof value !== 'string' || encoding !== undefined))
      return undefined;
    const text = await writeSettings(
      part.map(({ name, value }) => [name.slice(prefix.length), value as string]),
      as,
    );
    if (Buffer.byteLength(text) > SETTINGS_MIB_MAX * 1024 * 1024)
      throw new UsageError(`an import reads at most ${SETTINGS_MIB_MAX} MiB of settings; ${ADVICE}`);
    return (await comesBack(part, text, prefix, as)) ? text : undefined;
  };
  const text = await exactText(keys);
  if (text !== undefined) return text;
  const refused: string[] = [];
  for (const key of keys) if ((await exactText([key])) === undefined) refused.push(shown(key.name));
  const isText = format === 'env' && (await exactText(keys, 'json')) !== undefined;
  throw new UsageError(
    `${refused.length === 0 ? 'these keys together' : listedBriefly(refused)} would not come back unchanged from ${format}, ` +
      (isText ? ENV_LIMITS : `which holds only text; ${ADVICE}`),
  );
}

async function comesBack(
  keys: readonly KeyRecord[],
  text: string,
  prefix: string,
  format: SettingsFormat,
): Promise<boolean> {
  if (!text.isWellFormed() || text.includes('\0')) return false;
  try {
    const { records } = await KeyFile.ofSettings(text, format, prefix);
    return (
      records.size === keys.length && keys.every(({ name, value }) => records.get(name)?.value === value)
    );
  } catch (error) {
    if (error instanceof CommandError) return false;
    throw error;
  }
}
