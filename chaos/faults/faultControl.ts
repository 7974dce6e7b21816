import { setTimeout as sleep } from 'node:timers/promises';
import { isMethodMissing, RpcFault } from '../calls/outcome.js';
import { ClusterError, type Cluster, type Processes } from '../cluster/cluster.js';
import { Server } from '../calls/server.js';
import type { RunMs, ServerId } from '../../lab/kit/runRecord.js';
import { FaultLedger } from './faultLedger.js';
import { partitionCuts, type Cuts } from './links.js';
import { frozenStateOf, type FrozenState, type CrashObservation } from './crashedState.js';

/** A busy server may be slow to answer; all of these calls are safe to repeat. */
const TRIES = 5;
/** The total time for these tries: a server that hangs answers none of them. */
const RETRY_MS = 5_000;
const HEAL_MS = 10_000;
const BETWEEN_TRIES_MS = 200;

/** Injects faults into servers, tracks which ones are active, and undoes them all. */
export class FaultControl {
  readonly ledger: FaultLedger;
  readonly crashObservations: CrashObservation[] = [];
  readonly servers: readonly Server[];
  private readonly crashes = new Map<
    ServerId,
    { readonly at: RunMs; readonly frozen: FrozenState | undefined }
  >();

  constructor(
    private readonly cluster: Cluster,
    private readonly files: readonly string[],
    private readonly now: () => RunMs,
  ) {
    this.ledger = new FaultLedger(now);
    this.servers = cluster.servers.map((address) => new Server(address, cluster.dialect, cluster.allowance));
  }

  get ids(): ServerId[] {
    return this.servers.map(({ id }) => id);
  }

  get up(): ServerId[] {
    return this.ids.filter((id) => this.ledger.isUp(id));
  }

  /**
   * Undoes any faults that the servers had before the run.
   *
   * @throws ClusterError when the servers do not have the hooks
   */
  async prepare(): Promise<void> {
    try {
      for (const server of this.servers) {
        if (this.cluster.dialect === 'own') await server.makeUnreachableFrom([]);
        await server.restore();
      }
    } catch (error) {
      if (!isMethodMissing(error)) throw new ClusterError(`the cluster cannot be prepared: ${String(error)}`);
      throw new ClusterError(
        'the servers were started with --no-chaos-hooks, so they cannot be crashed or cut off from each other',
      );
    }
  }

  async crash(id: ServerId): Promise<void> {
    if (this.ledger.hasFault(id, 'crash') || !this.canAnswer(id)) return;
    const server = this.server(id);
    this.ledger.begin(id, 'crash');
    await withRetries(() => server.crash());
    this.ledger.markInEffect(id, 'crash');
    const at = this.now();
    this.crashes.set(id, { at, frozen: await frozenStateOf(server, this.files).catch(() => undefined) });
  }

  async restore(id: ServerId): Promise<void> {
    if (!this.ledger.hasFault(id, 'crash') || !this.canAnswer(id)) return;
    const server = this.server(id);
    const crash = this.crashes.get(id);
    const after = await frozenStateOf(server, this.files).catch(() => undefined);
    if (crash?.frozen !== undefined && after !== undefined) {
      const { at: crashedAt, frozen: before } = crash;
      this.crashObservations.push({ server: id, crashedAt, restoredAt: this.now(), before, after });
    }
    this.crashes.delete(id);
    this.ledger.markEnding(id, 'crash');
    await withRetries(() => server.restore());
    this.ledger.end(id, 'crash');
  }

  /**
   * From now on each server in the map does not hear those listed for it; all others stay as they are. A server that
   * cannot be reached does not keep the others from being told.
   */
  async cut(cuts: Cuts): Promise<void> {
    const outcomes = await Promise.allSettled(
      [...cuts].map(async ([id, from]) => {
        if (!this.canAnswer(id) || sameMembers(this.ledger.unheardBy(id), from)) return;
        const heals = this.ledger.unheardBy(id).length > 0;
        if (heals) this.ledger.markEnding(id, 'unreachable');
        else this.ledger.setUnreachable(id, from);
        await withRetries(() => this.server(id).makeUnreachableFrom(from));
        if (heals) this.ledger.setUnreachable(id, from);
        this.ledger.markInEffect(id, 'unreachable');
      }),
    );
    for (const outcome of outcomes) if (outcome.status === 'rejected') throw outcome.reason;
  }

  async healLinks(): Promise<void> {
    await this.cut(partitionCuts(this.ids, [this.ids]));
  }

  async kill(id: ServerId): Promise<void> {
    if (this.ledger.hasFault(id, 'kill')) return;
    this.ledger.begin(id, 'kill');
    await this.processes.kill(id);
    this.ledger.markInEffect(id, 'kill');
    // A new process knows nothing of what was done to the old one.
    for (const kind of ['crash', 'pause', 'unreachable'] as const) this.ledger.end(id, kind);
    this.crashes.delete(id);
  }

  async start(id: ServerId): Promise<void> {
    if (!this.ledger.hasFault(id, 'kill')) return;
    this.ledger.markEnding(id, 'kill');
    await this.processes.start(id);
    this.ledger.end(id, 'kill');
  }

  async pause(id: ServerId): Promise<void> {
    if (this.ledger.hasFault(id, 'pause') || this.ledger.hasFault(id, 'kill')) return;
    this.ledger.begin(id, 'pause');
    await this.processes.pause(id);
    this.ledger.markInEffect(id, 'pause');
  }

  async resume(id: ServerId): Promise<void> {
    if (!this.ledger.hasFault(id, 'pause')) return;
    this.ledger.markEnding(id, 'pause');
    await this.processes.resume(id);
    this.ledger.end(id, 'pause');
  }

  /**
   * Undoes everything, whatever has happened.
   *
   * @returns what could not be undone, one line each
   */
  async healAll(): Promise<string[]> {
    const problems = await Promise.all(this.ids.map((id) => this.heal(id)));
    return problems.filter((problem) => problem !== undefined);
  }

  /** Managed servers that exited without being killed by the monkey, one line each. */
  deaths(): readonly string[] {
    return this.cluster.processes?.deaths() ?? [];
  }

  hangUp(): void {
    for (const server of this.servers) server.hangUp();
  }

  private async heal(id: ServerId): Promise<string | undefined> {
    const until = performance.now() + HEAL_MS;
    for (let tries = 1; ; tries += 1) {
      try {
        await this.resume(id);
        await this.start(id);
        await this.cut(new Map([[id, []]]));
        await this.restore(id);
        return undefined;
      } catch (error) {
        if (isLastTry(tries, until)) return `server ${id} could not be healed: ${String(error)}`;
        await sleep(BETWEEN_TRIES_MS);
      }
    }
  }

  /** Only a running process can be told anything. */
  private canAnswer(id: ServerId): boolean {
    return !this.ledger.hasFault(id, 'kill') && !this.ledger.hasFault(id, 'pause');
  }

  private get processes(): Processes {
    if (this.cluster.processes === undefined)
      throw new Error('the monkey did not start these servers, so it cannot stop them');
    return this.cluster.processes;
  }

  private server(id: ServerId): Server {
    const server = this.servers[id];
    if (server === undefined) throw new Error(`there is no server ${id}`);
    return server;
  }
}

async function withRetries(call: () => Promise<void>): Promise<void> {
  const until = performance.now() + RETRY_MS;
  for (let tries = 1; ; tries += 1) {
    try {
      await call();
      return;
    } catch (error) {
      if (error instanceof RpcFault || isLastTry(tries, until)) throw error;
      await sleep(BETWEEN_TRIES_MS);
    }
  }
}

/** There is always a second try, because a stall of the machine may have used up all the time of the first. */
function isLastTry(tries: number, until: number): boolean {
  return tries === TRIES || (tries > 1 && performance.now() > until);
}

function sameMembers(a: readonly ServerId[], b: readonly ServerId[]): boolean {
  return a.length === b.length && a.every((member) => b.includes(member));
}
