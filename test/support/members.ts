import { Members } from '../../src/server/peers/members.js';

/** The members as server `self` sees them, whose cluster file has `size` lines: `host0:9000`, `host1:9001` and so on. */
export function membersOf(self: number, size: number, host = 'host'): Members {
  return new Members(
    self,
    Array.from({ length: size }, (_server, id) => ({ id, host: `${host}${id}`, port: 9000 + id })),
  );
}
