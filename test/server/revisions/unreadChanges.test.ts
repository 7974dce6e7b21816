import { expect } from 'chai';
import { LEVEL } from '../../../src/protocol/levels.js';
import { UnreadChanges } from '../../../src/server/revisions/unreadChanges.js';
import type { Command } from '../../../src/server/stateMachine/commandTable.js';
import { encodeCommand } from '../../../src/server/stateMachine/entry/encode.js';
import { historyOf } from '../../../src/server/stateMachine/history.js';
import { ServiceState } from '../../../src/server/stateMachine/serviceState.js';

describe('the changes that a continuous backup has not read', () => {
  let state: ServiceState;
  let polledAt: number;
  let machine: { nowMs: number; isFull: boolean; historyBytesMax: number; stateBytesMax: number };

  const apply = (command: Command, to = state): unknown =>
    to.apply({ term: 1, index: to.lastApplied + 1, kind: 'command', command: encodeCommand(command) });
  const begin = (): ServiceState => {
    const fresh = new ServiceState();
    apply({ type: 'raiseLevel', level: LEVEL, historyBytes: 2_000 }, fresh);
    return fresh;
  };
  const overwrite = (to = state): void => {
    for (let round = 0; round < 10; round += 1)
      apply({ type: 'kvPut', key: 'k', value: 'v'.repeat(1_000) }, to);
  };
  const areKept = (): boolean => {
    historyOf(state.keys).free();
    return historyOf(state.keys).retainedAfter <= polledAt;
  };

  beforeEach(() => {
    state = begin();
    machine = { nowMs: 0, isFull: false, historyBytesMax: 1e6, stateBytesMax: 1e6 };
    const status = { counts: () => machine, memory: machine };
    new UnreadChanges(state, { now: () => machine.nowMs }, status).polled(
      (polledAt = state.revisions.current),
    );
    overwrite();
  });

  it('stay in memory without changing the replicated state', () => {
    const other = begin();
    overwrite(other);
    expect([areKept(), historyOf(other.keys).retainedAfter > polledAt]).to.deep.equal([true, true]);
    expect([state.keys.history.retention, state.historyBytes]).to.deep.equal([
      other.keys.history.retention,
      other.historyBytes,
    ]);
  });

  for (const change of [
    { nowMs: 12_000 },
    { isFull: true },
    { historyBytesMax: 5_000 },
    { stateBytesMax: 5_000 },
  ])
    it(`are released with ${JSON.stringify(change)}`, () => {
      Object.assign(machine, change);
      expect(areKept()).to.equal(false);
    });

  it('are erased by a compaction, also of revisions that the budget has discarded already', () => {
    apply({ type: 'compact', of: 'keys', revision: polledAt + 2 });
    expect(areKept()).to.equal(false);
  });
});
