import { expect } from 'chai';
import { DiskLimit } from '../../../src/server/storage/diskLimit.js';
import { ServiceError } from '../../../src/protocol/errors.js';
import { StateLimit } from '../../../src/driver/stateLimit.js';
import { encodeCommand } from '../../../src/server/stateMachine/entry/encode.js';
import {
  encodeAppend,
  encodeDelete,
  encodeOpenSession,
  encodePut,
  encodeUpdateFile,
} from '../../../lab/sim/commandTexts.js';
import { ServiceState } from '../../../src/server/stateMachine/serviceState.js';
import { BYTES_PER_CHAR_MAX } from '../../../src/server/stateMachine/statePart.js';
import type { DiskReading } from '../../../src/server/storage/diskSpace.js';
import { enableRevisions, transact } from '../stateMachine/revisedStates.js';

const VALUE = 'x'.repeat(10_000);
const EMPTY: DiskReading = {
  totalBytes: 400_000,
  freeBytes: 400_000,
  usedBytes: 0,
  stagedBytes: 0,
  segmentBytes: 5_000,
};

/** A leader whose disk is as the test says. */
class Leader {
  readonly state = new ServiceState();
  readonly disk = { space: EMPTY as DiskReading | null, announcedBytes: 0, announce: () => undefined };
  readonly limit = new DiskLimit({
    server: 2,
    disk: this.disk,
    state: this.state,
    memory: new StateLimit(this.state, 1_000_000, BYTES_PER_CHAR_MAX),
    bytesPerCharMax: BYTES_PER_CHAR_MAX,
  });

  /** The refusal, or `done`. */
  write(command: string, inFlightBytes = 0): string {
    try {
      this.limit.reserve(command, inFlightBytes);
    } catch (error) {
      expect(error).to.be.instanceOf(ServiceError);
      return (error as ServiceError).message;
    }
    this.state.apply({ term: 1, index: this.state.lastApplied + 1, kind: 'command', command });
    return 'done';
  }

  /** The number of values that it takes. */
  fill(): number {
    let keys = 0;
    while (this.write(encodePut(`k${keys}`, VALUE)) === 'done') keys += 1;
    return keys;
  }
}

describe('the limit of the disk', () => {
  it('is short when the next snapshot fits only in the place of a second one that is there', () => {
    const leader = new Leader();
    leader.fill();
    leader.disk.space = { ...EMPTY, freeBytes: 200_000, usedBytes: 200_000 };
    expect(leader.limit.isShort).to.equal(false);
    leader.disk.space = { ...EMPTY, freeBytes: 90_000, usedBytes: 310_000, stagedBytes: 100_000 };
    expect(leader.limit.isShort).to.equal(true);
  });

  it('lets the state grow to a quarter of a small disk, and says why it refuses more', () => {
    const leader = new Leader();
    expect(leader.fill()).to.equal(9);
    expect(leader.limit.stateBytesMax).to.equal(100_000);
    const refusal = leader.write(encodeAppend('list', [VALUE]));
    expect(refusal).to.match(
      /^overloaded: the disk of server 2 has 400000 bytes free, .* of at most 100000, .*; delete keys or files, or make room/,
    );
    expect(leader.limit.refusals).to.deep.equal({ count: 2, reason: refusal.replace('overloaded: ', '') });
  });

  it('lets it grow to a third of a large disk, less 128 MiB', () => {
    const leader = new Leader();
    leader.disk.space = { ...EMPTY, freeBytes: (3_000 + 128) * 2 ** 20 };
    expect(leader.limit.stateBytesMax).to.equal(1_000 * 2 ** 20);
  });

  it('takes overwrites at the limit, and a delete makes room at once, though the files are as large as before', () => {
    const leader = new Leader();
    leader.fill();
    leader.disk.space = { ...EMPTY, freeBytes: 150_000, usedBytes: 250_000 };
    expect(leader.write(encodePut('k0', VALUE))).to.equal('done');
    expect(leader.write(encodePut('new', VALUE))).to.match(/^overloaded/);
    expect(leader.write(encodeDelete('k1'))).to.equal('done');
    expect(leader.write(encodePut('new', VALUE))).to.equal('done');
  });

  it('takes only deletes, and their sessions, when others have filled the disk', () => {
    const leader = new Leader();
    leader.write(encodeUpdateFile('file', 1, ['h'.repeat(64)]));
    leader.fill();
    leader.disk.space = { ...EMPTY, freeBytes: 0, usedBytes: 200_000 };
    for (const command of [
      encodePut('k0', VALUE),
      encodePut('k0', 'short'),
      encodeUpdateFile('file', 2, ['g'.repeat(64)]),
    ])
      expect(leader.write(command)).to.match(
        /has 0 bytes free, too few for this write and the next snapshot/,
      );
    for (const command of [
      encodeOpenSession(),
      encodeDelete('k0'),
      encodeDelete('k0'),
      encodeUpdateFile('file', 2, ['0']),
    ])
      expect(leader.write(command)).to.equal('done');
  });

  it('takes a transaction of any length that only deletes, renews or checks, when others have filled the disk', () => {
    const leader = new Leader();
    const keys = Array.from({ length: 20 }, (_, number) => String(number).padEnd(2_000, 'k'));
    leader.write(encodeCommand(enableRevisions));
    for (const key of keys) leader.write(encodePut(key, 1));
    leader.disk.space = { ...EMPTY, freeBytes: 0, usedBytes: 400_000 };
    const deletes = keys.map((key) => ({ key, delete: true }) as const);
    const mixed = transact(...deletes, { key: 'new', value: 1 });
    expect(leader.write(encodeCommand(mixed))).to.match(/too few for this write/);
    const harmless = transact(...deletes, { key: 'a', renew: true, ifRevision: 0 }, { file: 'b' });
    expect(leader.write(encodeCommand(harmless))).to.equal('done');
    expect(leader.state.keys.size).to.equal(0);
  });

  it('counts the removed names, which snapshots contain', () => {
    const leader = new Leader();
    const key = 'k'.repeat(4_000);
    leader.write(encodeCommand(enableRevisions));
    leader.write(encodePut(key, 1));
    leader.write(encodeDelete(key));
    expect(leader.state.bytes).to.equal(0);
    expect(leader.limit.stateBytesMax).to.be.within(95_000, 96_000);
  });

  it('counts the snapshot that is being written as room for the next snapshot', () => {
    const leader = new Leader();
    leader.fill();
    leader.disk.space = { ...EMPTY, freeBytes: 60_000, usedBytes: 340_000, stagedBytes: 90_000 };
    expect(leader.write(encodePut('k0', VALUE))).to.equal('done');
  });

  it('counts the writes that the measurement does not show yet', () => {
    const leader = new Leader();
    expect(leader.write(encodePut('k', VALUE), 95_000)).to.match(/this would add/);
    leader.disk.announcedBytes = 385_000;
    expect(leader.write(encodePut('k', VALUE))).to.match(/too few for this write/);
  });

  it('learns from a snapshot that the values take more room on the disk than in memory', () => {
    const leader = new Leader();
    leader.write(encodePut('first', VALUE));
    const { bytes } = leader.state;
    leader.limit.noteState();
    leader.write(encodePut('while the snapshot is written', VALUE));
    leader.limit.calibrate(2 * bytes);
    expect(leader.limit.stateBytesMax).to.equal(50_000);
    leader.limit.calibrate(bytes / 2);
    expect(leader.limit.stateBytesMax).to.equal(100_000);
  });

  it('is near on a small disk only, and refuses nothing while it is lifted', () => {
    const leader = new Leader();
    expect(leader.limit.isNear).to.equal(true);
    leader.limit.isLifted = true;
    expect(leader.fill()).to.equal(98);
    leader.disk.space = { ...EMPTY, freeBytes: 2 ** 30 };
    expect(leader.limit.isNear).to.equal(false);
  });

  it('leaves only the limit of the memory where the system tells nothing of the disk', () => {
    const leader = new Leader();
    leader.disk.space = null;
    expect(leader.fill()).to.equal(98);
    expect(leader.write(encodePut('new', VALUE))).to.include('--state-bytes-max');
    expect(leader.limit).to.include({ stateBytesMax: undefined, logBytesMax: Infinity });
  });
});
