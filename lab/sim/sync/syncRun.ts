import { setImmediate as turn } from 'node:timers/promises';
import { contentIn } from '../../../src/protocol/hashLists.js';
import { isAttributesEntry, isIgnoreFile } from '../../../src/protocol/treeNames.js';
import { encodeUpdateFile } from '../commandTexts.js';
import { keyOf } from '../../../src/protocol/blocks.js';
import { Prng } from '../../kit/prng.js';
import type { RunResult } from '../run.js';
import { SafetyViolation } from '../safety.js';
import { SimCluster } from '../simCluster.js';
import { SimHost, VirtualTime } from '../simHost.js';
import { Trace } from '../trace.js';
import type { LeftFile } from '../../../src/sync/plan/names.js';
import { DAY_MS } from '../../../src/sync/folder/trashClock.js';
import { AttributeLedger } from './attributeLedger.js';
import { Collector } from './collector.js';
import { Ledger, OUTSIDE, type LedgerCounts } from './ledger.js';
import { OtherClient } from './otherClient.js';
import { PrivateModes } from './privateModes.js';
import { SimBlocks } from './simBlocks.js';
import type { SimFolder } from './simFolder.js';
import { SimClient, type ClientCounts } from './simClient.js';
import { familyOf, type UserNames } from './simUser.js';
import type { SyncPlan } from './syncPlan.js';
import { Wire } from './wire.js';

/** The result of a run. */
export interface SyncRunResult {
  /** Null: nothing wrong was seen. */
  readonly violation: RunResult['violation'];
  readonly traceHash: string;
  readonly traceEvents: number;
  readonly simulatedMs: number;
  readonly counts: Readonly<Record<string, number>>;
}

const LAST_EVENTS = 80;
const WIRE_FORK = 1;
const BLOCKS_FORK = 2;
const LOSSES_FORK = 3;
const OTHER_FORK = 4;
const COLLECTORS_FORK = 10;
const CLIENTS_FORK = 100;
/** The deadline, after all faults have ended, for operations in flight and for each sync. */
const QUIET_MS = 60_000;
/** The most syncs of every folder, one after another, until nothing is left to do. */
const PASSES_MAX = 6;
/** Between two of them, if clocks have jumped: long enough for a client to trust its clock. */
const PASS_MS = 2 * 3_600_000;
const COLLECTIONS_MAX = 5;
/** The pause between two writes outside the prefix. */
const OUTSIDE_MS = 500;

/** Runs a plan: first with faults, then without, and finally everything is checked. */
export async function runSyncPlan(
  plan: SyncPlan,
  onTraceLine?: (line: string) => void,
): Promise<SyncRunResult> {
  const run = new SyncRun(plan, onTraceLine);
  let violation: RunResult['violation'] = null;
  try {
    await run.chaos();
    await run.healing();
    await run.finalChecks();
  } catch (error) {
    if (!(error instanceof Error)) throw error;
    const rule = error instanceof SafetyViolation ? error.rule : error.name;
    violation = { rule, message: error.message, lastEvents: run.trace.lastLines() };
  }
  return { violation, ...run.summary };
}

class SyncRun {
  readonly trace: Trace;
  private readonly time = new VirtualTime();
  private readonly cluster: SimCluster;
  private readonly wire: Wire;
  private readonly blocks: SimBlocks;
  private readonly ledger: Ledger;
  private readonly attributes: AttributeLedger;
  private readonly clients: readonly SimClient[];
  private readonly other: OtherClient;
  private readonly collectors: readonly Collector[];
  private readonly lastCollector: Collector;
  private readonly losses: Prng;
  private readonly clientCounts: ClientCounts = {
    syncs: 0,
    kills: 0,
    powerLosses: 0,
    dryRuns: 0,
    conflicts: 0,
    steps: 0,
    operations: 0,
    left: 0,
    unbegun: 0,
    brokenCopies: 0,
    ignoredDeletions: 0,
    deadlines: 0,
    cachedSyncs: 0,
    lostCaches: 0,
    uncoveredSyncs: 0,
    incrementalRounds: 0,
    incrementalOperations: 0,
  };
  private isChaos = true;
  /** How often users had to rename files whose names collided. */
  private renamings = 0;

  constructor(
    private readonly plan: SyncPlan,
    onTraceLine?: (line: string) => void,
  ) {
    const { time } = this;
    const random = new Prng(plan.cluster.seed).fork(41);
    this.trace = new Trace(() => time.nowMs, LAST_EVENTS, onTraceLine);
    this.cluster = new SimCluster(plan.cluster, time, this.trace);
    const { servers } = this.cluster;
    this.wire = new Wire(time, servers, random.fork(WIRE_FORK), plan.wire);
    this.blocks = new SimBlocks(this.cluster, time, random.fork(BLOCKS_FORK), plan.blocks);
    this.ledger = new Ledger({
      committed: () => this.cluster.safety.committedEntries,
      prefix: plan.prefix,
      isStored: (hash) => this.blocks.isStored(hash),
      blockSizes: [...new Set(plan.folders.map(({ blockSize }) => blockSize))],
    });
    this.blocks.onRemoved = (hash, server) => this.ledger.checkRemoved(hash, server);
    this.blocks.onMisnamed = (hash, server) =>
      this.ledger.fail('a block is stored under its own name', `not ${hash} on server ${server}`);
    this.losses = random.fork(LOSSES_FORK);
    this.attributes = new AttributeLedger(this.ledger);
    const world = {
      ...{ time, trace: this.trace, wire: this.wire, blocks: this.blocks, ledger: this.ledger },
      servers: servers.length,
      attributes: this.attributes,
      modes: new PrivateModes(this.ledger),
      profile: plan.profile,
      prefix: plan.prefix,
      isWatched: plan.isWatched,
      names: namesFor(plan),
      counts: this.clientCounts,
    };
    this.clients = plan.folders.map(
      (folder, id) => new SimClient(id, folder, world, random.fork(CLIENTS_FORK + id)),
    );
    this.other = new OtherClient(world, random.fork(OTHER_FORK));
    const collector = (id: number): Collector =>
      new Collector(time, this.wire, this.blocks, random.fork(COLLECTORS_FORK + id), {
        pauseMaxMs: plan.collectMaxMs,
        kills: plan.collectorKills,
        servers: servers.length,
      });
    this.lastCollector = collector(0);
    this.collectors = Array.from({ length: plan.collectors }, (_, id) => collector(id + 1));
  }

  get summary(): Omit<SyncRunResult, 'violation'> {
    const { trace, time, clientCounts, ledger, blocks, wire } = this;
    const ofCollectors = this.collectors.map(({ counts }) => counts);
    const sum = (pick: (counts: Collector['counts']) => number): number =>
      ofCollectors.reduce((total, counts) => total + pick(counts), 0);
    const ledgerCounts: LedgerCounts = ledger.counts;
    return {
      traceHash: trace.hash,
      traceEvents: trace.events,
      simulatedMs: time.nowMs,
      counts: {
        ...clientCounts,
        ...ledgerCounts,
        ...blocks.counts,
        ...this.other.counts,
        resumed: this.clients.reduce((total, { folder }) => total + folder.resumed, 0),
        renamings: this.renamings,
        unknown: wire.unknown,
        collections: sum((counts) => counts.collections),
        collectionsFailed: sum((counts) => counts.failed),
        collectionsKilled: sum((counts) => counts.killed),
        elections: this.cluster.counts.elections,
        faults: [...this.cluster.counts.faults.values()].reduce((total, times) => total + times, 0),
      },
    };
  }

  async chaos(): Promise<void> {
    this.cluster.startAll();
    for (const fault of this.plan.cluster.faults) this.cluster.schedule(fault);
    for (const client of this.clients) client.start();
    for (const collector of this.collectors) collector.start();
    if (this.plan.profile === 'tree') this.other.start();
    if (this.plan.lossMaxMs !== null) this.thenLose(this.plan.lossMaxMs);
    if (this.plan.prefix !== '') this.thenWriteOutside(0);
    await this.advance(this.plan.cluster.chaosMs);
  }

  /** All faults end, and all clients sync until nothing is left to do. */
  async healing(): Promise<void> {
    this.isChaos = false;
    this.cluster.heal();
    this.wire.heal();
    this.blocks.heal();
    for (const client of this.clients) client.stop();
    for (const collector of this.collectors) collector.stop();
    this.other.stop();
    await this.until('operations in flight complete', () =>
      [
        ...this.clients.map(({ isSyncing }) => isSyncing),
        ...[...this.collectors, this.other].map(({ isAtWork }) => isAtWork),
      ].every((isBusy) => !isBusy),
    );
    if (this.plan.profile === 'tree' && this.plan.faultKinds.includes('storedRules'))
      await this.changeRulesOnceMore();
    if (this.plan.isWatched) await this.endWatches();
    await this.settle(0);
    if (!this.plan.faultKinds.includes('brokenCopies')) return;
    // Now the store has every file, so the copy can lose any of them.
    this.clients.at(-1)?.breakCopy();
    await this.settle(DAY_MS);
  }

  /** Few syncs end under faults, and only the second one after a change of the rules could publish a file. */
  private async changeRulesOnceMore(): Promise<void> {
    await this.completed(this.other.changeRules().catch(() => undefined));
    for (const client of [...this.clients, ...this.clients]) await this.completed(client.sync(true));
  }

  /** Unless events were lost, incremental rounds do all the work. */
  private async endWatches(): Promise<void> {
    const isComplete = !this.plan.faultKinds.includes('lostEvents');
    if (isComplete) await this.settle(0);
    for (const client of this.clients) {
      client.watch = undefined;
      const { operations, left } = await this.completed(client.sync());
      const open = [...operations, ...client.syncable(left)];
      if (isComplete && open.length > 0)
        throw new SafetyViolation(
          'a full round after incremental rounds finds nothing to do',
          JSON.stringify(open),
        );
    }
  }

  /** @param laterMs how much later it is by then, if clocks have jumped */
  private async settle(laterMs: number): Promise<void> {
    // A client's only work may be to learn the outcome of an update by its previous process, which others see later.
    for (let pass = 1, quiet = 0, lastPass = PASSES_MAX; quiet < 2; pass += 1) {
      const left: LeftFile[] = [];
      const open: unknown[] = [];
      for (const client of this.clients) {
        if (this.plan.faultKinds.includes('clockJumps'))
          client.machineFaults.passTime(laterMs + pass * PASS_MS);
        const result = await this.completed(client.sync());
        left.push(...client.syncable(result.left));
        open.push(...result.operations, ...client.syncable(result.left));
      }
      quiet = open.length === 0 ? quiet + 1 : 0;
      if (open.length === left.length && lastPass < 4 * PASSES_MAX && this.followAdvice(left))
        lastPass = pass + PASSES_MAX;
      if (pass >= lastPass && quiet === 0)
        throw new SafetyViolation(
          'every file that can be synced is synced',
          `after ${pass} syncs of each folder: ${JSON.stringify(open)}`,
        );
    }
  }

  /**
   * When names of two users collide, the users must rename the files once the client has reported the collision. What a
   * single user has done must sync without help.
   *
   * @returns whether there were any
   */
  private followAdvice(left: readonly LeftFile[]): boolean {
    const advised = left.filter(({ reason }) =>
      /only by case|to be the same: rename|is (?:also )?a file in the|not a folder here/.test(reason),
    );
    const families = new Set(advised.flatMap(({ name }) => familyOf(name) ?? []));
    // A folder that has lost its records brings back what the others have renamed or deleted.
    const areRecordsLost = this.clients.some(({ hasLostRecords }) => hasLostRecords);
    const contested = [...families].filter(
      (family) => areRecordsLost || !/\d/.test(family) || this.hasTwoForms(family),
    );
    for (const family of contested) for (const { user } of this.clients) user.giveUp(family);
    this.renamings += contested.length;
    return contested.length > 0;
  }

  /** Whether the store, and the disks that keep names as they are, have had a name of the family in both Unicode forms. */
  private hasTwoForms(family: string): boolean {
    const exact = this.clients.filter(({ folder }) => folder.drive.traits.decomposes !== true);
    const names = [
      ...this.ledger.files.map(([name]) => name),
      ...exact.flatMap(({ folder }) => [...folder.paths]),
    ];
    return (
      new Set(names.filter((name) => familyOf(name) === family).map((name) => name === name.normalize()))
        .size > 1
    );
  }

  /** Nothing is lost, all are equal, and every block can be read from every server, also after a collection. */
  async finalChecks(): Promise<void> {
    for (const { id, folder } of this.clients)
      this.ledger.checkFolder(id, folder.visible(), (name) => folder.drive.takes(name));
    this.checkEqual('folders become equal', (folder) => folder.visible());
    this.checkAttributes();
    for (const client of this.clients) client.checkKept();
    this.throwIfBroken();
    await this.collected();
    await this.checkMap(this.clients[0]?.folder.visible() ?? {});
    await this.until('servers become equal', () => this.areServersEqual());
  }

  /** Each folder has what the first one has, as far as its disk takes the names. */
  private checkEqual(rule: string, look: (folder: SimFolder) => Record<string, string>): void {
    const [first = {}] = this.clients.map(({ folder }) => look(folder));
    for (const { folder } of this.clients) {
      const wanted = canonical(Object.entries(first).filter(([name]) => folder.drive.takes(name)));
      const found = canonical(Object.entries(look(folder)));
      if (found !== wanted) this.ledger.fail(rule, `${wanted} and ${found}`);
    }
  }

  /** In a tree the folders are equal in everything that a user sees of them. */
  private checkAttributes(): void {
    if (this.plan.profile === 'classic') return;
    const tickMs = Math.max(...this.plan.folders.map((folder) => folder.tickMs));
    this.checkEqual('folders have the same permissions, times and subfolders', (folder) =>
      folder.attributes(tickMs),
    );
    for (const { id, folder } of this.clients) {
      this.attributes.check(id, (path) => {
        const here = [...folder.paths].find((each) => each.normalize() === path);
        return here === undefined ? undefined : folder.modeOf(here);
      });
      // A file that its receiver renames before its time has come keeps that of the download.
      for (const name of folder.userNames.filter((path) => familyOf(path) !== 'case'))
        this.attributes.checkTime(id, name, folder.textOf(name), { ms: folder.timeOf(name), tickMs });
    }
  }

  private async collected(): Promise<void> {
    for (let attempt = 1; attempt <= COLLECTIONS_MAX; attempt += 1) {
      this.blocks.passHours();
      if (!(await this.completed(this.lastCollector.collect(false)))) continue;
      if (this.blocks.aside === 0) return;
      throw new SafetyViolation(
        'a collection finishes earlier ones',
        `${this.blocks.aside} blocks are still set aside`,
      );
    }
    throw new SafetyViolation(
      'garbage is collected once all faults have ended',
      `not in ${COLLECTIONS_MAX} attempts`,
    );
  }

  /** The map is what the folders have, block by block. */
  private async checkMap(files: Readonly<Record<string, string>>): Promise<void> {
    this.ledger.look();
    const live = new Map<string, string>();
    for (const [name, { hashList }] of this.ledger.files) {
      if (isAttributesEntry(name) || isIgnoreFile(name)) continue;
      const content = contentIn(hashList);
      if (content === null || 'reason' in content) continue;
      for (const { id } of this.cluster.servers) {
        const blocks: Buffer[] = [];
        for (const hash of content) blocks.push(await this.read(id, name, hash));
        live.set(name, Buffer.concat(blocks).toString());
      }
      if (content.length === 0) live.set(name, '');
    }
    if (canonical([...live]) !== canonical(Object.entries(files)))
      throw new SafetyViolation('the folders match the store', JSON.stringify([[...live], files]));
  }

  private async read(server: number, name: string, hash: string): Promise<Buffer> {
    const request = { method: 'GET', url: `/blocks/${hash}` } as const;
    const answer = await this.completed(
      this.wire.ask(new SimHost(this.time, 1), server, (process) =>
        this.blocks.serve(server, process, request),
      ),
    );
    const body =
      answer !== undefined && 'value' in answer && answer.value.status === 200
        ? answer.value.body
        : undefined;
    if (body !== undefined && keyOf(body) === hash) return body;
    throw new SafetyViolation(
      'every block of the map can be read',
      `${hash} of ${name} from server ${server}`,
    );
  }

  private areServersEqual(): boolean {
    const { servers, effects } = this.cluster;
    return servers.every(({ process }) => process !== undefined && effects.isHeldBy(process.state));
  }

  private thenLose(maxMs: number): void {
    this.time.after(maxMs * this.losses.next(), () => {
      if (!this.isChaos) return;
      void this.blocks.loseCopy();
      this.thenLose(maxMs);
    });
  }

  /** Another program writes names beside the prefix. A client that saw them would report their hash lists. */
  private thenWriteOutside(count: number): void {
    const { time, plan, cluster } = this;
    time.after(OUTSIDE_MS, () => {
      if (!this.isChaos) return;
      const name = `${[plan.prefix.slice(0, -1), 'a/'][count % 2] ?? ''}${count}`;
      const command = encodeUpdateFile(name, 1, OUTSIDE);
      void this.wire.ask(new SimHost(time, 1), count % cluster.servers.length, ({ gate }) =>
        gate.propose(command),
      );
      this.thenWriteOutside(count + 1);
    });
  }

  /** The result of something that needs nothing but time. */
  private async completed<T>(promise: Promise<T>): Promise<T> {
    let isOver = false;
    const end = (): void => void (isOver = true);
    promise.then(end, end);
    await this.until('operations in flight complete', () => isOver);
    return promise;
  }

  private async until(rule: string, holds: () => boolean): Promise<void> {
    const endsAt = this.time.nowMs + QUIET_MS;
    await turn();
    while (!holds()) {
      if (this.time.nowMs >= endsAt)
        throw new SafetyViolation(rule, `still not satisfied after ${QUIET_MS} ms`);
      await this.advance(Math.min(endsAt, this.time.nowMs + 20));
    }
  }

  /** Between two events everything happens that waits for nothing but promises, as in a process. */
  private async advance(untilMs: number): Promise<void> {
    while (this.time.step(untilMs)) {
      do await turn();
      while (this.blocks.isMarking);
      this.ledger.look();
      this.throwIfBroken();
    }
  }

  private throwIfBroken(): void {
    const violation = this.ledger.violation ?? this.cluster.violation;
    if (violation !== undefined) throw violation;
  }
}

/** One text for equal files, whatever their order and the Unicode form of their names. */
function canonical(files: readonly (readonly [name: string, value: string])[]): string {
  return JSON.stringify(files.map(([name, value]) => `${name.normalize()}: ${value}`).sort());
}

/** In a tree some files are in subfolders, and there are folders without files. */
function namesFor({ names, profile, faultKinds }: SyncPlan): UserNames {
  const files = Array.from({ length: names }, (_, index) => `file${index}.txt`);
  if (profile === 'classic') return { files, folders: [], faultKinds };
  const folders = ['one', 'one/inner', 'two'];
  return {
    files: files.map((name, index) => (index % 2 === 0 ? name : `${folders[index % 3] ?? ''}/${name}`)),
    folders,
    faultKinds,
  };
}
