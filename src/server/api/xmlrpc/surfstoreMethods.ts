import { whenReady } from '../../../wire/slices/inSlices.js';
import { ServiceError } from '../../../protocol/errors.js';
import type { ServerOptions } from '../../../config/options.js';
import { waitFor } from '../../../node/pendingRequests.js';
import type { Replica } from '../../replica/replica.js';
import { commandOf, encodeOpenSession } from '../../stateMachine/commandText.js';
import { requireKnown, requireOpened } from '../../service/commands.js';
import { refuseBeyondBmp } from '../../../protocol/fileInput.js';
import { FileMapXml } from './fileXml.js';
import { forgettingMethods } from '../../service/forgetting.js';
import { method, type Method, type Parameter } from './method.js';
import { transfer } from '../../replica/transfer.js';
import { statusStruct, traceStruct } from './statusXml.js';
import {
  anyFileName,
  arrayOfBlockHashes,
  arrayOfServers,
  blockHash,
  bytes,
  epoch,
  fileName,
  hashList,
  requestId,
  serverOf,
  version,
} from './validate.js';

/** The cluster's blocks, or a single local store. */
interface BlocksOfCluster {
  put(block: Uint8Array): Promise<unknown>;
  get(hash: string): Promise<Uint8Array | undefined>;
  has(hashes: readonly string[]): Promise<string[]>;
}

/** The methods that only other servers call, from `src/server/peers`. */
export interface MethodsForPeers {
  /** Status queries, which a crashed server answers too. */
  readonly reports: readonly Method[];
  readonly requests: readonly Method[];
}

/** The table of XML-RPC methods, including those that the course assignment specifies. */
export function surfstoreMethods(
  replica: Replica,
  blocks: BlocksOfCluster,
  options: ServerOptions,
  forPeers: MethodsForPeers,
): Method[] {
  return [
    ...metadataMethods(replica, options),
    ...forgettingMethods(replica),
    ...forPeers.reports,
    ...leadershipMethods(replica, options),
    ...(options.chaosHooks ? chaosMethods(replica) : []),
    ...blockMethods(replica, blocks),
    ...forPeers.requests,
  ];
}

function metadataMethods(
  { node, state, status, salt, trace, proposals }: Replica,
  { names }: ServerOptions,
): Method[] {
  const { files } = state;
  const fileMap = new FileMapXml();
  return [
    method('surfstore.ping', 'open', [], 'boolean', 'True: the server is there, crashed or not.', () => true),
    method(
      'surfstore.getfileinfomap',
      'read',
      [],
      'struct',
      'All files: name -> [version, hashlist]. On the leader only; waits until a majority of the servers has ' +
        'confirmed that it leads, without a limit.',
      (_args, call) => waitFor(node.read(), call).then(() => fileMap.write(files.list(), files.bytes)),
    ),
    method(
      'surfstore.updatefile',
      'write',
      [fileName('filename'), version('version'), hashList('hashlist'), requestId('request'), epoch('epoch')],
      'boolean',
      'Sets the hash list of a file. True when applied; false when version is not exactly one above the stored ' +
        'version (0 for a file never written). On the leader only; waits until a majority has it, without a limit. ' +
        'With a request, a name for this very call or a struct {clientId, sequence} of a session or of a client that ' +
        'has named itself, it may be sent again: it takes effect once and gives the same answer. With the epoch of /blocks/stored it is refused when a ' +
        'garbage collection of blocks has begun since.',
      ([name, number, hashes, request, collected], call) => {
        const command = commandOf(
          { type: 'updateFile', name, version: number, hashList: hashes, epoch: collected },
          request,
        );
        return whenReady(proposals.textOf(command, names === 'bmp' ? refuseBeyondBmp : undefined), (text) =>
          waitFor(node.propose(text), call).then((result) => requireKnown(result) === 'applied'),
        );
      },
    ),
    method(
      'surfstore.openSession',
      'write',
      [],
      'string',
      'Opens a session: the clientId for requests with a struct {clientId, sequence}. A session has one request in ' +
        'flight at a time, and its sequences rise from 1. On the leader only; waits until a majority has it, without a limit.',
      (_args, call) => waitFor(node.propose(encodeOpenSession(salt), 'commit'), call).then(requireOpened),
    ),
    method(
      'surfstore.tester_getversion',
      'read',
      [anyFileName('filename')],
      'int',
      'The committed version of a file on this very server, 0 for a file never written. Answers when crashed too.',
      ([name]) => files.versionOf(name),
    ),
    method(
      'surfstore.status',
      'read',
      [],
      'struct',
      'Role, term, indexes and peers of this server. Integers; -1 means not known. Answers when crashed too.',
      () => statusStruct(status),
    ),
    method(
      'surfstore.trace',
      'read',
      [],
      'array',
      'What this server did recently, and why, the oldest first: structs of time (ISO 8601), kind and text. Answers ' +
        'when crashed too.',
      () => trace.list().map(traceStruct),
    ),
  ];
}

function leadershipMethods({ node, status }: Replica, { electionMinMs }: ServerOptions): Method[] {
  const server: Parameter<number | undefined> = {
    ...serverOf('server', status.members),
    isOptional: true,
  };
  return [
    method(
      'surfstore.isLeader',
      'open',
      [],
      'boolean',
      'Whether this server leads; false on a crashed one.',
      () => node.isLeader,
    ),
    method(
      'surfstore.isCrashed',
      'open',
      [],
      'boolean',
      'Whether this server is crashed.',
      () => node.isCrashed,
    ),
    method(
      'surfstore.transfer',
      'operate',
      [server],
      'int',
      'Transfers leadership to the given server, or to the first that has caught up, and returns the server that leads ' +
        'then. On the leader only; takes the shortest election timeout at most.',
      ([to]) => transfer({ node, id: status.id, limitMs: electionMinMs }, to),
    ),
  ];
}

function chaosMethods({ status, hooks }: Replica): Method[] {
  return [
    method(
      'surfstore.makeUnreachableFrom',
      'operate',
      [arrayOfServers('servers', status.members)],
      'boolean',
      'From now on drops every message, request or answer, that comes from these servers, and from no others; an ' +
        'empty list heals. Lasts through crash and restore; true.',
      ([servers], { connection }) => {
        hooks.makeUnreachableFrom(servers, connection.remoteAddress);
        return true;
      },
    ),
    method(
      'surfstore.crash',
      'operate',
      [],
      'boolean',
      'Crashes this server until restore; true, also when it was crashed.',
      (_args, { connection }) => {
        hooks.crash(connection.remoteAddress);
        return true;
      },
    ),
    method(
      'surfstore.restore',
      'operate',
      [],
      'boolean',
      'Ends a crash: back as a follower; true, also when it was up.',
      (_args, { connection }) =>
        new Promise((resolve) => hooks.restore(() => resolve(true), connection.remoteAddress)),
    ),
  ];
}

function blockMethods({ node }: Replica, blocks: BlocksOfCluster): Method[] {
  const whileUp = <T>(action: () => T): T => {
    node.requireRunning();
    return action();
  };
  return [
    method(
      'surfstore.putblock',
      'write',
      [bytes('block')],
      'boolean',
      'Stores a block, under the SHA-256 of its bytes in lower case hex, on a majority of the servers, or on as many as are up.',
      ([block]) => whileUp(() => blocks.put(block).then(() => true)),
    ),
    method(
      'surfstore.getblock',
      'read',
      [blockHash('hash')],
      'base64',
      'The block with this SHA-256, whichever server has it.',
      ([hash]) =>
        whileUp(async () => {
          const block = await blocks.get(hash.key);
          if (block === undefined)
            throw new ServiceError('blockNotFound', 'no server stores a block with this hash');
          return block;
        }),
    ),
    method(
      'surfstore.hasblocks',
      'read',
      [arrayOfBlockHashes('hashlist')],
      'array',
      'Those of the hashes whose block a server stores, in the order and the form given: hex or base64.',
      ([hashes]) =>
        whileUp(async () => {
          const stored = new Set(await blocks.has(hashes.map(({ key }) => key)));
          return hashes.filter(({ key }) => stored.has(key)).map(({ given }) => given);
        }),
    ),
  ];
}
