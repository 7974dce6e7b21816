import { expect } from 'chai';
import { levelNotes } from '../../../src/cli/operate/levelNotes.js';
import type { ServerStatus } from '../../../src/client/index.js';
import { asStatus } from '../../../src/client/cluster/values.js';
import type { Command } from '../../../src/server/stateMachine/commandTable.js';
import { encodeCommand } from '../../../src/server/stateMachine/entry/encode.js';
import type { ParsedValue } from '../../../src/wire/xmlrpc/index.js';
import { Service } from '../api/service.js';

const DAY_S = 86_400;

describe('surfstore.forgetDeleted', () => {
  let service: Service;
  const propose = (command: Command): Promise<unknown> =>
    service.node.propose(encodeCommand(command)).promise;
  const names = (): string[] => [...service.files.names()];

  beforeEach(async () => {
    service = await Service.leading();
    await service.call('updatefile', 'old', 1, ['0']);
    await service.call('updatefile', 'live', 1, ['h']);
  });

  describe('with an old and a young deletion', () => {
    beforeEach(async () => {
      await propose({ type: 'dateDeletions', atMs: Date.now() - 10 * DAY_S * 1000 });
      await service.call('updatefile', 'young', 1, ['0']);
    });

    it('forgets only what was deleted long enough ago, and tells clients of it', async () => {
      expect(await service.call('forgetDeleted', 11 * DAY_S, false)).to.equal(0);
      expect(await service.call('forgetDeleted', 9 * DAY_S, false)).to.equal(1);
      expect(names()).to.deep.equal(['live', 'young']);
      const forgotten = new Map(Object.entries({ names: 1, version: 1, cluster: '' }));
      expect(await service.call('getforgotten')).to.deep.equal(forgotten);
    });

    it('only counts in a dry run, and the same as a real one', async () => {
      const { lastApplied } = service.state;
      expect(await service.call('forgetDeleted', 0, true)).to.equal(2);
      expect(service.state.lastApplied).to.equal(lastApplied);
      expect(await service.call('forgetDeleted', 0, false)).to.equal(2);
    });

    it('spreads many names over short entries', async () => {
      for (let file = 0; file < 20; file += 1)
        await service.call('updatefile', `${file}`.padEnd(1_000), 1, ['0']);
      expect(await service.call('forgetDeleted', 0, false)).to.equal(22);
      const lengths = service.node.logTail.entries.map(({ command }) => command.length);
      expect(Math.max(...lengths)).to.be.below(4_200);
    });

    it('refuses a negative age', async () => {
      expect((await service.fault('forgetDeleted', -1, false)).faultString).to.include(
        'must not be negative',
      );
    });
  });
});

describe('the notes of status on levels', () => {
  async function notesOf(...changes: readonly Partial<ServerStatus>[]): Promise<string[]> {
    const usual = asStatus((await new Service().call('status')) as ParsedValue);
    const statuses = changes.map((change, id) => ({
      ...usual,
      programLevel: 6,
      clusterLevel: 6,
      id,
      ...change,
    }));
    return levelNotes(statuses, statuses[0]);
  }

  it('are none for a new cluster', async () => {
    expect(await notesOf({}, {})).to.deep.equal([]);
  });

  const newer = { programLevel: 7 };

  it('name each server that holds the level back, once', async () => {
    expect(await notesOf({ ...newer, levelHeldBackBy: [1, 2] }, {})).to.deep.equal([
      'server 1: runs an older version, and holds the cluster at level 6',
      'server 2: does not answer the leader, and holds the cluster at level 6',
    ]);
  });

  it('say how long a downgrade remains possible', async () => {
    expect(await notesOf({ ...newer, levelRisesInSeconds: 3_590 }, newer)).to.deep.equal([
      'level 7 begins in 60 min; until then a downgrade is possible',
    ]);
  });

  it('name a server that is refused, even while the cluster is at its level', async () => {
    const [note, ...others] = await notesOf({ clusterLevel: 5 }, { programLevel: 5, clusterLevel: 5 });
    expect(note).to.match(/^server 1: runs an older release, and is refused .* level 6: .* stop all servers/);
    expect(others).to.deep.equal([]);
  });
});
