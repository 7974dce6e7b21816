// Two machines sync a tree, and one of them damages it. One revert must restore both, although the leader is killed.
import { chmodSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join, relative, sep } from 'node:path';
import { MetadataClient } from '../../../src/client/index.js';
import { keyOf } from '../../../src/protocol/blocks.js';
import { isOutside } from '../../../src/protocol/treeNames.js';
import { type Cluster, LONG_TIMEOUT_MS, temporaryFile, temporaryFolder } from '../../cluster/cluster.js';
import type { Program } from '../../cluster/program.js';
import { timed, until } from '../../cluster/waiting.js';
import { type FaultContext, variantOf } from '../faults/fault.js';
import { scriptedFault } from './script.js';

const TOP_FOLDERS = 10;
const SUBFOLDERS = 7;

/** The permissions of each path, and for a file also its modification time and the hash of its content. */
export function describeTree(folder: string): string[] {
  const paths = readdirSync(folder, { recursive: true, encoding: 'utf8' }).filter(
    (path) => !isOutside(path, 'tree'),
  );
  return paths.sort().map((path) => {
    // As a floating-point number, a time just below a whole millisecond would be rounded up.
    const stat = statSync(join(folder, path), { bigint: true });
    const content = stat.isFile() ? ` ${stat.mtimeMs} ${keyOf(readFileSync(join(folder, path)))}` : '';
    return `${path} ${stat.mode.toString(8)}${content}`;
  });
}

export const rescue = scriptedFault({ inject: (context) => new Rescue(context).play() });

class Rescue {
  private readonly machines = [temporaryFolder(), temporaryFolder()] as const;
  private readonly cluster: Cluster;
  private readonly client: MetadataClient;

  constructor(private readonly context: FaultContext) {
    this.cluster = context.bed.cluster;
    this.client = this.cluster.connect(MetadataClient);
  }

  async play(): Promise<void> {
    const { machines } = this;
    // This phase comes first, because a collection respects the hold of a revert until that hold expires.
    await this.phase('collection without a retention time', () => this.collectDraft());
    const paths = this.createTree();
    const original = describeTree(machines[0]);
    await this.phase('first sync', () => this.syncTo(original));
    const time = await this.datedTime();
    this.damage(paths);
    await this.phase('sync of the damage', () => this.syncTo(describeTree(machines[0])));
    await this.phase('collection with a retention time', () => this.collect('30d'));
    const isWatched = variantOf(this.context, [false, true]);
    const watcher = isWatched ? this.start('sync', machines[1], '--tree', '--watch') : undefined;
    await watcher?.firstLine(LONG_TIMEOUT_MS);
    await this.phase('revert', () => this.revert(time));
    watcher?.signal('SIGTERM');
    await watcher?.closed;
    await this.phase('sync of the revert', () => this.syncTo(original));
  }

  private async collect(retention: string): Promise<void> {
    await this.start('history', 'keep', '--files-for', retention).output();
    await this.start('blocks', 'gc', '--grace', '0s', '--discard-versions').output();
  }

  /** The replaced version of a file must lose its block, and must no longer be listed. */
  private async collectDraft(): Promise<void> {
    for (const text of ['first', 'second']) await this.start('put', temporaryFile('draft', text)).output();
    await this.collect('0s');
    const { versions } = await this.client.getVersions({ of: 'files', name: 'draft' });
    const { status } = await fetch(
      `http://127.0.0.1:${this.cluster.port(0)}/blocks/${keyOf(Buffer.from('first'))}`,
    );
    if (versions.length !== 1 || status !== 404)
      throw new Error(
        `${versions.length} versions are listed, and the replaced block gives status ${status}`,
      );
    for (const command of ['cat', 'rm']) await this.start(command, 'draft').output();
  }

  private createTree(): string[] {
    const { bed, prng } = this.context;
    const [root] = this.machines;
    mkdirSync(join(root, 'folder0', 'empty'), { recursive: true, mode: 0o750 });
    return Array.from({ length: bed.plan.files }, (_none, at) => {
      const path = join(root, `folder${at % TOP_FOLDERS}`, `sub${at % SUBFOLDERS}`, `file${at}`);
      const bytes = prng.chance(0.01) ? 200_000 : prng.pick([0, 100, 1_000, 10_000]);
      mkdirSync(dirname(path), { recursive: true, mode: prng.pick([0o755, 0o700]) });
      writeFileSync(path, Buffer.alloc(bytes, `original ${at}\n`), {
        mode: prng.pick([0o644, 0o600, 0o755]),
      });
      return path;
    });
  }

  /** Overwrites half of the files, and deletes the top-level folder that has the most files. */
  private damage(paths: readonly string[]): void {
    const [root] = this.machines;
    const counts = new Map<string, number>();
    for (const [at, path] of paths.entries()) {
      const [top = ''] = relative(root, path).split(sep);
      counts.set(top, (counts.get(top) ?? 0) + 1);
      if (at < paths.length / 2) writeFileSync(path, `overwritten ${at}\n`);
      if (this.context.prng.chance(0.1)) chmodSync(path, 0o666);
    }
    const [largest] = [...counts].reduce((most, each) => (each[1] > most[1] ? each : most));
    rmSync(join(root, largest), { recursive: true });
  }

  /** The timestamp of the last change. A later time could be too close to the next change to select the present state. */
  private datedTime(): Promise<string> {
    // The attributes of the top folder are the last write of a sync.
    const timestamp = async (): Promise<string | undefined> =>
      (await this.client.getVersions({ of: 'files', name: '.surfattributes', limit: 1 })).versions[0]?.time;
    return until('the history is dated', timestamp, LONG_TIMEOUT_MS);
  }

  private async revert(time: string): Promise<void> {
    const leader = await this.cluster.leader(LONG_TIMEOUT_MS);
    const revert = this.start('revert', '', '--prefix', '--to', time);
    await until(
      'the first batch is written',
      () => revert.hasEnded || revert.stdout.includes('\nrestore '),
      5 * LONG_TIMEOUT_MS,
    );
    const wasRunning = !/^\d+ restored/m.test(revert.stdout);
    await this.cluster.kill(leader);
    await revert.output();
    if (!wasRunning) throw new Error('the revert ended before the leader was killed; use more files');
  }

  private async syncTo(expected: readonly string[]): Promise<void> {
    for (const [machine, folder] of this.machines.entries()) {
      await this.start('sync', folder, '--tree').output();
      const actual = describeTree(folder);
      const at = [...expected, undefined].findIndex((line, index) => line !== actual[index]);
      if (at >= 0)
        throw new Error(
          `machine ${machine} has ${actual[at] ?? 'nothing'} instead of ${expected[at] ?? 'nothing'}`,
        );
    }
  }

  private async phase(name: string, action: () => Promise<void>): Promise<void> {
    this.context.say(`${name}: ${Math.round((await timed(action)).tookMs)} ms`);
  }

  private start(...args: readonly string[]): Program {
    return this.context.bed.access.command(args, 'peer', { SURFSTORE_CLUSTER: this.cluster.configFile });
  }
}
