import { isAnswered, type FileState, type Update } from '../../lab/kit/linearizability/index.js';
import type { CheckResult, RunOperation } from '../../lab/kit/runRecord.js';
import { counted } from '../../src/util/format.js';
import type { RunFacts } from './facts.js';

/**
 * Whether no acknowledged update was lost: the final map has at least its version, and every read of that version
 * returned its content. A version that every server reports is not lost, whatever the map says: a stale map is left to
 * the linearizability check.
 */
export function nothingLost({ operations, finalMap, replicas }: RunFacts): CheckResult {
  const name = 'nothing acknowledged is lost';
  const acknowledged = operations.filter(isAcknowledged);
  const count = counted(acknowledged.length, 'acknowledged update');
  const lastVersions = finalMap === undefined ? versionsOf(replicas) : versionsIn(finalMap);
  if (lastVersions === undefined)
    return {
      name,
      verdict: 'unknown',
      summary: `No server returned the file map at the end: ${count}.`,
      details: [],
    };
  if (acknowledged.length === 0)
    return {
      name,
      verdict: 'unknown',
      ...(!operations.some(({ kind }) => kind === 'update') && { exercised: false }),
      summary: 'No update was acknowledged.',
      details: [],
    };

  const seen = contentsSeen(operations);
  for (const [file, { version, content }] of Object.entries(finalMap ?? {}))
    see(seen, file, version, content);
  const losses = acknowledged.flatMap((update) => {
    const last = Math.max(lastVersions[update.file] ?? 0, versionOfAll(replicas, update.file));
    if (last < update.version) return [`${writeText(update)}, but at the end the file has version ${last}`];
    const others = [...(seen.get(keyOf(update.file, update.version)) ?? [])].filter(
      (content) => content !== update.content,
    );
    return others.map((content) => `${writeText(update)}, but this version was seen as ${content}`);
  });
  const files = new Set(acknowledged.map(({ file }) => file)).size;
  if (losses.length > 0) {
    const summary = `${counted(losses.length, 'loss', 'losses')} among ${count}: ${losses[0] ?? ''}.`;
    return { name, verdict: 'fail', summary, details: losses };
  }
  const summary = `Nothing was lost: ${count} of ${counted(files, 'file')}.`;
  return { name, verdict: 'pass', summary, details: [] };
}

function versionsIn(map: Readonly<Record<string, FileState>>): Readonly<Record<string, number>> {
  return Object.fromEntries(Object.entries(map).map(([file, { version }]) => [file, version]));
}

/** For servers whose map cannot be read: the highest version of each file that any of them has. */
function versionsOf(replicas: RunFacts['replicas']): Readonly<Record<string, number>> | undefined {
  const there = replicas?.replicas.filter((replica) => replica !== undefined) ?? [];
  if (there.length === 0) return undefined;
  const versions: Record<string, number> = {};
  for (const replica of there)
    for (const [file, version] of Object.entries(replica.versions))
      versions[file] = Math.max(versions[file] ?? 0, version);
  return versions;
}

/** The version of a file that every server has at least; 0 if one of them did not say. */
function versionOfAll(seen: RunFacts['replicas'], file: string): number {
  const versions = seen?.replicas.map((replica) => replica?.versions[file] ?? 0) ?? [];
  return versions.length === 0 ? 0 : Math.min(...versions);
}

export function isAcknowledged(operation: RunOperation): operation is RunOperation & Update {
  return operation.kind === 'update' && isAnswered(operation) && operation.outcome.applied;
}

/** Under each version of each file, the contents that were read or acknowledged. */
function contentsSeen(operations: readonly RunOperation[]): Map<string, Set<string>> {
  const seen = new Map<string, Set<string>>();
  for (const operation of operations) {
    if (isAcknowledged(operation)) see(seen, operation.file, operation.version, operation.content);
    if (operation.kind === 'readMap' && isAnswered(operation)) {
      for (const [file, { version, content }] of Object.entries(operation.outcome.files))
        see(seen, file, version, content);
    }
  }
  return seen;
}

function see(seen: Map<string, Set<string>>, file: string, version: number, content: string): void {
  const key = keyOf(file, version);
  seen.set(key, (seen.get(key) ?? new Set<string>()).add(content));
}

function keyOf(file: string, version: number): string {
  return `${version} ${file}`;
}

function writeText({ id, client, file, version, content }: Update): string {
  return `#${id}: ${client} wrote ${content} as version ${version} of "${file}", which was acknowledged`;
}
