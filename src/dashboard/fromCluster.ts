import type { ClusterLogs, ShownEntry, ShownLog } from '../protocol/sample.js';
import { majorityOf } from '../raft/config.js';
import type { Entry } from '../raft/types.js';
import type { Start, StartServer } from '../protocol/pageLinks.js';

/**
 * Builds the initial state of a simulation from the logs of a running cluster. The logs were fetched one after another
 * within a few seconds, so they are not a consistent snapshot. The result is the closest state that the servers could
 * have been in at the same time.
 *
 * Entries are numbered from the first entry that the leader returned, and all servers are assumed to have the older
 * entries. If a follower returned newer entries than its leader, they are treated as not yet delivered. A leader of an
 * older term steps down if other servers have more of its entries than it returned itself. No commit index exceeds what
 * a majority of these logs has safely stored. A server that did not answer is stopped, and has the committed entries
 * that the leader knows it to have. The simulator numbers its servers without gaps, so ids become positions.
 *
 * Returns undefined when no server has answered.
 */
export function startFrom({ atMs, servers: answers }: ClusterLogs): Start | undefined {
  const servers = withLeadersVotes(answers);
  const told = servers.flatMap(({ log }) => log ?? []);
  const reference = referenceOf(told);
  if (reference === undefined) return undefined;
  const { index: offset } = reference.base;
  const main = renumbered(reference.entries, 1);
  const known = Math.max(0, ...told.map(({ commitIndex }) => commitIndex - offset));
  const logs = servers.map(({ id, log }) =>
    log === null ? main.slice(0, Math.min(known, heldBy(id, reference, main))) : logOf(log, reference, main),
  );
  const voters = logs.filter((_log, id) => servers[id]?.log?.isLearner !== true);
  const committed = committedIn(voters, main, majorityOf(servers.length));
  const terms = told.map(({ term }) => term);
  const positionsOf = (ids: readonly (number | null | undefined)[]): number[] =>
    ids.map((id) => servers.findIndex((server) => server.id === id)).filter((position) => position >= 0);
  return {
    atMs,
    offset,
    servers: servers.map(({ log }, id): StartServer => {
      const serverLog = logs[id] ?? [];
      if (log === null) {
        const term = Math.max(...terms);
        const leader = told.find((other) => other.role === 'leader' && other.term === term);
        return {
          condition: 'stopped',
          leads: false,
          term,
          votedFor: positionsOf([leader?.id])[0] ?? null,
          commitIndex: Math.min(committed, serverLog.length),
          isLearner: false,
          deafTo: [],
          log: serverLog,
        };
      }
      const isRunning = log.lifecycle === 'running';
      return {
        condition: conditionOf(log),
        leads: isRunning && log.role === 'leader' && hasAllOf(log.term, serverLog, logs),
        term: log.term,
        votedFor: positionsOf([log.votedFor])[0] ?? null,
        commitIndex: Math.max(
          0,
          Math.min(log.commitIndex - offset, committed, sharedLength(serverLog, main)),
        ),
        isLearner: log.isLearner,
        deafTo: positionsOf(log.unreachableFrom),
        log: serverLog,
      };
    }),
  };
}

/**
 * The newest leader has had the votes of a majority. If the answers show fewer, the others were asked before they voted,
 * and could otherwise elect a second leader of that term.
 */
function withLeadersVotes(servers: ClusterLogs['servers']): ClusterLogs['servers'] {
  const leaders = servers.flatMap(({ log }) => (log?.role === 'leader' ? log : []));
  const [leader] = leaders.sort((a, b) => b.term - a.term);
  if (leader === undefined) return servers;
  const { id, term } = leader;
  const voted = servers.filter(
    ({ log }) => log === null || log.term > term || (log.term === term && log.votedFor === id),
  );
  if (voted.length >= majorityOf(servers.length)) return servers;
  return servers.map(({ log, ...server }) => ({
    ...server,
    log: log !== null && log.term < term ? { ...log, role: 'follower', term, votedFor: id } : log,
  }));
}

/**
 * The reference log: that of the newest leader, unless another server has a later term. Otherwise it is the most
 * up-to-date log, which contains every committed entry (section 5.4.1).
 */
function referenceOf(told: readonly ShownLog[]): ShownLog | undefined {
  const newest = Math.max(...told.map(({ term }) => term));
  const leader = told.find(({ role, term }) => role === 'leader' && term === newest);
  const [longest] = [...told].sort((a, b) => lastTermOf(b) - lastTermOf(a) || lastOf(b) - lastOf(a));
  return leader ?? longest;
}

/**
 * Estimates the log length of a server that did not answer. A server that has never answered this leader is assumed to
 * have all entries of earlier terms, and none of the leader's term. Without a leader, it is assumed to have the whole
 * log.
 */
function heldBy(id: number, { matches, base, term }: ShownLog, main: readonly Entry[]): number {
  const match = matches.find((other) => other.id === id)?.index;
  if (match === undefined) return main.length;
  return match === 0 ? main.filter((entry) => entry.term < term).length : Math.max(0, match - base.index);
}

/** A server's log from the reference's first entry on. */
function logOf(log: ShownLog, reference: ShownLog, main: readonly Entry[]): readonly Entry[] {
  const offset = reference.base.index;
  const isFrom = (entry: Entry): boolean =>
    reference.role === 'leader' && entry.term === reference.term && entry.index > main.length;
  const first = log.base.index - offset;
  if (first <= 0) {
    const before = first === 0 ? log.base.term : log.entries[-first - 1]?.term;
    // Before the first entry of an uncompacted log, all logs match.
    if (before !== reference.base.term) return [];
    return renumbered(log.entries.slice(-first), 1).filter((entry) => !isFrom(entry));
  }
  if (main[first - 1]?.term !== log.base.term)
    return main.slice(0, Math.max(0, Math.min(log.commitIndex - offset, main.length)));
  return [...main.slice(0, first), ...renumbered(log.entries, first + 1)].filter((entry) => !isFrom(entry));
}

/**
 * The number of entries that are safely committed: a majority has the last of them, and no server without that entry
 * has an entry of a later term, with which it could win an election and overwrite the entry (figure 8).
 */
function committedIn(logs: readonly (readonly Entry[])[], main: readonly Entry[], majority: number): number {
  const isCommitted = ({ index, term }: Entry): boolean => {
    const without = logs.filter((log) => log[index - 1]?.term !== term);
    return (
      logs.length - without.length >= majority && without.every((log) => (log.at(-1)?.term ?? 0) <= term)
    );
  };
  return main.findLast(isCommitted)?.index ?? 0;
}

/** Whether a leader has all entries of its term. Otherwise it would write a second entry at an index that is in use. */
function hasAllOf(term: number, serverLog: readonly Entry[], logs: readonly (readonly Entry[])[]): boolean {
  return logs.every((log) =>
    log.every((entry) => entry.term !== term || serverLog[entry.index - 1]?.term === term),
  );
}

function sharedLength(log: readonly Entry[], main: readonly Entry[]): number {
  const end = log.findIndex(({ term }, place) => main[place]?.term !== term);
  return end < 0 ? log.length : end;
}

function conditionOf({ lifecycle }: ShownLog): StartServer['condition'] {
  switch (lifecycle) {
    case 'running':
    case 'starting':
      return 'running';
    case 'crashed':
    case 'restoring':
      return 'crashed';
    case 'failed':
    case 'replaced':
    case 'stopped':
      return 'stopped';
  }
}

function renumbered(entries: readonly ShownEntry[], first: number): Entry[] {
  return entries.map(({ term, kind, label }, place) => ({
    term,
    index: first + place,
    kind,
    command: kind === 'command' ? label : '',
  }));
}

function lastTermOf({ base, entries }: ShownLog): number {
  return entries.at(-1)?.term ?? base.term;
}

function lastOf({ base, entries }: ShownLog): number {
  return base.index + entries.length;
}
