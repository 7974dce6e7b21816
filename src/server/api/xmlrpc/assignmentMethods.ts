/**
 * Every XML-RPC method that the course assignment specifies, including the two that servers call on each other.
 * `surfstoreMethods.ts` combines them with the methods that SurfStore adds.
 */
import type { XmlRpcValue } from '../../../wire/xmlrpc/index.js';
import type { Replica } from '../../replica/replica.js';
import { type BlockService, blockNotFound } from '../../service/blockService.js';
import type { ClusterService } from '../../service/clusterService.js';
import type { RequestContext } from '../../service/context.js';
import type { Services } from '../../service/services.js';
import { whenElsewhereOf } from '../forwarding.js';
import { fileMapWriter } from './fileXml.js';
import { method, type Method } from './method.js';
import {
  anyFileName,
  arrayOfBlockHashes,
  blockHash,
  bytes,
  epoch,
  fileName,
  hashList,
  requestId,
  textOrBytes,
  version,
} from './validate.js';

export function metadataMethods({ files, caches }: Services): Method[] {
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
  ];
}

export function testerMethods({ files }: Services): Method[] {
  return [
    method(
      'surfstore.tester_getversion',
      'prefix read',
      [anyFileName('filename')],
      'int',
      'The committed version of a file on this very server, 0 for a file never written. Answers when crashed too.',
      ([name], context) => files.localVersionOf(name, context),
    ),
  ];
}

export function blockMethods(blocks: BlockService): Method[] {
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

export function stateMethods(cluster: ClusterService): Method[] {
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
  ];
}

export function crashMethods(cluster: ClusterService): Method[] {
  return [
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

/** The two calls of figure 2 in the Raft paper. `peerMethods.ts` serves them through {@link withCrashedFault}. */
export function raftMethods(receiver: Replica['receiver']): Record<'appendEntries' | 'requestVote', Method> {
  return {
    appendEntries: raftMethod('surfstore.appendEntries', receiver),
    requestVote: raftMethod('surfstore.requestVote', receiver),
  };
}

/** A method that passes a Raft message from another server to this one, and returns the reply. */
export function raftMethod(name: string, receiver: Replica['receiver']): Method {
  return method(
    name,
    'peer',
    [textOrBytes('message')],
    'string',
    'Only for the servers of this cluster: takes a message as JSON and gives the answer as JSON.',
    ([message], { caller }) => receiver.answer(message, caller.connection),
  );
}

/**
 * Makes a crashed server answer with `isCrashed` even when the arguments are invalid, because an autograder calls these
 * methods with arguments of its own.
 */
export function withCrashedFault(node: Replica['node'], strict: Method): Method {
  const invokeCrashed: Method['invoke'] = async (params, call, principal): Promise<XmlRpcValue> => {
    try {
      return await strict.invoke(params, call, principal);
    } catch (error) {
      node.requireRunning();
      throw error;
    }
  };
  return {
    ...strict,
    invoke: (params, call, principal) =>
      node.isCrashed ? invokeCrashed(params, call, principal) : strict.invoke(params, call, principal),
  };
}

/** The context of a call that a follower forwards to the leader if the caller has asked for that. */
export function routed(context: RequestContext): RequestContext {
  return whenElsewhereOf(context.caller) === 'forward' ? { ...context, whenElsewhere: 'forward' } : context;
}
