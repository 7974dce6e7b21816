// A change, as the queue and the archive of a history hold it.
import type { ByteString } from '../../protocol/binaryNames.js';
import type { NamedChange } from '../../protocol/records.js';
import type { SharedAuthor } from './historyAuthors.js';

/** What a name is before or after a change. `deleted` includes a name that never existed. */
export type Life = 'deleted' | 'expiring' | 'permanent';

/** A write or a removal. The record that it wrote is the `previous` of the name's next change, or the current record. */
export interface Change<Stored> extends NamedChange {
  /** Undefined if the name did not exist. */
  readonly previous: Stored | undefined;
  /** Whether `previous` is a list that the next version has only extended, so that it takes no space of its own. */
  readonly isShared: boolean;
  readonly bytes: number;
  /** False for a removal. After loading a snapshot this is right only for a name's last change; use `writtenBy`. */
  readonly exists: boolean;
  /** Whether it wrote a file, or a key without a lease and a time to live. */
  isPermanent: boolean;
  /** The bytes of a removed name, if they are known. */
  readonly nameBytes: ByteString | undefined;
  /** Undefined if no author was recorded. */
  by: SharedAuthor | undefined;
  isLinked: boolean;
  /** True once the change was discarded, or copied to the archive. It may still be in memory. */
  hasLeft: boolean;
  /** Its copy in the archive. */
  copy: Change<Stored> | undefined;
  /** The adjacent changes of the same name. */
  earlier: Change<Stored> | undefined;
  later: Change<Stored> | undefined;
}
