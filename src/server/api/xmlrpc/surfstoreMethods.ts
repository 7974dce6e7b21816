import type { ServerOptions } from '../../../config/options.js';
import type { ClusterService } from '../../service/clusterService.js';
import type { FileService } from '../../service/fileService.js';
import type { Services } from '../../service/services.js';
import type { Members } from '../../peers/members.js';
import * as assignment from './assignmentMethods.js';
import { struct, statusStruct, traceStruct } from './statusXml.js';
import { method, type Method, type Parameter } from './method.js';
import { arrayOfServers, flag, optional, serverOf, wholeNumber } from './validate.js';

/** The methods that only other servers call. */
export interface MethodsForPeers {
  /** Status queries, which a crashed server answers too. */
  readonly reports: readonly Method[];
  readonly requests: readonly Method[];
}

/** The table of XML-RPC methods: the assignment's, and those that SurfStore adds. The landing page shows this order. */
export function surfstoreMethods(
  services: Services,
  members: Members,
  options: ServerOptions,
  forPeers: MethodsForPeers,
): Method[] {
  const { files, cluster, blocks } = services;
  return [
    ...assignment.metadataMethods(services),
    ...sessionMethods(files),
    ...assignment.testerMethods(services),
    ...statusMethods(cluster),
    ...forgettingMethods(files),
    ...forPeers.reports,
    ...assignment.stateMethods(cluster),
    ...leadershipMethods(cluster, members),
    ...(options.chaosHooks
      ? [...partitionMethods(cluster, members), ...assignment.crashMethods(cluster)]
      : []),
    ...assignment.blockMethods(blocks),
    ...forPeers.requests,
  ];
}

function sessionMethods(files: FileService): Method[] {
  return [
    method(
      'surfstore.openSession',
      'prefix write',
      [],
      'string',
      'Opens a session: the clientId for requests with a struct {clientId, sequence}. A session has one request in ' +
        'flight at a time, and its sequences rise from 1. On the leader only; waits until a majority has it, without a limit.',
      (_args, context) => files.openSession(assignment.routed(context)),
    ),
  ];
}

function statusMethods(cluster: ClusterService): Method[] {
  return [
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
      [wholeNumber('seconds'), flag('isDryRun'), optional(flag('ignoreRetention'))],
      'int',
      'Removes from the map the files that were deleted at least this many seconds ago, and gives their number; a dry ' +
        'run only counts. Such a name starts again at version 1. Refused if it would discard versions within the ' +
        'retention time, unless ignoreRetention is true. On the leader only.',
      ([seconds, isDryRun, ignoreRetention = false], context) =>
        files.forgetDeleted({ ageMs: seconds * 1000, isDryRun, ignoreRetention }, context),
    ),
    method(
      'surfstore.getforgotten',
      'prefix read',
      [],
      'struct',
      'How many names were ever forgotten (names), the highest version that one of them had (version), and the id of ' +
        'the cluster that counts them (cluster). On the leader only; waits for a majority, without a limit.',
      (_args, context) => files.forgotten(assignment.routed(context)).then(struct),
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

function partitionMethods(cluster: ClusterService, members: Members): Method[] {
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
  ];
}
