import { InputError } from '../../../protocol/inputError.js';
import type { StatusSource } from '../../replica/statusSource.js';
import { requireLevel } from '../../service/permissions.js';
import { etcdError } from './errors.js';
import type { EtcdContext, EtcdMethod, EtcdParts, Int64 } from './method.js';
import { memberIdOf } from './parts.js';

/** The lowest release of etcd 3.5 to which Kubernetes sends progress requests. */
export const ETCD_VERSION = '3.5.13';
/** What etcd reports as the version of its cluster and of its storage. */
export const MINOR_VERSION = '3.5.0';

const ACTION = { get: 0, activate: 1 } as const;
const ALARM = { any: 0, noSpace: 1 } as const;
/** The state never quite reaches its limit, so it counts as full when less than both of these amounts is free. */
const FREE_BYTES_MIN = 1.5 * 1024 * 1024;
const FREE_SHARE_MIN = 0.05;

interface AlarmRequest {
  readonly action: number;
  readonly alarm: number;
}

/** The supported methods of the services Cluster and Maintenance. They answer from this server's own view. */
export function clusterMethods(parts: EtcdParts): EtcdMethod[] {
  const method = (
    name: string,
    path: string,
    needs: EtcdMethod['needs'],
    answer: (parts: EtcdParts, context: EtcdContext, request: never) => Promise<object> | object,
  ): EtcdMethod => ({
    name,
    paths: [path],
    needs,
    run: async (request, context) => {
      parts.watches.requireServing(context.requiresLeader);
      return { ...(await answer(parts, context, request)), header: parts.header() };
    },
  });
  return [
    method('Cluster/MemberList', 'cluster/member/list', 'open', memberList),
    method('Maintenance/Status', 'maintenance/status', 'status', status),
    method('Maintenance/Alarm', 'maintenance/alarm', 'status', alarms),
    method('Maintenance/MoveLeader', 'maintenance/transfer-leadership', 'operate', moveLeader),
    method('Maintenance/Defragment', 'maintenance/defragment', 'operate', defragment),
  ];
}

async function memberList(
  { cluster }: EtcdParts,
  context: EtcdContext,
  { linearizable }: { readonly linearizable: boolean },
): Promise<object> {
  if (linearizable) await cluster.linearizableRead(context);
  const members = cluster.members.map(({ id, address, state }) => {
    const urls = address === '' ? [] : [`${context.isSecure ? 'https' : 'http'}://${address}`];
    return {
      ID: memberIdOf(id),
      name: `server${id}`,
      peerURLs: urls,
      clientURLs: urls,
      isLearner: state === 'learner',
    };
  });
  return { members };
}

function status({ cluster }: EtcdParts, context: EtcdContext): object {
  const source = cluster.status(context);
  const { core, lastApplied } = source.node.status;
  const { stateBytes, stateBytesMax } = source.counts();
  // etcdctl divides by the size.
  const dbSize = Math.max(1, stateBytes);
  return {
    version: ETCD_VERSION,
    storageVersion: MINOR_VERSION,
    dbSize,
    dbSizeInUse: dbSize,
    dbSizeQuota: stateBytesMax,
    leader: core.leader === null ? 0 : memberIdOf(core.leader),
    raftIndex: core.commitIndex,
    raftTerm: core.term,
    raftAppliedIndex: lastApplied,
    errors: [
      ...(core.leader === null ? [etcdError('noLeader').message] : []),
      ...(hasNoSpaceAlarm(source) ? [`memberID:${memberIdOf(source.id)} alarm:NOSPACE `] : []),
    ],
    isLearner: core.standing === 'learner',
  };
}

/** The alarm is not stored: it ends when space is freed, so a request to disarm it has nothing to do. */
function alarms({ cluster }: EtcdParts, context: EtcdContext, { action, alarm }: AlarmRequest): object {
  const source = cluster.status(context);
  if (action === ACTION.activate)
    throw new InputError('an alarm cannot be activated; NOSPACE is reported while the store is full');
  const isListed = action === ACTION.get && (alarm === ALARM.any || alarm === ALARM.noSpace);
  return {
    alarms:
      isListed && hasNoSpaceAlarm(source) ? [{ memberID: memberIdOf(source.id), alarm: ALARM.noSpace }] : [],
  };
}

export function hasNoSpaceAlarm(source: StatusSource): boolean {
  const { stateBytes, stateBytesMax } = source.counts();
  if (source.memory.isFull) return true;
  return stateBytesMax - stateBytes < Math.min(FREE_BYTES_MIN, FREE_SHARE_MIN * stateBytesMax);
}

async function moveLeader(
  { cluster }: EtcdParts,
  context: EtcdContext,
  { targetID }: { readonly targetID: Int64 },
): Promise<object> {
  if (!cluster.isLeader) throw etcdError('notLeader');
  const target = cluster.members.find(({ id }) => memberIdOf(id) === targetID.toNumber());
  if (target?.state !== 'voter') throw etcdError('badTransferee');
  await cluster.transfer(target.id, context);
  return {};
}

/** Every snapshot is written anew, so there is no fragmentation. */
function defragment(_parts: EtcdParts, context: EtcdContext): object {
  requireLevel(context, 'operate');
  return {};
}
