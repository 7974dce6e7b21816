import { createHash } from 'node:crypto';
import { hostname } from 'node:os';
import type { Message, NodeId, Sender } from '../../raft/types.js';

/** A server's answer to peers whose cluster file differs from its own. */
interface ReachabilityReport {
  /** The server itself: no other one has this name. */
  readonly name: string;
  readonly roster: string;
  /** For each number of its list, its own included, the names of the servers that it has reached there. */
  readonly reached: readonly (readonly string[])[];
  /** The lists that it has found to name the same servers as its own, as `NUMBER ROSTER`. */
  readonly sameLists: readonly string[];
}

/** A server that has not been judged within this time is judged by its list. */
const JUDGED_WITHIN_MS = 2_000;
/** Pause between two rounds of questions, at first and later. */
const SOON_MS = 200;
const LATER_MS = 5_000;
/** The pause between rounds on behalf of peers in doubt, once this server has reached every server. */
const REFRESH_MS = 1_000;
/** A peer that answers this much later than the first one counts as unreachable until its answer arrives. */
const GRACE_MS = 300;
/** Any caller can send any list; beyond this many no more are looked into. */
const LISTS_MAX = 100;
/** The number of names that are remembered of a server that moves from machine to machine. */
const NAMES_MAX = 8;

/**
 * Tells servers apart, and stays the same after a restart. Neither part is enough alone: cloned machines share a host
 * name, and every container may call itself `localhost`. It is hashed because any caller can ask for it.
 *
 * @param address of the server in its own cluster file
 * @param bind the interface that it listens on, where the user has chosen one
 */
export function nameOfServer(address: string, bind = '', machine = hostname()): string {
  return createHash('sha256').update(`${machine} ${address} ${bind}`).digest('base64url').slice(0, 16);
}

/**
 * Finds out whether a server with another cluster file still belongs to this cluster. Behind proxies, in containers and
 * where addresses are translated, each server may know the others by addresses of its own. So what counts is which
 * servers are reached: servers of one cluster reach the same ones under the same numbers. Two clusters that share a
 * server through a mistake in a file do not, and must never mix. Comparing the pair in question is not enough: with the
 * lists {0, 1, 2} and {0, 1, 2'} the first two servers reach each other.
 *
 * A server that is down keeps its name here, and one that has moved keeps its earlier names, since its peers do not all
 * notice at once. One that neither side has reached yet is no evidence against them; one that only one side has reached
 * leaves the decision to the lists, unless the other side has belonged to the cluster before.
 */
export class PeerResolver {
  /** Whether the core accepts a sender whatever its list: then its messages need not wait for a verdict. */
  isKnownById: (sender: Sender) => boolean = () => false;
  private readonly accounts = new Map<NodeId, ReachabilityReport>();
  private readonly reached: (readonly string[])[];
  /** When each list that differs was first seen. */
  private readonly seenAt = new Map<string, number>();
  private readonly sameLists = new Set<string>();
  private askedAt = Number.NEGATIVE_INFINITY;
  /** The peers with a probe in flight. They get no second one, so that probes never add to an overload. */
  private readonly asking = new Set<NodeId>();
  /** The answers of the current round, oldest first. */
  private answers: { readonly peer: NodeId; readonly account: ReachabilityReport; readonly atMs: number }[] =
    [];
  /** Whether every server has reached every other. */
  private isComplete = false;

  /**
   * @param own `isNamed`: the user has said by a name which servers belong together
   * @param ask gets the account of a peer as JSON, which is a fresh one while this server is in doubt; rejects when the peer
   *   cannot be reached
   */
  constructor(
    private readonly own: {
      readonly id: NodeId;
      readonly name: string;
      readonly roster: string;
      readonly isNamed: boolean;
    },
    private readonly peers: readonly NodeId[],
    private readonly ask: (peer: NodeId, isInDoubt: boolean) => Promise<string>,
    private readonly nowMs: () => number = () => performance.now(),
  ) {
    this.reached = Array.from({ length: peers.length + 1 }, (_names, id) =>
      id === own.id ? [own.name] : [],
    );
  }

  /** This server's account, as JSON; a peer in doubt asks again, and then learns of the servers that are reached now. */
  tell(isInDoubt: boolean): string {
    const { name, roster, isNamed } = this.own;
    this.endRound();
    if (isInDoubt && !isNamed) this.askAll(isWhole(this.reached) ? REFRESH_MS : SOON_MS, false);
    const reached = isNamed ? [] : this.reached;
    return JSON.stringify({
      name,
      roster,
      reached,
      sameLists: [...this.sameLists],
    } satisfies ReachabilityReport);
  }

  /**
   * The message as the core should judge it: with this server's own list when its sender belongs to the cluster.
   * Undefined while that is being found out.
   */
  judged<T extends Message>(message: T): T | undefined {
    const { sender, from } = message;
    const { roster, isNamed } = this.own;
    if (sender === undefined || sender.roster === roster || sender.roster === '' || isNamed) return message;
    this.endRound();
    const list = `${from} ${sender.roster}`;
    if (this.sameLists.has(list)) {
      if (!this.isComplete) this.askAll(LATER_MS, true);
      return { ...message, sender: { ...sender, roster } };
    }
    if (!this.peers.includes(from) || (!this.seenAt.has(list) && this.seenAt.size >= LISTS_MAX))
      return message;
    const seenAt = this.seenAt.get(list) ?? this.nowMs();
    this.seenAt.set(list, seenAt);
    const ageMs = this.nowMs() - seenAt;
    const isNew = ageMs < JUDGED_WITHIN_MS;
    this.askAll(isNew ? SOON_MS : Math.min(ageMs / 4, LATER_MS), true);
    return isNew && !this.isKnownById(sender) ? undefined : message;
  }

  private askAll(pauseMs: number, isInDoubt: boolean): void {
    if (this.nowMs() - this.askedAt < pauseMs) return;
    this.askedAt = this.nowMs();
    for (const peer of this.peers) if (!this.asking.has(peer)) void this.probe(peer, isInDoubt);
  }

  private async probe(peer: NodeId, isInDoubt: boolean): Promise<void> {
    this.asking.add(peer);
    const account = await this.ask(peer, isInDoubt).then(accountOf, () => undefined);
    this.asking.delete(peer);
    if (account !== undefined) this.answers.push({ peer, account, atMs: this.nowMs() });
    this.endRound();
  }

  /** Only a whole round counts: a peer that has yet to answer would pass for one that cannot be reached. */
  private endRound(): void {
    const [first] = this.answers;
    if (first === undefined || (this.asking.size > 0 && this.nowMs() - first.atMs < GRACE_MS)) return;
    for (const { peer, account } of this.answers) this.remember(peer, account);
    this.answers = [];
    this.compare();
  }

  private remember(peer: NodeId, account: ReachabilityReport): void {
    this.accounts.set(peer, account);
    this.reached[peer] = [...new Set([account.name, ...(this.reached[peer] ?? [])])].slice(0, NAMES_MAX);
  }

  private compare(): void {
    for (const [id, theirs] of this.accounts) {
      const list = `${id} ${theirs.roster}`;
      const isSame = this.isSameCluster(theirs);
      if (isSame === true) this.sameLists.add(list);
      else if (isSame === false) this.sameLists.delete(list);
    }
    this.isComplete =
      isWhole(this.reached) && [...this.accounts.values()].every((each) => isWhole(each.reached));
  }

  /** Undefined: the servers that were reached do not settle it. */
  private isSameCluster({ reached, sameLists }: ReachabilityReport): boolean | undefined {
    // Two of three servers and three of five need not share one.
    if (reached.length !== this.reached.length) return false;
    let areEqual = true;
    for (const id of [this.own.id, ...this.peers]) {
      const [ours = [], theirs = []] = [this.reached[id], reached[id]];
      if (ours.some((name) => theirs.includes(name))) continue;
      if (ours.length > 0 && theirs.length > 0) return false;
      if (ours.length > 0 || theirs.length > 0) areEqual = false;
    }
    return areEqual || sameLists.includes(`${this.own.id} ${this.own.roster}`) || undefined;
  }
}

function isWhole(reached: ReachabilityReport['reached']): boolean {
  return reached.every((names) => names.length > 0);
}

function accountOf(text: string): ReachabilityReport | undefined {
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch {
    return undefined;
  }
  const { name, roster, reached, sameLists } = (value ?? {}) as Partial<
    Record<keyof ReachabilityReport, unknown>
  >;
  const isAccount =
    typeof name === 'string' &&
    typeof roster === 'string' &&
    Array.isArray(reached) &&
    reached.every(Array.isArray) &&
    Array.isArray(sameLists);
  return isAccount ? (value as ReachabilityReport) : undefined;
}
