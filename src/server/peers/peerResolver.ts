import { createHash } from 'node:crypto';
import { hostname } from 'node:os';
import { rosterOf } from '../../config/clusterFile.js';
import type { Message, NodeId, Sender } from '../../raft/types.js';
import type { Members } from './members.js';
import type { ServerClaim } from './serverClaim.js';

/** A server's answer to peers whose cluster file differs from its own. */
interface ReachabilityReport {
  /** The unique name of the reporting server: see {@link nameOfServer}. */
  readonly name: string;
  readonly roster: string;
  /** For each server id, including its own, the names of the servers that it has reached at that id's address. */
  readonly reached: readonly (readonly string[])[];
  /** The peer lists that it has found to be equivalent to its own, each as `SERVER_ID PEER_LIST_HASH`. */
  readonly sameLists: readonly string[];
  /**
   * For each server id, digests of the addresses that it knows; none if that id is not a member. A server with a
   * cluster name omits this field.
   */
  readonly addresses?: readonly (readonly string[])[];
  /** Whether an operator has changed the members. */
  readonly isReconfigured: boolean;
  /** For `AddressSelector`. */
  readonly claim?: ServerClaim | undefined;
}

type View = Pick<ReachabilityReport, 'reached' | 'addresses'>;

/** If probing has not identified a peer within this time, the peer-list hashes are compared instead. */
const IDENTIFY_WITHIN_MS = 2_000;
/** The interval between probe rounds: short at first, long later. */
const SOON_MS = 200;
const LATER_MS = 5_000;
/** The interval between rounds requested by undecided peers, once this server has reached every server. */
const REFRESH_MS = 1_000;
/** A peer that answers this much later than the first one counts as unreachable until its answer arrives. */
const GRACE_MS = 300;
/** Limit on the distinct peer lists that are investigated, because any caller can send any list. */
const LISTS_MAX = 100;
/** How many names are remembered for a server that moves between machines. */
const NAMES_MAX = 8;

/**
 * A name that is unique to a server and stable across restarts. It combines host name and address because neither is
 * unique alone: cloned machines share a host name, and every container may call itself `localhost`. It is hashed
 * because any caller can ask for it.
 * @param address the server's address in its own cluster file
 * @param bind the interface that it listens on, if one is configured
 */
export function nameOfServer(address: string, bind = '', machine = hostname()): string {
  return createHash('sha256').update(`${machine} ${address} ${bind}`).digest('base64url').slice(0, 16);
}

/**
 * Determines whether a peer with a different cluster file belongs to this cluster.
 *
 * Behind proxies, in containers and with NAT, each server may know the others by different addresses. So the resolver
 * compares which servers are actually reached: members of one cluster reach the same servers under the same ids. Two
 * clusters that share a server because of a mistake in a file do not, and must never mix. Comparing only the two
 * servers in question is not enough: with the lists {0, 1, 2} and {0, 1, 2'}, servers 0 and 1 reach each other.
 *
 * The name of a server that is down is remembered, and so are the earlier names of a server that has moved, because its
 * peers do not all notice the move at once. A server that neither side has reached yet is ignored. If only one side has
 * reached it, the peer-list hashes decide, unless the other side is already known to belong to the cluster.
 *
 * Once an operator has changed the members, lists of different lengths are normal. Only the ids that both sides have
 * are compared then, and each must have the same address or reach the same server.
 */
export class PeerResolver {
  /** Whether the core accepts a sender regardless of its peer list. If so, its messages need not wait for probing. */
  isKnownById: (sender: Sender) => boolean = () => false;
  /** What this server says about itself in its report. */
  claim: () => ServerClaim | undefined = () => undefined;
  /** The latest report of each peer. */
  private readonly reports = new Map<NodeId, ReachabilityReport>();
  /** The names of the servers that were reached under each id, newest first. */
  private readonly names = new Map<NodeId, readonly string[]>();
  /** The senders that the cluster file lists, whether or not they are members. */
  private readonly senders = new Set<NodeId>();
  /** When each differing peer list was first seen. */
  private readonly seenAt = new Map<string, number>();
  private readonly sameLists = new Set<string>();
  private askedAt = Number.NEGATIVE_INFINITY;
  /** The peers with a probe in flight. They get no second one, so that probes never add to an overload. */
  private readonly asking = new Set<NodeId>();
  /** The answers of the current round, oldest first. */
  private answers: { readonly peer: NodeId; readonly report: ReachabilityReport; readonly atMs: number }[] =
    [];
  /** Whether every server has reached every other. */
  private isComplete = false;

  /**
   * @param localIdentity `isNamed`: the operator has set a cluster name, which decides which servers belong together
   * @param ask fetches a peer's report as JSON, and asks the peer to refresh it if `isInDoubt`; rejects when the peer
   * is unreachable
   */
  constructor(
    private readonly localIdentity: {
      readonly name: string;
      readonly roster: string;
      readonly isNamed: boolean;
    },
    private readonly members: Members,
    private readonly ask: (peer: NodeId, isInDoubt: boolean) => Promise<string>,
    private readonly nowMs: () => number = () => performance.now(),
  ) {
    this.names.set(members.self, [localIdentity.name]);
    members.onChange(() => (this.isComplete = false));
  }

  /** This server's report as JSON. If the caller is undecided, a new probe round refreshes it for the next call. */
  tell(isInDoubt: boolean): string {
    const { name, roster, isNamed } = this.localIdentity;
    this.endRound();
    if (isInDoubt && !isNamed) this.askAll(isComplete(this.view) ? REFRESH_MS : SOON_MS, false);
    return JSON.stringify({
      name,
      roster,
      ...(isNamed ? { reached: [] } : this.view),
      sameLists: [...this.sameLists],
      isReconfigured: this.isReconfigured,
      claim: this.claim(),
    } satisfies ReachabilityReport);
  }

  /**
   * Prepares a message for the core: if its sender belongs to this cluster, the sender's peer-list hash is replaced by
   * this server's. Returns undefined while that is still being determined.
   */
  resolved<T extends Message>(message: T): T | undefined {
    const { sender, from } = message;
    const { roster, isNamed } = this.localIdentity;
    if (sender === undefined || sender.roster === roster || sender.roster === '' || isNamed) return message;
    this.endRound();
    const list = `${from} ${sender.roster}`;
    const isReconfigured = this.isReconfigured || sender.isReconfigured === true;
    if (isReconfigured && this.members.idsOfFile.includes(from)) this.senders.add(from);
    const isPeer = this.peers.includes(from);
    if (this.sameLists.has(list) || (isReconfigured && !isPeer && this.isVouchedFor(list, sender.roster))) {
      if (!this.isComplete) this.askAll(LATER_MS, true);
      return { ...message, sender: { ...sender, roster } };
    }
    if (!(isPeer || isReconfigured) || (!this.seenAt.has(list) && this.seenAt.size >= LISTS_MAX))
      return message;
    const seenAt = this.seenAt.get(list) ?? this.nowMs();
    this.seenAt.set(list, seenAt);
    const ageMs = this.nowMs() - seenAt;
    const isNew = ageMs < IDENTIFY_WITHIN_MS;
    this.askAll(isNew ? SOON_MS : Math.min(ageMs / 4, LATER_MS), true);
    return isNew && !this.isKnownById(sender) ? undefined : message;
  }

  private get isReconfigured(): boolean {
    return this.members.configuration.isReconfigured === true;
  }

  /** The servers that are asked. The cluster file may name a leader that this server's log does not know yet. */
  private get peers(): NodeId[] {
    return [...new Set([...this.members.ids, ...this.senders])].filter((id) => id !== this.members.self);
  }

  /** This server and the members, as in a report. */
  private get view(): View {
    const { members, names } = this;
    const ids = [members.self, ...members.ids];
    const byId = (valuesOf: (id: NodeId) => readonly string[]): (readonly string[])[] =>
      Array.from({ length: Math.max(...ids) + 1 }, (_none, id) => (ids.includes(id) ? valuesOf(id) : []));
    return {
      reached: byId((id) => names.get(id) ?? []),
      addresses: byId((id) =>
        members.addressesOf(id).map((each) => rosterOf({ servers: [{ ...each, label: '' }] })),
      ),
    };
  }

  /** Whether a peer of this cluster has, or accepts, the list of a new member whose address is not known here. */
  private isVouchedFor(list: string, roster: string): boolean {
    return [...this.reports].some(
      ([id, theirs]) =>
        this.sameLists.has(`${id} ${theirs.roster}`) &&
        (theirs.roster === roster || theirs.sameLists.includes(list)),
    );
  }

  private askAll(pauseMs: number, isInDoubt: boolean): void {
    if (this.nowMs() - this.askedAt < pauseMs) return;
    this.askedAt = this.nowMs();
    for (const peer of this.peers) if (!this.asking.has(peer)) void this.probe(peer, isInDoubt);
  }

  private async probe(peer: NodeId, isInDoubt: boolean): Promise<void> {
    this.asking.add(peer);
    const report = await this.ask(peer, isInDoubt).then(parseReachabilityReport, () => undefined);
    this.asking.delete(peer);
    if (report !== undefined) this.answers.push({ peer, report, atMs: this.nowMs() });
    this.endRound();
  }

  /** Evaluates only complete rounds, because a peer that has yet to answer would be mistaken for an unreachable one. */
  private endRound(): void {
    const [first] = this.answers;
    if (first === undefined || (this.asking.size > 0 && this.nowMs() - first.atMs < GRACE_MS)) return;
    for (const { peer, report } of this.answers) this.remember(peer, report);
    this.answers = [];
    this.compare();
  }

  private remember(peer: NodeId, report: ReachabilityReport): void {
    this.reports.set(peer, report);
    this.names.set(peer, [...new Set([report.name, ...(this.names.get(peer) ?? [])])].slice(0, NAMES_MAX));
  }

  private compare(): void {
    for (const [id, theirs] of this.reports) {
      const list = `${id} ${theirs.roster}`;
      const isSame = this.isSameCluster(theirs);
      if (isSame === true) this.sameLists.add(list);
      else if (isSame === false) this.sameLists.delete(list);
    }
    const memberReports = this.members.peers.flatMap((peer) => this.reports.get(peer) ?? []);
    this.isComplete = [this.view, ...memberReports].every(isComplete);
  }

  /** Undefined if the servers reached so far are not enough to decide. */
  private isSameCluster(report: ReachabilityReport): boolean | undefined {
    const { view, members } = this;
    const isReconfigured = this.isReconfigured || report.isReconfigured;
    // Clusters of different sizes never match: a quorum of three servers and a quorum of five need not overlap.
    if (!isReconfigured && report.reached.length !== view.reached.length) return false;
    const shared = idsIn(view).filter((id) => idsIn(report).includes(id));
    if (!shared.includes(members.self)) return false;
    let areEqual = true;
    for (const id of shared) {
      const ours = view.reached[id] ?? [];
      const theirs = report.reached[id] ?? [];
      if (overlap(ours, theirs) || (isReconfigured && overlap(view.addresses?.[id], report.addresses?.[id])))
        continue;
      if (ours.length > 0 && theirs.length > 0) return false;
      if (ours.length > 0 || theirs.length > 0) areEqual = false;
    }
    return areEqual || report.sameLists.includes(`${members.self} ${this.localIdentity.roster}`) || undefined;
  }
}

function idsIn({ reached, addresses }: View): NodeId[] {
  return [...reached.keys()].filter((id) => addresses?.[id]?.length !== 0);
}

function overlap(ours: readonly string[] = [], theirs: readonly string[] = []): boolean {
  return ours.some((each) => theirs.includes(each));
}

function isComplete(view: View): boolean {
  return idsIn(view).every((id) => view.reached[id]?.length !== 0);
}

function parseReachabilityReport(text: string): ReachabilityReport | undefined {
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch {
    return undefined;
  }
  const {
    name,
    roster,
    reached,
    sameLists,
    addresses = [],
  } = (value ?? {}) as Partial<Record<keyof ReachabilityReport, unknown>>;
  const isReport =
    typeof name === 'string' &&
    typeof roster === 'string' &&
    Array.isArray(reached) &&
    reached.every(Array.isArray) &&
    Array.isArray(sameLists) &&
    Array.isArray(addresses) &&
    addresses.every(Array.isArray);
  return isReport ? (value as ReachabilityReport) : undefined;
}
