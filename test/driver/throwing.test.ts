import { expect } from 'chai';
import { systemDefer } from '../../src/driver/clock.js';
import { listeners, type NodeListener } from '../../src/driver/listener.js';
import { RaftNode } from '../../src/driver/raftNode.js';
import { defaultRaftConfig } from '../../src/raft/config.js';
import type { CommandResult } from '../../src/protocol/command.js';
import { ServiceState } from '../../src/server/stateMachine/serviceState.js';
import { MemoryStorage } from '../../src/server/storage/storage.js';
import { ManualTicker, noSnapshots } from '../support/manualParts.js';

function nodeOf(
  servers: readonly number[],
  listener: NodeListener,
  send: () => () => void,
  listenerThrew: (error: unknown) => void = () => undefined,
): { node: RaftNode<CommandResult>; ticker: ManualTicker } {
  const ticker = new ManualTicker();
  const node = new RaftNode({
    raft: { ...defaultRaftConfig, id: 0, servers },
    storage: new MemoryStorage(),
    transport: { send, disconnect: () => undefined, close: () => undefined },
    stateMachine: new ServiceState(),
    ticker,
    defer: systemDefer,
    snapshots: noSnapshots,
    randomElectionTicks: () => 3,
    replyAfter: 'majority',
    waitingCallsMax: 5,
    listener: listeners([listener], listenerThrew),
  });
  node.start();
  return { node, ticker };
}

function broken(): never {
  throw new Error('broken');
}

describe('a node among parts that throw', () => {
  it('goes on when its listener throws, and says what was thrown', () => {
    const thrown: string[] = [];
    const { node } = nodeOf([0], { roleChanged: broken, lifecycleChanged: broken }, broken, (error) =>
      thrown.push(String(error)),
    );
    expect(node.isLeader).to.equal(true);
    node.crash();
    node.restore();
    expect(node.isLeader).to.equal(true);
    expect(thrown).to.include('Error: broken');
  });

  it('tells the listeners in order, each as its own `this`, also those behind one that throws', () => {
    class Recorder implements NodeListener {
      constructor(private readonly name: string) {}
      peerUnreachable(peer: number, reason: string): void {
        lines.push(`${this.name}: ${peer} ${reason}`);
      }
    }
    const lines: string[] = [];
    const all = [new Recorder('first'), {}, { peerUnreachable: broken }, new Recorder('last')];
    listeners(all, (error) => lines.push(String(error))).peerUnreachable(2, 'refused');
    expect(lines).to.deep.equal(['first: 2 refused', 'Error: broken', 'last: 2 refused']);
  });

  it('ends with the reason when a message cannot be sent, at once or once it is durable', () => {
    const failures: string[] = [];
    const { node, ticker } = nodeOf([0, 1, 2], { failed: ({ message }) => failures.push(message) }, broken);
    for (let tick = 0; tick < 5; tick += 1) ticker.tick();
    expect(node.status.lifecycle).to.equal('failed');
    expect(failures).to.deep.equal(['broken']);
  });
});
