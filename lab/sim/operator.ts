import { ServiceError } from '../../src/protocol/errors.js';
import type { RequestedChange } from '../../src/raft/membership/configuration.js';
import type { NodeId } from '../../src/raft/types.js';
import type { FaultContext, MemberCommands, Target } from './faultContext.js';
import type { SimServer } from './simServer.js';

/** A command is repeated at this interval until its change is committed, or its fault ends. */
const RETRY_MS = 400;

/** Adds, moves and removes the servers of a simulated cluster, and starts and stops their processes accordingly. */
export class Operator implements MemberCommands {
  /** The servers that stay stopped: they are not members, or their processes have not been set up yet. */
  private readonly stopped = new Set<NodeId>();
  private hasChangedMembers = false;
  private moves = 0;

  constructor(private readonly context: FaultContext) {}

  mayStart(id: NodeId): boolean {
    return !this.stopped.has(id);
  }

  /** Stops the servers that are not members, and starts the members that it has left stopped. */
  followMembers(): void {
    for (const server of this.context.servers)
      if (!this.isMember(server.id)) this.stop(server);
      else if (this.stopped.has(server.id)) this.start(server);
  }

  /**
   * Adds a server that is not a member, which may be one that was removed earlier.
   *
   * @param choice selects among those servers
   * @param startAfterMs when its process is started; null: not while faults last
   * @param isOldKept whether the process of the removed server with this number keeps running at its old address
   */
  add(choice: number, startAfterMs: number | null, isOldKept: boolean): () => void {
    const { context } = this;
    const free = context.servers.filter(({ id }) => !this.isMember(id));
    const old = free[choice % free.length];
    if (old === undefined || old.withDirectory !== undefined) return () => undefined;
    const { id } = old;
    this.hasChangedMembers = true;
    if (isOldKept && old.isAlive) context.replace(old);
    else this.empty(old);
    this.stopped.add(id);
    if (startAfterMs !== null) context.after(startAfterMs, () => this.start(context.servers[id]));
    return this.request({ kind: 'add', id, address: `server${id}:1` });
  }

  /** Only the configuration changes: the fault `move` simulates addresses. */
  move(target: Target): () => void {
    const id = this.idOf(target);
    this.moves += 1;
    return id === undefined
      ? () => undefined
      : this.request({ kind: 'move', id, address: `moved:${this.moves}` });
  }

  /** @param isStopped whether the process is stopped when the fault ends; otherwise only when it asks for that */
  remove(target: Target, isStopped: boolean): () => void {
    const id = this.idOf(target);
    if (id === undefined) return () => undefined;
    const cancel = this.request({ kind: 'remove', id });
    return () => {
      cancel();
      const server = this.context.servers[id];
      if (isStopped && server !== undefined && !this.isMember(id)) this.stop(server);
    };
  }

  /** Reacts to a process that reports that its directory is retired. */
  stopRetired(server: SimServer): void {
    const { context } = this;
    if (!server.isReplaced || context.servers[server.id] !== server) return;
    const other = context.places.find(
      (each) => each.id === server.id && each.isAlive && !context.configurations.isDisplaced(each),
    );
    if (!this.isMember(server.id)) this.stop(server);
    else if (other !== undefined) context.takeBack(other, server);
    else {
      this.empty(server);
      server.start();
    }
  }

  /** Once the members have changed, a server on an empty disk gets the current cluster file, and `--join`. */
  setUp(server: SimServer): void {
    const { configurations } = this.context;
    const { members } = configurations.committed;
    if (!this.hasChangedMembers && members.join() === configurations.of([]).members.join()) return;
    server.editedFile = [...new Set([...members, server.id])].sort((a, b) => a - b);
  }

  private isMember(id: NodeId): boolean {
    return this.context.configurations.committed.members.includes(id);
  }

  private idOf(target: Target): NodeId | undefined {
    const { members } = this.context.configurations.committed;
    return target === 'leader' ? this.context.currentLeader()?.id : members[target % members.length];
  }

  private empty(server: SimServer): void {
    server.kill();
    server.replaceDisk(undefined, this.context.lastCommitted);
  }

  private start(server: SimServer | undefined): void {
    if (server === undefined) return;
    this.stopped.delete(server.id);
    server.start();
  }

  private stop(server: SimServer): void {
    this.stopped.add(server.id);
    server.kill();
  }

  /** @returns the function that stops the retries */
  private request(change: RequestedChange): () => void {
    let isOver = false;
    this.hasChangedMembers = true;
    const attempt = (): void => {
      if (isOver) return;
      this.context.after(RETRY_MS, attempt);
      const leader = this.context.currentLeader();
      const process = leader?.process;
      process?.host.perform(() => {
        const { node } = process;
        try {
          if (change.kind === 'remove' && change.id === leader?.id) node.handOver();
          else
            node
              .changeMembers(change, node.status.core.configuration.index)
              .promise.then(() => (isOver = true), ignoreRefusal);
        } catch (error) {
          ignoreRefusal(error);
        }
      });
    };
    attempt();
    return () => (isOver = true);
  }
}

function ignoreRefusal(error: unknown): void {
  if (!(error instanceof ServiceError)) throw error;
}
