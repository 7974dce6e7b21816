// Infers, reassigns and mocks the types that release 0.2 has added.
import type { KeyValueClient, NamedUpdate, SurfStoreClient, TracedStep } from 'surfstore';

declare const files: SurfStoreClient;
declare const steps: TracedStep[];

const update: NamedUpdate = { request: 'r', name: 'a', version: 1, hashList: ['h'], epoch: undefined };
export let results = await files.updateFilesNamed([update]);
results = [true, undefined];
export let trace = await files.trace(0);
trace = steps;
export let block = await files.getBlock(0, 'h');
block = new Uint8Array(1);

export const mockFiles: Pick<SurfStoreClient, 'updateFilesNamed' | 'hasBlocks'> = {
  updateFilesNamed: async (updates) => updates.map(({ version }) => version === 1),
  hasBlocks: async (_server, hashes) => [...hashes],
};
export const mockKeys: Pick<KeyValueClient, 'delete'> = { delete: async (key) => key === 'a' };
