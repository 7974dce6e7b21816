// A seeded run of the real follower, save and prune on one directory, mixed with what operators and machines do to it.
import assert from 'node:assert/strict';
import {
  cpSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  renameSync,
  rmSync,
  statSync,
  truncateSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { follow } from '../../../src/backup/changes/follower.js';
import { pruneBackups } from '../../../src/backup/prune.js';
import { saveBackup } from '../../../src/backup/save.js';
import { BackupError } from '../../../src/protocol/backupFormat.js';
import { messageOf } from '../../../src/util/errors.js';
import { Prng } from '../../kit/prng.js';
import { backupsIn, check, type Offer, ownerOf, restorableBackups, verifyOffer } from './inspection.js';
import { ModelCluster } from './modelCluster.js';
import { VirtualTime } from './virtualTime.js';

const STEPS = 14;
const HOUR_MS = 3_600_000;
const DAY_MS = 86_400_000;
/** Longer than the pause between two attempts at a block. */
const TURN_MS = 31_000;
/** A follower needs a turn each to notice a gap, to begin a base, to name it, and to confirm its blocks. */
const TURNS = 4;

export const FAULTS = [
  'rename',
  'delete',
  'truncate',
  'secondCluster',
  'newDisk',
  'stuckBlock',
  'wrongClock',
  'gap',
] as const;
export type Fault = (typeof FAULTS)[number];

/** @param faults each seed draws some of these @throws an error with the steps that have led to a violation */
export async function runBackupWorld(seed: number, faults: readonly Fault[] = FAULTS): Promise<void> {
  const world = new BackupWorld(new Prng(seed));
  const restoreClocks = world.time.install();
  try {
    await world.run(faults);
  } catch (error) {
    throw new Error([`seed ${seed}: ${messageOf(error)}`, ...world.log, world.offer?.output].join('\n  '), {
      cause: error,
    });
  } finally {
    await world.close().finally(restoreClocks);
  }
}

class BackupWorld {
  readonly time = new VirtualTime();
  readonly log: string[] = [];
  offer: Offer | undefined;
  /** Syncs cost nothing in memory. */
  private readonly root = mkdtempSync(
    join(existsSync('/dev/shm') ? '/dev/shm' : tmpdir(), 'surfstore-backup-'),
  );
  private readonly directory = join(this.root, 'backups');
  private readonly clusters: readonly ModelCluster[];
  private followed: ModelCluster;
  private follower: { stop(): void; hasEnded: boolean } | undefined;
  private isDamaged = false;
  private hasCorruptBlock = false;
  /** The last true time at which the clock was behind. */
  private behindAtMs = 0;
  private written = 0;

  constructor(private readonly prng: Prng) {
    const [first = 1, second = 1] = prng.shuffle([1, 1_000]);
    this.followed = new ModelCluster('production', first, () => this.time.nowMs);
    this.clusters = [this.followed, new ModelCluster('staging', second, () => this.time.nowMs)];
  }

  async run(faults: readonly Fault[]): Promise<void> {
    const { prng } = this;
    const drawn = prng.shuffle(faults).slice(0, prng.between(1, 4));
    const steps = [
      'write',
      'write',
      'wait',
      'wait',
      'prune',
      'prune',
      'restart',
      'save',
      ...drawn,
      ...drawn,
    ] as const;
    await this.start(this.directory);
    for (let count = 0; count < STEPS; count += 1) {
      const step = prng.pick(steps);
      this.log.push(step);
      const before = this.offer?.revisions ?? [];
      await this[step]();
      await this.catchUp();
      const { revisions } = await this.inspect();
      for (const revision of step === 'prune' || this.isDamaged ? [] : before)
        assert.ok(revisions.includes(revision), `revision ${revision} is no longer offered`);
    }
  }

  async close(): Promise<void> {
    await this.stop();
    rmSync(this.root, { recursive: true });
  }

  private async inspect(): Promise<Offer> {
    const { directory, followed } = this;
    const offer = (this.offer = await check(directory));
    await verifyOffer(directory, offer, this.clusters);
    if (this.isDamaged) return offer;
    assert.ok(offer.isWhole || offer.revisions.length === 0, 'check fails although nothing is damaged');
    // After a stuck block, the next attempt at a base may be minutes away.
    if (this.follower !== undefined && !followed.needsStuckBlock && !offer.output.includes('no base'))
      assert.ok(
        offer.revisions.includes(followed.revision),
        `the present, revision ${followed.revision}, is not offered`,
      );
    return offer;
  }

  private note(text: string): void {
    this.log.push(`${this.log.pop() ?? ''} ${text}`);
  }

  private async catchUp(): Promise<void> {
    if (this.time.skewMs < 0) this.behindAtMs = Infinity;
    for (let turn = 0; turn < TURNS; turn += 1) await this.time.advance(TURN_MS);
    if (this.follower?.hasEnded !== true) return;
    assert.ok(this.isDamaged, 'the follower has ended although nothing is damaged');
    await this.restart();
  }

  private async start(directory: string): Promise<void> {
    const source = this.followed.connect();
    const follower = (this.follower = { stop: () => source.close(), hasEnded: false as boolean });
    void follow(source, directory, { baseEveryMs: DAY_MS, print: () => undefined, warn: () => undefined })
      .catch((error: unknown) => this.note(`(the follower fails: ${messageOf(error)})`))
      .finally(() => (follower.hasEnded = true));
    do await this.time.advance(0);
    while (!this.time.hasSleepers && !follower.hasEnded);
    await this.catchUp();
  }

  private async stop(): Promise<void> {
    this.follower?.stop();
    while (this.follower?.hasEnded === false) await this.time.advance(TURN_MS);
    this.follower = undefined;
  }

  private async restart(): Promise<void> {
    await this.stop();
    await this.start(this.directory);
  }

  private async write(cluster = this.followed): Promise<void> {
    const { prng } = this;
    for (let count = prng.between(1, 3); count > 0; count -= 1) {
      const name = prng.pick(['a', 'b']);
      const text = prng.chance(0.2) ? 'shared' : `version ${(this.written += 1)}`;
      if (prng.chance(0.5)) cluster.writeFile(name, text);
      else
        cluster.apply({
          type: 'transact',
          steps: [prng.chance(0.5) ? { key: name, value: text } : { file: name, delete: true }],
        });
      if (prng.chance(0.5)) await this.time.advance(1_000);
    }
    this.note(`up to ${cluster.revision}`);
  }

  private async wait(): Promise<void> {
    const ms = this.prng.pick([2 * HOUR_MS, DAY_MS, 3 * DAY_MS]);
    this.note(`${ms / HOUR_MS} h`);
    await this.time.advance(ms);
    await this.write();
  }

  private async save(cluster = this.followed): Promise<void> {
    if (!cluster.needsStuckBlock)
      this.note((await saveBackup(cluster.connect(), this.directory)).file.slice(-26));
  }

  private async prune(): Promise<void> {
    const { prng, time, directory, clusters } = this;
    const rules = prng.chance(0.6)
      ? { keepWithin: prng.pick([HOUR_MS, 2 * DAY_MS, 30 * DAY_MS]) }
      : { keepLast: prng.between(1, 3) };
    this.note(JSON.stringify(rules));
    const before = await check(directory);
    const backups = await restorableBackups(directory, clusters);
    const { skewMs } = time;
    // No prune can keep the last days if its own clock is wrong.
    time.skewMs = 0;
    await pruneBackups(directory, rules).catch((error: unknown) => {
      if (!(error instanceof BackupError) || (error.kind !== 'usage' && !this.isDamaged)) throw error;
    });
    time.skewMs = skewMs;
    const after = await check(directory);
    const left = await restorableBackups(directory, clusters);
    const oldestMs = Math.max(this.behindAtMs, time.nowMs - ('keepWithin' in rules ? rules.keepWithin : -1));
    for (const revision of before.revisions)
      if ((ownerOf(revision, clusters)?.past.get(revision)?.writtenAtMs ?? 0) >= oldestMs)
        assert.ok(after.revisions.includes(revision), `prune has removed revision ${revision}`);
    for (const name of backups.keys())
      if (name.startsWith('kept') || existsSync(join(directory, name)))
        assert.ok(left.has(name), `prune has broken ${name}`);
    // Prune does not read the blocks, so it cannot know that only an older moment has all of them intact.
    for (const cluster of this.hasCorruptBlock ? [] : clusters) {
      const latest = (revisions: readonly number[]): number =>
        Math.max(...revisions.filter((each) => cluster.past.has(each)));
      const had = latest([...before.revisions, ...backups.values()]);
      const has = latest([...after.revisions, ...left.values()]);
      assert.ok(has >= had, `prune has removed revision ${had}, the last of ${cluster.id}`);
    }
  }

  private rename(): void {
    const [name] = this.prng.shuffle(backupsIn(this.directory).filter((each) => !each.startsWith('kept')));
    if (name !== undefined)
      renameSync(join(this.directory, name), join(this.directory, `kept ${this.log.length}.jsonl`));
    this.note(name ?? 'nothing');
  }

  private delete(): void {
    this.damage((path) => rmSync(path));
  }

  private truncate(): void {
    this.damage((path) => {
      truncateSync(path, Math.floor(statSync(path).size * this.prng.next()));
      this.hasCorruptBlock ||= !path.endsWith('.jsonl');
    });
  }

  private damage(action: (path: string) => void): void {
    const kind = this.prng.pick([/^[^/]+\.jsonl$/, /^changes.*\.jsonl$/, /^blocks.*[0-9a-f]{64}$/]);
    const names = readdirSync(this.directory, { recursive: true, encoding: 'utf8' }).filter((name) =>
      kind.test(name),
    );
    const [name] = this.prng.shuffle(names.sort());
    if (name !== undefined) action(join(this.directory, name));
    this.isDamaged ||= name !== undefined;
    this.note(name ?? 'nothing');
  }

  private async secondCluster(): Promise<void> {
    const other = this.clusters.find((cluster) => cluster !== this.followed) ?? this.followed;
    await this.write(other);
    if (this.prng.chance(0.5)) return this.save(other);
    this.note(`and follow ${other.id}`);
    this.followed = other;
    return this.restart();
  }

  /** A follower starts on an empty directory, which is then copied over the old one. */
  private async newDisk(): Promise<void> {
    await this.stop();
    const fresh = join(this.root, `disk ${this.log.length}`);
    await this.write();
    await this.start(fresh);
    await this.write();
    await this.catchUp();
    await this.stop();
    cpSync(fresh, this.directory, { recursive: true });
    if (this.prng.chance(0.5)) await this.start(this.directory);
  }

  private stuckBlock(): void {
    const { followed, prng } = this;
    if (prng.chance(0.2)) followed.stuck.clear();
    else followed.stuck.add(followed.writeFile(prng.pick(['a', 'b']), `large ${(this.written += 1)}`));
    this.note(followed.stuck.size === 0 ? 'ends' : `at ${followed.revision}`);
  }

  private wrongClock(): void {
    if (this.time.skewMs < 0) this.behindAtMs = this.time.nowMs;
    this.time.skewMs = this.prng.pick([0, 2 * HOUR_MS, -2 * HOUR_MS, 400 * DAY_MS, -400 * DAY_MS]);
    this.note(`${this.time.skewMs / HOUR_MS} h`);
  }

  /** The history moves past a follower that is down. */
  private async gap(): Promise<void> {
    await this.stop();
    await this.write();
    for (const of of ['files', 'keys'] as const)
      this.followed.apply({ type: 'compact', of, revision: this.followed.revision + 1 });
    await this.start(this.directory);
  }
}
