// The output of `log --prefix` and `kv log --prefix`.
import type { Burst, MetadataClient, Moment, NameSpace } from '../../client/index.js';
import { shellWord } from '../../config/ownCommand.js';
import { BURSTS, BURSTS_MAX, burstText } from '../../protocol/activity.js';
import { print, printJsonLines, terminalText, warn } from '../shared/command.js';
import { otherSpaceHint } from '../shared/hints.js';
import { localTime } from '../shared/moment.js';
import { table } from '../shared/table.js';

export interface LogFlags {
  readonly timeout: number;
  readonly output: 'table' | 'json';
  readonly limit?: number;
  readonly prefix?: true;
  readonly since?: Moment;
}

export async function printActivity(
  client: MetadataClient,
  config: string,
  of: NameSpace,
  prefix: string,
  flags: LogFlags,
): Promise<void> {
  const { output, since } = flags;
  const limit = Math.min(BURSTS_MAX, flags.limit ?? (since === undefined ? BURSTS : BURSTS_MAX));
  const { bursts, more, oldest, truncated } = await client.getActivity({ of, prefix, since, limit });
  if (bursts.length === 0) {
    const hint = await otherSpaceHint(
      client,
      { of, name: prefix, isPrefix: true },
      of === 'keys' ? 'use log' : 'use kv log',
    );
    warn(
      `the history has no changes of ${of} under ${JSON.stringify(prefix)}${since === undefined ? '' : ' since then'}${hint}`,
    );
  } else if (output === 'json') await printJsonLines(bursts);
  else {
    const rows = bursts.map((burst) => [
      String(burst.before),
      periodOf(burst),
      terminalText(burstText(of, burst), true),
    ]);
    print(table(['BEFORE', 'LOCAL TIME', 'CHANGE'], rows));
    const command = `surfstore revert ${shellWord(config)} ${shellWord(prefix)} --prefix${of === 'keys' ? ' --keys' : ''}`;
    print(terminalText(`to undo a line and all later changes: ${command} --to BEFORE`));
  }
  if (more)
    warn(
      `older changes are not shown: ${limit < BURSTS_MAX ? 'raise --limit, or ' : ''}give a longer prefix`,
    );
  else if (truncated)
    warn(
      `the changes before revision ${oldest} have been discarded; for those, see revert --partial and --from-backup`,
    );
}

/** Such as `2026-12-01 14:02:11 to 14:02:14`. */
function periodOf({ first_time: first, last_time: last }: Burst): string {
  const [from = '', to = ''] = [first, last].map((time) => (time === undefined ? 'now' : localTime(time)));
  return from === to ? from : `${from} to ${to.replace(from.slice(0, from.indexOf(' ') + 1), '')}`;
}
