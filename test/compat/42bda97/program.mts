// Infers, reassigns and mocks the types of release 1.0.
import { connect } from 'surfstore';
import type { Author, Client, ConnectOptions, FairLock, Lease } from 'surfstore';

declare const signal: AbortSignal;

const options: ConnectOptions = { note: 'build 7' };
await using client = connect('localhost:9001', options);
await using lock = await client.lock('a');
await using lease = await client.lease(1_000);
await client.keys.set('a', 'b', { lock, lease });
export const named: [Client, FairLock, Lease] = [client, lock, lease];
export const resources: AsyncDisposable[] = [connect('localhost:9001'), await client.lock('b'), lease];
await lock[Symbol.asyncDispose]();
await using stack = new AsyncDisposableStack();
export const revision: number = stack.use(await client.lock('c')).revision;
const { release, [Symbol.asyncDispose]: dispose } = await client.lock('d');

const acquire = (store: Client) => store.lock('e');
await using inferred = await acquire(client);
await using optional = revision > 0 ? await client.lease(1_000) : undefined;
await using chained = await Promise.resolve(client).then((store) => store.lock('f'));
const both = await Promise.all([client.lock('g'), client.lease(1_000)]);
for (await using each of both) void each.signal;
export const locker: { lock(name: string): Promise<AsyncDisposable> } = client;
export const bound: (ttlMs: number) => Promise<AsyncDisposable> = client.lease.bind(client);
export let assigned: FairLock | undefined;
await using inContext = (assigned = await client.lock('h'));

export let author: Author | undefined;
for await (const change of client.keys.watch('a')) author = change.author;
author = { kind: 'token', name: 'ci' };
await client.revert('a', { of: 'keys', to: new Date(), by: author.name });

const disposal = { [Symbol.asyncDispose]: async () => {} };
let current = await client.lease(1_000);
current = { id: '1', signal, revoke: async () => true, ...disposal };
export const mock: Pick<Client, 'lock' | 'lease'> = {
  lock: async (name) => ({ revision: name.length, fence: [], signal, release: async () => true, ...disposal }),
  lease: async () => current,
};
