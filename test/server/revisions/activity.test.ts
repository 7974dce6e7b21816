import { expect } from 'chai';
import { burstText } from '../../../src/protocol/activity.js';
import { activityOf } from '../../../src/server/revisions/activity.js';
import type { ActivityQuery } from '../../../src/server/revisions/bursts.js';
import { buildAnswer } from '../../../src/server/service/answerMemory.js';
import { NEVER_HANGS_UP } from '../../../src/server/service/context.js';
import type { Command } from '../../../src/server/stateMachine/commandTable.js';
import { stateWithHistory, transact } from '../stateMachine/revisedStates.js';
import { put, remove } from '../stateMachine/serviceStates.js';

const second = (seconds: number): Command => ({ type: 'dateHistory', atMs: 1_000 * seconds });

/** The first command has revision 3. */
async function linesOf(commands: Command[], query: Partial<ActivityQuery> = {}, prefixes = ['']) {
  const state = stateWithHistory(1_000_000, ...commands);
  const { bursts, more, truncated } = await buildAnswer(NEVER_HANGS_UP, (reserve) =>
    activityOf(state, { of: 'keys', prefix: '', since: undefined, limit: 30, ...query }, prefixes, reserve, {
      caller: NEVER_HANGS_UP,
    }),
  );
  return [
    ...bursts.map((burst) => `${burst.before} ${burstText('keys', burst)}`),
    ...(more ? ['more'] : truncated ? ['truncated'] : []),
  ];
}

describe('the summary of recent changes', () => {
  const created = [put('a/x/1', 0), put('a/y/2', 0)];

  it('has one line for each kind of interleaved changes, with the revision before the first', async () => {
    expect(
      await linesOf([
        ...created,
        second(1),
        put('b/1', 0),
        remove('a/x/1'),
        put('b/2', 0),
        remove('a/y/2'),
        second(9),
      ]),
    ).to.deep.equal(['6 2 keys deleted under a/', '5 2 keys created under b/', '2 2 keys created under a/']);
  });

  it('shows the revision between two overwrites of a name', async () => {
    expect(await linesOf([put('a', 1), put('a', 2), put('a', 3)])).to.deep.equal([
      '4 a overwritten',
      '3 a overwritten',
      '2 a created',
    ]);
  });

  it('keeps heartbeats and locks apart from a mistake', async () => {
    const routine = (from: number) =>
      [0, 1, 2].flatMap((at) => [
        put('beat', at),
        transact({ key: 'lock', value: 1, ttl_ms: 9_000 }),
        second(from + at),
      ]);
    expect(await linesOf([...created, ...routine(1), ...created, ...routine(4)])).to.deep.equal([
      '13 2 keys overwritten under a/',
      '5 6 changes of the expiring key lock',
      '4 6 changes of beat',
      '2 2 keys created under a/',
    ]);
  });

  it('never cuts a burst at the limit or at the given moment', async () => {
    const commands = [
      ...created,
      second(1),
      remove('a/x/1'),
      second(9),
      put('b', 0),
      remove('a/y/2'),
      second(10),
    ];
    expect(await linesOf(commands, { limit: 1 })).to.deep.equal(['5 2 keys deleted under a/', 'more']);
    expect(await linesOf(commands, { since: 8 })).to.deep.equal(['5 2 keys deleted under a/']);
    expect(await linesOf(commands, { since: new Date(10_000).toISOString() })).to.deep.equal([]);
  });

  it('omits other prefixes, and says where the history has lost changes', async () => {
    expect(await linesOf(created, {}, ['a/y/'])).to.deep.equal(['3 a/y/2 created']);
    expect(await linesOf([...created, { type: 'compact', of: 'keys', revision: 4 }])).to.deep.equal([
      '3 a/y/2 created',
      'truncated',
    ]);
  });
});
