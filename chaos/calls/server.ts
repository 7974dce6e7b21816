import { addressOf } from '../../src/wire/net/connections.js';
import type { FileState } from '../../lab/kit/linearizability/index.js';
import type { ServerId } from '../../lab/kit/runRecord.js';
import type { CalledServer } from './agent.js';
import {
  asBoolean,
  asFileMap,
  asInt,
  asStatus,
  MISSING_VERSION,
  readVersion,
  type SeenStatus,
} from './answers.js';
import { RpcFault } from './outcome.js';
import { RpcClient, type CallObserver } from './rpcClient.js';

/** The time limit for calls that a server answers without its peers. */
export const OWN_CALL_MS = 2_000;

/**
 * The calls that a server supports: this product's own, including `surfstore.status`, or only those of the assignment.
 */
export type Dialect = 'own' | 'assignment';

/** A server whose calls the grader records. */
export interface ObservedServer extends CalledServer {
  /** @param client undefined for the monkey's own calls */
  readonly observerFor?: (client: string | undefined) => CallObserver;
}

/** The public calls of one server, over a connection of its own. All of them throw what {@link RpcClient.call} throws. */
export class Server {
  readonly id: ServerId;
  readonly address: string;
  private readonly client: RpcClient;
  private readonly ownCallMs: number;

  /** @param allowance the factor by which time limits are stretched on this machine */
  constructor(
    server: ObservedServer,
    readonly dialect: Dialect = 'own',
    allowance = 1,
    clientName?: string,
  ) {
    this.ownCallMs = OWN_CALL_MS * allowance;
    this.id = server.id;
    this.address = addressOf(server);
    this.client = new RpcClient(
      server.host,
      server.port,
      server.credentials,
      server.observerFor?.(clientName),
    );
  }

  async updateFile(
    file: string,
    version: number,
    hashList: readonly string[],
    timeoutMs: number,
  ): Promise<boolean> {
    return asBoolean(await this.client.call('surfstore.updatefile', [file, version, hashList], timeoutMs));
  }

  async fileMap(timeoutMs: number): Promise<Map<string, FileState>> {
    return asFileMap(await this.client.call('surfstore.getfileinfomap', [], timeoutMs));
  }

  async version(file: string): Promise<number> {
    try {
      const value = await this.client.call('surfstore.tester_getversion', [file], this.ownCallMs);
      return asInt(readVersion(value) ?? value);
    } catch (error) {
      if (this.dialect === 'assignment' && error instanceof RpcFault) return MISSING_VERSION;
      throw error;
    }
  }

  /** A server of the assignment reveals only whether it is the leader and whether it is crashed. */
  async status(timeoutMs = this.ownCallMs): Promise<SeenStatus> {
    if (this.dialect === 'own') return asStatus(await this.client.call('surfstore.status', [], timeoutMs));
    const leads = await this.isLeader(timeoutMs);
    const crashed = await this.isCrashed(timeoutMs);
    return {
      isPartial: true,
      ...{
        role: leads ? 'leader' : 'follower',
        crashed,
        leader: leads ? this.id : -1,
        term: 0,
        votedFor: -1,
      },
      ...{ commitIndex: 0, lastApplied: 0, lastIndex: 0, waitingCalls: 0, unreachableFrom: [] },
    };
  }

  async isLeader(timeoutMs = this.ownCallMs): Promise<boolean> {
    return asBoolean(await this.client.call('surfstore.isLeader', [], timeoutMs));
  }

  async isCrashed(timeoutMs = this.ownCallMs): Promise<boolean> {
    return asBoolean(await this.client.call('surfstore.isCrashed', [], timeoutMs));
  }

  async crash(): Promise<void> {
    await this.client.call('surfstore.crash', [], this.ownCallMs);
  }

  async restore(): Promise<void> {
    await this.client.call('surfstore.restore', [], this.ownCallMs);
  }

  async makeUnreachableFrom(servers: readonly ServerId[]): Promise<void> {
    await this.client.call('surfstore.makeUnreachableFrom', [servers], this.ownCallMs);
  }

  hangUp(): void {
    this.client.hangUp();
  }
}
