import type { ServerOptions } from '../../../config/options.js';
import { type BlockService, blockNotFound } from '../../service/blockService.js';
import type { ClusterService } from '../../service/clusterService.js';
import type { FileService } from '../../service/fileService.js';
import type { Services } from '../../service/services.js';
import type { RequestContext } from '../../service/context.js';
import { whenElsewhereOf } from '../forwarding.js';
import type { Members } from '../../peers/members.js';
import { struct, statusStruct, traceStruct } from './statusXml.js';
import { fileMapWriter } from './fileXml.js';
import { method, type Method, type Parameter } from './method.js';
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
  wholeNumber,
  flag,
} from './validate.js';

/** The methods that only other servers call. */
export interface MethodsForPeers {
  /** Status queries, which a crashed server answers too. */
  readonly reports: readonly Method[];
  readonly requests: readonly Method[];
}

/** The table of XML-RPC methods, including those that the course assignment specifies. */
export function surfstoreMethods(
  { files, cluster, blocks, caches }: Services,
  members: Members,
  options: ServerOptions,
  forPeers: MethodsForPeers,
): Method[] {
  return [
    ...metadataMethods(files, cluster, caches),
    ...forgettingMethods(files),
    ...forPeers.reports,
    ...leadershipMethods(cluster, members),
    ...(options.chaosHooks ? chaosMethods(cluster, members) : []),
    ...blockMethods(blocks),
    ...forPeers.requests,
  ];
}

function routed(context: RequestContext): RequestContext {
  return whenElsewhereOf(context.caller) === 'forward' ? { ...context, whenElsewhere: 'forward' } : context;
}

function metadataMethods(files: FileService, cluster: ClusterService, caches: Services['caches']): Method[] {
  const toXml = fileMapWriter(caches);
  return [
    method('surfstore.ping', 'open', [], 'boolean', 'True: the server is there, crashed or not.', () => true),
    method(
      'surfstore.getfileinfomap',
      'prefix read',
      [],
      'struct',
      'All files: name -> [version, hashlist]. On the leader only; waits until a majority of the servers has ' +
        'confirmed that it leads, without a limit.',
      (_args, context) => files.list(routed(context), toXml),
      { waitsAs: 'leader' },
    ),
    method(
      'surfstore.updatefile',
      'prefix write',
      [fileName('filename'), version('version'), hashList('hashlist'), requestId('request'), epoch('epoch')],
      'boolean',
      'Sets the hash list of a file. True when applied; false when version is not exactly one above the stored ' +
        'version (0 for a file never written). On the leader only; waits until a majority has it, without a limit. ' +
        'With a request, a name for this very call or a struct {clientId, sequence} of a session or of a client that ' +
        'has named itself, it may be sent again: it takes effect once and gives the same answer. With the epoch of /blocks/stored it is refused when a ' +
        'garbage collection of blocks has begun since.',
      ([name, number, hashes, , collected], context) =>
        files.update(name, number, hashes, collected, routed(context)),
      { waitsAs: 'leader' },
    ),
    method(
      'surfstore.openSession',
      'prefix write',
      [],
      'string',
      'Opens a session: the clientId for requests with a struct {clientId, sequence}. A session has one request in ' +
        'flight at a time, and its sequences rise from 1. On the leader only; waits until a majority has it, without a limit.',
      (_args, context) => files.openSession(routed(context)),
    ),
    method(
      'surfstore.tester_getversion',
      'prefix read',
      [anyFileName('filename')],
      'int',
      'The committed version of a file on this very server, 0 for a file never written. Answers when crashed too.',
      ([name], context) => files.localVersionOf(name, context),
    ),
    method(
      'surfstore.status',
      'status',
      [],
      'struct',
      'Role, term, indexes and peers of this server. Integers; -1 means not known. Answers when crashed too.',
      (_args, context) => statusStruct(cluster.status(context)),
    ),
    method(
      'surfstore.trace',
      'read',
      [],
      'array',
      'What this server did recently, and why, the oldest first: structs of time (ISO 8601), kind and text. Answers ' +
        'when crashed too.',
      (_args, context) => cluster.trace(context).map(traceStruct),
    ),
  ];
}

/** The methods that purge ("forget") the tombstones of deleted files, and report how many were purged. */
function forgettingMethods(files: FileService): Method[] {
  return [
    method(
      'surfstore.forgetDeleted',
      'operate',
      [wholeNumber('seconds'), flag('isDryRun')],
      'int',
      'Removes from the map the files that were deleted at least this many seconds ago, and gives their number; a dry ' +
        'run only counts. Such a name starts again at version 1. On the leader only, from feature level 1 on.',
      ([seconds, isDryRun], context) => files.forgetDeleted(seconds * 1000, isDryRun, context),
    ),
    method(
      'surfstore.getforgotten',
      'prefix read',
      [],
      'struct',
      'How many names were ever forgotten (names), the highest version that one of them had (version), and the id of ' +
        'the cluster that counts them (cluster). On the leader only; waits for a majority, without a limit.',
      (_args, context) => files.forgotten(routed(context)).then(struct),
    ),
  ];
}

function leadershipMethods(cluster: ClusterService, members: Members): Method[] {
  const server: Parameter<number | undefined> = {
    ...serverOf('server', members),
    isOptional: true,
  };
  return [
    method(
      'surfstore.isLeader',
      'open',
      [],
      'boolean',
      'Whether this server leads; false on a crashed one.',
      () => cluster.isLeader,
    ),
    method(
      'surfstore.isCrashed',
      'open',
      [],
      'boolean',
      'Whether this server is crashed.',
      () => cluster.isCrashed,
    ),
    method(
      'surfstore.transfer',
      'operate',
      [server],
      'int',
      'Transfers leadership to the given server, or to the first that has caught up, and returns the server that leads ' +
        'then. On the leader only; takes the shortest election timeout at most.',
      ([to], context) => cluster.transfer(to, context),
    ),
  ];
}

function chaosMethods(cluster: ClusterService, members: Members): Method[] {
  return [
    method(
      'surfstore.makeUnreachableFrom',
      'operate',
      [arrayOfServers('servers', members)],
      'boolean',
      'From now on drops every message, request or answer, that comes from these servers, and from no others; an ' +
        'empty list heals. Lasts through crash and restore; true.',
      ([servers], context) => {
        cluster.hooks(context).makeUnreachableFrom(servers, context.caller.connection.remoteAddress);
        return true;
      },
    ),
    method(
      'surfstore.crash',
      'operate',
      [],
      'boolean',
      'Crashes this server until restore; true, also when it was crashed.',
      (_args, context) => {
        cluster.hooks(context).crash(context.caller.connection.remoteAddress);
        return true;
      },
    ),
    method(
      'surfstore.restore',
      'operate',
      [],
      'boolean',
      'Ends a crash: back as a follower; true, also when it was up.',
      (_args, context) =>
        new Promise((resolve) =>
          cluster.hooks(context).restore(() => resolve(true), context.caller.connection.remoteAddress),
        ),
    ),
  ];
}

function blockMethods(blocks: BlockService): Method[] {
  return [
    method(
      'surfstore.putblock',
      'prefix write',
      [bytes('block')],
      'boolean',
      'Stores a block, under the SHA-256 of its bytes in lower case hex, on a majority of the servers, or on as many as are up.',
      ([block], context) => blocks.put(block, undefined, 'cluster', context).then(() => true),
      { waitsAs: 'assignment' },
    ),
    method(
      'surfstore.getblock',
      'prefix read',
      [blockHash('hash')],
      'base64',
      'The block with this SHA-256, whichever server has it.',
      async ([hash], context) => {
        const block = await blocks.get(hash.key, 'cluster', context);
        if (block === undefined) throw blockNotFound('cluster');
        return block;
      },
      { waitsAs: 'assignment' },
    ),
    method(
      'surfstore.hasblocks',
      'prefix read',
      [arrayOfBlockHashes('hashlist')],
      'array',
      'Those of the hashes whose block a server stores, in the order and the form given: hex or base64.',
      async ([hashes], context) => {
        const keys = hashes.map(({ key }) => key);
        const stored = new Set((await blocks.stored(keys, 'cluster', context)).stored);
        return hashes.filter(({ key }) => stored.has(key)).map(({ given }) => given);
      },
      { waitsAs: 'assignment' },
    ),
  ];
}
