import { isAnswered, type FileState, type Update } from '../../lab/kit/linearizability/index.js';
import type { CheckResult, RunOperation } from '../../lab/kit/runRecord.js';
import { counted } from '../../src/util/format.js';
import { LAST_READER, type RunFacts } from './facts.js';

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
  const lastRead = operations.findLast(({ client }) => client === LAST_READER)?.id;
  for (const [file, state] of Object.entries(finalMap ?? {})) see(seen, file, state, lastRead);
  const losses = acknowledged.flatMap((update) => {
    const lossBy = (text: string, other: number | undefined) => ({
      text: `${writeText(update)}, but ${text}`,
      operations: other === undefined ? [update.id] : [update.id, other],
    });
    const last = Math.max(lastVersions[update.file] ?? 0, versionOfAll(replicas, update.file));
    if (last < update.version) return [lossBy(`at the end the file has version ${last}`, lastRead)];
    return [...(seen.get(keyOf(update.file, update.version)) ?? [])]
      .filter(([content]) => content !== update.content)
      .map(([content, other]) => lossBy(`this version was seen as ${content}`, other));
  });
  const files = new Set(acknowledged.map(({ file }) => file)).size;
  const [first] = losses;
  if (first !== undefined) {
    const summary = `${counted(losses.length, 'loss', 'losses')} among ${count}: ${first.text}.`;
    const details = losses.map(({ text }) => text);
    return { name, verdict: 'fail', summary, details, evidence: { operations: first.operations } };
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

/** Under each version of each file, the contents that were read or acknowledged, each with the first such operation. */
type Contents = Map<string, Map<string, number | undefined>>;

function contentsSeen(operations: readonly RunOperation[]): Contents {
  const seen: Contents = new Map();
  for (const operation of operations) {
    if (isAcknowledged(operation)) see(seen, operation.file, operation, operation.id);
    if (operation.kind === 'readMap' && isAnswered(operation))
      for (const [file, state] of Object.entries(operation.outcome.files))
        see(seen, file, state, operation.id);
  }
  return seen;
}

function see(
  seen: Contents,
  file: string,
  { version, content }: FileState,
  operation: number | undefined,
): void {
  const contents = seen.get(keyOf(file, version)) ?? new Map<string, number | undefined>();
  if (!contents.has(content)) contents.set(content, operation);
  seen.set(keyOf(file, version), contents);
}

function keyOf(file: string, version: number): string {
  return `${version} ${file}`;
}

function writeText({ id, client, file, version, content }: Update): string {
  return `#${id}: ${client} wrote ${content} as version ${version} of "${file}", which was acknowledged`;
}
