import { expect } from 'chai';
import type { RequestMessage } from '../../../src/raft/types.js';
import { BootstrapGuard } from '../../../src/server/peers/bootstrapGuard.js';
import type { ClusterReport } from '../../../src/protocol/clusterReport.js';
import { membersOf } from '../../support/members.js';

describe('the bootstrap guard of the empty server 1', () => {
  let guard: BootstrapGuard;
  let first: ClusterReport | undefined;
  let warnings: string[];

  beforeEach(() => {
    first = undefined;
    warnings = [];
    guard = new BootstrapGuard({
      members: membersOf(1, 3),
      ask: (peer) =>
        Promise.resolve(
          peer === 0
            ? first
            : ({ id: 2, cluster: '', members: [], isNew: true, hasDirectory: true } as never),
        ),
      warn: (reason) => void warnings.push(reason),
    });
  });
  afterEach(() => guard.close());

  /** Runs a round in which server 0 answers this, or does not answer. */
  function round(answer?: Partial<ClusterReport>): Promise<void> {
    first = answer && {
      id: 0,
      hasDirectory: true,
      isNew: answer.cluster === '',
      isConfigured: true,
      knowsLeader: true,
      isRetired: false,
      files: 0,
      keys: 0,
      ...answer,
    };
    guard.close();
    return guard.start(() => true);
  }

  /** The pre-votes that pass, if their senders have this cluster id in their logs. */
  function passed(cluster: string | null = null): string[] {
    const seen: string[] = [];
    const ignore = (): void => undefined;
    const note = ({ from, to }: RequestMessage): typeof ignore => {
      seen.push(`${from} to ${to}`);
      return ignore;
    };
    const sender = { roster: '', cluster, directory: 'd', standing: 'founder', starts: 1, run: 'r' } as const;
    const request = { type: 'preVote', term: 1, lastLogIndex: 0, lastLogTerm: 0, sender } as const;
    const transport = guard.sending({ send: note, disconnect: ignore, close: ignore });
    for (const to of [0, 2]) transport.send({ ...request, from: 1, to }, ignore, ignore);
    guard.receiving(note)({ ...request, from: 2, to: 1 }, ignore);
    return seen;
  }

  const empty = { cluster: '', members: [0, 1, 2] };

  it('campaigns only while all others answer and are empty, and says whom it waits for', async () => {
    const asked = round(empty);
    expect(passed()).to.deep.equal(['2 to 1']);
    await asked;
    expect([passed().length, guard.reason]).to.deep.equal([3, undefined]);
    for (const [answer, reason] of [
      [undefined, 'server 0 does not answer'],
      [{ ...empty, isNew: false }, 'server 0 has no empty data directory'],
      [{ ...empty, isNew: false, hasDirectory: false }, 'server 0 runs without --data-dir'],
    ] as const) {
      await round(answer);
      expect(passed()).to.not.include('1 to 2');
      expect(guard.reason).to.include(reason);
    }
  });

  it('prevents it beside an existing cluster, also while that is down, until its server is empty too', async () => {
    await round({ cluster: 'old', members: [0] });
    await round();
    expect(passed()).to.deep.equal([]);
    expect(warnings).to.have.length(1);
    expect(warnings[0]).to.include('surfstore member add');
    await round({ cluster: '', members: [0, 1, 2] });
    expect(passed()).to.have.length(3);
  });

  it('lets a member reach its cluster, and vote for a candidate of that cluster', async () => {
    await round({ cluster: 'ours', members: [0, 1, 2] });
    expect([passed(), warnings]).to.deep.equal([['1 to 0'], []]);
    expect(passed('ours')).to.include('2 to 1');
  });
});
