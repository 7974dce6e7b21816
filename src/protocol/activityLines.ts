// Joins bursts into the lines of `log --prefix` and of the dashboard's History page.
import { type Burst, burstText, PAUSE_MS } from './activity.js';
import { attributionOf, isAttributed } from './authors.js';
import type { NameSpace } from './records.js';
import { folderOf } from './treeNames.js';

/** One or more bursts of one author and note. The members of a burst describe them all, except for `kind`. */
export interface Line extends Burst {
  /** Oldest first. */
  readonly parts: readonly Burst[];
}

/**
 * Joins the bursts that belong to one action, such as a sync. Routine writes keep lines of their own.
 * @returns the lines in descending order of `before`
 */
export function linesOf(bursts: readonly Burst[]): Line[] {
  const lines: Line[] = [];
  /** The position of the newest line of each author and note. */
  const newest = new Map<string, number>();
  for (const burst of [...bursts].sort((a, b) => a.before - b.before)) {
    const key = JSON.stringify(attributionOf(burst));
    const mayJoin = isAttributed(burst) && burst.kind !== 'frequent' && burst.kind !== 'expiring';
    const at = (mayJoin ? newest.get(key) : undefined) ?? -1;
    const line = lines[at];
    if (line !== undefined && continues(burst, line)) lines[at] = joined(line, burst);
    else {
      if (mayJoin) newest.set(key, lines.length);
      lines.push({ ...burst, parts: [burst] });
    }
  }
  // Among equal revisions, the order of the bursts stays.
  return lines.sort((a, b) => b.before - a.before);
}

/** The lines whose last changes are the newest, in their order. */
export function newestLines<L extends Line>(lines: readonly L[], limit: number): L[] {
  const newest = new Set([...lines].sort((a, b) => b.revision - a.revision).slice(0, limit));
  return lines.filter((line) => newest.has(line));
}

/** A burst that merely follows must not replace a version of the line, which may be the last good one. */
function continues(burst: Burst, line: Line): boolean {
  if (burst.before < line.revision) return true;
  return (
    pauseMs(line, burst) <= PAUSE_MS && (burst.kind === 'attributes' || (burst.replaced ?? 0) <= line.before)
  );
}

/** The time between two bursts. A change that has no timestamp yet is about as old as the present. */
export function pauseMs({ last_time: end }: Burst, { first_time: start }: Burst): number {
  const msOf = (time?: string): number => (time === undefined ? Date.now() : Date.parse(time));
  return msOf(start) - msOf(end);
}

/** @param burst does not begin before the line */
export function joined(line: Line, burst: Burst): Line {
  const { revision, last_time: lastTime } = burst.revision > line.revision ? burst : line;
  const { kind, before, first_time: firstTime } = line;
  let { folder } = line;
  while (!burst.folder.startsWith(folder)) folder = folderOf(folder.slice(0, -1));
  return {
    ...{ kind: kind === 'attributes' ? burst.kind : kind, before, revision, folder, ...attributionOf(line) },
    ...(firstTime !== undefined && { first_time: firstTime }),
    ...(lastTime !== undefined && { last_time: lastTime }),
    changes: line.changes + burst.changes,
    names: [...new Set([...line.names, ...burst.names])].slice(0, 5),
    parts: [...line.parts, burst],
  };
}

/** Such as `12 files overwritten under app/; 3 files deleted under app/old/`. */
export function lineText(of: NameSpace, { parts }: Line): string {
  const kinds = new Map<Burst['kind'], Line>();
  for (const part of parts) {
    const known = kinds.get(part.kind);
    kinds.set(part.kind, known === undefined ? { ...part, parts: [] } : joined(known, part));
  }
  if (kinds.size > 1) kinds.delete('attributes');
  // A name may have changed in several bursts of its kind.
  const textOf = (each: Line): string =>
    burstText(of, each).replace(
      /^(?=[\d,]+ (?:files|keys) )/,
      each.parts.length > 0 && each.names.length > 1 ? 'up to ' : '',
    );
  return [...kinds.values()].map(textOf).join('; ');
}
