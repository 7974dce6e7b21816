// What the methods of the etcd API have in common. gRPC and the JSON gateway both serve them.
import { nameOfBytes, bytesOfName } from '../../../protocol/binaryNames.js';
import { InputError } from '../../../protocol/inputError.js';
import type { KeyVersion } from '../../revisions/keyView.js';
import { KEY_BYTES_MAX } from '../../../protocol/keyInput.js';
import type { RequestContext } from '../../service/context.js';
import { plainValueOf } from '../../stateMachine/etcdTxnCommand.js';
import { bytePartsOf, bytePartsOfList } from '../../stateMachine/longValues.js';
import type { StoredValue } from '../../stateMachine/storedValue.js';
import type { Needs } from '../access.js';
import type { Services } from '../../service/services.js';
import type { WaitingContenders } from './waitingContenders.js';

/** A 64-bit number as protobufjs decodes it. A response may have a number or a decimal string instead. */
export interface Int64 {
  toNumber(): number;
  toString(): string;
  isZero(): boolean;
}

/** A decoded field of bytes. protobufjs gives an empty array for an absent field. */
export type BytesField = Buffer | readonly never[];

/**
 * Only a unary call has a `deadline`. The caller hangs up when the client cancels or its own deadline passes, and for a
 * stream whenever that has ended.
 */
export interface EtcdContext extends RequestContext {
  /** The client has sent `hasleader`, and prefers an error to waiting. */
  readonly requiresLeader: boolean;
  readonly isSecure: boolean;
}

/** Some consecutive items of a {@link LongList}. It must always give the same items. */
export type Batch = () => readonly object[];

/**
 * Stands for a repeated field in a response, whose items are built only while they are encoded. It has at least one
 * item, and no batch is empty. The events of a watcher are not even encoded before its client is ready for them, and
 * watchers that have the same batch share its encoding.
 */
export class LongList {
  constructor(readonly batches: readonly Batch[]) {}
}

/** Stands for the bytes of a value in a response. They are copied only in parts, while they are encoded. */
export class LongBytes {
  constructor(private readonly stored: StoredValue) {}

  parts(): Iterable<Buffer> {
    const { stored } = this;
    return 'list' in stored ? bytePartsOfList(stored.list) : bytePartsOf(stored.value, stored.encoding);
  }
}

/** The responses of a stream. After its end, all calls are ignored. */
export interface Outlet {
  /** Queues a message, even if the stream is full. Other streams may share the objects in the message. */
  send(response: object): void;
  /** The client is behind. {@link Inlet.drained} follows when it has caught up. */
  readonly isFull: boolean;
  /** Ends the stream after the queued messages. */
  end(error?: unknown): void;
}

/** The requests of a stream. An exception or a rejection ends the stream. */
export interface Inlet<Request = never> {
  /** The next request waits until a returned promise has settled, and while the outlet is full. */
  receive(request: Request): Promise<void> | void;
  /** The client has sent its last request, and `receive` has finished with it. */
  end?(): void;
  drained?(): void;
}

interface MethodBase {
  /** The service and the method, such as `KV/Range`. */
  readonly name: string;
  /** The paths of the gateway below `/v3/`. */
  readonly paths: readonly string[];
  readonly needs: Needs;
}

/** Requests are messages of protobufjs, with defaults for absent fields. Responses are plain objects. */
export type EtcdMethod = MethodBase &
  (
    | { readonly run: (request: never, context: EtcdContext) => Promise<object> | object }
    | { readonly open: (outlet: Outlet, context: EtcdContext) => Inlet }
  );

/** What the methods are built from. */
export interface EtcdParts extends Pick<Services, 'leases' | 'ranges' | 'watches' | 'cluster'> {
  /** The header of a response, by default with the last revision that has changed a key. */
  readonly header: (revision?: number) => object;
  readonly waiting: WaitingContenders;
}

export function bufferOf(field: BytesField): Buffer {
  return Buffer.isBuffer(field) ? field : Buffer.alloc(0);
}

/** A key, or a bound of a range, which may be the successor of the longest key. @throws InputError */
export function nameIn(field: BytesField, bytesMax = KEY_BYTES_MAX + 1): string {
  if (field.length > bytesMax)
    throw new InputError(`the key is ${field.length} bytes long; at most ${KEY_BYTES_MAX} are allowed`);
  return nameOfBytes(bufferOf(field).toString('latin1'));
}

export function keyField(name: string): Buffer {
  return Buffer.from(bytesOfName(name), 'latin1');
}

export function keyValueMessage(
  { name, revision, created, version, stored }: KeyVersion,
  value: 'none' | 'copied' | 'inParts' = 'copied',
): object {
  return {
    key: keyField(name),
    create_revision: created,
    mod_revision: revision,
    version,
    value: value === 'none' ? undefined : value === 'copied' ? plainValueOf(stored) : new LongBytes(stored),
    lease: stored.lease,
  };
}
