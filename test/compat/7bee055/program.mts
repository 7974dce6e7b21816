// Infers, reassigns and mocks the types that release 0.6 has added.
import { connect } from 'surfstore';
import type { Change, Client, FairLock, KeyEntry, Keys, Lease, RevertOptions } from 'surfstore';

declare const given: Client;
declare const signal: AbortSignal;
declare const changes: AsyncIterableIterator<Change<KeyEntry>>;

export const read = (store = connect('localhost:9001')) => store.keys.get('a');
await read(given);
export let client = connect('localhost:9001', { deadlineMs: 1_000 });
client = given;
[connect('localhost:9001')].push(given);

const fairLock: FairLock = { revision: 1, fence: [], signal, release: async () => true };
export let lock = await client.lock('a');
lock = fairLock;
export let pending = client.lock('a');
pending = Promise.resolve(fairLock);
const held: Lease = { id: '1', signal, revoke: async () => true };
export let lease = await client.lease(1_000);
lease = held;
export const result: Awaited<ReturnType<Client['lease']>> = { id: '1', signal, revoke: async () => true };
export const members: Record<keyof Awaited<ReturnType<Client['lease']>>, 1> = { id: 1, signal: 1, revoke: 1 };
export let watch = client.keys.watch('a');
watch = changes;

export const mock: Pick<Client, keyof Client> = {
  keys: client.keys,
  files: client.files,
  transact: (steps) => client.transact(steps),
  lock: async (name) => ({ revision: name.length, fence: [], signal, release: async () => true }),
  lease: async (ttlMs) => ({ id: String(ttlMs), signal, revoke: async () => true }),
  revert: async (_name: string, { to }: RevertOptions) => ({ from: Number(to), isComplete: true, names: [], warnings: [] }),
  close() {},
};
export class FakeLocks implements Pick<Client, 'lock' | 'lease'> {
  lock = async (): Promise<FairLock> => fairLock;
  async lease() {
    return { ...held };
  }
}
export const mockKeys: Pick<Keys, 'watch' | 'versions'> = {
  watch: () => changes,
  async *versions(name) {
    yield { type: 'delete' as const, name, revision: 1, time: undefined };
  },
};
export const mockConnect: typeof connect = () => given;

// @ts-expect-error A mock still has to return a lock.
export const wrong: Pick<Client, 'lock'> = { lock: async () => held };
