import type { ClusterMembers } from '../../protocol/members.js';
import type { Connection } from '../cluster/connection.js';
import { CONNECTION } from '../cluster/internals.js';
import type { ServerInfo } from '../cluster/leaderFinder.js';
import type { MemberChangeOptions, OperationOptions } from '../cluster/operation.js';
import { rpcCall } from '../cluster/pool.js';
import {
  asBoolean,
  asInt,
  asStatus,
  asTrace,
  type ServerStatus,
  type TracedStep,
} from '../cluster/values.js';
import { changeMembers, memberAddress, readMembers } from './memberChanges.js';
import { makeMethodsStrict } from './strictMethods.js';

/**
 * What an operator needs: the status and the members of a cluster, and the hooks that simulate a crash. A method that takes
 * a `server` id calls only that server, once, and rejects with `unreachable` if it does not answer.
 *
 * @group The client
 */
export class Cluster {
  /** @internal */
  protected readonly [CONNECTION]: Connection;

  /** @internal */
  constructor(connection: Connection) {
    this[CONNECTION] = connection;
  }

  /** Returns the status of one server. */
  async status(server: number, options: OperationOptions = {}): Promise<ServerStatus> {
    return asStatus(await this[CONNECTION].rpc.askServer(server, rpcCall('status'), options));
  }

  /**
   * Returns the members of the cluster according to the leader. With the option `server`, asks only that server, which
   * answers from its own log even without a majority.
   */
  members({
    server,
    ...options
  }: OperationOptions & { readonly server?: number | undefined } = {}): Promise<ClusterMembers> {
    return readMembers(this[CONNECTION].rpc, server, options);
  }

  /**
   * Adds a server as a learner, and resolves when that change is committed. The leader promotes the learner to a voter
   * once it has caught up, which {@link members} shows. The call is safe to repeat, and needs the permission `peer`.
   *
   * @param address the `HOST:PORT` at which the other servers reach the new server
   * @throws {@link ClientError} `refused` with the reason, for example if the cluster keeps its state in memory
   */
  async addMember(id: number, address: string, options: MemberChangeOptions = {}): Promise<void> {
    await changeMembers(this[CONNECTION].rpc, ['addMember', id, memberAddress(address)], options);
  }

  /**
   * Gives a member a new address, at which it may run on its old data directory or on an empty one. The call is safe to
   * repeat, and needs the permission `peer`.
   *
   * @throws {@link ClientError} `refused` with the reason, for example if no member has this id
   */
  async moveMember(id: number, address: string, options: MemberChangeOptions = {}): Promise<void> {
    await changeMembers(this[CONNECTION].rpc, ['moveMember', id, memberAddress(address)], options);
  }

  /**
   * Removes a member. If it is the leader, it transfers leadership first. The option `acceptLoss` removes the member
   * even if it may hold the only copy of a block. The call is safe to repeat, and needs the permission `operate`.
   *
   * @throws {@link ClientError} `refused` with the reason if the cluster would lose its majority or a block
   */
  removeMember(
    id: number,
    { acceptLoss = false, ...options }: MemberChangeOptions & { readonly acceptLoss?: boolean } = {},
  ): Promise<void> {
    return changeMembers(this[CONNECTION].rpc, ['removeMember', id, acceptLoss], options);
  }

  /**
   * Transfers leadership to `server`, or by default to the first voter that has caught up.
   *
   * @returns the id of the new leader
   * @throws {@link ClientError} `refused` if no such server can take over
   */
  async transfer(server?: number, options: OperationOptions = {}): Promise<number> {
    return asInt(
      await this[CONNECTION].rpc.read(
        rpcCall('transfer', ...(server === undefined ? [] : [server])),
        options,
      ),
    );
  }

  /** Returns the current leader, and waits for an election if there is none. */
  findLeader(options: OperationOptions = {}): Promise<ServerInfo> {
    return this[CONNECTION].rpc.findLeader(rpcCall('isLeader'), (answer) => answer === true, options);
  }

  /** Returns one server's latest Raft actions and their reasons, oldest first. A crashed server answers too. */
  async trace(server: number, options: OperationOptions = {}): Promise<TracedStep[]> {
    return asTrace(await this[CONNECTION].rpc.askServer(server, rpcCall('trace'), options));
  }

  /** Returns whether one server considers itself the leader. */
  async isLeader(server: number, options: OperationOptions = {}): Promise<boolean> {
    return asBoolean(await this[CONNECTION].rpc.askServer(server, rpcCall('isLeader'), options));
  }

  /** Returns whether one server was crashed by {@link crash}. */
  async isCrashed(server: number, options: OperationOptions = {}): Promise<boolean> {
    return asBoolean(await this[CONNECTION].rpc.askServer(server, rpcCall('isCrashed'), options));
  }

  /** Simulates a crash: the server's process keeps running, but takes no part in the cluster until {@link restore}. */
  async crash(server: number, options: OperationOptions = {}): Promise<void> {
    await this[CONNECTION].rpc.askServer(server, rpcCall('crash'), options);
  }

  /** Ends the simulated crash of one server. */
  async restore(server: number, options: OperationOptions = {}): Promise<void> {
    await this[CONNECTION].rpc.askServer(server, rpcCall('restore'), options);
  }
}

makeMethodsStrict(Cluster.prototype, {
  status: [2, []],
  trace: [2, []],
  isLeader: [2, []],
  isCrashed: [2, []],
  crash: [2, []],
  restore: [2, []],
  transfer: [2, []],
  members: [1, ['server']],
  addMember: [3, ['index']],
  moveMember: [3, ['index']],
  removeMember: [2, ['index', 'acceptLoss']],
  findLeader: [1, []],
});
