import { hash } from 'node:crypto';
import { clusterIdOf } from '../../peers/recipient.js';
import type { Replica } from '../../replica/replica.js';
import type { Services } from '../../service/services.js';
import type { EtcdParts } from './method.js';
import { WaitingContenders } from './waitingContenders.js';

export function etcdParts(replica: Replica, services: Services): EtcdParts {
  const { state, status } = replica;
  const { leases, ranges, watches } = services;
  const memberId = memberIdOf(status.id);
  let cluster = { name: '', id: idOf('') };
  const header = (revision = ranges.revision): object => {
    const name = clusterIdOf(status.members) ?? '';
    if (name !== cluster.name) cluster = { name, id: idOf(name) };
    return { cluster_id: cluster.id, member_id: memberId, revision, raft_term: state.revisions.appliedTerm };
  };
  return {
    leases,
    ranges,
    watches,
    cluster: services.cluster,
    header,
    waiting: new WaitingContenders(ranges),
  };
}

export function memberIdOf(server: number): number {
  return idOf(`server ${server}`);
}

/** 48 bits, so that clients whose numbers are doubles keep the id exact. */
function idOf(name: string): number {
  return hash('sha256', name, 'buffer').readUIntBE(0, 6);
}
