import {
  changed,
  firstConfiguration,
  type Change,
  type Configuration,
} from '../../src/raft/membership/configuration.js';
import { Members } from '../../src/server/peers/members.js';

/** The members as server `self` sees them, whose cluster file has `size` lines: `host0:9000`, `host1:9001` and so on. */
export function membersOf(self: number, size: number, host = 'host'): Members {
  return new Members(
    self,
    Array.from({ length: size }, (_server, id) => ({ id, host: `${host}${id}`, port: 9000 + id })),
  );
}

/** The configuration of the cluster `ours`, bootstrapped by `size` servers, after these changes. */
export function configurationAfter(size: number, ...changes: readonly Change[]): Configuration {
  const first = firstConfiguration('ours', [...Array(size).keys()], (id) => `directory${id}`);
  return { ...changes.reduce(changed, first), index: changes.length + 1 };
}

/** Adds a learner at its line in the files of {@link membersOf}. */
export function adding(id: number): Change {
  return { kind: 'add', id, address: `host${id}:${9000 + id}` };
}
