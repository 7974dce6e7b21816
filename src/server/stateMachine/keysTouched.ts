import { bytesOfName } from '../../protocol/binaryNames.js';
import { REMOVED_KEYS_MAX } from '../../protocol/history.js';
import type { Command } from './commandTable.js';
import { partsOfTxn } from './etcdTxn.js';
import { BYTES_PER_KEY } from './etcdTxnCommand.js';
import { boundsOf } from './keyRange.js';
import type { KeyValue } from './keyValue.js';
import { AFTER_ALL_BYTES } from './sortedKeys.js';

/** The keys of the entries that are in flight together, unless there is only one. */
export const KEYS_IN_FLIGHT_MAX = REMOVED_KEYS_MAX / 4;

/** The keys that a command deletes or compares: an estimate from this state, for both branches of a transaction. */
export function keysTouchedBy(command: Command, keys: KeyValue): number {
  if (command.type === 'revokeLease') return keys.leasedTo(command.id).size;
  if (command.type === 'kvDeletePrefix') {
    const from = bytesOfName(command.prefix);
    return keys.sorted.count({ from, end: from + AFTER_ALL_BYTES });
  }
  if (command.type !== 'kvTxn') return 0;
  let count = 0;
  for (const part of partsOfTxn(command)) {
    const range = 'delete' in part ? part.delete : 'target' in part ? part : undefined;
    const hasValues = 'target' in part && part.target === 'value';
    if (range?.end !== undefined)
      count += hasValues ? KEYS_IN_FLIGHT_MAX : keys.sorted.count(boundsOf(range));
    else if (hasValues) count += keys.bytesAt(part.key) / BYTES_PER_KEY;
  }
  return Math.floor(count);
}
