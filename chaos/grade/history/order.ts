import { checkFiles, type FileOperation, type FileState } from '../../../lab/kit/linearizability/index.js';
import { contentIn, isAnsweredMap, updatesIn, versionIn, type Update } from './answers.js';
import type { Call } from './callHistory.js';

/** Updates and reads that no sequential order explains. */
interface Disorder {
  readonly reason: string;
  readonly calls: readonly Call[];
  readonly files: readonly string[];
}

/** Checks that the updates and maps are linearizable. A call without a clear answer may or may not have taken effect. */
export function findDisorder(calls: readonly Call[]): Disorder | undefined {
  const all = updatesIn(calls);
  // A server that stores its state may have the other files from an earlier run.
  const maps = calls.filter(isAnsweredMap);
  const isNew = ({ file, version, outcome }: Update): boolean =>
    (version === 1 && outcome === 'applied') || maps.some((map) => versionIn(map, file) === 0);
  const created = [...new Set(all.filter(isNew).map(({ file }) => file))];
  const updates = all.filter(({ file }) => created.includes(file));
  const intervalOf = (call: Call): Pick<FileOperation, 'id' | 'client' | 'invokedAt' | 'returnedAt'> => ({
    id: calls.indexOf(call),
    client: `at server ${call.server}`,
    invokedAt: call.invokedAt,
    returnedAt: call.reply === undefined ? null : call.returnedAt,
  });
  const writes = updates.map(({ call, outcome, ...update }): FileOperation => ({
    ...{ ...intervalOf(call), ...update, kind: 'update' },
    outcome: outcome === 'unclear' ? { status: 'unknown' } : { status: 'ok', applied: outcome === 'applied' },
  }));
  const reads = maps.flatMap((call): FileOperation[] => {
    const files = filesIn(call, updates);
    return files ? [{ ...intervalOf(call), kind: 'readMap', outcome: { status: 'ok', files } }] : [];
  });
  const verdict = checkFiles([...writes, ...reads]);
  if (verdict.ok !== false) return undefined;
  const files = created.filter((file) => verdict.reason.includes(JSON.stringify(file)));
  // A read of a version that nothing can have written is wrong because of the refusal of that version.
  const isReadAlone = verdict.operations.every(({ kind }) => kind === 'readMap');
  const refused = updates.filter(
    ({ file, outcome }) => isReadAlone && files.includes(file) && outcome === 'refused',
  );
  return {
    reason: verdict.reason.replaceAll('client at', 'a client at'),
    calls: [...verdict.operations.flatMap(({ id }) => calls[id] ?? []), ...refused.map(({ call }) => call)],
    files,
  };
}

/** The updated files in a map; undefined if one has a hash list that no call wrote, which `hashes-returned` judges. */
function filesIn(map: Call, updates: readonly Update[]): Record<string, FileState> | undefined {
  const files: Record<string, FileState> = {};
  for (const { file } of updates) {
    const version = versionIn(map, file) ?? 0;
    const content = contentIn(map, file);
    if (version === 0 || content === undefined) continue;
    if (!updates.some((update) => update.file === file && update.content === content)) return undefined;
    files[file] = { version, content };
  }
  return files;
}
