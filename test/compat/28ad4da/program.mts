// Infers, reassigns and mocks the types that release 0.5 has added.
import type { HistoryStatus, KeyValueClient, Lease, MetadataClient, PutOptions } from 'surfstore';

declare const client: MetadataClient;
declare const signal: AbortSignal;
declare const known: HistoryStatus;

export class FakeLease implements Lease {
  id = '1';
  signal = signal;
  revoke = async () => true;
}
export let lease = await client.lease(1_000);
lease = new FakeLease();
export let history = await client.keepHistory({ keys_bytes: 1_000_000 });
history = known;
export let versions = await client.getVersions({ of: 'keys', name: 'a' });
versions = { ...versions, versions: [{ name: 'a', revision: 1, value: 1 }] };

export const mock: Pick<MetadataClient, 'lease' | 'deletePrefix' | 'getHistory'> = {
  lease: async (ttlMs) => ({ id: String(ttlMs), signal, revoke: async () => true }),
  deletePrefix: async (prefix, options) => (options?.all ? 0 : prefix.length),
  getHistory: async () => known,
};
export const mockKeys: Pick<KeyValueClient, 'put'> = {
  put: async (_key: string, _value: unknown, options?: PutOptions) => void options?.ttlMs,
};
