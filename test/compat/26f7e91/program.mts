// Infers, reassigns and mocks the types of release 0.1.
import { ClientError, KeyValueClient, SurfStoreClient } from 'surfstore';
import type { FileInfo, JsonValue, ServerStatus, SurfStoreClientOptions } from 'surfstore';
import { readClusterFile } from 'surfstore/cluster-file';

export let config = readClusterFile('myconfig.txt');
config = { servers: [{ id: 0, label: 'metadata0', host: 'localhost', port: 9001 }] };
const options: SurfStoreClientOptions = { servers: config.servers };
const parameters: ConstructorParameters<typeof SurfStoreClient> = [options];
export const files = new SurfStoreClient(...parameters);
export const keys = new KeyValueClient(options);

export let map = await files.getFileInfoMap();
map = new Map<string, FileInfo>([['a', { version: 1, hashList: ['h'] }]]);
export let value = await keys.get('a');
value = { any: ['JSON'] };

const peers = [{ id: 1, address: 'localhost:9002', matchIndex: 1, nextIndex: 2, lastContactMs: 0 }];
const status: ServerStatus = { ...(await files.status(0)), role: 'leader', peers };
export const mockFiles: Pick<SurfStoreClient, 'getFileInfoMap' | 'updateFile' | 'status' | 'findLeader'> = {
  getFileInfoMap: async () => map,
  updateFile: async (name, version) => version === (map.get(name)?.version ?? 0) + 1,
  status: async (id) => ({ ...status, id }),
  findLeader: () => Promise.reject(new ClientError('noLeader', 'no leader', 'notDone')),
};

const values = new Map<string, JsonValue>();
export const mockKeys: Pick<KeyValueClient, 'put' | 'append'> = {
  put: async (key: string, item: JsonValue) => void values.set(key, item),
  append: async (key: string, item: JsonValue) => void values.set(key, [item]),
};
export class Cached extends KeyValueClient {
  override async put(key: string, item: JsonValue): Promise<void> {
    values.set(key, item);
    await super.put(key, item);
  }
}
