import type { Prng } from '../../lab/kit/prng.js';
import { Safety, SafetyViolation, type WatchedServer } from '../../lab/sim/safety.js';
import type { Output } from '../../src/raft/output.js';
import type { Entry, NodeId } from '../../src/raft/types.js';
import { CoreCluster } from '../support/coreCluster.js';
import type { CoreHarness } from '../support/coreHarness.js';

const MESSAGES_KEPT = 300;
const CONFIG = { hasDirectory: false, appendEntriesMax: 4, inFlightTicksMax: 30 };

/**
 * A random schedule for a cluster, which may deliver any recent message at any time, any number of times: answers out
 * of order, and answers to requests long given up. The simulator's checks of safety watch every step.
 */
export class LooseCores {
  readonly safety: Safety;
  readonly servers: readonly CoreHarness[];
  readonly cluster: CoreCluster;

  constructor(
    size: number,
    private readonly prng: Prng,
  ) {
    this.cluster = new CoreCluster(size, CONFIG, (id) => ({
      randomElectionTicks: () => prng.between(60, 120),
      onOutput: (output) => this.check(id, output),
      send: (message) => this.safety.sent(message),
    }));
    this.servers = Array.from({ length: size }, (_, id) => this.cluster.at(String(id)));
    this.safety = new Safety(this.servers.map(watched));
  }

  /** One thing happens somewhere. */
  act(): void {
    const { prng, cluster } = this;
    const server = prng.pick(this.servers);
    const chance = prng.next();
    if (chance < 0.6) this.deliverAny();
    else if (chance < 0.75) server.tick();
    else if (chance < 0.84) cluster.write(String(server.id));
    else if (chance < 0.86) cluster.read(String(server.id));
    else if (chance < 0.92) completeWrite(server);
    else if (chance < 0.95) server.step({ type: 'unreachable', peer: prng.pick(this.servers).id });
    else if (chance < 0.96) server.campaign();
    else if (chance < 0.963) this.restart(server);
    else if (chance < 0.98) setDisk(server, !server.isDiskFast);
    else server.tick(30);
    cluster.inFlight.splice(0, cluster.inFlight.length - MESSAGES_KEPT);
  }

  /** Time passes, and everything that is sent arrives once and in order. */
  calm(ticks: number): void {
    for (const server of this.servers) setDisk(server, true);
    this.cluster.inFlight.length = 0;
    for (let tick = 0; tick < ticks; tick += 1) {
      for (const server of this.servers) server.tick();
      this.cluster.talk(this.cluster.names);
    }
  }

  private deliverAny(): void {
    const { inFlight } = this.cluster;
    if (inFlight.length === 0) return;
    const envelope = this.prng.pick(inFlight);
    if (this.prng.chance(0.7)) inFlight.splice(inFlight.indexOf(envelope), 1);
    this.cluster.deliver(envelope);
  }

  private restart(server: CoreHarness): void {
    this.safety.startedAnew(server.id);
    server.restart();
  }

  private check(id: NodeId, { role, committed, batch }: Output): void {
    if (role === null && committed.length === 0 && batch === null) return;
    const { status, stored } = this.cluster.at(String(id));
    if (role !== null && status.role === 'leader') this.safety.becameLeader(id, status.term);
    for (const entry of committed) {
      if (stored.entries[entry.index - 1]?.term !== entry.term)
        throw new SafetyViolation('applied entries are durable', `server ${id} applies ${entry.index}`);
      this.safety.appliedEntry(id, entry, status.term);
    }
    if (batch !== null) this.safety.batchSubmitted(id, batch);
  }
}

function completeWrite(server: CoreHarness): void {
  if (server.unwritten.length > 0) server.persist();
}

function setDisk(server: CoreHarness, isFast: boolean): void {
  server.isDiskFast = isFast;
  if (isFast) server.flush();
}

function watched(server: CoreHarness): WatchedServer {
  return {
    id: server.id,
    isDown: false,
    isLost: false,
    get log(): readonly Entry[] {
      const { core, status } = server;
      return Array.from({ length: status.lastIndex }, (_, at) => core.entryAt(at + 1) ?? []).flat();
    },
    get durableLog(): readonly Entry[] {
      return server.stored.entries;
    },
    get durableTerm(): number {
      return server.stored.hardState.term;
    },
    get durableVote(): NodeId | null {
      return server.stored.hardState.votedFor;
    },
  };
}
