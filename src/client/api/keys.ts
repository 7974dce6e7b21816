import { isUint8Array } from 'node:util/types';
import { stepOnKey } from '../../protocol/binaryNames.js';
import type { JsonValue } from '../../protocol/command.js';
import { type KeyRecord, type KeyStep, plainTextOf } from '../../protocol/records.js';
import { Collection, type ReadOptions, transactUnder, type WriteOptions, writeStep } from './collection.js';
import { ClientError, conflict, isTimeout } from '../cluster/errors.js';
import { withDeadline } from '../cluster/operation.js';
import type { Lease } from './lease.js';
import { requireTimeToLive } from './lock.js';
import type * as Node from './nodeTypes.js';
import { requireName, requireOptions } from './strictOptions.js';
import { described } from '../cluster/values.js';
import { WriteReserve } from './writeReserve.js';

/** A key and its value. */
export interface KeyEntry {
  readonly name: string;
  /** The revision of the last write. */
  readonly revision: number;
  /** The value as text. If it is not UTF-8, reading this member throws a {@link ClientError} with the code `refused`. */
  readonly text: string;
  /** The time to live that the key was written with. */
  readonly ttlMs: number | undefined;
  /** The id of the key's lease. */
  readonly lease: string | undefined;
  /** Returns the exact bytes of the value. */
  bytes(): Node.Buffer;
  /** Parses the text. The type `T` is not checked at run time. @throws SyntaxError */
  // eslint-disable-next-line @typescript-eslint/no-unnecessary-type-parameters -- it saves the caller a cast
  json<T = JsonValue>(): T;
}

/** The options of {@link Keys.set}. Without `ttlMs` or `lease`, the key becomes permanent. */
export interface SetOptions extends WriteOptions {
  /** The key expires after this time, from 1,000 to 86,400,000. */
  readonly ttlMs?: number | undefined;
  /** The key is deleted when this lease, or the lease with this id, ends. */
  readonly lease?: Lease | string | undefined;
}

/**
 * The keys of a cluster. A value is text or bytes, and is the same as for `kv set`, `/values` and etcd's clients.
 *
 * @group The client
 */
export class Keys extends Collection<KeyEntry> {
  /**
   * Returns the value as text, or undefined if the key does not exist.
   *
   * @throws {@link ClientError} `refused` if the value is not UTF-8
   */
  async get(key: string, options?: ReadOptions): Promise<string | undefined> {
    return (await this.entry(key, options))?.text;
  }

  /** Like {@link get}, for the exact bytes. */
  async getBytes(key: string, options?: ReadOptions): Promise<Node.Buffer | undefined> {
    return (await this.entry(key, options))?.bytes();
  }

  /** Like {@link get}, and parses the text. The type `T` is not checked at run time. @throws SyntaxError */
  async getJson<T = JsonValue>(key: string, options?: ReadOptions): Promise<T | undefined> {
    return (await this.entry(key, options))?.json<T>();
  }

  /** Stores a value, and returns the key's new revision. */
  async set(key: string, value: string | Uint8Array, options: SetOptions = {}): Promise<number> {
    requireOptions(options, ['ifRevision', 'lock', 'ttlMs', 'lease']);
    const { ttlMs, lease, ...conditions } = options;
    return writeStep(this.client, stepOf(key, value, { ttlMs, lease }), conditions);
  }

  /**
   * Replaces a value atomically, and returns the new value. If another client writes the key first, `change` is called
   * again, so it should have no side effects. The key keeps its lease, and its time to live begins again.
   * The deadline and the signal also apply while the call waits for `change`. If too little time remains to receive the
   * answer to the write, the call fails without sending the write.
   *
   * @param change gets the current text and entry, which are undefined if the key does not exist
   * @throws {@link ClientError} for which {@link isConflict} is true if other clients kept changing the key until the
   * deadline; `refused` if the value is not UTF-8
   */
  async update<Value extends string | Uint8Array>(
    key: string,
    change: (text: string | undefined, entry: KeyEntry | undefined) => Value | Promise<Value>,
    options: Omit<WriteOptions, 'ifRevision'> = {},
  ): Promise<Value> {
    const { client } = this;
    return client.connection.operations.run('read', requireOptions(options, ['lock']), async (operation) => {
      const limits = (): WriteOptions =>
        withDeadline({ signal: operation.signal, deadlineMs: operation.remainingMs() }, operation.deadline);
      const reserve = new WriteReserve(operation.remainingMs());
      const isLate = (): boolean => operation.remainingMs() <= reserve.ms;
      for (let lateError = noTimeToWrite; ; lateError = keepsChanging) {
        const old = await reserve.measure('read', this.entry(key, limits()));
        const changing = Promise.resolve(change(old?.text, old)).then((value) => ({ value }));
        const changed = await operation.within(changing).finally(() => operation.checkAborted());
        if (changed === undefined || isLate()) throw lateError(key);
        const step = { ...stepOf(key, changed.value, old ?? {}), ifRevision: old?.revision ?? 0 };
        const { applied } = await reserve.measure('write', transactUnder(client, options, [step], limits()));
        if (applied) return changed.value;
        operation.deadline.noteFailure();
        await operation.pause().catch((error: unknown) => {
          throw isTimeout(error) ? keepsChanging(key) : error;
        });
        if (isLate()) throw keepsChanging(key);
      }
    });
  }

  /** @internal */
  protected entryOf({ name, revision, value, encoding, ttl_ms: ttlMs, lease }: KeyRecord): KeyEntry {
    const bytes = (): Buffer => Buffer.from(plainTextOf(value), encoding);
    const json = (): never => {
      const { text } = entry;
      try {
        return JSON.parse(text.replace(/^\uFEFF/, '')) as never;
      } catch (cause) {
        throw new SyntaxError(`the value of the key ${JSON.stringify(name)} is not JSON; read it as text`, {
          cause,
        });
      }
    };
    const text = encoding === undefined ? plainTextOf(value) : '';
    const entry = { name, revision, text, ttlMs, lease, bytes, json };
    if (encoding === undefined) return entry;
    // Only bytes that are not UTF-8 have an encoding. A program can still list, copy and log their entries.
    return Object.defineProperty(entry, 'text', { enumerable: false, get: () => refuseText(name) });
  }
}

function refuseText(key: string): never {
  const message = `the value of the key ${JSON.stringify(key)} is not UTF-8 text; read it with getBytes(), or with bytes() of its entry`;
  throw new ClientError('refused', message, 'notDone');
}

function keepsChanging(key: string): ClientError {
  return conflict('deadline', `other clients keep changing the key ${JSON.stringify(key)}`);
}

function noTimeToWrite(key: string): ClientError {
  const message = `the deadline left no time to write the key ${JSON.stringify(key)}, so nothing was changed; raise deadlineMs`;
  return new ClientError('deadline', message, 'notDone');
}

function stepOf(key: string, value: unknown, { ttlMs, lease }: Pick<SetOptions, 'ttlMs' | 'lease'>): KeyStep {
  if (typeof value !== 'string' && !isUint8Array(value))
    throw new TypeError(
      `a value must be text or bytes, not ${described(value)}; use String() or JSON.stringify()`,
    );
  return {
    ...stepOnKey(requireName(key, 'keys')),
    ...(typeof value === 'string'
      ? { value }
      : { value: Buffer.from(value).toString('base64'), encoding: 'base64' }),
    ...(ttlMs !== undefined && { ttl_ms: requireTimeToLive(ttlMs) }),
    ...(lease !== undefined && { lease: typeof lease === 'string' ? lease : lease.id }),
  };
}
