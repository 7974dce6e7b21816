// Infers, reassigns and mocks the types that release 0.3 has added.
import type { ForgottenNames, KeyPage, KeyValueClient, SurfStoreClient } from 'surfstore';

declare const files: SurfStoreClient;
declare const keys: KeyValueClient;
declare const known: { page: KeyPage; forgotten: ForgottenNames };

export let page = await keys.list({ prefix: 'a/' });
page = known.page;
export let forgotten = await files.getForgotten();
forgotten = known.forgotten;

export const mockKeys: Pick<KeyValueClient, 'list' | 'keys'> = {
  list: async (query) => ({ ...page, keys: [query?.prefix ?? ''] }),
  async *keys(prefix = '') {
    yield `${prefix}a`;
  },
};
export let names = keys.keys();
names = mockKeys.keys();
export const mockFiles: Pick<SurfStoreClient, 'forgetDeleted' | 'transfer'> = {
  forgetDeleted: async (_ageMs, options) => (options?.isDryRun ? 0 : 1),
  transfer: async (server = 0) => server,
};
