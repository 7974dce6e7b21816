// Reads and changes the members of a cluster through its leader.
import type { ClusterMember, ClusterMembers } from '../../protocol/members.js';
import { performance } from '../../util/realTime.js';
import { addressOf } from '../../wire/net/connections.js';
import { parseServerAddress } from '../cluster/addresses.js';
import type { Connection } from '../cluster/connection.js';
import { ClientError, kindOf } from '../cluster/errors.js';
import type { MemberChangeOptions, OperationOptions } from '../cluster/operation.js';
import { rpcCall } from '../cluster/pool.js';
import { asMembers, described } from '../cluster/values.js';

type Caller = Connection['rpc'];

/** The method of a change, and its parameters after the index. */
type MemberChange = readonly [method: string, id: number, argument: string | boolean];

const MEMBERS = rpcCall('members');

/** A cluster changes its configuration by itself at most twice for each new data directory. */
const STALE_ATTEMPTS_MAX = 10;

/** The members according to one server, or by default the leader. @throws ClientError */
export async function readMembers(
  caller: Caller,
  server: number | undefined,
  options: OperationOptions,
): Promise<ClusterMembers> {
  return asMembers(
    await (server === undefined
      ? caller.readAtLeader(MEMBERS, (answer) => asMembers(answer).leader, options)
      : caller.askServer(server, MEMBERS, options)),
  );
}

/**
 * Makes a change under the leader's current index. The index also changes when the leader promotes a learner, so a
 * change that was refused for its index is sent again, unless it could then undo the change of another caller.
 *
 * @throws ClientError, TypeError
 */
export async function changeMembers(
  caller: Caller,
  [method, id, argument]: MemberChange,
  { index, ...options }: MemberChangeOptions,
): Promise<void> {
  if (!Number.isInteger(id) || id < 0)
    throw new TypeError(`the id of a server must be a whole number from 0 on, not ${described(id)}`);
  const endsAt = options.deadlineMs === undefined ? undefined : performance.now() + options.deadlineMs;
  const limits = (): OperationOptions =>
    endsAt === undefined ? options : { ...options, deadlineMs: endsAt - performance.now() };
  const send = async (seen: number): Promise<void> => {
    await caller.writeNamed(rpcCall(method, seen, id, argument), limits());
  };
  if (index !== undefined) return send(index);
  let before = await readMembers(caller, undefined, limits());
  for (let attempt = 1; ; attempt += 1) {
    try {
      await send(before.index);
      return;
    } catch (error) {
      // An earlier attempt with an unknown outcome may have made the change, which somebody has reverted since.
      const isStale =
        error instanceof ClientError && kindOf(error) === 'staleConfiguration' && error.outcome === 'notDone';
      if (!isStale || attempt === STALE_ATTEMPTS_MAX) throw error;
      const after = await readMembers(caller, undefined, limits());
      if (after.cluster !== before.cluster || isChangedByCommand(memberIn(before, id), memberIn(after, id)))
        throw error;
      before = after;
    }
  }
}

export function memberIn({ members }: ClusterMembers, id: number): ClusterMember | undefined {
  return members.find((member) => member.id === id);
}

/** The `HOST:PORT` of an address in any form that a client accepts. @throws TypeError */
export function memberAddress(address: string): string {
  const endpoint = typeof address === 'string' ? parseServerAddress(address) : undefined;
  if (endpoint !== undefined) return addressOf(endpoint);
  throw new TypeError("the address of a member must be HOST:PORT, such as 'localhost:9004'");
}

/** By itself, a leader only promotes learners, and vacates and fills voter slots. */
function isChangedByCommand(before: ClusterMember | undefined, after: ClusterMember | undefined): boolean {
  return before?.address !== after?.address || (after?.state === 'learner' && before?.state !== 'learner');
}
