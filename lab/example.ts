// The assignment in one file: a SurfStore metadata server on the Raft of src/raft and src/driver.
//
//     node dist/lab/example.js myconfig.txt 0
//
// Raft keeps the same log on all servers. An application gives it a state machine (part 1) and a way to reach
// the other servers (part 2), and gets a node (part 3), which does the work of the assignment's calls (part
// 4). Part 5 serves these calls. To follow an update into Raft, continue with `propose` in
// src/driver/raftNode.ts, and then with the comment in src/raft/core.ts.
//
// This server is for reading; the real one is started by run-server.sh. Here the log grows forever, every
// caller is trusted, and a server survives `crash` but not the end of its process, which loses its log and
// its vote. The real server also has its own XML-RPC, in src/wire: a request of 70 bytes can kill a process
// that parses it with the package `xmlrpc`, and the package reads bodies of any size, turns 64-bit integers
// into strings, and writes a reply in one step, so that a large file map delays the heartbeats.

import { randomInt } from 'node:crypto';
import { createServer, type IncomingMessage } from 'node:http';
import { createRequire } from 'node:module';
import { deserialize, serialize } from 'node:v8';
import { program } from 'commander';
import { pino, type Logger } from 'pino';
import xmlrpc from 'xmlrpc';
import { ConfigError, readClusterFile, serverOf, type ServerAddress } from '../src/config/clusterFile.js';
import { GridTicker, systemDefer } from '../src/driver/clock.js';
import { RaftNode } from '../src/driver/raftNode.js';
import type { StateMachine } from '../src/driver/stateMachine.js';
import type { SendOutcome, Transport } from '../src/driver/transport.js';
import { leaderHint, ServiceError } from '../src/protocol/errors.js';
import { defaultRaftConfig } from '../src/raft/config.js';
import { isLeaderRequest, type Entry, type RequestMessage, type ResponseMessage } from '../src/raft/types.js';
import { MemoryStorage } from '../src/server/storage/storage.js';
import { messageOf } from '../src/util/errors.js';

// 1. The state machine

/** The command in a log entry. Only clients interpret the hash list. */
interface Update {
  readonly name: string;
  readonly version: number;
  readonly hashList: unknown;
}

/** Raft replicates text. JSON would not do, because a hash list may hold bytes, which must stay bytes. */
const encode = (update: Update): string => serialize(update).toString('base64');
const decode = (command: string): Update => deserialize(Buffer.from(command, 'base64')) as Update;

/** Every server applies the same committed entries in the same order, and so has the same files. */
class FileMap implements StateMachine<boolean> {
  readonly files = new Map<string, readonly [version: number, hashList: unknown]>();
  lastApplied = 0;

  versionOf(name: string): number {
    return this.files.get(name)?.[0] ?? 0;
  }

  /**
   * The version is checked here, and not when the call arrives. Two clients that send version 5 at the same
   * time would both find version 4 on arrival. The log puts their updates in order, so only the first wins.
   */
  apply(entry: Entry): boolean {
    this.lastApplied = entry.index;
    // A new leader appends an entry without a command, to learn which entries are committed (section 8).
    if (entry.kind !== 'command') return false;
    const { name, version, hashList } = decode(entry.command);
    if (version !== this.versionOf(name) + 1) return false;
    this.files.set(name, [version, hashList]);
    return true;
  }

  snapshot(): never {
    throw new Error('this server takes no snapshots');
  }

  load(): never {
    throw new Error('this server loads no snapshots');
  }
}

// 2. Calls to the other servers

/** Without a limit, a peer that never answers would hold up all later requests to it. */
const PEER_TIMEOUT_MS = 1_000;

/** Sends one of Raft's messages as a JSON string. A failure needs no retry here, because Raft sends again. */
function callPeer(peer: ServerAddress | undefined, request: RequestMessage): Promise<SendOutcome> {
  if (peer === undefined) return Promise.resolve({ failure: 'not in the cluster file' });
  const method = isLeaderRequest(request) ? 'surfstore.appendEntries' : 'surfstore.requestVote';
  const options = { ...peer, path: '/RPC2', signal: AbortSignal.timeout(PEER_TIMEOUT_MS) };
  return new Promise((resolve) => {
    xmlrpc.createClient(options).methodCall(method, [JSON.stringify(request)], (error: unknown, json) => {
      if (error) resolve({ failure: messageOf(error) });
      else resolve({ response: JSON.parse(String(json)) as ResponseMessage });
    });
  });
}

function createTransport(servers: readonly ServerAddress[]): Transport {
  return {
    send(request, done) {
      // The node cancels its requests when it is crashed, so that a late answer cannot change its state.
      let isCancelled = false;
      void callPeer(servers[request.to], request).then((outcome) => {
        if (!isCancelled) done(outcome);
      });
      return () => (isCancelled = true);
    },
    // Node.js manages the connections.
    disconnect: () => undefined,
    close: () => undefined,
  };
}

// 3. The Raft node

/** Raft counts time in ticks: by default 25 between heartbeats, and 60 to 120 for an election timeout. */
const TICK_MS = 10;

function createNode(id: number, servers: readonly ServerAddress[], fileMap: FileMap, log: Logger) {
  const raft = { ...defaultRaftConfig, id, servers: servers.map((server) => server.id) };
  return new RaftNode({
    raft,
    stateMachine: fileMap,
    transport: createTransport(servers),
    // The term, the vote and the log. They survive `crash`, as they would on a disk (figure 2).
    storage: new MemoryStorage(),
    ticker: new GridTicker(TICK_MS),
    defer: systemDefer,
    // With equal timeouts, the servers would split their votes again and again (section 5.2).
    randomElectionTicks: () => randomInt(raft.electionMinTicks, raft.electionMaxTicks + 1),
    // The paper replies at the commit. The assignment waits until a majority knows of the commit.
    replyAfter: 'majority',
    waitingCallsMax: 10_000,
    // A snapshot is never due.
    snapshots: { entriesMax: Infinity, bytesMax: Infinity, chunkChars: Infinity },
    listener: {
      roleChanged: (change) => log.info(change, 'the role, the term or the leader has changed'),
      lifecycleChanged: (state) => log.info(`the server is ${state}`),
      failed: (error) => log.fatal(error),
    },
  });
}

// 4. The assignment's calls

type Methods = Readonly<Record<string, (...params: unknown[]) => unknown>>;

/** An error in a call, with one of the codes that XML-RPC servers share. */
class BadCall extends Error {
  constructor(
    readonly code: number,
    message: string,
  ) {
    super(message);
  }
}

/**
 * No method checks whether this server leads or is crashed. The node does: `propose` and `read` fail unless
 * it leads, and `receive` fails while it is crashed. The client gets a fault, and tries another server.
 */
function createMethods(node: RaftNode<boolean>, fileMap: FileMap): Methods {
  const receive = (json: unknown): Promise<string> =>
    new Promise((resolve, reject) => {
      node.receive(JSON.parse(String(json)) as RequestMessage, (response) => {
        if (response === null) reject(new Error('the message was dropped'));
        else resolve(JSON.stringify(response));
      });
    });

  return {
    /** Returns what `apply` returns for this entry. Without a majority, it waits until there is one. */
    updatefile(name, version, hashList) {
      if (typeof name !== 'string' || name === '' || typeof version !== 'number' || hashList === undefined)
        throw new BadCall(-32602, 'updatefile takes a file name, a version and a hash list');
      return node.propose(encode({ name, version, hashList })).promise;
    },

    /**
     * A leader may have been replaced without knowing it, and would then return old versions. So `read` waits
     * until a majority confirms that this server still leads, and the committed entries are applied.
     */
    async getfileinfomap() {
      await node.read().promise;
      return Object.fromEntries(fileMap.files);
    },

    /** Shows this server's own copy, even if it is crashed or out of date. */
    tester_getversion: (name) => fileMap.versionOf(String(name)),

    isLeader: () => node.isLeader,
    isCrashed: () => node.isCrashed,
    crash() {
      node.crash();
      return true;
    },
    restore() {
      node.restore();
      return true;
    },

    // The other end of part 2. Each message states its own type, so the two calls share a handler.
    appendEntries: receive,
    requestVote: receive,
  };
}

// 5. The XML-RPC server

// The package's own server answers an unknown method with HTTP 404, where clients expect a fault. So we use
// its parser and its serializer directly. They come without types.
const require = createRequire(import.meta.url);
const Deserializer = require('xmlrpc/lib/deserializer.js') as new () => {
  deserializeMethodCall(
    request: IncomingMessage,
    done: (error: Error | null, name: string, params: unknown[]) => void,
  ): void;
};
const serializer = require('xmlrpc/lib/serializer.js') as {
  serializeMethodResponse(result: unknown): string;
  serializeFault(fault: { faultCode: number; faultString: string }): string;
};

function readCall(request: IncomingMessage): Promise<{ name: string; params: unknown[] }> {
  return new Promise((resolve, reject) => {
    new Deserializer().deserializeMethodCall(request, (error, name, params) => {
      if (error === null) resolve({ name, params });
      else reject(new BadCall(-32700, 'the request is not an XML-RPC call'));
    });
  });
}

/** Clients differ in letter case, and some leave out the prefix `surfstore.`. */
async function performCall(methods: Methods, request: IncomingMessage): Promise<string> {
  const { name, params } = await readCall(request);
  const wanted = name.toLowerCase().replace(/^surfstore\./, '');
  const method = Object.entries(methods).find(([known]) => known.toLowerCase() === wanted)?.[1];
  if (method === undefined) throw new BadCall(-32601, `there is no method ${name}`);
  return serializer.serializeMethodResponse(await method(...params));
}

function serializeError(error: unknown, servers: readonly ServerAddress[]): string {
  const faultCode = error instanceof ServiceError || error instanceof BadCall ? error.code : -32603;
  const leader = error instanceof ServiceError ? servers.find(({ id }) => id === error.leader) : undefined;
  const hint = leader === undefined ? '' : `; ${leaderHint(leader)}`;
  // A message may quote the caller's text, and XML cannot carry control characters.
  const message = messageOf(error).replaceAll(/\p{C}/gu, '?');
  return serializer.serializeFault({ faultCode, faultString: message + hint });
}

function serve(configPath: string, idText: string): void {
  const cluster = readClusterFile(configPath);
  const { id, host, port } = serverOf(cluster, idText);
  const fileMap = new FileMap();
  const node = createNode(id, cluster.servers, fileMap, pino({ base: { server: id } }));
  const methods = createMethods(node, fileMap);
  // A call that waits for a majority is only a pending promise, so other calls are served in the meantime.
  const server = createServer((request, response) => {
    void performCall(methods, request)
      .catch((error: unknown) => serializeError(error, cluster.servers))
      .then((xml) => response.setHeader('Content-Type', 'text/xml').end(xml));
  });
  server.on('error', (error) => program.error(error.message));
  server.listen(port, host === 'localhost' ? '127.0.0.1' : host, () => node.start());
}

try {
  program
    .argument('<config>', 'the cluster file: "M: N", then a line "metadataI: host:port" for each server')
    .argument('<id>', 'the number of this server, from 0')
    .action(serve)
    .parse();
} catch (error) {
  if (!(error instanceof ConfigError)) throw error;
  program.error(error.message);
}
