// Infers, reassigns and mocks the types that release 0.4 has added.
import { KeyValueClient, MetadataClient } from 'surfstore';
import type { ClientSettings, KeyRecord, Lock, Step, TransactionOutcome } from 'surfstore';

declare const signal: AbortSignal;
declare const known: TransactionOutcome;

const settings: ClientSettings = { deadlineMs: 1_000 };
export const client = new MetadataClient('localhost:9001', settings);
const keys = new KeyValueClient(['localhost:9001'], settings);
export const port: number | undefined = await keys.get('port');
export const hours = (await keys.get<{ opens: number }>('hours'))?.opens;

const steps: Step[] = [{ key: 'a', ifRevision: 0, value: 1 }];
export let outcome = await client.transact(steps);
outcome = known;
const held: Lock = { revision: 1, signal, release: async () => true };
export let lock = await client.lock('a', { ttlMs: 1_000 });
lock = held;
const record: KeyRecord = { name: 'a', revision: 1, value: 1 };
export let page = await client.getChanges({ of: 'keys' });
page = { ...page, records: [record] };

export const mock: Pick<MetadataClient, 'transact' | 'lock' | 'getChanges' | 'watch'> = {
  transact: async (given, options) => (given.length === options?.epoch ? known : outcome),
  lock: async (_key, { ttlMs }) => ({ revision: ttlMs, signal, release: async () => true }),
  getChanges: (query) => client.getChanges(query),
  async *watch(query) {
    yield* client.watch(query);
  },
};
export const mockKeys: Pick<KeyValueClient, 'get'> = { get: async <T,>(key: string) => JSON.parse(key) as T };
export const untypedMock: Pick<KeyValueClient, 'get'> = { get: async (key) => JSON.parse(key) };
declare function memoize<Args extends unknown[], Result>(call: (...args: Args) => Result): (...args: Args) => Result;
export const cached = memoize(keys.get)<number>('port');
