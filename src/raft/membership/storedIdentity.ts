import type { Identity } from '../types.js';

/** The identity of this server's data directory, and how much of it is durable. */
export class StoredIdentity {
  /** The identity with which a restart would begin. */
  durable: Identity | null;
  /** The storage batch that persists `identity`; Infinity until the step that changed the identity ends. */
  private batch = 0;

  /** @param identity null for an in-memory server, which has none */
  constructor(public identity: Identity | null) {
    this.durable = identity;
  }

  /** Whether the identity has changed since it was last added to a storage batch. */
  get isChanged(): boolean {
    return this.batch === Number.POSITIVE_INFINITY;
  }

  update(changes: Partial<Identity>): void {
    if (this.identity === null) return;
    this.identity = { ...this.identity, ...changes };
    this.batch = Number.POSITIVE_INFINITY;
  }

  /** The identity if it has changed, else null. @param batch the storage batch that will hold it */
  takeChange(batch: number): Identity | null {
    if (!this.isChanged) return null;
    this.batch = batch;
    return this.identity;
  }

  persisted(batch: number): void {
    if (batch >= this.batch) this.durable = this.identity;
  }
}
