import { accessSync, constants, existsSync, mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { encodeHistory } from '../../lab/kit/linearizability/index.js';
import { renderReport } from '../report/index.js';
import { REPLAY_FILE, replayPage } from '../report/replay.js';
import type { RunRecord } from '../../lab/kit/runRecord.js';
import { logNameOf } from '../cluster/proxiedCluster.js';
import { UsageError } from '../flags.js';
import { junitXml } from './junit.js';

/**
 * Checks before the run that its results can be written.
 *
 * @throws UsageError
 */
export function createFolder(folder: string): void {
  try {
    mkdirSync(folder, { recursive: true });
    accessSync(folder, constants.W_OK);
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    throw new UsageError(`results cannot be written to ${folder}: ${reason}`);
  }
}

/** The logs of the servers that the run started. An empty log is removed when the cluster stops. */
function logsIn(folder: string, { managed, servers }: RunRecord): string[] {
  const isKept = (name: string): boolean =>
    (statSync(join(folder, name), { throwIfNoEntry: false })?.size ?? 0) > 0;
  return managed ? servers.map(({ id }) => logNameOf(id)).filter(isKept) : [];
}

/** The built Raft page, which can replay a run. */
const page = new URL('../../web/raft.html', import.meta.url);

/** Writes everything that is kept of a run into one folder, which exists; returns the paths. */
export function writeRun(folder: string, record: RunRecord): string[] {
  const { operations, ...rest } = record;
  // When run from its sources, as in tests, the monkey has no built page.
  const hasPage = existsSync(page);
  const contents: readonly (readonly [name: string, text: string])[] = [
    ['result.json', `${JSON.stringify(rest, null, 2)}\n`],
    ['history.jsonl', encodeHistory(operations)],
    ['junit.xml', junitXml(record)],
    ['report.html', renderReport(record, hasPage ? REPLAY_FILE : undefined, logsIn(folder, record))],
    ...(hasPage ? [[REPLAY_FILE, replayPage(readFileSync(page, 'utf8'), record)] as const] : []),
  ];
  return contents.map(([name, text]) => {
    const file = join(folder, name);
    writeFileSync(file, text);
    return file;
  });
}
