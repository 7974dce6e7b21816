import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect } from 'chai';
import { createBudgets } from '../../../src/server/admission/budgets.js';
import { ContentHttp } from '../../../src/server/api/http/contentHttp.js';
import { BodyBudget } from '../../../src/util/bodyBudget.js';
import type { ClientCall } from '../../../src/wire/http/clientCall.js';
import { occupy } from '../../support/tickets.js';
import { until } from '../../support/xmlrpcServer.js';
import { Service } from '../api/service.js';
import { closeListeners, linesOf, listen, listenerOf, rawTo } from '../listener/listeners.js';

describe('an upload to /files that has waited for memory', () => {
  afterEach(closeListeners);

  for (const bytes of [5_000, 100_000])
    it(`is written only if its client is still there, with ${bytes} bytes`, async () => {
      const service = await Service.leading({ blockBytesMax: 100_000 });
      const budgets = createBudgets({ bodies: new BodyBudget(1_000_000) });
      const port = await listen(
        listenerOf({ budgets, routes: [new ContentHttp(service.services, 100_000)] }),
      );
      const upload = (name: string) =>
        rawTo(
          port,
          `PUT /files/${name} HTTP/1.1\r\nHost: localhost\r\nContent-Length: ${bytes}\r\n\r\n${'o'.repeat(bytes)}`,
        );
      const others = occupy(budgets.bodies, -1);
      const abandoned = upload('abandoned');
      await until(() => budgets.bodies.waiting === 1);
      const patient = upload('patient');
      await until(() => budgets.bodies.waiting === 2);
      await new Promise<void>((resolve) => abandoned.socket.end(resolve));
      others.release();
      await abandoned.closed;
      await until(() => patient.received() !== '' && budgets.bodies.used === 0);
      expect(patient.received()).to.match(/^HTTP\/1.1 20/);
      const versions = await Promise.all(
        ['abandoned', 'patient'].map((name) => service.call('tester_getversion', name)),
      );
      expect(versions).to.deep.equal([0, 1]);
    });
});

describe('an upload to /files that has waited for a majority', () => {
  afterEach(closeListeners);

  it('is not written if its client has left meanwhile', async () => {
    const service = await Service.leading({ blockBytesMax: 300_000 });
    const { contents } = service.services;
    const find = contents.find.bind(contents);
    const write = contents.write.bind(contents);
    let outcome: Promise<unknown> | undefined;
    contents.write = (...args) => (outcome = write(...args));
    contents.find = async (...args) => {
      const endMs = performance.now() + 600;
      await until(() => performance.now() > endMs);
      return find(...args);
    };
    const port = await listen(listenerOf({ routes: [new ContentHttp(service.services, 100_000)] }));
    const head = 'PUT /files/a HTTP/1.1\r\nHost: localhost\r\nContent-Length: 200000\r\n\r\n';
    rawTo(port).socket.end(head + 'o'.repeat(200_000));
    await until(() => outcome !== undefined);
    expect(await outcome?.catch(String)).to.include('the client has left');
    expect(await service.call('tester_getversion', 'a')).to.equal(0);
  });
});

describe('a JSON line that has waited for memory', () => {
  afterEach(closeListeners);

  for (const [leave, isServed] of [
    ['resetAndDestroy', false],
    ['end', true],
  ] as const)
    it(`is ${isServed ? '' : 'not '}proposed after the client's ${leave}()`, async () => {
      const budgets = createBudgets({ bodies: new BodyBudget(1_000_000) });
      const outcomes: boolean[] = [];
      const answer = async (_line: string, { ticket }: ClientCall): Promise<string> => {
        outcomes.push(
          await Promise.resolve(ticket.requireClient()).then(
            () => true,
            () => false,
          ),
        );
        return 'done';
      };
      const port = await listen(listenerOf({ budgets, lines: linesOf(answer, { lineBytesMax: 1_000_000 }) }));
      for (const length of [210_000, 240_000, 300_000]) {
        const others = occupy(budgets.bodies, -1);
        const { socket } = rawTo(port);
        await new Promise((resolve) => socket.write(`{"value":"${'o'.repeat(length)}"}\n`, resolve));
        await until(() => budgets.bodies.waiting === 1);
        socket[leave]();
        await nextTurn();
        others.release();
        await until(() => budgets.bodies.used + budgets.bodies.waiting + budgets.arriving.used === 0);
      }
      if (isServed) await until(() => outcomes.length === 3);
      expect(outcomes).not.to.include(!isServed);
    });
});
