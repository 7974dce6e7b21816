import { setTimeout as sleep } from 'node:timers/promises';
import type { Prng } from '../../kit/prng.js';
import type { ProxyMesh } from '../../cluster/proxyMesh.js';
import type { PeerProxy } from '../peerProxy.js';
import type { Testbed } from '../testbed.js';
import { until } from '../../cluster/waiting.js';

/**
 * Below the shortest election timeout (600 ms): a follower that was cut off for this long may time out, since the last
 * heartbeat is older, but all others still refuse their votes (leader stickiness).
 */
const CUT_MS_MAX = 590;
/** With the interval of heartbeats (250 ms) before it, a cut of all followers stays below that timeout. */
const CUT_ALL_MS_MAX = 250;
const STOP_MS_MAX = 1_000;
const DOWN_MS_MAX = 900;
/** A restarted server has rejoined after this long, even on a busy machine. */
const START_MS = 60_000;
/** A leader sends at least one message in this time, so there is a message to truncate. */
const MESSAGE_MS = 2_000;
/** A follower whose connection was closed has sent its probe, and has been refused, after this long. */
const REFUSE_MS = 300;

/** Faults that make a follower unavailable. At most a minority of the servers is affected at a time. */
export const heavyKinds = ['restart', 'flap', 'cut of all links', 'stop', 'refusal'] as const;
/** Faults that affect only connections. */
export const lightKinds = ['reset in a message', 'reset between messages', 'idle close'] as const;

export type NoiseKind = (typeof heavyKinds | typeof lightKinds)[number] | 'refusal at all';

/** A disturbance that was made, for the report. */
interface NoiseRecord {
  /** In milliseconds of the wall clock. */
  readonly at: number;
  readonly kind: NoiseKind;
  readonly text: string;
}

/** Injects each kind of network fault for one leader. */
export class NoiseMaker {
  readonly records: NoiseRecord[] = [];
  /** Faults that had no target, such as a link without a connection. */
  misses = 0;
  /** Followers that a fault has made unavailable, or has given false evidence that their leader is down. */
  private readonly away = new Set<number>();

  constructor(
    private readonly bed: Testbed,
    private readonly proxies: ProxyMesh<PeerProxy>,
  ) {}

  get counts(): Record<string, number> {
    const counts: Record<string, number> = {};
    for (const { kind } of this.records) counts[kind] = (counts[kind] ?? 0) + 1;
    return counts;
  }

  async make(kind: NoiseKind, prng: Prng): Promise<void> {
    switch (kind) {
      case 'restart':
        return this.withFollower(prng, (id) => this.restart(id, prng));
      case 'stop':
        return this.withFollower(prng, (id) => this.stop(id, prng));
      case 'flap':
        return this.withFollower(prng, (id) => this.flap(id, prng));
      case 'refusal':
        return this.withFollower(prng, (id) => this.refuse([id], prng));
      case 'cut of all links':
        return this.withAll((ids) => this.cutAll(ids, prng));
      case 'refusal at all':
        return this.withAll((ids) => this.refuse(ids, prng));
      case 'reset in a message':
        return this.truncate(prng);
      case 'reset between messages':
        return this.endBetweenMessages('reset', prng);
      case 'idle close':
        return this.endBetweenMessages('finish', prng);
    }
  }

  /** Restarts a follower on its data directory within about a second. */
  private async restart(id: number, prng: Prng): Promise<void> {
    const isKilled = prng.chance(0.5);
    const downMs = prng.between(0, DOWN_MS_MAX);
    this.note(
      'restart',
      `server ${id} ${isKilled ? 'killed' : 'ended'}, down for ${downMs} ms and its start`,
    );
    await (isKilled ? this.bed.cluster.kill(id) : this.bed.stop(id));
    await sleep(downMs);
    await this.bed.start(id);
    await this.untilFollows(id);
  }

  private async stop(id: number, prng: Prng): Promise<void> {
    const stopMs = prng.between(STOP_MS_MAX / 2, STOP_MS_MAX);
    this.note('stop', `server ${id} is paused for ${stopMs} ms`);
    const server = this.bed.cluster.process(id);
    server.signal('SIGSTOP');
    try {
      await sleep(stopMs);
    } finally {
      server.signal('SIGCONT');
    }
    await this.untilFollows(id);
  }

  /** Up to three cuts with as little as a message in between. */
  private async flap(id: number, prng: Prng): Promise<void> {
    const link = this.proxies.link(this.bed.roles.leader, id);
    for (let cuts = prng.between(1, 3); cuts > 0; cuts -= 1) {
      const cutMs = prng.between(CUT_MS_MAX / 5, CUT_MS_MAX);
      this.note('flap', `the link of server ${id} is silent for ${cutMs} ms`);
      for (const proxy of link) proxy.hold();
      await sleep(cutMs);
      for (const proxy of link) proxy.release();
      await sleep(prng.between(100, 400));
    }
  }

  private async cutAll(ids: readonly number[], prng: Prng): Promise<void> {
    const cutMs = prng.between(CUT_ALL_MS_MAX / 5, CUT_ALL_MS_MAX);
    this.note('cut of all links', `all links of the leader are silent for ${cutMs} ms`);
    const links = ids.flatMap((id) => this.proxies.link(this.bed.roles.leader, id));
    for (const proxy of links) proxy.hold();
    await sleep(cutMs);
    for (const proxy of links) proxy.release();
  }

  /** A message of the leader, or an answer to it, arrives only in part, then both ends get a reset. */
  private async truncate(prng: Prng): Promise<void> {
    const followers = this.chooseLinks(prng);
    const direction = prng.chance(0.5) ? 'request' : 'answer';
    const ways = followers.map((id) => this.proxies.between(this.bed.roles.leader, id));
    for (const way of ways) way.truncatesNext = direction;
    this.note('reset in a message', `a ${direction} of the leader's link to ${followers.join(', ')}`);
    try {
      await until(
        'a message to be truncated',
        () => ways.every((way) => way.truncatesNext === null),
        MESSAGE_MS,
      );
    } catch {
      // A server that is away has no messages.
      this.misses += 1;
    }
    for (const way of ways) way.truncatesNext = null;
  }

  private async endBetweenMessages(way: 'reset' | 'finish', prng: Prng): Promise<void> {
    const followers = this.chooseLinks(prng);
    const links = followers.flatMap((id) => this.proxies.link(this.bed.roles.leader, id));
    const found = await until(
      'a connection between two messages',
      () => links.some(({ idle }) => idle.length > 0),
      MESSAGE_MS,
    ).catch(() => false);
    const ended = links.reduce((sum, proxy) => sum + proxy.endBetweenMessages(way), 0);
    if (!found || ended === 0) this.misses += 1;
    const kind = way === 'reset' ? 'reset between messages' : 'idle close';
    this.note(kind, `${ended} connections of the leader and ${followers.join(', ')}`);
  }

  /**
   * False evidence: the connection on which the leader sends is reset, and the follower's
   * probe of the leader is refused or reset.
   */
  private async refuse(ids: readonly number[], prng: Prng): Promise<void> {
    const isReset = prng.chance(0.5);
    const kind = ids.length > 1 ? 'refusal at all' : 'refusal';
    const back = ids.map((id) => this.proxies.between(id, this.bed.roles.leader));
    const asked = back.map(({ probes }) => probes);
    for (const way of back) {
      if (isReset) way.resetsNextProbe = true;
      else way.refuse();
    }
    this.note(
      kind,
      `server ${ids.join(', ')} is refused at the leader by ${isReset ? 'a reset' : 'the system'}`,
    );
    for (const id of ids) this.proxies.between(this.bed.roles.leader, id).endBetweenMessages('reset');
    await sleep(REFUSE_MS);
    for (const [place, way] of back.entries()) {
      if (isReset && way.probes === asked[place]) this.misses += 1;
      way.resetsNextProbe = false;
      await way.listen();
    }
  }

  /** One follower's link most of the time, else all: as when a proxy in front of the leader restarts. */
  private chooseLinks(prng: Prng): number[] {
    const followers = this.bed.others(this.bed.roles.leader);
    return prng.chance(0.7) ? [prng.pick(followers)] : followers;
  }

  private async withFollower(prng: Prng, action: (id: number) => Promise<void>): Promise<void> {
    const free = this.bed.others(this.bed.roles.leader).filter((id) => !this.away.has(id));
    if (free.length === 0) return;
    await this.hold([prng.pick(free)], action);
  }

  /** Only while no server is away: a majority must always hear the leader. */
  private async withAll(action: (ids: readonly number[]) => Promise<void>): Promise<void> {
    if (this.away.size > 0) return;
    const followers = this.bed.others(this.bed.roles.leader);
    await this.hold(followers, () => action(followers));
  }

  private async hold(ids: readonly number[], action: (id: number) => Promise<void>): Promise<void> {
    for (const id of ids) this.away.add(id);
    try {
      await action(ids[0] ?? 0);
    } finally {
      for (const id of ids) this.away.delete(id);
    }
  }

  private untilFollows(id: number): Promise<true> {
    return until(
      `server ${id} follows a leader again`,
      async () => Number((await this.bed.cluster.status(id))['leader']) >= 0,
      START_MS,
    );
  }

  private note(kind: NoiseKind, text: string): void {
    this.records.push({ at: Date.now(), kind, text });
  }
}
