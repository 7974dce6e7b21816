// Infers, reassigns and mocks the types of release 1.0.
import { connect, SurfStoreClient } from 'surfstore';
import type { Client, Disposal, FairLock, Lease, ServerStatus } from 'surfstore';

declare const signal: AbortSignal;
declare const status: ServerStatus;

await using client = connect('localhost:9001');
export const disposals: Disposal[] = [client, await client.lock('a'), await client.lease(1_000)];
export const disposal: Disposal = { [Symbol.asyncDispose]: async () => {} };
await using held: Lease & Disposal = await client.lease(1_000);
export const id: string = held.id;

// An inferred variable accepts an object of the program's own, which has no disposal.
const ownLease: Lease = { id: '1', signal, revoke: async () => true };
const ownLock: FairLock = { revision: 1, fence: [], signal, release: async () => true };
let lease = await client.lease(1_000);
let lock = await client.lock('b');
lease = ownLease;
lock = ownLock;
export const mock: Pick<Client, 'lock' | 'lease'> = { lock: async () => ownLock, lease: async () => lease };
await client.keys.set('a', 'b', { lock, lease });

export const ageSeconds: number | undefined = status.backupAgeSeconds;
export const statuses: ServerStatus[] = [{ ...status, backupAgeSeconds: 5 }];
export const released: SurfStoreClient = new SurfStoreClient('localhost:9001');
