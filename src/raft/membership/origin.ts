// Servers in memory forget their votes and entries, so a majority of them can begin a second log, whose indexes and terms
// repeat those of the first. The first entry of such a log therefore holds its origin, a number that grows with time.
//
//     O1  A committed origin outranks an uncommitted one, and of two committed ones, the later outranks the earlier.
//     O2  A server drops a log that is outranked, and refuses the messages of a server whose log it outranks.
//     O3  A follower also drops an uncommitted log for that of its leader, because terms may not tell them apart.
//
// While no server has forgotten anything, all committed origins are equal. A log with another origin then shares no entry
// with the committed log, and Raft would truncate it too. A server that drops its log keeps its term and its vote.
import type { RaftState } from '../state.js';
import type { Message, Sender } from '../types.js';

/** Empty for a server with a directory, for an empty log, and for a log without an origin, which is never dropped. */
export function originOf({ config, log, commitIndex }: RaftState): Pick<Sender, 'origin' | 'isOriginOpen'> {
  const origin = config.originOf?.(log.entryAt(1));
  if (origin === undefined) return {};
  return commitIndex > 0 ? { origin } : { origin, isOriginOpen: true };
}

/** Which log has to be dropped, if the sender's has another origin. */
export function outrankedLog(state: RaftState, { sender, type, term }: Message): 'own' | 'sender' | null {
  if (sender?.origin === undefined) return null;
  const own = originOf(state);
  if (own.origin === undefined || own.origin === sender.origin) return null;
  const lead = rankOf(own) - rankOf(sender);
  if (lead !== 0) return lead > 0 ? 'sender' : 'own';
  const isFromLeader = type === 'appendEntries' || type === 'heartbeat' || type === 'installSnapshot';
  return isFromLeader && term >= state.term ? 'own' : null;
}

function rankOf({ origin = 0, isOriginOpen }: Pick<Sender, 'origin' | 'isOriginOpen'>): number {
  return isOriginOpen === true ? 0 : origin;
}
