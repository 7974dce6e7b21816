import { appendFileSync } from 'node:fs';
import { until } from '../../lab/cluster/waiting.js';
import { readBackupAt } from '../../src/backup/backupAt.js';
import { changeNumbersIn, changePathIn } from '../../src/backup/changes/changeFile.js';
import { follow } from '../../src/backup/changes/follower.js';
import { readCatalog } from '../../src/backup/catalog.js';
import { lastMomentOf } from '../../src/backup/changes/periods.js';
import type { Moment } from '../../src/protocol/history.js';
import { LEVEL } from '../../src/protocol/levels.js';
import { recordOf } from '../../src/server/stateMachine/changeFeed.js';
import type { Command } from '../../src/server/stateMachine/commandTable.js';
import { encodeCommand } from '../../src/server/stateMachine/entry/encode.js';
import type { ServiceState } from '../../src/server/stateMachine/serviceState.js';
import { atCleanUp, newFolder, SavedServer, sourceOf } from './savedServer.js';

const WAIT_MS = 30_000;

/** All files and keys, and the leases that have keys, as a client sees them. */
export function contentsOf(state: ServiceState): unknown {
  const [files, keys] = (['files', 'keys'] as const).map((of) =>
    [...state[of].names()].sort().map((name) => recordOf(state, of, name)),
  );
  const leases = [...state.leases.idsAfter(undefined)].filter((id) => state.keys.leasedTo(id).size > 0);
  return { files, keys, leases: leases.map((id) => [id, state.leases.lastTtlOf(id)]) };
}

/** A server with a history, and a follower in this process. */
export class FollowedServer {
  readonly directory = newFolder();
  readonly warnings: string[] = [];
  /** By revision. */
  readonly states = new Map<number, unknown>();
  private running: { close(): void; readonly ended: Promise<void> } | undefined;

  private constructor(readonly server: SavedServer) {}

  static async start(): Promise<FollowedServer> {
    const followed = new FollowedServer(await SavedServer.start());
    followed.apply({ type: 'raiseLevel', level: LEVEL, historyBytes: 2 ** 24 });
    followed.apply({ type: 'keepHistory', files_for_ms: 60_000 });
    followed.apply({ type: 'beginTimeline', id: 'first' });
    atCleanUp(() => followed.stop());
    return followed;
  }

  get revision(): number {
    return this.server.state.revisions.current;
  }

  get recording(): ReturnType<typeof readCatalog> {
    return readCatalog(this.directory);
  }

  get lastFile(): string {
    return changePathIn(this.directory, changeNumbersIn(this.directory).at(-1) ?? 0);
  }

  /** Returns the revision. */
  apply(command: Command): number {
    this.server.apply(encodeCommand(command));
    return this.remember();
  }

  put(key: string, value: string): number {
    return this.apply({ type: 'kvPut', key, value });
  }

  async write(name: string, ...blocks: readonly string[]): Promise<number> {
    await this.server.write(name, ...blocks);
    return this.remember();
  }

  /** Starts the follower, and waits for the condition, or else until the follower has recorded the present. */
  async follow(baseEveryMs = Infinity, condition?: () => boolean): Promise<void> {
    const source = sourceOf([this.server.port]);
    const warn = (line: string): void => void this.warnings.push(line);
    const ended = follow(source, this.directory, { baseEveryMs, print: () => undefined, warn });
    this.running = { close: () => source.close(), ended };
    await Promise.race([ended, condition ? until('the recording', condition, WAIT_MS) : this.recorded()]);
  }

  /** An idle follower confirms only every few seconds, so this timestamps the changes first. */
  async recorded(): Promise<void> {
    const revision = this.apply({ type: 'dateHistory', atMs: Date.now() });
    const isRecorded = (): boolean => (lastMomentOf(this.recording.periods)?.revision ?? 0) >= revision;
    await until(`revision ${revision} is recorded`, isRecorded, WAIT_MS);
  }

  /** Has the follower save a further base, and stops it. */
  async addBase(): Promise<void> {
    const count = (): number => this.recording.periods.flatMap(({ bases }) => bases).length;
    const before = count();
    await this.stop();
    this.put('base', String(before));
    await this.follow(0);
    await until('a new base', () => count() > before, WAIT_MS);
    await this.stop();
  }

  /** @param tornText what a killed follower has left of its last write */
  async stop(tornText = ''): Promise<void> {
    this.running?.close();
    await this.running?.ended.catch(() => undefined);
    this.running = undefined;
    if (tornText !== '') appendFileSync(this.lastFile, tornText);
  }

  read(at?: Moment, directory = this.directory): ReturnType<typeof readBackupAt> {
    return readBackupAt(directory, at, { needsBlocks: true, warn: (line) => this.warnings.push(line) });
  }

  async contentsAt(at?: Moment, directory = this.directory): Promise<unknown> {
    return contentsOf((await this.read(at, directory)).state);
  }

  private remember(): number {
    this.states.set(this.revision, contentsOf(this.server.state));
    return this.revision;
  }
}
