import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { pino } from 'pino';
import { HttpListener } from '../../../src/server/listener/listener.js';
import { createBudgets } from '../../../src/server/admission/budgets.js';
import { assembleApis, type AssembledApis } from '../../../src/server/assembly.js';
import { parseClusterFile, serverOf } from '../../../src/config/clusterFile.js';
import { Members } from '../../../src/server/peers/members.js';
import { PeerNetwork } from '../../../src/server/peers/peerNetwork.js';
import { defaultOptions } from '../../../src/config/options.js';
import { ServerMetrics } from '../../../src/server/metrics/serverMetrics.js';
import { systemDefer } from '../../../src/driver/clock.js';
import { RaftNode } from '../../../src/driver/raftNode.js';
import { defaultRaftConfig } from '../../../src/raft/config.js';
import { ServiceState } from '../../../src/server/stateMachine/serviceState.js';
import { MemoryStorage } from '../../../src/server/storage/storage.js';
import type { CommandResult } from '../../../src/protocol/command.js';
import { XmlRpcClient, type ParsedValue, type XmlRpcValue } from '../../../src/wire/xmlrpc/index.js';
import { ManualTicker } from '../../support/manualParts.js';
import { PuppetPeers, replicaOf, servers } from '../api/service.js';
import { listen } from '../listener/listeners.js';
import { Scrape } from './scrape.js';

const running: MeteredServer[] = [];

/** Server 0 of three with all that it listens with; its peers are puppets. */
export class MeteredServer {
  readonly peers = new PuppetPeers();
  readonly ticker = new ManualTicker();
  readonly metrics = new ServerMetrics();
  readonly node: RaftNode<CommandResult>;
  port = 0;
  private readonly state = new ServiceState();
  private served: AssembledApis | undefined;
  private front: HttpListener | undefined;

  constructor() {
    const raft = { ...defaultRaftConfig, id: 0, servers: servers.map(({ id }) => id) };
    this.node = new RaftNode<CommandResult>({
      raft,
      storage: new MemoryStorage(),
      transport: this.peers,
      stateMachine: this.state,
      ticker: this.ticker,
      defer: systemDefer,
      snapshots: { entriesMax: 10, bytesMax: 1_000_000, chunkChars: 1_000 },
      randomElectionTicks: () => 60,
      replyAfter: 'majority',
      waitingCallsMax: 100,
      listener: this.metrics.node,
    });
  }

  private async listen(): Promise<void> {
    const options = { ...defaultOptions, stateBytesMax: 1_000_000 };
    const replica = replicaOf(this.node, this.state, options);
    this.metrics.watch(replica.status);
    // Its network knows no peers, so that it opens no connections.
    const cluster = parseClusterFile('M: 1\nmetadata0: localhost:9000', 'cluster.txt');
    const setup = {
      cluster,
      server: serverOf(cluster, '0'),
      options,
      log: pino({ level: 'silent' }),
      listener: {},
    };
    const network = new PeerNetwork(setup, new Members(0, cluster.servers), { forwardedMax: 1 });
    network.leaderCalls.pingPeer = () => Promise.resolve(true);
    this.served = await assembleApis(setup, replica, network, this.metrics, createBudgets());
    this.front = new HttpListener(this.served.apis);
    this.node.start();
    this.port = await listen(this.front);
  }

  /** A server that listens; {@link stopServers} ends it. */
  static async start(): Promise<MeteredServer> {
    const server = new MeteredServer();
    running.push(server);
    await server.listen();
    return server;
  }

  static async leading(): Promise<MeteredServer> {
    const server = await MeteredServer.start();
    server.node.campaign();
    while (!server.node.isLeader) await new Promise((resolve) => setImmediate(resolve));
    return server;
  }

  /** All that it serves. */
  get surfaces(): Partial<AssembledApis['apis']> {
    return this.served?.apis ?? {};
  }

  /** An XML-RPC call. */
  async call(name: string, ...params: readonly XmlRpcValue[]): Promise<ParsedValue> {
    const client = new XmlRpcClient({ host: 'localhost', port: this.port });
    try {
      return await client.call(name, params);
    } finally {
      client.close();
    }
  }

  /** An XML-RPC call that ends in a fault. */
  async fault(name: string, ...params: readonly XmlRpcValue[]): Promise<void> {
    try {
      await this.call(name, ...params);
    } catch {
      return;
    }
    throw new Error(`${name} gave no fault`);
  }

  http(path: string, options?: RequestInit): Promise<Response> {
    return fetch(`http://localhost:${this.port}${path}`, options);
  }

  post(path: string, value: unknown): Promise<Response> {
    return this.http(path, { method: 'POST', body: JSON.stringify(value), headers: JSON_BODY });
  }

  /** The reply to one JSON line. */
  async line(value: unknown): Promise<unknown> {
    const socket: Socket = connect(this.port, 'localhost');
    socket.end(`${JSON.stringify(value)}\n`);
    const [reply] = (await once(socket, 'data')) as [Buffer];
    socket.destroy();
    return JSON.parse(reply.toString());
  }

  async scrape(): Promise<Scrape> {
    return new Scrape(await (await this.http('/metrics')).text());
  }

  async stop(): Promise<void> {
    this.node.stop();
    this.served?.close();
    await this.front?.close();
  }
}

const JSON_BODY = { 'Content-Type': 'application/json' };

export async function stopServers(): Promise<void> {
  await Promise.all(running.splice(0).map((server) => server.stop()));
}
