// What `log` reads: the history of a cluster, or the changes in a continuous backup.
import { hasRecordedChanges } from '../../backup/backupAt.js';
import { readCatalog } from '../../backup/catalog.js';
import { recordedActivity, recordedVersions } from '../../backup/changes/recordedLog.js';
import type { Moment, NameSpace, Client } from '../../client/index.js';
import type { Activity } from '../../protocol/activity.js';
import { historyFor, type Version, versionsOf } from '../../protocol/pagedReads.js';
import type { Scope } from '../../revert/plan.js';
import { warn, UsageError } from '../shared/command.js';
import { otherSpaceHint } from '../shared/hints.js';

export interface LogSource {
  /** For messages. */
  readonly title: string;
  activity(query: Omit<Parameters<typeof recordedActivity>[1], 'warn'>): Activity | Promise<Activity>;
  versions(of: NameSpace, name: string, since: Moment): AsyncIterable<Version> | Iterable<Version>;
  /** The versions before this revision have no time. */
  oldest(of: NameSpace, name: string): number | Promise<number>;
  /** See {@link otherSpaceHint}. */
  hint(scope: Pick<Scope, 'of' | 'name' | 'isPrefix'>, remedy: string): string | Promise<string>;
}

export function historySource(client: Client): LogSource {
  return {
    title: 'the history',
    activity: ({ byKind, byNote, ...rest }) =>
      client.call('getActivity', { ...rest, by_kind: byKind, by_note: byNote }),
    versions: (of, name) => versionsOf(client.records, of, name),
    oldest: async (of, name) => {
      const usage = (await historyFor(client.records, { name }))[of];
      return (usage.archive ?? usage).oldest;
    },
    hint: (scope, remedy) => otherSpaceHint(client, scope, remedy),
  };
}

export function backupSource(directory: string): LogSource {
  if (!hasRecordedChanges(directory))
    throw new UsageError(`${directory} is not a directory of backup follow`);
  const catalog = readCatalog(directory);
  return {
    title: 'the backup',
    activity: (query) => recordedActivity(catalog, { ...query, warn }),
    versions: (of, prefix, since) => recordedVersions(catalog, { of, prefix, since, warn }),
    oldest: () => 0,
    hint: ({ of }, remedy) => `; for ${of === 'files' ? 'keys' : 'files'}, ${remedy}`,
  };
}
