import { mock } from 'node:test';
import { expect } from 'chai';
import { errorTable } from '../../../src/protocol/errors.js';
import {
  createBudgets,
  createEntriesBudget,
  type ServerBudgets,
} from '../../../src/server/admission/budgets.js';
import { waitPolicyOf } from '../../../src/server/admission/waitPolicy.js';
import { BodyBudget } from '../../../src/util/bodyBudget.js';
import { Budget } from '../../../src/util/budget.js';
import { serializeMethodCall, XmlRpcClient, type XmlRpcValue } from '../../../src/wire/xmlrpc/index.js';
import { occupy } from '../../support/tickets.js';
import { connectRaw, post, until } from '../../support/xmlrpcServer.js';
import { Service } from '../api/service.js';
import { closeListeners, listen, listenerOf } from '../listener/listeners.js';

const hashes = (count: number): string[] => Array<string>(count).fill('a'.repeat(64));

describe('calls that wait for memory', () => {
  let service: Service;
  let budgets: ServerBudgets;
  let port: number;

  async function start(timeouts = {}, given = {}): Promise<void> {
    service = await Service.leading({ bodyBytesMax: 8_000_000, stateBytesMax: 100_000_000 });
    budgets = createBudgets({
      bodies: new BodyBudget(1_000_000),
      work: new Budget(100_000_000, false),
      waitPolicyOf: (request) =>
        waitPolicyOf(request, { xmlrpc: service.surface, operations: service.operations }, service.node, 0),
      ...given,
    });
    const { dispatch, requestFault, waitFault } = service.surface;
    port = await listen(listenerOf({ budgets, xmlrpc: { dispatch, requestFault, waitFault } }, timeouts));
  }

  const call = (method: string, ...params: XmlRpcValue[]): Promise<unknown> =>
    new XmlRpcClient({ host: '127.0.0.1', port, keepAlive: false })
      .call(method, params)
      .catch((fault: unknown) => fault);

  function fillEveryBudget(): void {
    for (const budget of Object.values(budgets))
      if (budget instanceof Budget && budget !== budgets.queued) occupy(budget, -1);
    for (const semaphore of [budgets.blockReads, budgets.blockWrites])
      while (semaphore.used < semaphore.capacity) void semaphore.run(() => new Promise(() => undefined));
  }

  afterEach(closeListeners);
  afterEach(() => mock.reset());

  it('leave a large body unread, and its time does not run out meanwhile', async () => {
    await start({ pauseMs: 300 });
    const others = occupy(budgets.bodies);
    const update = call('updatefile', 'a', 1, hashes(30_000));
    await until(() => budgets.bodies.waiting === 1);
    // A body that pauses by itself after the same time is refused.
    const silent = connectRaw(port, post('x'.repeat(100)).slice(0, -1));
    await until(() => silent.received().startsWith('HTTP/1.1 408 '));
    expect(budgets.queued.used).to.be.below(300_000);
    others.release();
    expect(await update).to.equal(true);
    await until(() => budgets.bodies.used + budgets.work.used + budgets.queued.used === 0);
  });

  it('are dropped if their client leaves meanwhile, and count the wait towards a timeout in the body', async () => {
    await start();
    const others = occupy(budgets.bodies);
    const gone = connectRaw(port, post(serializeMethodCall('updatefile', ['a', 1, hashes(3_000)])));
    const step = new Map([
      ['key', 'k'],
      ['value', `"${'x'.repeat(300_000)}"`],
    ]);
    const late = call(
      'transact',
      new Map<string, XmlRpcValue>([
        ['steps', [step]],
        ['timeout_ms', 1],
      ]),
    );
    await until(() => budgets.bodies.waiting === 2);
    await new Promise<void>((resolve) => gone.socket.end(resolve));
    const waitedAt = performance.now();
    await until(() => performance.now() > waitedAt + 1);
    others.release();
    await gone.closed;
    expect(await late).to.include({ faultCode: errorTable.noLeader.code });
    expect([await call('updatefile', 'a', 1, ['newer']), service.state.keys.size]).to.deep.equal([true, 0]);
  });

  it('keep the order of a batch of long and short updates', async () => {
    await start();
    const updates = Array.from({ length: 90 }, (_, at) => ['a', at + 1, hashes(at % 2 === 0 ? 800 : 1)]);
    expect(await call('updatefiles', updates)).to.deep.equal(Array(90).fill([true]));
  });

  it('send a file map that exceeds the budget without holding it', async () => {
    await start({}, { replies: new Budget(100_000) });
    const files = new Map(Array.from({ length: 70 }, (_, at) => [`€<${at}`, [1, hashes(3_000)]]));
    for (const name of files.keys()) await call('updatefile', name, 1, hashes(3_000));
    const stalled = connectRaw(port, post(serializeMethodCall('getfileinfomap', [])));
    stalled.socket.pause();
    await until(() => stalled.socket.readableLength > 0);
    expect(budgets.replies.used).to.be.within(1, 100_000);
    expect(await call('getfileinfomap')).to.deep.equal(files);
    stalled.socket.destroy();
    await until(() => budgets.replies.used === 0);
  });

  it('compress a file map that fits the budget, also in a multicall', async () => {
    await start({}, { replies: new Budget(16_000_000) });
    for (let file = 0; file < 4; file += 1) await call('updatefile', `file ${file}`, 1, hashes(3_000));
    const inner = new Map<string, XmlRpcValue>([
      ['methodName', 'getfileinfomap'],
      ['params', []],
    ]);
    for (const body of [
      serializeMethodCall('getfileinfomap', []),
      serializeMethodCall('system.multicall', [[inner]]),
    ]) {
      const response = await fetch(`http://127.0.0.1:${port}/RPC2`, { method: 'POST', body });
      expect([
        response.headers.get('content-encoding'),
        (await response.text()).includes('file 3'),
      ]).to.deep.equal(['gzip', true]);
    }
  });

  it('stay out of a log that is full of abandoned entries, and then enter it whatever their length', async () => {
    let uncommittedBytes = 1_500_000;
    const entries = createEntriesBudget(() => uncommittedBytes);
    expect(entries.open().tryAdd(5_000)).to.equal(false);
    void entries.open().add(8_000_000);
    uncommittedBytes = 1_000;
    await until(() => entries.used === 8_000_000);
    expect(entries.open().tryAdd(500_000)).to.equal(false);
  });

  it('count a body of unknown length as it arrives', async () => {
    await start();
    const head = 'POST / HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n\r\n';
    connectRaw(port, `${head}186a0\r\n${'a'.repeat(100_000)}\r\n`);
    await until(() => budgets.bodies.used > 0);
    expect(budgets.bodies.used).to.be.below(101_000);
  });

  it('pass clients that have announced a large body, and later those that have stalled in one', async () => {
    await start();
    mock.timers.enable({ apis: ['setInterval'] });
    const request = post(serializeMethodCall('updatefile', ['b', 1, hashes(15_000)]));
    const idle = Array.from({ length: 20 }, () => connectRaw(port, request.slice(0, 1_000)));
    expect([await call('updatefile', 'a', 1, hashes(1_000)), budgets.bodies.counts.waits]).to.deep.equal([
      true,
      0,
    ]);
    const stalled = connectRaw(port, request.slice(0, 1_200_000));
    await until(() => budgets.bodies.used > 1_150_000);
    const update = call('updatefile', 'a', 2, hashes(9_000));
    await until(() => budgets.bodies.waiting === 1);
    await until(() => {
      mock.timers.tick(1_000);
      return stalled.received() !== '';
    });
    expect([await update, stalled.received().slice(0, 12)]).to.deep.equal([true, 'HTTP/1.1 503']);
    expect(idle.filter(({ received }) => received() !== '')).to.deep.equal([]);
  });

  for (const [title, end, kind] of [
    ['crashed', () => call('crash'), 'crashed'],
    [
      'deposed',
      () =>
        service.node.receive(
          {
            type: 'heartbeat',
            from: 1,
            to: 0,
            term: 9,
            sequence: 1,
            readRound: 0,
            commit: { term: 0, index: 0 },
          },
          () => undefined,
        ),
      'notLeader',
    ],
  ] as const)
    it(`of the assignment end when their server is ${title}`, async () => {
      await start();
      fillEveryBudget();
      const updates = [100, 30_000].map((count) => call('updatefile', 'a', 1, hashes(count)));
      await until(() => budgets.bodies.waiting + budgets.work.waiting === 2);
      await end();
      for (const fault of await Promise.all(updates))
        expect(fault).to.include({ faultCode: errorTable[kind].code });
    });

  it('do not hold up the hooks: a server without a majority is restored while every budget is full', async () => {
    await start();
    service.peers.reachable = false;
    fillEveryBudget();
    const answers = [];
    for (const method of ['crash', 'isCrashed', 'restore', 'isCrashed', 'isLeader'])
      answers.push(await call(method));
    expect([...answers, await call('tester_getversion', 'a')]).to.deep.equal([
      true,
      true,
      true,
      false,
      false,
      0,
    ]);
  });

  it('have a wait policy by their headers, path and method', async () => {
    await start();
    const waitPolicy = (url: string, method = '', headers = {}) =>
      waitPolicyOf(
        {
          url,
          headers: { 'content-length': '30000', ...headers },
          bodyStart: Buffer.from(serializeMethodCall(method, [])),
        },
        { xmlrpc: service.surface, operations: service.operations },
        service.node,
        0,
      );
    expect(waitPolicy('/RPC2', 'surfstore.appendEntries', { 'surfstore-peer': '1' })).to.deep.equal({
      lane: 'peer',
    });
    expect(waitPolicy('/RPC2', 'surfstore.proposeAll')).to.deep.equal({ lane: 'forwarded' });
    expect(waitPolicy('/leases/renew-many')).to.deep.equal({ lane: 'renewal' });
    expect(waitPolicy('/', 'surfstore.renewLeases')).to.deep.equal({ lane: 'renewal' });
    expect(waitPolicy('/RPC2', 'surfstore.getFileInfoMap')).to.include({ timeoutMs: Infinity });
    expect(waitPolicy('/RPC2', 'system.multicall')).to.include({ timeoutMs: Infinity });
    for (const method of ['putblock', 'getblock', 'hasblocks', 'updatefile', 'updatefiles', 'getFileInfo'])
      expect(waitPolicy('/RPC2', method), method).to.include({ timeoutMs: Infinity });
    expect(waitPolicy('/values/a?timeout_ms=500')).to.deep.equal({ timeoutMs: 500 });
    for (const url of ['/RPC2', '/values/updatefile'])
      expect(waitPolicy(url, 'surfstore.transact')).to.deep.equal({});
  });
});
