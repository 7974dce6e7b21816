import { expect } from 'chai';
import { impatient, occupy, ticketOf } from '../../support/tickets.js';
import { closeServers, startServer } from '../../support/xmlrpcServer.js';
import { errorTable } from '../../../src/protocol/errors.js';
import { FaultTranslator, method } from '../../../src/server/api/xmlrpc/method.js';
import { XmlRpcApi } from '../../../src/server/api/xmlrpc/xmlrpcApi.js';
import { Budget } from '../../../src/util/budget.js';
import {
  parseMethodResponse,
  serializeMethodResponse,
  type CallContext,
  type ParsedValue,
  XmlRpcClient,
  type XmlRpcValue,
} from '../../../src/wire/xmlrpc/index.js';
import { eventually, nobody, Service, turn } from './service.js';

function callOf(methodName: ParsedValue, ...params: ParsedValue[]): ParsedValue {
  return new Map<string, ParsedValue>([
    ['methodName', methodName],
    ['params', params],
  ]);
}

/** The results as a client reads them, faults as [code, text]. */
function read(answer: XmlRpcValue): unknown[] {
  const response = parseMethodResponse(serializeMethodResponse(answer));
  if (!('value' in response) || !Array.isArray(response.value)) throw new Error('it is not an array');
  return response.value.map((result) =>
    result instanceof Map ? { code: result.get('faultCode'), text: result.get('faultString') } : result,
  );
}

describe('api: system.multicall', () => {
  let service: Service;

  beforeEach(async () => {
    service = await Service.leading();
  });

  async function multicall(...calls: ParsedValue[]): Promise<unknown[]> {
    return read(await service.call('system.multicall', calls));
  }

  it('of no calls is an empty array', async () => {
    expect(await multicall()).to.deep.equal([]);
  });

  it('gives each result in an array of one, in the order of the calls', async () => {
    const results = await multicall(
      callOf('surfstore.ping'),
      callOf('updatefile', 'a', 1, ['h']),
      callOf('UPDATEFILE', 'a', 1, ['h']),
      callOf('tester_getversion', 'a'),
      callOf('getfileinfomap'),
    );
    expect(results).to.deep.equal([[true], [true], [false], [1], [new Map([['a', [1, ['h']]]])]]);
  });

  it('takes a call without params for one without parameters', async () => {
    expect(await multicall(new Map([['methodName', 'ping']]))).to.deep.equal([[true]]);
  });

  it('makes the calls one after another: each sees what those before it did', async () => {
    const results = await multicall(
      callOf('crash'),
      callOf('isCrashed'),
      callOf('restore'),
      callOf('isCrashed'),
    );
    expect(results).to.deep.equal([[true], [true], [true], [false]]);
  });

  it('gives the fault of a call in its place and goes on', async () => {
    const results = await multicall(
      callOf('ping'),
      callOf('gone'),
      callOf('tester_getversion'),
      callOf('updatefile', '', 1, []),
      callOf('getblock', 'none'),
      callOf('ping'),
    );
    expect(results).to.have.length(6);
    expect(results[0]).to.deep.equal([true]);
    expect(results[1]).to.include({ code: -32601 });
    expect(results[2]).to.include({ code: -32602 });
    expect(results[3]).to.deep.equal({ code: -32602, text: 'filename must not be empty' });
    expect(results[4]).to.include({ code: 20 });
    expect(results[5]).to.deep.equal([true]);
  });

  it('gives the faults of the service with their words and codes', async () => {
    const results = await multicall(
      callOf('crash'),
      callOf('updatefile', 'a', 1, []),
      callOf('getfileinfomap'),
    );
    expect(results[1])
      .to.include({ code: 2 })
      .and.property('text')
      .match(/^isCrashed/);
    expect(results[2])
      .to.include({ code: 2 })
      .and.property('text')
      .match(/^isCrashed/);
  });

  it('returns a fault in place of an invalid call', async () => {
    const broken: ParsedValue[] = [
      'ping',
      7,
      null,
      ['ping', []],
      new Map(),
      callOf(5),
      callOf(null),
      new Map<string, ParsedValue>([
        ['methodName', 'ping'],
        ['params', 'none'],
      ]),
      new Map<string, ParsedValue>([
        ['methodName', 'ping'],
        ['params', new Map()],
      ]),
    ];
    const results = await multicall(...broken, callOf('ping'));
    expect(results.pop()).to.deep.equal([true]);
    for (const result of results) {
      expect(result).to.deep.equal({
        code: -32602,
        text: 'each call of a multicall is a struct {string methodName, array params}',
      });
    }
  });

  for (const name of ['system.multicall', 'SYSTEM.MultiCall', 'surfstore.system.multicall']) {
    it(`refuses a multicall in a multicall, called ${name}, and nothing in it is done`, async () => {
      const [nested, after] = await multicall(callOf(name, [callOf('crash')]), callOf('isCrashed'));
      expect(nested).to.deep.equal({ code: -32600, text: 'a multicall cannot hold a multicall' });
      expect(after).to.deep.equal([false]);
    });
  }

  it('makes 1000 calls and refuses 1001 before the first is made', async () => {
    expect(await multicall(...Array<ParsedValue>(1000).fill(callOf('ping')))).to.have.length(1000);
    const fault = await service.fault('system.multicall', Array<ParsedValue>(1001).fill(callOf('crash')));
    expect(fault.faultCode).to.equal(-32602);
    expect(fault.faultString).to.equal('a multicall may hold 1000 calls, this one holds 1001');
    expect(await service.call('isCrashed')).to.equal(false);
  });

  it('makes no more calls when the results take 16 MiB, and says so in their places', async () => {
    let made = 0;
    const block = Buffer.alloc(5 * 1024 * 1024);
    const large = method('surfstore.large', 'read', [], 'base64', 'Five megabytes.', () => {
      made += 1;
      return block;
    });
    const surface = new XmlRpcApi([large], new FaultTranslator({ addressOf: () => undefined }));
    const calls = Array<ParsedValue>(1000).fill(callOf('large'));
    const answer = await surface.call('system.multicall', [calls], nobody);
    expect(made).to.equal(3);
    const results = answer as readonly XmlRpcValue[];
    expect(results).to.have.length(1000);
    expect(results[2]).to.deep.equal([block]);
    expect(read(results.slice(3)))
      .to.have.length(997)
      .and.deep.include({
        code: 6,
        text: 'overloaded: the results of this multicall are too large; send the rest in another',
      });
  });

  it('counts the blocks that it gathers among the replies that wait for their clients', async () => {
    const block = Buffer.alloc(5_000_000);
    const budgets = impatient({ replies: new Budget(20_000_000) });
    const waiting: number[] = [];
    const large = method('surfstore.large', 'read', [], 'base64', 'Five megabytes.', () => {
      waiting.push(budgets.replies.used);
      return Buffer.from(block);
    });
    const surface = new XmlRpcApi([large], new FaultTranslator({ addressOf: () => undefined }));
    occupy(budgets.replies, 10_000_000);
    const caller = { ...nobody, ticket: ticketOf(budgets, { timeoutMs: 0 }) };
    const calls = Array<ParsedValue>(3).fill(callOf('large'));
    const [first, ...others] = read(await surface.call('system.multicall', [calls], caller));
    expect(first).to.deep.equal([block]);
    for (const other of others) expect(other).to.include({ code: 6 });
    expect(waiting).to.deep.equal([10_000_000, 10_000_000 + block.toString('base64').length]);
  });

  it('does not say that nothing was done if it has written, and its reply does not fit into memory', async () => {
    const { dispatch, waitFault } = service.surface;
    const budgets = impatient({});
    const { port } = await startServer(dispatch, { waitFault }, budgets);
    const client = new XmlRpcClient({ host: '127.0.0.1', port, keepAlive: false });
    const reads = Array<ParsedValue>(500).fill(callOf('getfileinfomap'));
    const faultOf = (calls: ParsedValue[]): Promise<unknown> =>
      client.call('system.multicall', [calls as XmlRpcValue]).catch((fault: unknown) => fault);
    occupy(budgets.replies, -1);
    try {
      expect(await faultOf(reads)).to.include({ faultCode: errorTable.overloaded.code });
      expect(await faultOf([callOf('updatefile', 'a', 1, ['h']), ...reads])).to.include({
        faultCode: errorTable.timedOut.code,
      });
      expect(service.files.versionOf('a')).to.equal(1);
    } finally {
      await closeServers();
    }
  });

  it('gives an error that is none of ours as an internal error, without its details', async () => {
    const broken = method('surfstore.broken', 'read', [], 'boolean', 'Fails.', () => {
      throw new Error('secret');
    });
    const surface = new XmlRpcApi([broken], new FaultTranslator({ addressOf: () => undefined }));
    const results = read(await surface.call('system.multicall', [[callOf('broken')]], nobody));
    expect(results).to.deep.equal([{ code: -32603, text: 'internal error' }]);
  });

  describe('with a call that waits for a majority', () => {
    let done: unknown[] | undefined;

    beforeEach(async () => {
      service.peers.reachable = false;
      done = undefined;
      const calls = [callOf('ping'), callOf('updatefile', 'a', 1, ['h']), callOf('tester_getversion', 'a')];
      service.call('system.multicall', calls).then(
        (answer) => (done = read(answer)),
        (error: unknown) => (done = [error]),
      );
      for (let turns = 0; turns < 5; turns += 1) await turn();
      expect(done).to.equal(undefined);
    });

    async function ended(): Promise<unknown[]> {
      await eventually(
        () => done !== undefined,
        () => service.ticker.tick(),
      );
      return done ?? [];
    }

    it('waits too, and goes on when the majority is back', async () => {
      expect(service.node.status.waitingCalls).to.equal(1);
      service.peers.reachable = true;
      expect(await ended()).to.deep.equal([[true], [true], [1]]);
    });

    it('gives the fault of the call when the server is crashed meanwhile', async () => {
      service.node.crash();
      const [first, second, third] = await ended();
      expect(first).to.deep.equal([true]);
      expect(second)
        .to.include({ code: 3 })
        .and.property('text')
        .match(/^isCrashed/);
      expect(third).to.deep.equal([0]);
    });
  });

  it('frees the place of the call that waits when its client hangs up', async () => {
    service.peers.reachable = false;
    const listeners: (() => void)[] = [];
    const context: CallContext = { ...nobody, onHangUp: (listener) => listeners.push(listener) };
    void service.surface.call('system.multicall', [[callOf('getfileinfomap')]], context);
    await turn();
    expect(service.node.status.waitingCalls).to.equal(1);
    for (const listener of listeners) listener();
    expect(service.node.status.waitingCalls).to.equal(0);
  });
});

describe('api: surfstore.updatefiles', () => {
  it('makes many updates at the same time, each with a result of its own', async () => {
    const service = await Service.leading();
    await service.call('updatefile', 'old', 1, ['h']);
    const results = await service.call('updatefiles', [
      ['a', 1, ['h'], 'request a'],
      ['old', 1, ['h'], 'request b'],
      ['b', 'one', ['h']],
      ['c', 1, ['h'], 'request c', 7],
    ]);
    const [a, old, b, c] = read(results);
    expect([a, old]).to.deep.equal([[true], [false]]);
    expect(b).to.deep.include({ code: -32602 });
    expect(c).to.deep.include({ code: 22 });
    expect(service.files.list().map(([name]) => name)).to.deep.equal(['old', 'a']);
  });

  it('takes each of them once, however often it is sent', async () => {
    const service = await Service.leading();
    const updates = ['a', 'b'].map((name) => [name, 1, ['h'], `request ${name}`]);
    for (let sent = 0; sent < 2; sent += 1)
      expect(read(await service.call('updatefiles', updates))).to.deep.equal([[true], [true]]);
  });

  it('ends with a fault when no update has a result, so that a client looks for the leader', async () => {
    const follower = new Service();
    const fault = await follower.fault('updatefiles', [
      ['a', 1, ['h']],
      ['b', 1, ['h']],
    ]);
    expect(fault.faultString).to.match(/^notLeader/);
    expect(read(await follower.call('updatefiles', []))).to.deep.equal([]);
  });

  it('ends with the fault of an update that may still take effect, even if the first was refused', async () => {
    const service = await Service.leading();
    service.peers.reachable = false;
    const fault = service.fault('updatefiles', [
      ['a', 'one', ['h']],
      ['b', 1, ['h']],
    ]);
    await turn();
    service.node.crash();
    expect((await fault).faultCode).to.equal(errorTable.crashedWhileWaiting.code);
  });
});
