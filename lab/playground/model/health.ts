import { majorityOf } from '../../../src/raft/config.js';
import type { NodeId } from '../../../src/raft/types.js';
import { counted } from '../../../src/util/format.js';

const numberWords = ['none', 'one', 'two', 'three', 'four'];

/** The part of a server's state that the health status needs. */
interface ServerHealth {
  readonly id: NodeId;
  readonly condition: string;
  readonly role: string;
  readonly term: number;
  readonly waitingCalls: number;
}

/** The state of a cluster in one sentence, with what to do next. */
interface HealthStatus {
  readonly word: 'healthy' | 'degraded' | 'no leader' | 'no majority';
  readonly text: string;
}

/** @param isCut whether messages from one server to another are lost on their way */
export function healthOf(
  servers: readonly ServerHealth[],
  isCut: (from: NodeId, to: NodeId) => boolean,
): HealthStatus {
  const running = servers.filter(({ condition }) => condition === 'running');
  const down = servers.filter(({ condition }) => condition !== 'running');
  const needed = majorityOf(servers.length);
  const waiting = servers.reduce((sum, { waitingCalls }) => sum + waitingCalls, 0);
  if (running.length < needed) {
    const calls = waiting === 0 ? '' : `${counted(waiting, 'call waits', 'calls wait')}; `;
    const ids = down.map(({ id }) => id).join(', ');
    return {
      word: 'no majority',
      text: `${running.length} of ${servers.length} run: ${calls}bring back ${needed - running.length} of ${ids}`,
    };
  }
  const reached = ({ id }: ServerHealth): number =>
    running.filter((other) => !isCut(id, other.id) && !isCut(other.id, id)).length;
  const leaders = running.filter(({ role }) => role === 'leader').sort((a, b) => b.term - a.term);
  const leader = leaders.find((each) => reached(each) >= needed);
  if (leader === undefined) {
    const [alone] = leaders;
    const run = `${running.length} of ${servers.length} run`;
    if (running.every((each) => reached(each) < needed))
      return { word: 'no majority', text: `${run}, but no ${needed} of them are in touch: heal links` };
    if (alone === undefined) return { word: 'no leader', text: `${run}; an election will come` };
    return {
      word: 'no leader',
      text: `${run}; server ${alone.id} leads in term ${alone.term}, but reaches no majority`,
    };
  }
  const inTouch = reached(leader);
  const spare = inTouch - needed;
  const more = `tolerates ${spare === 0 ? 'no further' : (numberWords[spare] ?? spare)} failure${spare > 1 ? 's' : ''}`;
  return {
    word: inTouch === servers.length ? 'healthy' : 'degraded',
    text: `server ${leader.id} leads in term ${leader.term}, ${inTouch} of ${servers.length} in touch, ${more}`,
  };
}
