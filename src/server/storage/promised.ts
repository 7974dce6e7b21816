// Promise wrappers for `Storage`, for offline tools that work on the directory of a stopped server.
import type { StorageBatch } from '../../raft/output.js';
import type { Snapshot } from '../../raft/types.js';
import type { Storage, StoredState } from '../../driver/storage.js';

export function load(storage: Storage): Promise<StoredState> {
  return new Promise((resolve, reject) =>
    storage.load((error, stored) => (error === null ? resolve(stored) : reject(error))),
  );
}

export function stage(storage: Storage, snapshot: Snapshot): Promise<void> {
  return new Promise((resolve, reject) =>
    storage.stage(snapshot, (error) => (error === null ? resolve() : reject(error))),
  );
}

export function persist(storage: Storage, batch: StorageBatch): Promise<void> {
  return new Promise((resolve, reject) =>
    storage.persist(batch, (error) => (error === null ? resolve() : reject(error))),
  );
}

/** Never rejects: everything persisted is already durable, even if closing fails. */
export function close(storage: Storage): Promise<void> {
  return new Promise((resolve) => storage.close(() => resolve()));
}
