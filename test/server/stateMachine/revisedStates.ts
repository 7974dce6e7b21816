import fc from 'fast-check';
import { SINGLE, type HashList } from '../../../src/protocol/command.js';
import type { Command, ClientChange } from '../../../src/server/stateMachine/commandTable.js';
import { ServiceState, type StateLimits } from '../../../src/server/stateMachine/serviceState.js';
import { bytesOfRecord } from '../../../src/protocol/sizes.js';
import { changePage, type ChangeQuery } from '../../../src/server/stateMachine/changeFeed.js';
import type { NamedRecord, Step } from '../../../src/protocol/records.js';
import { allOf, append, apply, install, put, remove } from './serviceStates.js';

export const enableRevisions: Command = { type: 'raiseLevel', level: 2 };

/** Limits under which this many removed names of one or two characters are remembered. */
export function keepingRemoved(count: number): StateLimits {
  return { removedBytesMax: count * bytesOfRecord('ab', 0) };
}

/** An empty state machine. */
export function newState(limits: StateLimits = {}): ServiceState {
  return new ServiceState(undefined, limits);
}

/** A state machine at level 2 since entry 1, after these commands. */
export function revisedState(...commands: readonly Command[]): ServiceState {
  const state = newState();
  apply(state, enableRevisions, ...commands);
  return state;
}

/** A state machine at level 3 with this budget and an open timeline. The first of the commands has revision 3. */
export function stateWithHistory(historyBytes: number, ...commands: readonly Command[]): ServiceState {
  const state = newState();
  apply(
    state,
    { type: 'raiseLevel', level: 3, historyBytes },
    { type: 'beginTimeline', id: 't' },
    ...commands,
  );
  return state;
}

/** The records of the pages up to the first page without `more`, and the cursor of that page. */
export function allPages(
  state: ServiceState,
  query: ChangeQuery,
): { records: readonly NamedRecord[]; cursor: string } {
  const page = changePage(state, query);
  if (page === undefined) throw new Error('no timeline is open');
  if (!page.more) return page;
  const { records, cursor } = allPages(state, { ...query, cursor: page.cursor });
  return { records: [...page.records, ...records], cursor };
}

/** Another server that has loaded a snapshot of this state. */
export function copyOf(state: ServiceState, limits?: StateLimits): ServiceState {
  const copy = newState(limits);
  install(copy, allOf(state.snapshot(200)), state.lastApplied);
  return copy;
}

export function write(name: string, version: number, hashList: HashList = ['h']): ClientChange {
  return { type: 'updateFile', name, version, hashList };
}

export function transact(...steps: readonly Step[]): ClientChange {
  return { type: 'transact', steps };
}

/** Builds a command for a given state, so that conditions and versions are often right. */
type CommandFor = (state: ServiceState) => Command;

const name = fc.constantFrom('a', 'a1', 'a2', 'a3', 'b', 'b1', '\uffff', '\u{10000}');

const step = fc
  .record({
    name,
    action: fc.constantFrom(
      'hashlist',
      'version',
      'tombstone',
      'file',
      'value',
      'ttl',
      'renew',
      'remove',
      'key',
    ),
    condition: fc.constantFrom('none', 'none', 'none', 'right', 'right', 'right', 'absent', 'wrong'),
    value: fc.constantFrom(1, null, 'v', ['item']),
  })
  .map(({ name, action, condition, value }) => {
    const isFile = ['hashlist', 'version', 'tombstone', 'file'].includes(action);
    const build = (state: ServiceState): Step => {
      const record = isFile ? state.files.recordOf(name) : state.keys.recordOf(name);
      const right = record === undefined ? 0 : state.revisions.of(record);
      const ifRevision = { none: undefined, right, absent: 0, wrong: right + 1 }[condition];
      const version = state.files.versionOf(name) + (value === null ? 0 : 1);
      const members = {
        hashlist: { file: name, hashlist: [JSON.stringify(value)] },
        version: { file: name, hashlist: ['h'], version },
        tombstone: { file: name, delete: true },
        file: { file: name },
        value: { key: name, value },
        ttl: { key: name, value, ttl_ms: 5_000 },
        renew: { key: name, renew: true, ifRevision: right },
        remove: { key: name, delete: true },
        key: { key: name },
      } as const;
      return { ...members[action], ...(ifRevision === undefined ? {} : { ifRevision }) };
    };
    return { id: `${isFile} ${name}`, build };
  });

/** Every kind of command that changes files or keys, on a few names. */
export const anyCommand: fc.Arbitrary<CommandFor> = fc.oneof(
  fc.tuple(name, fc.constantFrom('0', 'h')).map(
    ([file, hash]): CommandFor =>
      (state) =>
        write(file, state.files.versionOf(file) + 1, [hash]),
  ),
  fc.tuple(name, fc.nat(9)).map(
    ([key, value]): CommandFor =>
      () =>
        put(key, [value]),
  ),
  fc.tuple(name, fc.nat(9)).map(
    ([key, item]): CommandFor =>
      () =>
        append(key, item),
  ),
  name.map(
    (key): CommandFor =>
      () =>
        remove(key),
  ),
  fc.constant<CommandFor>(() => ({ type: 'dateDeletions', atMs: 1 })),
  fc
    .array(name, { minLength: 3 })
    .map((names): CommandFor => () => ({ type: 'forgetFiles', deletedByMs: 1, names })),
  fc.array(fc.tuple(name, fc.constantFrom(0, 0, 1))).map((pairs): CommandFor => ({ keys }) => ({
    type: 'expireKeys',
    keys: pairs.map(([key, ahead]) => [key, (keys.recordOf(key)?.expiry?.renewedAt ?? 0) + ahead]),
  })),
  {
    weight: 4,
    arbitrary: fc
      .tuple(fc.uniqueArray(step, { selector: ({ id }) => id, maxLength: 4 }), fc.option(fc.nat(200)))
      .map(([steps, id]): CommandFor => (state) => ({
        ...transact(...steps.map(({ build }) => build(state))),
        ...(id === null ? {} : { request: { clientId: `n${id}`, sequence: SINGLE } }),
      })),
  },
);
