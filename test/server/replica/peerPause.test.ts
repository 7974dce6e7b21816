import { expect } from 'chai';
import { defaultOptions } from '../../../src/config/options.js';
import type { Entry } from '../../../src/raft/types.js';
import { PeerPause } from '../../../src/server/replica/peerPause.js';
import { ServiceState } from '../../../src/server/stateMachine/serviceState.js';
import { encodeCommand } from '../../../src/server/stateMachine/entry/encode.js';

const MIB = 1024 * 1024;

describe('the time that election timeouts allow for the pause of a peer', () => {
  const clock = { ms: 0, now: () => clock.ms };
  const storeOf = (mib: number, size = 0) => ({
    bytesWithHistory: mib * MIB,
    keys: { size },
    keysTouchedBy: () => 0,
  });
  const deletionOf = (prefix: string): Entry => ({
    kind: 'command',
    term: 1,
    index: 1,
    command: encodeCommand({ type: 'kvDeletePrefix', prefix }),
  });

  it('is a millisecond for each MiB of data beyond 128, up to 2.5 s', () => {
    const pauses = [0, 128, 1024, 2048, 8192].map((mib) =>
      new PeerPause(defaultOptions, storeOf(mib), clock).ms([]),
    );
    expect(pauses).to.deep.equal([0, 0, 896, 1920, 2500]);
  });

  it('is 15 ms for each 1,000 keys that unapplied entries delete, from 10,000 keys on', () => {
    const state = new ServiceState();
    for (let at = 0; at < 20_000; at += 1) state.keys.put({ key: `k/${at % 4}/${at}`, value: 1 });
    const pause = new PeerPause(defaultOptions, state, clock);
    const pauses = [[], ['other'], ['k/0'], ['k/0', 'k/1'], ['k/'], ['k/', 'k/']].map((prefixes) =>
      pause.ms(prefixes.map(deletionOf)),
    );
    expect(pauses).to.deep.equal([0, 0, 0, 150, 300, 300]);
  });

  it('lasts for 5 s after this server has applied such a deletion', () => {
    const state = storeOf(0, 119_999);
    const pause = new PeerPause(defaultOptions, state, clock);
    const pauses = [119_999, 110_000, 10_000, 0, 1].map((size) => {
      state.keys.size = size;
      pause.applied();
      return pause.ms([]);
    });
    expect(pauses).to.deep.equal([0, 0, 1500, 1500, 1500]);
    clock.ms += 4_999;
    expect(pause.ms([])).to.equal(1500);
    clock.ms += 1;
    expect(pause.ms([])).to.equal(0);
  });

  it('is not added to timeouts that the operator has changed', () => {
    for (const changed of [{ electionMinMs: 700 }, { electionMaxMs: 4000 }])
      expect(new PeerPause({ ...defaultOptions, ...changed }, storeOf(3072), clock).ms([])).to.equal(0);
  });
});
