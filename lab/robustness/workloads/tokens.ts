import assert from 'node:assert/strict';
import { connect } from '../../../src/client/index.js';
import { digestOfToken } from '../../../src/util/tokenDigest.js';
import { atEnd } from '../../cluster/cluster.js';
import { LoadRunner } from '../../cluster/loadRunner.js';
import { newToken } from '../../cluster/secrets.js';
import type { Testbed } from '../testbed.js';
import { slowdown, type Workload } from './workload.js';

/** A token lives for this many rounds, so that it is revoked during a fault that began after it was added. */
const HELD_TOKENS = 12;
/** A call outlasts a pause or a partition of its server, and so meets that server while it catches up. */
const CALL_MS = 15_000;
const WATCH_MS = 20_000;
const SECRET = 'written after the revocation';

/**
 * Tokens are added and revoked, and used on every server. No server may call a new token wrong, and no call that began
 * after a revocation may succeed or take effect. No watch may deliver a later change.
 */
export const tokens: Workload = {
  // Most plans of the matrix have no tokens.
  isSolitary: true,
  prepare: ({ plan }) => (plan.secure ? undefined : 'it needs --secure'),
  start(bed, prng) {
    const operator = connect(bed.access.clientOptions('peer'));
    atEnd(() => operator.close());
    const calls = new TokenCalls(bed);
    const { counts } = calls;
    const runner = new LoadRunner({
      clients: 1,
      prng,
      pauseMsMax: 200 * slowdown(bed),
      acknowledged: () => counts.added,
    });
    const held: Held[] = [];
    runner.start(() => async (round) => {
      calls.check();
      const next = { token: newToken(), key: `tokens/watched/${round}`, isRevoking: false };
      await operator.tokens.add([
        { digest: digestOfToken(next.token), name: 'rotating', permissions: 'write' },
      ]);
      counts.added += 1;
      calls.useNew(next);
      const oldest = held.push(next) > HELD_TOKENS ? held.shift() : undefined;
      if (oldest === undefined) return;
      oldest.isRevoking = true;
      await operator.tokens.remove([digestOfToken(oldest.token)]);
      counts.revoked += 1;
      calls.useRevoked(oldest);
      await operator.call('transact', { steps: [{ key: oldest.key, value: SECRET }] });
    });
    return {
      runner,
      get needsMoreTime() {
        return counts.revoked === 0;
      },
      async verify() {
        await runner.end();
        // This ends the remaining watches.
        for (const each of held) each.isRevoking = true;
        await operator.tokens.remove(held.map(({ token }) => digestOfToken(token)));
        await calls.end();
        const { records } = await operator.call('getChanges', { of: 'keys', prefix: 'tokens/forbidden/' });
        assert.deepEqual(records, [], 'a write with a revoked token has taken effect');
        assert.ok(
          counts.accepted > 0 && counts.refused > 0 && counts.watches > 0,
          'some kind of call was never answered',
        );
        return counts;
      },
    };
  },
};

interface Held {
  readonly token: string;
  /** It is watched with this token, and written after the revocation. */
  readonly key: string;
  isRevoking: boolean;
}

/** The calls with the tokens. They run in the background, because a server may be paused. */
class TokenCalls {
  readonly counts = { added: 0, revoked: 0, accepted: 0, refused: 0, unavailable: 0, watches: 0 };
  private readonly inFlight = new Set<Promise<void>>();
  private violation: string | undefined;

  constructor(private readonly bed: Testbed) {}

  useNew(held: Held): void {
    const { token, key } = held;
    this.onEach(async (id) => {
      const query = { of: 'keys', name: key };
      const { status, text } = await this.post(id, token, '/feed', query);
      if (status === 401 && (!held.isRevoking || !text.includes('revoked')))
        return `calls a new token wrong: ${text}`;
      this.counts[status === 200 ? 'accepted' : 'unavailable'] += 1;
      if (status !== 200) return undefined;
      // A slow first read may already have returned the secret, which the token must never see.
      if (text.includes(SECRET)) return `has shown ${key} to a revoked token`;
      const { cursor } = JSON.parse(text) as { cursor: string };
      this.counts.watches += 1;
      const watched = await this.post(id, token, '/feed', { ...query, cursor, wait_ms: WATCH_MS }, WATCH_MS);
      return watched.text.includes(SECRET)
        ? `has delivered a change of ${key} to a revoked token`
        : undefined;
    });
  }

  useRevoked({ token, key }: Held): void {
    const requests = {
      '/transactions': { steps: [{ key: key.replace('watched', 'forbidden'), value: 1 }] },
      '/records': { keys: [key] },
    };
    for (const [path, body] of Object.entries(requests))
      this.onEach(async (id) => {
        const { status } = await this.post(id, token, path, body);
        this.counts[status === 401 ? 'refused' : 'unavailable'] += 1;
        return status === 200 ? `has accepted ${path} with a revoked token` : undefined;
      });
  }

  /** @throws Error for the first violation */
  check(): void {
    if (this.violation !== undefined) throw new Error(this.violation);
  }

  async end(): Promise<void> {
    await Promise.all(this.inFlight);
    this.check();
  }

  /** @param call returns a violation, if it has found one */
  private onEach(call: (id: number) => Promise<string | undefined>): void {
    for (const id of this.bed.members) {
      const done: Promise<void> = call(id)
        .catch(String)
        .then((violation) => {
          if (violation !== undefined) this.violation ??= `server ${id} ${violation}`;
          this.inFlight.delete(done);
        });
      this.inFlight.add(done);
    }
  }

  private async post(
    id: number,
    token: string,
    path: string,
    body: object,
    waitMs = 0,
  ): Promise<{ status: number; text: string }> {
    const answer = await this.bed.access.request(id, path, { token, body, timeoutMs: CALL_MS + waitMs });
    return { status: answer.status, text: answer.body.toString() };
  }
}
