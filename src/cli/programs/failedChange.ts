// Tells the operator which change has failed, and how to undo it.
import type { KeyRecord, Client } from '../../client/index.js';
import { historyFor, listRecords } from '../../protocol/pagedReads.js';
import { contentOf, expires } from '../../revert/plan.js';
import { warn } from '../shared/command.js';
import { revertLine } from '../undo/revertLine.js';
import type { Settings } from './variables.js';

/** A key that differs between the settings that have worked, and those that have failed. */
interface Difference {
  readonly prefix: string;
  readonly name: string;
  readonly before: KeyRecord | undefined;
  readonly after: KeyRecord | undefined;
}

/** The first line needs no cluster. The undo follows if it is possible. Never rejects. */
export async function reportFailedChange(
  client: Client,
  working: Settings,
  failed: Settings,
  problem: string,
): Promise<void> {
  const differences = differencesOf(working, failed);
  // A deleted key has no record, so the revision of the read stands for that of its deletion.
  const revision = differences.reduce((most, { after }) => Math.max(most, after?.revision ?? 0), 0);
  warn(
    `the variables of revision ${revision || failed.revision} do not work: ${problem}; ` +
      'the command gets the last ones that worked, until the next change',
  );
  const undo = await undoOf(client, differences, working.revision).catch(() => undefined);
  if (undo !== undefined) warn(`to restore the keys that worked, run: ${undo}`);
}

function differencesOf(working: Settings, failed: Settings): Difference[] {
  return failed.prefixes.flatMap(({ prefix, keys }, at) => {
    const earlier = working.prefixes[at]?.keys;
    return [...new Set([...keys.keys(), ...(earlier?.keys() ?? [])])]
      .map((name) => ({ prefix, name, before: earlier?.get(name), after: keys.get(name) }))
      .filter(({ before, after }) => contentOf(before) !== contentOf(after));
  });
}

/** Undefined unless the history still has the keys that worked. @throws ClientError */
async function undoOf(
  client: Client,
  differences: readonly Difference[],
  workingRevision: number,
): Promise<string | undefined> {
  // A revert leaves the keys that expire alone.
  if (differences.some(({ before, after }) => expires(before) || expires(after))) return undefined;
  const lines: string[] = [];
  for (const prefix of new Set(differences.map((each) => each.prefix))) {
    const { oldest, archive } = (await historyFor(client.records, { prefix })).keys;
    // The keys may have been read long before they changed, and the history may have moved on since.
    const to = Math.max(workingRevision, archive?.oldest ?? oldest);
    const { records } = await listRecords(client.records, {
      of: 'keys',
      prefix,
      at: to,
      archive: archive && 'permanent',
    });
    const isKept = ({ name, before }: Difference): boolean =>
      contentOf(records.get(name) as KeyRecord | undefined) === contentOf(before);
    if (!differences.filter((each) => each.prefix === prefix).every(isKept)) return undefined;
    lines.push(
      revertLine({ of: 'keys', name: prefix, isPrefix: true, isAtomic: true, to, deletesNewer: true }),
    );
  }
  return lines.join(' && ');
}
