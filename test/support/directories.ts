// Setups and messages for the tests of one core that has a data directory.
import { expect } from 'chai';
import type { Identity, Message, NodeId, Sender, MemberStatus } from '../../src/raft/types.js';
import { CoreHarness, type CoreSetup, type Outcome } from './coreHarness.js';
import { accept } from './coreMessages.js';

/** A server with a directory, in the term of its last entry. */
export function withDirectory(setup: CoreSetup = {}): CoreHarness {
  const config = { roster: 'r', hasDirectory: true, ...setup.config };
  return new CoreHarness({ term: setup.log?.at(-1) ?? 0, ...setup, config });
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
export function leader(): CoreHarness {
  const server = withDirectory({ identity: member('X', 'mine') });
  server.campaign();
  const address = { from: 1, to: 0, term: 1, granted: true } as const;
  server.receive(from({ type: 'preVoteResponse', ...address }, {}));
  const elected = server.receive(from({ type: 'requestVoteResponse', ...address }, {}));
  agree(server, elected, [1, 2]);
  expect(server.status).to.include({ role: 'leader', commitIndex: 1 });
  return server;
}

/** These followers take all that a leader sends them, until it has nothing more to say. */
export function agree(
  server: CoreHarness,
  sent: Outcome,
  followers: readonly NodeId[],
  senders: Record<NodeId, Partial<Sender>> = {},
): void {
  server.replicate(sent, followers, (append) =>
    from(accept(append), { directory: `d${append.to}`, ...senders[append.to] }),
  );
}

/** A learner on this directory reports that it holds the leader's first entry. Returns what the leader sends then. */
export function caughtUp(server: CoreHarness, id: NodeId, directory: string): Outcome {
  const answer = {
    type: 'appendEntriesResponse',
    from: id,
    to: 0,
    term: 1,
    success: true,
    conflict: null,
  } as const;
  const rest = { matchIndex: 1, commitIndex: 1, sequence: 0, readRound: 0 };
  return server.receive(from({ ...answer, ...rest }, { directory, standing: 'learner' }));
}
