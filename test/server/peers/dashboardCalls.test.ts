import { expect } from 'chai';
import { shownLog } from '../../../src/server/dashboard/logTails.js';
import type { NoAnswerError } from '../../../src/server/peers/dashboardCalls.js';
import { DashboardCalls } from '../../../src/server/peers/dashboardCalls.js';
import { type XmlRpcValue } from '../../../src/wire/xmlrpc/index.js';
import { closePeerClients, peerAt } from '../../support/peerClients.js';
import { closeListeners, freePort, listenerOf, listen } from '../listener/listeners.js';
import { Service } from '../api/service.js';
import { serverSample } from '../dashboard/samples.js';

describe('dashboard: asking another server', () => {
  afterEach(async () => {
    closePeerClients();
    await closeListeners();
  });

  async function serverThat(
    answer: (method: string, params: readonly unknown[]) => XmlRpcValue | Promise<XmlRpcValue>,
  ): Promise<DashboardCalls> {
    return callerOf(await listen(listenerOf({ xmlrpc: { dispatch: answer } })));
  }

  function callerOf(port: number): DashboardCalls {
    return new DashboardCalls(peerAt(port));
  }

  async function failureOf(caller: DashboardCalls): Promise<NoAnswerError | Error> {
    try {
      await caller.sampleOf(1);
    } catch (error) {
      if (error instanceof Error) return error;
    }
    throw new Error('there was an answer');
  }

  it('gives its sample', async () => {
    const sample = serverSample(1);
    const caller = await serverThat(() => JSON.stringify(sample));
    expect(await caller.sampleOf(1)).to.deep.equal(sample);
  });

  it('asks for its history', async () => {
    const sample = serverSample(1);
    const asked: unknown[] = [];
    const caller = await serverThat((_method, params) => {
      asked.push(params);
      return JSON.stringify(sample);
    });
    expect(await caller.sampleOf(1, true)).to.deep.equal(sample);
    expect(asked).to.deep.equal([[false, true]]);
  });

  it('gives the end of its log, and takes nothing else for one', async () => {
    const { node } = await Service.leading();
    const log = { ...shownLog(node), id: 1 };
    expect(await (await serverThat(() => JSON.stringify(log))).logOf(1)).to.deep.equal(log);
    const { entries, ...others } = log;
    expect(entries).to.have.length(1);
    for (const answer of [true, JSON.stringify(others), JSON.stringify({ ...log, id: 2 }), '[]']) {
      const caller = await serverThat(() => answer);
      const failure = await caller.logOf(1).catch((error: unknown) => error);
      expect(failure)
        .to.have.property('message')
        .that.matches(/^its response is not a log tail/);
    }
  });

  it('says why there is none: nobody listens, or nothing came in time', async () => {
    expect(await failureOf(callerOf(await freePort()))).to.include({
      message: 'connection refused',
      isSilent: false,
    });
    expect(await failureOf(await serverThat(() => new Promise(() => undefined)))).to.include({
      message: 'no answer within 1000 ms',
      isSilent: true,
    });
  });

  it('answers a readiness probe while many clients wait for a relayed restart check', async () => {
    let checks = 0;
    let finish!: (sample: string) => void;
    const finished = new Promise<string>((resolve) => (finish = resolve));
    const caller = await serverThat((method) => {
      if (method === 'surfstore.ping') return true;
      checks += 1;
      return finished;
    });
    const relayed = Array.from({ length: 50 }, () => caller.relayedSample(1, true));
    expect(await caller.whyUnreachable(1)).to.equal(undefined);
    finish('{}');
    expect([...new Set(await Promise.all(relayed)), checks]).to.deep.equal(['{}', 1]);
    await caller.relayedSample(1, true);
    expect(checks).to.equal(2);
  });

  it('takes nothing else for a sample', async () => {
    const { term, ...others } = serverSample(1);
    expect(term).to.equal(7);
    for (const answer of [true, 'true', JSON.stringify(others), JSON.stringify(serverSample(2)), '[]'])
      expect((await failureOf(await serverThat(() => answer))).message).to.match(
        /^its response is not a status sample/,
      );
  });
});
