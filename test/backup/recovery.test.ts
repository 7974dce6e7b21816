import { expect } from 'chai';
import { recoveryOf as recoveryOfServer } from '../../src/backup/recovery.js';
import type { StoredState } from '../../src/driver/storage.js';
import { readConfiguration } from '../../src/raft/membership/configuration.js';
import type { Entry } from '../../src/raft/types.js';
import type { Command } from '../../src/server/stateMachine/commandTable.js';
import { encodeCommand } from '../../src/server/stateMachine/entry/encode.js';
import { ServiceState } from '../../src/server/stateMachine/serviceState.js';

const NOW = Date.UTC(2030, 0);
const put: Command = { type: 'kvPut', key: 'k', value: 1 };

/** A directory with a bootstrap entry and these commands, of which a snapshot covers the first `compacted` entries. */
function directoryWith(commands: readonly Command[], compacted = 0): StoredState {
  const entries: Entry[] = [
    { term: 1, index: 1, kind: 'cluster', command: 'old 0:a' },
    ...commands.map((command, at): Entry => ({
      term: 1,
      index: at + 2,
      kind: 'command',
      command: encodeCommand(command),
    })),
  ];
  const state = new ServiceState();
  for (const entry of entries.slice(0, compacted)) state.apply(entry);
  const reader = state.snapshot(Infinity);
  const last = { term: 1, index: compacted };
  const snapshot = compacted === 0 ? null : { last, chunks: [...{ [Symbol.iterator]: () => reader }] };
  // The log keeps a tail that the snapshot covers too.
  return {
    hardState: { term: 2, votedFor: 0 },
    identity: null,
    snapshot,
    base: { term: 0, index: 0 },
    entries,
  };
}

function recoveryOf(stored: StoredState, firstRevision?: number): ReturnType<typeof recoveryOfServer> {
  return recoveryOfServer(stored, 1, [0, 1, 2], { firstRevision });
}

/** The state of a server that starts on the recovered directory. */
async function recovered(stored: StoredState, firstRevision?: number): Promise<ServiceState> {
  const state = new ServiceState();
  const recovery = await recoveryOf(stored, firstRevision);
  const loader = state.load();
  for (const chunk of recovery.snapshot.chunks) loader.add(chunk);
  loader.install(recovery.snapshot.last.index);
  expect(recovery.firstRevision).to.equal(state.revisions.current);
  return state;
}

describe('recovering a directory', () => {
  const { now } = Date;
  beforeEach(() => (Date.now = () => NOW));
  afterEach(() => (Date.now = now));

  it('raises a log of a lower level to the highest one, with revisions from the clock', async () => {
    const stored = directoryWith([put]);
    expect((await recovered(stored)).level.current).to.equal(7);
    expect((await recovered(stored)).revisions.current).to.equal(1_000 * NOW);
  });

  it('makes the directory the only voter of a new cluster, and the other servers its learners', async () => {
    const { identity, snapshot } = await recoveryOf(directoryWith([put]));
    expect(readConfiguration(snapshot.configuration ?? expect.fail())).to.deep.equal({
      index: 3,
      cluster: identity.cluster,
      members: [
        { id: 0, isVoter: false, directory: null },
        { id: 1, isVoter: true, directory: identity.directory },
        { id: 2, isVoter: false, directory: null },
      ],
      retired: [],
    });
  });

  for (const compacted of [0, 3])
    it(`drops the timelines of level 2, with ${compacted} entries in a snapshot`, async () => {
      const stored = directoryWith(
        [{ type: 'raiseLevel', level: 2 }, { type: 'beginTimeline', id: 'lost' }, put],
        compacted,
      );
      const { revisions } = await recovered(stored);
      expect([revisions.current, revisions.includes('lost', 3)]).to.deep.equal([1_000 * NOW, false]);
    });

  it('applies a chain of conditional writes, and then gives a new revision to all that the snapshot lacks', async () => {
    const commands: Command[] = [
      { type: 'raiseLevel', level: 2 },
      put,
      { type: 'transact', steps: [{ key: 'lock', ifRevision: 0, value: 'A', ttl_ms: 5_000 }] },
      {
        type: 'transact',
        steps: [
          { key: 'lock', ifRevision: 4 },
          { file: 'f', hashlist: ['a'] },
        ],
      },
      {
        type: 'transact',
        steps: [
          { file: 'f', ifRevision: 5, delete: true },
          { file: 'g', hashlist: ['a'] },
        ],
      },
    ];
    const state = await recovered(directoryWith(commands, 3), 100);
    const { files, keys } = state;
    const records = [keys.recordOf('k'), keys.recordOf('lock'), files.recordOf('f'), files.recordOf('g')];
    expect(records.map((record) => record?.revision)).to.deep.equal([3, 100, 100, 100]);
    expect([files.versionOf('f'), keys.get('lock'), keys.expiring.get('lock')?.ttlMs]).to.deep.equal([
      2,
      'A',
      5_000,
    ]);

    // The lost majority has given the lock to another client at index 4.
    const command = encodeCommand({
      type: 'transact',
      steps: [
        { key: 'lock', ifRevision: 4 },
        { key: 'k', value: 2 },
      ],
    });
    expect(state.apply({ term: 3, index: state.lastApplied + 1, kind: 'command', command })).to.equal(
      'conflict:0',
    );
  });

  it('replaces the shared revision of older records too, unless the snapshot has it', async () => {
    const revisionWith = async (compacted: number): Promise<number> => {
      const { revisions, keys } = await recovered(
        directoryWith([put, { type: 'raiseLevel', level: 2 }], compacted),
        100,
      );
      return revisions.of(keys.recordOf('k') ?? expect.fail());
    };
    expect([await revisionWith(2), await revisionWith(3)]).to.deep.equal([100, 3]);
  });

  it('keeps leases, binary values and the settings of the history, but no past versions', async () => {
    const binary = { value: '/w==', encoding: 'base64', lease: '7' } as const;
    const commands: Command[] = [
      { type: 'raiseLevel', level: 3, historyBytes: 50_000 },
      put,
      { type: 'grantLease', id: '7', ttlMs: 5_000 },
      {
        type: 'transact',
        steps: [
          { key: 'k', ...binary },
          { file: 'f', hashlist: ['a'] },
        ],
      },
    ];
    const { level, files, keys, leases, historyBytes } = await recovered(directoryWith(commands, 3), 100);
    expect([level.current, leases.has('7'), historyBytes]).to.deep.equal([7, true, 0]);
    expect(keys.recordOf('k')).to.include({ ...binary, revision: 100 });
    for (const { history } of [files, keys])
      expect(history.retention).to.include({ bytesMax: 50_000, compactionRevision: 100, completeAfter: 100 });
  });

  it('begins a new epoch, because the blocks of an upload may have been on the lost disks', async () => {
    expect((await recovered(directoryWith([put]))).epoch.current).to.be.at.least(100_000);
  });

  it('refuses a clock that is behind the stored revision, and never lowers the revision', async () => {
    const atLeast = 1_000 * NOW + 5;
    const stored = directoryWith([{ type: 'raiseLevel', level: 2, atLeast }], 2);
    expect(await recoveryOf(stored).catch(String)).to.include(
      `too early for the stored revision ${atLeast}; set the clock`,
    );
    expect((await recovered(stored, atLeast + 100)).revisions.current).to.equal(atLeast + 100);
    expect((await recovered(stored, 7)).revisions.current).to.equal(atLeast + 1);
  });

  it('refuses a clock after 2200', async () => {
    Date.now = () => Date.UTC(2201, 0);
    expect(await recoveryOf(directoryWith([])).catch(String)).to.include('after the year 2200');
  });

  it('gives the entry of a directory without a term the first term', async () => {
    const { snapshot } = await recoveryOf({
      ...directoryWith([]),
      hardState: { term: 0, votedFor: null },
      entries: [],
    });
    expect(snapshot.last).to.deep.equal({ term: 1, index: 1 });
  });
});
