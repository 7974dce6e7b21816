import { expect } from 'chai';
import type { SendOutcome } from '../../../src/driver/transport.js';
import type { AppendEntries } from '../../../src/raft/types.js';
import { RaftLink } from '../../../src/server/peers/raftLink.js';
import type { Done, RequestOptions, XmlRpcClient } from '../../../src/wire/xmlrpc/index.js';
import { serializeValue, type XmlRpcValue } from '../../../src/wire/xmlrpc/index.js';
import { accept } from '../../support/coreMessages.js';
import { until } from '../../support/xmlrpcServer.js';
import { requests } from './requests.js';

describe('concurrent appends to one peer', () => {
  let link: RaftLink;
  let posted: { xml: string; after: number; done: Done }[];
  let outcomes: SendOutcome[];
  let aborted: number[];
  let giveUps: (() => void)[];

  beforeEach(() => {
    posted = [];
    outcomes = [];
    aborted = [];
    giveUps = [];
    const calls: unknown[] = [];
    const request = (
      _method: string,
      [message = '']: XmlRpcValue[],
      { after }: RequestOptions,
      done: Done,
    ) => {
      posted.push({ xml: serializeValue(message), after: calls.indexOf(after), done });
      const number = calls.length;
      calls.push({ abort: () => aborted.push(number) });
      return calls.at(-1);
    };
    link = new RaftLink({ request } as unknown as XmlRpcClient, () => undefined);
  });

  afterEach(() => giveUps.forEach((giveUp) => giveUp()));

  function send(command = 'x', timeoutMs = 60_000): AppendEntries {
    const entries = [{ term: 3, index: 5, kind: 'command', command }] as const;
    const append = { ...requests.appendEntries, entries } as AppendEntries;
    giveUps.push(
      link.send(
        append,
        timeoutMs,
        (outcome) => outcomes.push(outcome),
        () => undefined,
      ),
    );
    return append;
  }

  it('are pipelined, but a heartbeat is not', () => {
    send();
    giveUps.push(
      link.send(
        requests.heartbeat,
        60_000,
        () => undefined,
        () => undefined,
      ),
    );
    send();
    send();
    expect(posted.map(({ after }) => after)).to.deep.equal([-1, -1, 0, 2]);
  });

  it('keep their order although a long one is encoded in slices', async () => {
    send('中'.repeat(2_000_000));
    send('short');
    await until(() => posted.length === 2);
    expect(posted.map(({ xml }) => xml.length < 2_000_000)).to.deep.equal([false, true]);
  });

  it('have their whole timeout after the previous one has ended', async () => {
    const first = send();
    send('x', 1);
    // Timers of the same duration fire in their order.
    await new Promise((resolve) => setTimeout(resolve, 1));
    expect(outcomes).to.deep.equal([]);
    posted[0]?.done(null, JSON.stringify(accept(first)));
    await until(() => outcomes.length === 2);
    expect(outcomes[1]).to.deep.equal({ failure: 'no response within 1 ms' });
  });

  it('are aborted only after the late answer to an earlier one, which needs their connection', async () => {
    const first = send('x', 1);
    send();
    await until(() => outcomes.length === 1);
    giveUps[1]?.();
    expect(aborted).to.deep.equal([]);
    posted[0]?.done(null, JSON.stringify(accept(first)));
    expect(aborted).to.deep.equal([1]);
  });

  it('do not wait behind one that has timed out', async () => {
    send('x', 1);
    await until(() => outcomes.length === 1);
    send();
    expect(posted[1]?.after).to.equal(-1);
  });
});
