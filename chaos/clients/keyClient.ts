import { setTimeout as sleep } from 'node:timers/promises';
import type { ServerAddress } from '../../src/config/clusterFile.js';
import type { Prng } from '../../lab/kit/prng.js';
import type { RecordedCall, Results } from '../../lab/kit/linearizability/index.js';
import { type Change, type KeyCallLimits, KeyServer } from '../calls/keyServer.js';
import { certainlyNotDone, isFinalRefusal } from '../calls/outcome.js';
import type { ServerId } from '../../lab/kit/runRecord.js';
import { RequestNumbers } from './attempts.js';
import type { ClientLog } from './workload.js';

/** The pause between two calls of one operation. */
const RETRY_MS = 50;

/** The share of calls that go to the known leader. The others go to any server. */
const LEADER_SHARE = 0.4;

interface KeyClientOptions extends KeyCallLimits {
  /** How long the client keeps resending an operation. */
  readonly retryMs: number;
  /** The presumed leader. */
  readonly leader: () => ServerId | undefined;
  readonly prng: Prng;
}

type KeyKind = 'kvPut' | 'kvAppend' | 'kvGet';

/**
 * A client of the key/value service. A write that got no answer, or an error, is retried with the same request id at
 * any server, until it is known to have been applied or the client gives up. All attempts count as one operation.
 */
export class KeyClient {
  private readonly servers: readonly KeyServer[];
  private readonly numbers = new RequestNumbers();
  private hasHungUp = false;

  constructor(
    readonly name: string,
    addresses: readonly ServerAddress[],
    private readonly log: ClientLog,
    private readonly options: KeyClientOptions,
  ) {
    this.servers = addresses.map((address) => new KeyServer(address));
  }

  async append(key: string, value: string): Promise<void> {
    const call = this.log.history.invoke(this.name, { kind: 'kvAppend', key, value });
    await this.write(call, key, { type: 'APPEND', value });
  }

  async put(key: string, value: readonly string[]): Promise<void> {
    const call = this.log.history.invoke(this.name, { kind: 'kvPut', key, value });
    await this.write(call, key, { type: 'PUT', value });
  }

  /** @returns whether there was an answer */
  async get(key: string): Promise<boolean> {
    const call = this.log.history.invoke(this.name, { kind: 'kvGet', key });
    const end = await this.perform(call, async (server) => {
      const value = await server.get(key, this.options);
      return value === undefined ? {} : { value };
    });
    return end === 'done';
  }

  /** Abandons the current call, and never retries again. */
  hangUp(): void {
    this.hasHungUp = true;
    for (const server of this.servers) server.hangUp();
  }

  private async write(call: RecordedCall<'kvPut' | 'kvAppend'>, key: string, change: Change): Promise<void> {
    const end = await this.perform(
      call,
      async (server) => {
        const name = this.numbers.current;
        if (name === undefined) throw new Error('a write needs a session');
        await server.change(key, change, name, this.options);
        return {};
      },
      (server) => this.openSession(server),
    );
    if (end !== 'done' && isFinalRefusal(end.error)) this.numbers.endSession();
    else if (end === 'done' || end.mayBeDone) this.numbers.advance();
  }

  /** Opens a session, unless there is one. */
  private async openSession(server: KeyServer): Promise<void> {
    if (this.numbers.current === undefined) this.numbers.beginSession(await server.openSession(this.options));
  }

  /** @param prepare runs before each call and is not part of the operation: if it fails, nothing was done */
  private async perform<K extends KeyKind>(
    call: RecordedCall<K>,
    ask: (server: KeyServer) => Promise<Results[K]>,
    prepare: (server: KeyServer) => Promise<void> = () => Promise.resolve(),
  ): Promise<'done' | { readonly error: unknown; readonly mayBeDone: boolean }> {
    const givesUpAt = performance.now() + this.options.retryMs;
    let mayBeDone = false;
    for (;;) {
      let isPrepared = false;
      try {
        const server = this.choose();
        await prepare(server);
        isPrepared = true;
        const called = { operation: call.id, server: server.id, deadlineMs: this.options.deadlineMs };
        call.ok(await this.log.calls.make(called, () => ask(server)));
        return 'done';
      } catch (error) {
        mayBeDone ||= isPrepared && !certainlyNotDone(error);
        if (this.hasHungUp || isFinalRefusal(error) || performance.now() >= givesUpAt) {
          const reason = error instanceof Error ? error.message : String(error);
          if (mayBeDone) call.unknown(reason);
          else call.fail(reason);
          return { error, mayBeDone };
        }
      }
      await sleep(RETRY_MS);
    }
  }

  private choose(): KeyServer {
    const { leader, prng } = this.options;
    const toLeader = prng.chance(LEADER_SHARE);
    const presumed = toLeader ? this.servers.find(({ id }) => id === leader()) : undefined;
    return presumed ?? prng.pick(this.servers);
  }
}

/** A longer history of one key would make the search for an order slow. */
const WRITES_MAX = 50;

/** `list`: only appended to. `mixed`: also replaced by a fresh list now and then. */
type KeyUse = 'list' | 'mixed';

interface Key {
  readonly name: string;
  readonly use: KeyUse;
  writes: number;
}

const USES: readonly KeyUse[] = ['list', 'list', 'mixed'];

/** The few keys that all clients use at the moment. One that has been written often enough is replaced by a new one. */
export class KeyPool {
  /** Every key that was ever handed out. */
  readonly all: string[] = [];
  private readonly current: Key[];

  /** @param nameFor maps a name to the one that is used on the servers */
  constructor(private readonly nameFor: (name: string) => string) {
    this.current = USES.map((use) => this.newKey(use));
  }

  pick(prng: Prng): Key {
    return prng.pick(this.current);
  }

  /** Counts another write to the key. */
  countWrite(key: Key): void {
    key.writes += 1;
    const place = this.current.indexOf(key);
    if (key.writes >= WRITES_MAX && place !== -1) this.current[place] = this.newKey(key.use);
  }

  private newKey(use: KeyUse): Key {
    const name = this.nameFor(`${use}${this.all.length}`);
    this.all.push(name);
    return { name, use, writes: 0 };
  }
}
