import { expect } from 'chai';
import { defaultRaftConfig, type RaftConfig } from '../../src/raft/config.js';
import { RaftCore } from '../../src/raft/core.js';
import type { Input, Output } from '../../src/raft/output.js';
import type { Identity, Message, NodeId, Sender, Snapshot, MemberStatus } from '../../src/raft/types.js';
import { accept, entriesOf } from './coreHarness.js';

/** A server with a directory, whose disk is quick. */
export class Server {
  readonly core: RaftCore;
  identity: Identity | null;
  private drawn = 0;

  constructor(
    readonly id: NodeId,
    identity: Identity | null = null,
    logTerms: readonly number[] = [],
    config: Partial<RaftConfig> = {},
    snapshot: Snapshot | null = null,
  ) {
    this.identity = identity;
    this.core = new RaftCore(
      { ...defaultRaftConfig, id, servers: [0, 1, 2], roster: 'r', hasDirectory: true, ...config },
      {
        hardState: { term: logTerms.at(-1) ?? 0, votedFor: null },
        identity,
        base: snapshot?.last ?? { term: 0, index: 0 },
        snapshot,
        entries: entriesOf(logTerms, (snapshot?.last.index ?? 0) + 1),
        applied: snapshot?.last.index ?? 0,
      },
      () => 80,
      () => {
        this.drawn += 1;
        return `drawn${this.drawn}`;
      },
    );
  }

  step(input: Input): Output & { readonly all: readonly Message[] } {
    const output = this.core.step(input);
    this.identity = output.identity ?? this.identity;
    const all = [...output.messages, ...output.messagesAfterPersist];
    if (output.batch === null) return { ...output, all };
    const { number, last } = output.batch;
    const after = this.core.step({ type: 'persisted', batch: number, last });
    this.identity = after.identity ?? this.identity;
    return { ...output, all: [...all, ...after.messages, ...after.messagesAfterPersist] };
  }

  receive(message: Message): Output & { readonly all: readonly Message[] } {
    return this.step({ type: 'receive', message });
  }
}

export function member(
  cluster: string | null,
  directory: string,
  standing: MemberStatus = 'voter',
): Identity {
  return { cluster, directory, standing, starts: 1, run: 'r1', met: {}, founders: {} };
}

/** A message of a voter of cluster X, or of another sender. */
export function from(message: Message, sender: Partial<Sender>, more: object = {}): Message {
  const usual = {
    roster: 'r',
    cluster: 'X',
    directory: 'theirs',
    standing: 'voter',
    starts: 1,
    run: 'r',
  } as const;
  return { ...message, sender: { ...usual, ...sender }, ...more };
}

/** A leader of term 1 that is a voter of cluster X; both followers have acknowledged its no-op. */
export function leader(): Server {
  const server = new Server(0, member('X', 'mine'));
  server.step({ type: 'campaign' });
  const address = { from: 1, to: 0, term: 1, granted: true } as const;
  server.receive(from({ type: 'preVoteResponse', ...address }, {}));
  const { all } = server.receive(from({ type: 'requestVoteResponse', ...address }, {}));
  agree(server, all, [1, 2]);
  expect(server.core.status).to.include({ role: 'leader', commitIndex: 1 });
  return server;
}

/** These followers take all that a leader sends them, until it has nothing more to say. */
export function agree(
  server: Server,
  sent: readonly Message[],
  followers: readonly NodeId[],
  senders: Record<NodeId, Partial<Sender>> = {},
): void {
  const open = [...sent];
  for (let message = open.shift(); message !== undefined; message = open.shift()) {
    if (message.type !== 'appendEntries' || !followers.includes(message.to)) continue;
    open.push(
      ...server.receive(from(accept(message), { directory: `d${message.to}`, ...senders[message.to] })).all,
    );
  }
}

/** A learner on this directory reports that it holds the leader's first entry. Returns what the leader sends then. */
export function caughtUp(server: Server, id: NodeId, directory: string): readonly Message[] {
  const answer = {
    type: 'appendEntriesResponse',
    from: id,
    to: 0,
    term: 1,
    success: true,
    conflict: null,
  } as const;
  const rest = { matchIndex: 1, commitIndex: 1, sequence: 0, readRound: 0 };
  return server.receive(from({ ...answer, ...rest }, { directory, standing: 'learner' })).all;
}
