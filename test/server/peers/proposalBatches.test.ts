import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import { ProposalBatches } from '../../../src/server/peers/proposalBatches.js';
import { ignore } from '../../../src/wire/net/connections.js';
import { XmlRpcFault, type ParsedValue, type XmlRpcValue } from '../../../src/wire/xmlrpc/index.js';
import { closePeerClients, peerClient } from '../../support/peerClients.js';
import { closeServers, startServer, until } from '../../support/xmlrpcServer.js';

describe('peers: commands that would wait for a connection to the leader', () => {
  let requests: string[];
  let answerFirst: () => void;

  /** A leader with one connection, which the command `first` occupies until {@link answerFirst}. */
  async function occupied(
    answerAll: (commands: string[]) => XmlRpcValue | Promise<XmlRpcValue>,
    bodyBytesMax = 1024 * 1024,
  ) {
    requests = [];
    const { port } = await startServer(
      (name, [first]) => {
        const commands = [first].flat(2).filter((each) => typeof each === 'string');
        requests.push(`${name} ${commands.map((each) => each.slice(0, 5)).join()}`);
        if (name === 'surfstore.proposeAll') return answerAll(commands);
        return first === 'first' ? new Promise((resolve) => (answerFirst = () => resolve(''))) : 'alone';
      },
      { bodyBytesMax: () => bodyBytesMax },
    );
    const batches = new ProposalBatches(peerClient({ id: 1, host: '127.0.0.1', port }, undefined, 1), 60_000);
    const propose = (command: string) => batches.propose([command, 0], command.length);
    propose('first').promise.catch(ignore);
    await until(() => requests.length === 1);
    return propose;
  }

  function outcomesOf(calls: readonly { promise: Promise<ParsedValue> }[]): Promise<unknown[]> {
    answerFirst();
    return Promise.all(
      calls.map(({ promise }) => promise.catch((error: unknown) => (error as XmlRpcFault).faultCode)),
    );
  }

  const echo = (commands: string[]): XmlRpcValue => commands.map((each) => [each]);

  afterEach(async () => {
    closePeerClients();
    await closeServers();
  });

  it('are sent in one request, and each gets its own result or fault', async () => {
    const fault = new Map<string, XmlRpcValue>([
      ['faultCode', 1],
      ['faultString', 'notLeader: no'],
    ]);
    const propose = await occupied(() => [['applied'], fault, ['missing']]);
    expect(await outcomesOf(['a', 'b', 'c'].map(propose))).to.deep.equal(['applied', 1, 'missing']);
    expect(requests).to.deep.equal(['surfstore.propose first', 'surfstore.proposeAll a,b,c']);
  });

  it('share a request with the others of their event-loop iteration, even if a connection is free', async () => {
    const propose = await occupied(echo);
    await outcomesOf([propose('a')]);
    expect(await outcomesOf(['b', 'c'].map(propose))).to.deep.equal(['b', 'c']);
    expect(requests.at(-1)).to.equal('surfstore.proposeAll b,c');
  });

  it('wait for the other clients of a slow answer, but not for those that stay away', async () => {
    const propose = await occupied((commands) => sleep(200, echo(commands)));
    await outcomesOf(['a', 'b'].map(propose));
    await Promise.all([propose('c').promise, nextTurn().then(() => propose('d').promise)]);
    await propose('e').promise;
    expect(requests.slice(-2)).to.deep.equal(['surfstore.proposeAll c,d', 'surfstore.propose e']);
  });

  it('all get the fault of the whole request', async () => {
    const propose = await occupied(() => Promise.reject(new XmlRpcFault(2, 'isCrashed: yes')));
    expect(await outcomesOf(['a', 'b'].map(propose))).to.deep.equal([2, 2]);
    expect(requests).to.have.length(2);
  });

  for (const [title, length, count, sizes] of [
    ['100 commands', 1, 202, [100, 100, 2]],
    ['256 KiB', 60_000, 6, [4, 2]],
  ] as const)
    it(`are divided into requests of at most ${title}`, async () => {
      const propose = await occupied(echo);
      const commands = Array.from({ length: count }, (_, at) => String(at).padEnd(length, 'x'));
      expect(await outcomesOf(commands.map(propose))).to.deep.equal(commands);
      expect(requests.slice(1).map((each) => each.split(',').length)).to.deep.equal(sizes);
    });

  it('are sent one by one to a leader that accepts only shorter requests', async () => {
    const propose = await occupied(echo, 10_000);
    const commands = ['a', 'b'].map((each) => each.repeat(6_000));
    expect(await outcomesOf(commands.map(propose))).to.deep.equal(['alone', 'alone']);
    await outcomesOf(['c', 'd', 'e'].map(propose));
    expect(requests.slice(-3)).to.deep.equal(['c', 'd', 'e'].map((each) => `surfstore.propose ${each}`));
  });

  it('are left out if they are canceled before they are sent', async () => {
    const propose = await occupied(echo);
    const calls = ['a', 'b'].map(propose);
    propose('c').cancel();
    await outcomesOf(calls);
    expect(requests.at(-1)).to.equal('surfstore.proposeAll a,b');
  });

  it('keep their request while one of them is not canceled', async () => {
    let answer = (): void => undefined;
    const propose = await occupied((all) => new Promise((resolve) => (answer = () => resolve(echo(all)))));
    const canceled = propose('a');
    const kept = propose('b');
    answerFirst();
    await until(() => requests.length === 2);
    canceled.cancel();
    answer();
    expect(await kept.promise).to.equal('b');
  });

  it('free their connection when all of them are canceled', async () => {
    const propose = await occupied(() => new Promise(() => undefined));
    const calls = ['a', 'b'].map(propose);
    answerFirst();
    await until(() => requests.length === 2);
    for (const { cancel } of calls) cancel();
    expect(await propose('c').promise).to.equal('alone');
  });
});
