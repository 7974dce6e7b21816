import { randomBytes } from 'node:crypto';
import { CompactSet } from '../../util/compactSet.js';
import { forEachOf, type Progress } from '../../util/concurrency.js';
import { keyOf, keysIn } from '../../protocol/blocks.js';
import { copiesIn, homesOf, placementOf } from '../../protocol/placement.js';
import { Failures } from '../../util/failures.js';
import type { ServerAddress } from '../../config/clusterFile.js';
import { messageOf } from '../../util/errors.js';
import { BlockCallError, type BlockCalls, RefusedCallError, type ServerSweep } from './blockCalls.js';
import { blocksIn } from './folderBlocks.js';

/** The number of blocks that are read at the same time. */
const READING_MAX = 8;
/** The maximum number of failure reasons that are reported. */
const FAILURES_MAX = 20;

/** The options of a verification. */
export interface VerifyOptions {
  /** Whether blocks with too few copies, and those that `from` has, are stored again. */
  readonly repair: boolean;
  /**
   * A folder whose files may contain lost blocks. Files are split at `blockSize`, or at the likely sizes without it.
   */
  readonly from: string | undefined;
  readonly blockSize: number | undefined;
  /** The blocks that an earlier verification has read. They are left out, and this verification adds its own. */
  readonly seen?: CompactSet;
  /** The number of files, from which the number of blocks is estimated for `progress`. */
  readonly filesExpected?: number;
  readonly progress?: Progress;
}

/** A file, or with `revision` an old version of it. */
export interface Version {
  readonly name: string;
  readonly revision?: number;
  /** As a client of XML-RPC gets it. */
  readonly hashList: unknown;
}

/** The result of a verification. */
export interface Verification {
  readonly files: number;
  readonly blocks: number;
  readonly bytes: number;
  /** Blocks that are on every server that should have them. */
  readonly whole: number;
  /** Under-replicated blocks: readable, but missing or corrupt on a server that should have them. */
  readonly thin: number;
  readonly repaired: number;
  /** Files with a block that no server could return. An old version has its `revision`. */
  readonly broken: readonly {
    readonly name: string;
    readonly revision?: number;
    readonly missing: readonly string[];
  }[];
  /** Servers that did not answer. Blocks that only these servers have count as missing. */
  readonly silent: readonly string[];
  /** Copies that could not be read or stored, and files of the folder that could not be read; the first few reasons. */
  readonly failed: number;
  readonly failures: readonly string[];
}

/** The calls of a verification. */
type VerifyCalls = Pick<BlockCalls, 'usage' | 'storedOn' | 'readOn' | 'store'>;

/**
 * Reads every copy of every block that these files refer to, page by page. Failures do not end the verification; they are
 * part of the result.
 */
export async function verifyBlocks(
  calls: VerifyCalls,
  servers: readonly ServerAddress[],
  pages: AsyncIterable<readonly Version[]> | Iterable<readonly Version[]>,
  options: VerifyOptions,
): Promise<Verification> {
  const { seen = new CompactSet(), filesExpected = 0, progress } = options;
  const copies = new Copies(calls, servers);
  await copies.findServers();
  const names = new CompactSet();
  const missing = new CompactSet();
  const counts = { blocks: 0, bytes: 0, whole: 0, thin: 0, repaired: 0 };
  /** By revision and name, because a file that changes meanwhile comes again in a later page. */
  const damaged = new Map<string, Verification['broken'][number]>();
  const verify = async (hash: string): Promise<void> => {
    const { block, isFullyReplicated } = await copies.read(hash);
    if (block === undefined) missing.add(hash);
    else {
      counts.bytes += block.length;
      counts[isFullyReplicated ? 'whole' : 'thin'] += 1;
      if (!isFullyReplicated && options.repair && (await copies.repair(hash, block))) counts.repaired += 1;
    }
    const total = counts.blocks * Math.max(1, filesExpected / Math.max(1, names.size));
    progress?.(counts.whole + counts.thin + missing.size, Math.round(total));
  };
  for await (const page of pages) {
    for (const { name, revision } of page) if (revision === undefined) names.add(name);
    const hashes = page.flatMap(({ hashList }) => keysIn(hashList)).filter((hash) => seen.add(hash));
    counts.blocks += hashes.length;
    await copies.locate(hashes);
    await forEachOf(hashes, READING_MAX, verify);
    for (const { hashList, ...version } of missing.size === 0 ? [] : page) {
      const lost = [...new Set(keysIn(hashList))].filter((hash) => missing.has(hash));
      const key = `${version.revision ?? ''} ${version.name}`;
      if (lost.length === 0) damaged.delete(key);
      else damaged.set(key, { ...version, missing: lost });
    }
  }
  if (options.repair && options.from !== undefined && missing.size > 0)
    for await (const block of blocksIn(options.from, options.blockSize, copies.fail)) {
      const hash = keyOf(block);
      if (!missing.has(hash) || !(await copies.store(hash, block))) continue;
      missing.delete(hash);
      counts.repaired += 1;
      if (missing.size === 0) break;
    }
  const broken = [...damaged.values()]
    .map((version) => ({ ...version, missing: version.missing.filter((hash) => missing.has(hash)) }))
    .filter((version) => version.missing.length > 0);
  const { silent, failed, failures } = copies;
  return { files: names.size, ...counts, broken, silent, failed, failures };
}

/** The copies of blocks on the servers that answer. A server that stops answering, or fails every time, is left out. */
class Copies {
  readonly silent: string[] = [];
  readonly failures: string[] = [];
  failed = 0;
  /** The servers that are still asked. */
  private readonly up: Map<ServerAddress, Failures>;
  private readonly holders = new Map<string, ServerAddress[]>();
  private isShared = false;

  constructor(
    private readonly calls: VerifyCalls,
    private readonly servers: readonly ServerAddress[],
  ) {
    this.up = new Map(servers.map((server) => [server, new Failures()]));
  }

  /** Finds out which servers answer. */
  async findServers(): Promise<void> {
    const usages = await Promise.allSettled(this.servers.map((server) => this.calls.usage(server)));
    for (const [at, server] of this.servers.entries()) {
      const usage = usages[at];
      if (usage?.status === 'fulfilled') this.isShared ||= usage.value.shared;
      else this.leaveOut(server, usage?.reason);
    }
  }

  /** Finds out which of these blocks each server has, and forgets the earlier ones. */
  async locate(hashes: readonly string[]): Promise<void> {
    this.holders.clear();
    // A shared store does not list a block that garbage collection has set aside, but still returns that block.
    if (this.isShared) return;
    for (const server of [...this.up.keys()])
      for (const hash of (await this.ask(server, () => this.calls.storedOn(server, hashes))) ?? [])
        this.holders.set(hash, [...(this.holders.get(hash) ?? []), server]);
  }

  /** @returns the block, verified, and whether every server that should have it does */
  async read(
    hash: string,
  ): Promise<{ readonly block: Buffer | undefined; readonly isFullyReplicated: boolean }> {
    const readOn = (server: ServerAddress): Promise<Buffer | undefined> => this.calls.readOn(server, hash);
    if (this.isShared) return { block: await this.askAny(readOn), isFullyReplicated: true };
    const ids = homesOf(
      hash,
      this.servers.map(({ id }) => id),
    );
    const homes = this.servers.filter(({ id }) => ids.includes(id));
    let block: Buffer | undefined;
    let isFullyReplicated = true;
    // Also ask the assigned servers that do not list the block, to learn whether it is missing or merely unreadable.
    const likely = new Set([...homes, ...(this.holders.get(hash) ?? [])]);
    for (const server of likely) {
      const copy = await this.ask(server, () => readOn(server));
      block ??= copy;
      if (copy === undefined && homes.includes(server)) isFullyReplicated = false;
    }
    // Before a block counts as lost: a server does not list a copy that it cannot access.
    for (const server of this.servers)
      if (!likely.has(server)) block ??= await this.ask(server, () => readOn(server));
    return { block, isFullyReplicated };
  }

  /** Whether any server has taken the block. Each copy is sent directly, because servers may not reach each other. */
  async store(hash: string, block: Buffer): Promise<boolean> {
    const { servers, calls } = this;
    const storeOn = (server: ServerAddress): Promise<boolean> =>
      calls.store(server, hash, block).then(() => true);
    if (this.isShared) return (await this.askAny(storeOn)) === true;
    const order = placementOf(
      hash,
      servers.map(({ id }) => id),
    );
    let copies = 0;
    for (const server of servers.toSorted((a, b) => order.indexOf(a.id) - order.indexOf(b.id)))
      if (copies < copiesIn(servers.length) && (await this.ask(server, () => storeOn(server))) === true)
        copies += 1;
    return copies > 0;
  }

  /**
   * Whether the block is fully replicated afterwards. It may have been stored on other servers than those that lack it.
   */
  async repair(hash: string, block: Buffer): Promise<boolean> {
    if (!(await this.store(hash, block))) return false;
    const { isFullyReplicated } = await this.read(hash);
    if (!isFullyReplicated && this.silent.length === 0)
      this.fail(`a server that should have ${hash} has not taken it: is its store full?`);
    return isFullyReplicated;
  }

  readonly fail = (error: unknown): void => {
    const reason = messageOf(error);
    this.failed += 1;
    if (this.failures.length < FAILURES_MAX && !this.failures.includes(reason)) this.failures.push(reason);
  };

  /** Undefined when it fails. */
  private async ask<T>(server: ServerAddress, call: () => Promise<T>): Promise<T | undefined> {
    const failures = this.up.get(server);
    let result: T | undefined;
    await failures?.attempt(async () => {
      try {
        result = await call();
      } catch (error) {
        if ((error instanceof BlockCallError && error.isSilent) || failures.isHopeless)
          this.leaveOut(server, error);
        else this.fail(error);
        throw error;
      }
    });
    return result;
  }

  /** Asks the first server that is still answering. */
  private async askAny<T>(call: (server: ServerAddress) => Promise<T>): Promise<T | undefined> {
    for (const server of this.up.keys()) {
      const result = await this.ask(server, () => call(server));
      if (result !== undefined || this.up.has(server)) return result;
    }
    return undefined;
  }

  private leaveOut(server: ServerAddress, error: unknown): void {
    if (this.up.delete(server)) this.silent.push(messageOf(error));
  }
}

/** The calls of a collection. */
type CollectionCalls = Pick<BlockCalls, 'step' | 'sweep'>;

/** The result for one server: what its sweep has found, or why there was none. */
export interface SweepOutcome {
  readonly server: number;
  readonly result: ServerSweep | undefined;
  readonly problem: string | undefined;
}

/**
 * Counts what a garbage collection would remove; changes nothing. A store that all servers share is counted once.
 */
export async function countGarbage(
  calls: CollectionCalls,
  servers: readonly ServerAddress[],
  graceMs: number,
): Promise<SweepOutcome[]> {
  return sweepAll(servers, (server) => calls.sweep(server, { dry_run: true, grace_ms: graceMs }));
}

/**
 * Runs garbage collection on all servers that answer. Its safety depends on the order of three steps. First, each
 * server starts to record the blocks that it reports to clients as stored. Next, the epoch is raised, so that updates
 * based on earlier reports are refused. Finally, each server removes the blocks that no file needs and that it has not
 * recorded. A store that all servers share is collected by the first server that answers.
 *
 * @param discardsVersions consent to discard all old versions of files if they have no retention time
 * @throws BlockCallError when no server answers, another collection is in progress, or a server refuses the sweep
 */
export async function collectGarbage(
  calls: CollectionCalls,
  servers: readonly ServerAddress[],
  graceMs: number,
  discardsVersions: boolean,
): Promise<SweepOutcome[]> {
  const collection = randomBytes(12).toString('base64url');
  const sweep = { collection, grace_ms: graceMs, discard_versions: discardsVersions };
  const begun: ServerAddress[] = [];
  const absent: SweepOutcome[] = [];
  let epoch = 0;
  for (const server of servers) {
    try {
      const state = await calls.step(server, { step: 'begin', collection });
      if (state.shared === true) return await sweepAll([server], () => calls.sweep(server, sweep));
      epoch = Math.max(epoch, state.epoch + 1);
      begun.push(server);
    } catch (error) {
      if (error instanceof RefusedCallError) throw error;
      absent.push({ server: server.id, result: undefined, problem: messageOf(error) });
    }
  }
  const [first] = begun;
  if (first === undefined)
    throw new BlockCallError(absent.map(({ problem = '' }) => problem).join('; ') || 'there are no servers');
  await calls.step(first, { step: 'raise', epoch });
  try {
    const swept = await sweepAll(begun, (server) => calls.sweep(server, { ...sweep, epoch }));
    return [...swept, ...absent].sort((a, b) => a.server - b.server);
  } finally {
    // A server that has restarted in the meantime has no collection to end.
    for (const server of begun) await calls.step(server, { step: 'end', collection }).catch(() => undefined);
  }
}

/**
 * Sweeps one server at a time, because removing files loads the disk that also holds the log. A shared store is swept
 * once.
 */
async function sweepAll(
  servers: readonly ServerAddress[],
  sweep: (server: ServerAddress) => Promise<ServerSweep>,
): Promise<SweepOutcome[]> {
  const swept: SweepOutcome[] = [];
  for (const server of servers) {
    try {
      const result = await sweep(server);
      if (result.shared) return [{ server: server.id, result, problem: undefined }];
      swept.push({ server: server.id, result, problem: undefined });
    } catch (error) {
      if (error instanceof RefusedCallError) throw error;
      swept.push({ server: server.id, result: undefined, problem: messageOf(error) });
    }
  }
  return swept;
}
