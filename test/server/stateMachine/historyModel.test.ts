import { expect } from 'chai';
import fc from 'fast-check';
import { contentsOf } from '../../../lab/sim/effects.js';
import { isAsReference, Reference } from '../../../lab/sim/reference.js';
import { checkChanges, checkListing } from '../../../lab/sim/revisions/pastReader.js';
import { StoreHistory, type StoreState } from '../../../lab/sim/revisions/storeHistory.js';
import { liveRecord, type NamedRecord, type NameSpace } from '../../../src/protocol/records.js';
import { expires } from '../../../src/revert/plan.js';
import type { ChangeQuery } from '../../../src/server/stateMachine/changeFeed.js';
import type { Command } from '../../../src/server/stateMachine/commandTable.js';
import { encodeCommand } from '../../../src/server/stateMachine/entry/encode.js';
import type { ServiceState } from '../../../src/server/stateMachine/serviceState.js';
import type { Entry } from '../../../src/raft/types.js';
import { allPages, anyCommand, enableRevisions, newState, transact } from './revisedStates.js';
import { allOf, append, install, put } from './serviceStates.js';

const level3Command = fc
  .record({
    of: fc.constantFrom<NameSpace>('files', 'keys'),
    name: fc.constantFrom('a', 'a1', 'b', 'a/bc', 'a/bd', 'a/x'),
    id: fc.constantFrom('1', '1', '2'),
    bytes: fc.constantFrom(0, 1, 1_000, 3_000, 50_000, undefined),
    back: fc.nat(12),
    choice: fc.noBias(fc.nat(999)),
  })
  .map(({ of, name, id, bytes, back, choice }) => ({ revisions, leases, level }: ServiceState): Command => {
    const revision = Math.max(0, revisions.current + 2 - back);
    const commands: Command[] = [
      { type: 'keepHistory', [`${of}_bytes`]: bytes, files_for_ms: back },
      { type: 'compact', of, revision },
      { type: 'holdHistory', of, revision, untilMs: revision + 20 },
      level.current < 4
        ? { type: 'dateHistory', atMs: revision }
        : {
            type: 'dateChanges',
            atMs: revision,
            seen: revision,
            seenAtMs: choice % 2 === 0 ? back : revision,
          },
      level.current < 3 ? put(name, []) : { type: 'raiseLevel', level: level.current < 4 ? 4 : 7 },
      { type: 'trimHistory', of, revision, archiveBytes: bytes ?? 2_000 },
      { type: 'retainHistory', [`${of}_bytes`]: bytes, keys_for_ms: back },
      { type: 'compactForEtcd', revision, atMs: revisions.current },
      { type: 'kvDeletePrefix', prefix: name.slice(0, back) },
      { type: 'grantLease', id, ttlMs: 1_000 },
      { type: 'grantLease', id, ttlMs: 2_000 },
      { type: 'renewLeases', ids: ['2', id] },
      { type: 'revokeLease', id },
      { type: 'expireLeases', leases: [[id, (leases.expiring.get(id)?.renewedAt ?? 0) + (back % 2)]] },
      transact({ key: name, value: [back], lease: id }),
      transact({ key: 'c', value: 1, lease: id }, { key: name, value: [], lease: id }),
      transact({ key: name, value: '/w==', encoding: 'base64' }),
      transact({ file: name, restore: revision }),
      {
        type: 'transact',
        steps: [{ key: 'c', value: 2 }],
        unchanged: { prefix: name.slice(0, back), since: revision },
      },
      transact({ file: name, hashlist: [String(revision)] }),
      append(name, 'x'.repeat(5_000), 'y'.repeat(5_000)),
      put(name, []),
    ];
    return commands[choice % (commands.length + 3)] ?? append(name, revision);
  });

/** A server that applies every entry, a server that loads snapshots, and the reference. */
class Servers {
  readonly steady = newState();
  readonly loading = newState();
  private readonly reference = new Reference(1_000);
  private readonly states = new StoreHistory();
  private readonly log: Entry[] = [];
  private frozen = { reader: this.loading.snapshot(200), index: 0 };

  apply(command: Command): void {
    const { steady, loading, reference, log } = this;
    const entry: Entry = { index: log.length + 1, term: 1, kind: 'command', command: encodeCommand(command) };
    const bytes = steady.bytes + steady.growthBy(entry.command);
    const { result, isEffective } = reference.apply(entry);
    log.push(entry);
    this.states.add(entry, true, reference, 0);
    expect([steady.apply(entry), loading.apply(entry)], entry.command).to.deep.equal([result, result]);
    expect(isAsReference(steady, reference), entry.command).to.equal(true);
    if (isEffective) expect(steady.bytes, entry.command).to.equal(bytes);
  }

  /** Reads the snapshot that the previous call began, installs it, and applies the later entries again. */
  reload(): void {
    const { loading, frozen, log } = this;
    install(loading, allOf(frozen.reader), frozen.index);
    for (const entry of log.slice(frozen.index)) loading.apply(entry);
    this.frozen = { reader: loading.snapshot(200), index: log.length };
    expect(contentsOf(loading)).to.equal(contentsOf(this.steady));
    expect(isAsReference(loading, this.reference)).to.equal(true);
  }

  read(of: NameSpace, back: number): void {
    const { states } = this;
    const from = states.atIndex(states.latest.index - back) ?? states.latest;
    const query = { of, prefix: back % 3 === 0 ? 'a' : '', limit: 2, at: from.revision, isEveryChange: true };
    for (const state of [this.steady, this.loading]) {
      if (!this.reference.past[of].isReadable(from.revision)) {
        expect(() => allPages(state, query)).to.throw(/^compacted/);
        this.readArchive(state, { of, prefix: query.prefix, limit: 2, at: from.revision }, from);
        continue;
      }
      const { records, cursor } = allPages(state, query);
      checkListing(states, query, from, records);
      checkChanges(states, query, from, states.latest, allPages(state, { ...query, cursor }).records);
    }
  }

  /** Whatever the archive does not refuse must be the true past of the files, or of the permanent keys. */
  private readArchive(state: ServiceState, query: ChangeQuery, from: StoreState): void {
    const { history } = state[query.of];
    const read = () => allPages(state, { ...query, archive: 'permanent' }).records;
    if (!history.isKept || from.revision < history.oldestFor(query)) {
      expect(read).to.throw(/^compacted/);
      return;
    }
    const permanent = (records: Iterable<NamedRecord>) =>
      [...records].filter((each) => each.name.startsWith(query.prefix) && liveRecord(each) && !expires(each));
    expect(permanent(read())).to.have.deep.members(permanent(from.records[query.of].values()));
  }
}

describe('history and leases, compared with the reference', () => {
  it('give the same results, states and past reads, whenever snapshots are taken and loaded', () => {
    const command = fc.oneof(anyCommand, { arbitrary: level3Command, weight: 2 });
    const before = fc.array(command, { maxLength: 6 });
    const then = fc.constantFrom('nothing', 'nothing', 'nothing', 'reload', 'files', 'keys');
    const steps = fc.array(fc.tuple(command, then, fc.nat(15)), { maxLength: 100, size: 'max' });
    const budget = fc.constantFrom(0, 1_000, 4_000, 100_000);
    const property = fc.property(
      before,
      before,
      budget,
      fc.constantFrom(3, 7),
      steps,
      (level0, level2, historyBytes, level, level3) => {
        const servers = new Servers();
        for (const build of [...level0, () => enableRevisions, ...level2])
          servers.apply(build(servers.steady));
        servers.apply({ type: 'raiseLevel', level, historyBytes });
        servers.apply({ type: 'beginTimeline', id: 't' });
        for (const [build, action, back] of level3) {
          servers.apply(build(servers.steady));
          if (action === 'reload') servers.reload();
          else if (action !== 'nothing') servers.read(action, back);
        }
      },
    );
    fc.assert(property, { numRuns: 100 });
  });
});
