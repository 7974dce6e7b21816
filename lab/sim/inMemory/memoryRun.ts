// Servers in memory, under kills that Raft does not allow for. The other simulations check Raft's properties, which need
// not hold here; this one checks what docs/reference/guarantees.md promises instead.
//
// A run has several rounds. Each is a burst of random faults and writes, and then a calm period with a majority up.
import { majorityOf } from '../../../src/raft/config.js';
import { errorOf } from '../../../src/util/errors.js';
import { Prng } from '../../kit/prng.js';
import { SafetyViolation } from '../safety.js';
import type { MemoryServer } from './memoryServer.js';
import { MemoryWorld } from './memoryWorld.js';

const ROUNDS = 8;
/** As for the other simulations: votes split more often over slow links. */
const LEADER_WITHIN_MS = { near: 5_000, far: 20_000 };
const FAR_MS = 50;
/** A server that holds another history must be superseded, and then be sent a snapshot. */
const AGREEMENT_WITHIN_MS = 8_000;

interface MemoryRunResult {
  readonly violation: Error | undefined;
  readonly kills: number;
  /** How often a server has dropped its state for another history. */
  readonly drops: number;
  /** The rounds with kills in which the data had to survive. */
  readonly survivals: number;
  /** Only clusters without slow links count. */
  readonly longestElectionMs: number;
}

/** @param print receives every event */
export function runInMemory(seed: number, servers?: number, print?: (line: string) => void): MemoryRunResult {
  const random = new Prng(seed);
  const size = random.pick([2, 3, 3, 3, 3, 4, 5, 5, 7]);
  const run = new MemoryRun(random, servers ?? size, print);
  let violation;
  try {
    for (let round = 0; round < ROUNDS; round += 1) run.playRound();
  } catch (error) {
    violation = errorOf(error);
  }
  return { ...run.counts, drops: run.drops, violation };
}

class MemoryRun extends MemoryWorld {
  readonly counts = { kills: 0, survivals: 0, longestElectionMs: 0 };
  private readonly majority: number;
  private readonly leaderWithinMs: number;
  /** The servers that had the agreed history when this round began, and have been up ever since. */
  private steady = new Set<MemoryServer>();
  /** The servers that were away while data could be lost, and so may hold another history. */
  private readonly suspects = new Set<MemoryServer>();
  private round = { hasKills: false, hasCuts: false, hasSuspects: false };
  /** The keys that each server has applied in this round, or before it. */
  private readonly applied = new Map<MemoryServer, Set<string>>();
  private writes = 0;

  constructor(random: Prng, size: number, print?: (line: string) => void) {
    super(random, size, print);
    this.majority = majorityOf(size);
    const distant = this.all.filter(() => random.chance(0.2));
    for (const { id } of distant) this.moveAway(id, FAR_MS);
    this.leaderWithinMs = LEADER_WITHIN_MS[distant.length > 0 ? 'far' : 'near'];
  }

  override dropping(server: MemoryServer): void {
    super.dropping(server);
    this.remember(server);
  }

  /** @throws SafetyViolation */
  playRound(): void {
    const { random, all } = this;
    this.round = { hasKills: false, hasCuts: false, hasSuspects: false };
    this.applied.clear();
    for (const server of this.up) this.remember(server);
    const mayCut = random.chance(0.25);
    const paceMs = random.pick([100, 1_000, 3_000]);
    const spared = random.chance(0.5) ? random.pick(all) : undefined;
    const cuts: (readonly [number, number])[] = [];
    for (let actions = random.between(0, random.pick([1, 3, 3 * all.length])); actions > 0; actions -= 1) {
      const server = random.pick(all);
      if (mayCut && random.chance(0.3)) cuts.push(...this.cutOff(server));
      else if (random.chance(0.15)) this.outlive(server, spared);
      else if (server !== spared) this.disturb(server);
      this.writeFor(random.chance(0.3) ? 0 : paceMs * random.next());
    }
    for (const server of all) server.process?.host.resume();
    const order = random.shuffle(all);
    // Crashed servers often stay so for several rounds, and miss what the others do.
    if (random.chance(0.5)) order.sort((a, b) => Number(b.isUp) - Number(a.isUp));
    const connected = order.slice(0, random.between(this.majority, all.length));
    for (const server of connected) this.bringUp(server);
    // Links that leave the majority connected may stay cut until there is a leader.
    const isInside = (id: number): boolean => connected.some((server) => server.id === id);
    const lasting = cuts.filter(([from, to]) => !isInside(from) || !isInside(to));
    for (const cut of cuts) if (!lasting.includes(cut)) this.network.joinLink(...cut);
    this.note(`calm: servers ${connected.map(({ id }) => id).join(', ')} are up and connected`);
    this.awaitLeader();
    for (const cut of lasting) this.network.joinLink(...cut);
    this.checkSurvival(this.awaitAgreement());
  }

  private disturb(server: MemoryServer): void {
    if (!server.isUp && this.random.chance(0.8)) this.bringUp(server);
    else this.takeDown(server, this.random.pick(['crash', 'crash', 'restart', 'restart', 'kill'] as const));
  }

  /** Restarts all servers but this one, which may be crashed meanwhile. */
  private outlive(survivor: MemoryServer, spared: MemoryServer | undefined): void {
    if (survivor !== spared && this.random.chance(0.5)) this.takeDown(survivor, 'crash');
    for (const server of this.all)
      if (server !== survivor && server !== spared) this.takeDown(server, 'restart');
  }

  private takeDown(server: MemoryServer, action: 'crash' | 'restart' | 'kill'): void {
    this.note(`${action} ${server.id}`);
    this.remember(server);
    this.steady.delete(server);
    if (action === 'crash') {
      server.process?.node.crash();
      return;
    }
    this.round.hasKills = true;
    this.counts.kills += 1;
    this.suspects.delete(server);
    server.kill();
    if (action === 'restart') server.start();
  }

  private bringUp(server: MemoryServer): void {
    if (server.isUp) return;
    this.note(`${server.process === undefined ? 'start' : 'restore'} ${server.id}`);
    this.round.hasSuspects ||= this.suspects.has(server);
    if (server.process === undefined) server.start();
    server.process?.host.resume();
    server.process?.node.restore();
  }

  /** Pauses the server, or cuts some of its links in one direction or both. */
  private cutOff({ id, process }: MemoryServer): (readonly [number, number])[] {
    const { random } = this;
    this.round.hasCuts = true;
    if (random.chance(0.25)) {
      this.note(`pause ${id}`);
      process?.host.pause();
      return [];
    }
    const links = this.all.flatMap(({ id: other }) =>
      other === id
        ? []
        : ([
            [id, other],
            [other, id],
          ] as const),
    );
    const cuts = links.filter(() => random.chance(0.6));
    this.note(`cut ${cuts.map((cut) => cut.join('>')).join(' ')}`);
    for (const cut of cuts) this.network.cutLink(...cut);
    return cuts;
  }

  private remember(server: MemoryServer): void {
    this.applied.set(server, new Set([...(this.applied.get(server) ?? []), ...server.keys]));
  }

  private writeFor(ms: number): void {
    for (const endMs = this.time.nowMs + ms; this.time.nowMs < endMs;) {
      for (const server of this.all) server.write(`key ${(this.writes += 1)}`);
      this.wait(Math.min(endMs - this.time.nowMs + 0.01, 1_000 * this.random.next()));
    }
  }

  /** A leader counts once a majority has answered it since the faults have ended. */
  private awaitLeader(): void {
    const beganMs = this.time.nowMs;
    const leads = ({ process }: MemoryServer): boolean => {
      const sinceTicks = (this.time.nowMs - beganMs) / 10;
      const { peers = [], role } = process?.node.status.core ?? {};
      const heard = peers.filter(({ contactTicks = Infinity }) => contactTicks < sinceTicks - 1).length;
      return role === 'leader' && heard + 1 >= this.majority;
    };
    if (!this.within(this.leaderWithinMs, () => this.up.some(leads)))
      throw new SafetyViolation('a leader in time', this.describeServers());
    if (this.leaderWithinMs === LEADER_WITHIN_MS.near)
      this.counts.longestElectionMs = Math.max(this.counts.longestElectionMs, this.time.nowMs - beganMs);
  }

  /** Returns the keys that all running servers have, once they have all applied a new write. */
  private awaitAgreement(): ReadonlySet<string> {
    const key = `last key ${this.writes}`;
    const isAgreed = (): boolean => {
      const states = this.up.map(({ keys }) => keys);
      for (const server of this.up) if (!server.keys.includes(key)) server.write(key);
      return (
        states.every((keys) => keys.includes(key)) &&
        new Set(states.map((keys) => keys.sort().join())).size === 1
      );
    };
    if (!this.within(AGREEMENT_WITHIN_MS, isAgreed))
      throw new SafetyViolation('one history', this.describeServers());
    this.writes += 1;
    return new Set(this.up[0]?.keys);
  }

  private checkSurvival(agreed: ReadonlySet<string>): void {
    const { hasKills, hasCuts, hasSuspects } = this.round;
    const require = (rule: string, holders: Iterable<MemoryServer>): void => {
      for (const server of holders) {
        const lost = [...(this.applied.get(server) ?? [])].find((key) => !agreed.has(key));
        if (lost !== undefined) throw new SafetyViolation(rule, `"${lost}" of server ${server.id} is lost`);
      }
    };
    const mustSurvive = !hasCuts && this.steady.size >= (hasSuspects ? this.majority : 1);
    if (mustSurvive)
      require(hasSuspects ? "the majority's history stays" : "a running server's data stays", this.steady);
    if (this.counts.kills === 0) require('the hooks lose nothing', this.all);
    if (mustSurvive && hasKills) this.counts.survivals += 1;
    this.steady = new Set(this.up);
    for (const server of this.all)
      if (server.isUp) this.suspects.delete(server);
      else if (!mustSurvive && server.process !== undefined) this.suspects.add(server);
  }

  private describeServers(): string {
    const describe = ({ id, keys, process }: MemoryServer): string => {
      const { role, term, lastIndex, lastTerm } = process?.node.status.core ?? {};
      return `server ${id} is ${role} in term ${term}, with entry ${lastIndex} of term ${lastTerm} and ${keys.length} keys`;
    };
    return this.up.map(describe).join('; ');
  }
}
