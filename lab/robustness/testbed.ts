import { mkdirSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { atEnd, Cluster, LONG_TIMEOUT_MS } from '../cluster/cluster.js';
import { HostFaults } from '../cluster/hostFaults.js';
import type { Program } from '../cluster/program.js';
import type { ProxyMesh } from '../cluster/proxyMesh.js';
import { RoleLog } from '../cluster/roleLog.js';
import { Starvation } from '../cluster/starvation.js';
import { within } from '../cluster/waiting.js';
import { Access } from './access.js';
import { PeerProxy } from './peerProxy.js';
import type { Plan } from './plan.js';

/** The heap of a server. That of a full store is small, so that it fills within seconds. */
export const HEAP_MIB = { usual: 512, full: 128 };
/** How many servers can be added to those of the plan. */
const SPARE_SERVERS = 4;

/** The first server cannot send on its connections to the second. */
type Link = readonly [from: number, to: number];

/** The servers of one run: their processes, disks and network. `stopEverything` removes all of it. */
export class Testbed {
  readonly access: Access;
  readonly host = new HostFaults();
  /** Needs the flags of the role log. */
  readonly roles: RoleLog;
  /** Measured only if all faults are timed. */
  readonly starvation: Starvation | undefined;
  /** The ids that a server can ever have. */
  readonly ids: readonly number[];
  /** The oldest member comes first. */
  members: readonly number[];
  /** The flags of every server that starts from now on. */
  readonly flags: string[];
  /** By server, for its next start. A `main` of undefined is this tree's program. */
  readonly mains = new Map<number, string | undefined>();
  readonly environments = new Map<number, Readonly<Record<string, string>>>();
  /** The servers that start with `--join`. */
  readonly joining = new Set<number>();
  /** The processes whose exit a fault expects, and checks itself. */
  readonly mayExit = new Set<Program>();
  /** Whether servers start with the module that injects the faults of {@link host}, which slows them down. */
  hasHostFaults: boolean;
  private readonly cuts = new Set<readonly Link[]>();
  private lastExclusive: Promise<unknown> = Promise.resolve();
  private isRemoved = false;

  private constructor(
    readonly plan: Plan,
    readonly cluster: Cluster,
    readonly proxies: ProxyMesh<PeerProxy> | undefined,
    isTimed: boolean,
  ) {
    this.hasHostFaults = !isTimed;
    this.ids = cluster.ids;
    cluster.list(cluster.ports.slice(0, plan.servers));
    this.members = cluster.ids;
    this.access = new Access(cluster, plan.main);
    this.flags = ['--snapshot-entries', String(plan.snapshotEntries), ...plan.flags];
    this.roles = new RoleLog(cluster);
    if (isTimed) this.starvation = new Starvation(cluster);
    for (const id of this.ids) this.mains.set(id, plan.main);
    atEnd(() => (this.isRemoved = true));
  }

  /**
   * A testbed whose servers have not been started yet.
   *
   * @param isTimed whether all faults are timed; they need no spare servers and no host faults, which slow a server down
   */
  static async prepare(plan: Plan, isTimed: boolean): Promise<Testbed> {
    let proxies: ProxyMesh<PeerProxy> | undefined;
    const routes = async (ports: readonly number[]) =>
      (proxies = await PeerProxy.startMesh(ports, plan.mbit, plan)).route;
    const hasProxies = plan.proxies || plan.mbit > 0 || plan.linksMs.length > 0;
    const layout = { durable: !plan.inMemory, ...(hasProxies && { routes }) };
    const cluster = await Cluster.prepare(plan.servers + (isTimed ? 0 : SPARE_SERVERS), [], layout);
    return new Testbed(plan, cluster, proxies, isTimed);
  }

  /** How many members may fail while a majority remains. */
  get minority(): number {
    return Math.floor((this.members.length - 1) / 2);
  }

  get heapMib(): number {
    const { heap, full } = this.plan;
    return heap ?? (full === undefined ? HEAP_MIB.usual : HEAP_MIB.full);
  }

  others(...ids: readonly number[]): number[] {
    return this.members.filter((id) => !ids.includes(id));
  }

  /** Runs an action that stops, starts or pauses servers, once no other fault is doing so. */
  exclusively<T>(action: () => Promise<T>): Promise<T> {
    const result = this.lastExclusive.then(action);
    this.lastExclusive = result.catch(() => undefined);
    return result;
  }

  /** Starts a server that need not become ready. */
  launch(id: number, moreFlags: readonly string[] = [], heapMib = this.heapMib): Program {
    if (this.isRemoved) throw new Error('the run has ended');
    const { cluster, host } = this;
    const joins = this.joining.has(id) ? ['--join'] : [];
    cluster.main = this.mains.get(id);
    return cluster.launch(id, [...this.flags, ...this.access.provision(id), ...joins, ...moreFlags], {
      ...host.env,
      ...this.environments.get(id),
      NODE_OPTIONS: `${this.hasHostFaults ? host.env.NODE_OPTIONS : ''} --max-old-space-size=${heapMib}`,
    });
  }

  async start(...ids: readonly number[]): Promise<void> {
    await Promise.all(ids.map((id) => this.launch(id).firstLine(LONG_TIMEOUT_MS)));
  }

  /** A graceful shutdown, which must end with exit code 0. */
  async stop(id: number): Promise<void> {
    const server = this.cluster.process(id);
    this.mayExit.add(server);
    server.signal('SIGTERM');
    const status = await within(server.closed, LONG_TIMEOUT_MS, `the graceful shutdown of server ${id}`);
    if (status !== 0) throw new Error(`the graceful shutdown of server ${id} ended with ${status}`);
  }

  restart(id: number): Promise<void> {
    return this.exclusively(() => this.stop(id).then(() => this.start(id)));
  }

  /** Empties the data directory of a server that is down. The directory itself stays, since it may be a mount point. */
  wipe(id: number): void {
    const directory = this.cluster.dataDir(id);
    mkdirSync(directory, { recursive: true });
    for (const name of readdirSync(directory)) rmSync(join(directory, name), { recursive: true });
  }

  /** Gives a server that is down, or the next unused id, a new port in the cluster file. */
  async assignPort(id: number): Promise<void> {
    await this.cluster.givePort(id);
    const port = this.cluster.port(id);
    for (const from of this.ids) if (from !== id) this.proxies?.between(from, id).redirect(port);
    this.applyCuts();
  }

  /** Cuts these servers off from all others, in both directions. Returns the function that heals the partition. */
  isolate(...ids: readonly number[]): () => void {
    const outside = this.ids.filter((id) => !ids.includes(id));
    const outward = ids.flatMap((id) => outside.map((other): Link => [id, other]));
    return this.cut([...outward, ...outward.map(([id, other]): Link => [other, id])]);
  }

  /** A cut survives restarts and moves. Returns the function that heals it. */
  cut(links: readonly Link[]): () => void {
    this.cuts.add(links);
    this.applyCuts();
    return () => {
      this.cuts.delete(links);
      this.applyCuts();
    };
  }

  /** The ports at which one server may dial another. */
  portsOf([from, to]: Link): number[] {
    return [this.cluster.ports[to], this.proxies?.route(from, to)].filter((port) => port !== undefined);
  }

  private applyCuts(): void {
    const links = [...this.cuts].flat();
    const unreachablePorts = this.ids.map((id) =>
      links.filter(([from]) => from === id).flatMap((link) => this.portsOf(link)),
    );
    this.host.set({ unreachablePorts });
  }
}
