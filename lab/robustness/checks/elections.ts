import assert from 'node:assert/strict';
import type { Testbed } from '../testbed.js';

/** Notes the term. The returned function fails if any server has begun a later one. */
export async function forbidElections({
  cluster,
  members,
  starvation,
}: Testbed): Promise<() => Promise<void>> {
  const readTerm = async (): Promise<number> =>
    Math.max(...(await Promise.all(members.map((id) => cluster.term(id)))));
  const before = await readTerm();
  const beganAt = Date.now();
  return async () => {
    const elections = (await readTerm()) - before;
    const waits = starvation?.before(Date.now(), Date.now() - beganAt) ?? 'starvation was not measured';
    assert.ok(elections === 0, `there were ${elections} elections; ${waits}`);
  };
}
