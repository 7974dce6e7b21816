import { expect } from 'chai';
import { once } from 'node:events';
import { createServer, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import {
  certainlyNotDone,
  isFinalRefusal,
  isMethodMissing,
  Refusal,
  NoAnswerError,
  NotSentError,
  RpcFault,
} from '../../chaos/calls/outcome.js';
import { RpcClient } from '../../chaos/calls/rpcClient.js';

describe('chaos: outcomes of calls', () => {
  it('count as not done only for the faults that the error table marks so', () => {
    const words = ['notLeader', 'isCrashed', 'superseded', 'overloaded', 'failed', 'stopped'];
    for (const [index, code] of [1, 2, 5, 6, 7, 9].entries()) {
      const fault = new RpcFault(code, `${words[index] ?? ''}: why`);
      expect(certainlyNotDone(fault), `fault ${code}`).to.equal(true);
    }
    for (const code of [3, 4, 8, 10, 0, 11, 500, -32601, -32602, -32603]) {
      expect(certainlyNotDone(new RpcFault(code, 'notLeader: why')), `fault ${code}`).to.equal(false);
    }
  });

  it('are unknown when a fault has our code but not our word, since other servers reuse the codes', () => {
    const ofPython = new RpcFault(1, "<class 'KeyError'>:'a.txt'");
    expect(certainlyNotDone(ofPython)).to.equal(false);
    expect(certainlyNotDone(new RpcFault(2, 'notLeader: another word of ours'))).to.equal(false);
  });

  it('count as not done for a call that was never sent, but not for one that may have arrived', () => {
    expect(certainlyNotDone(new NotSentError('ECONNREFUSED'))).to.equal(true);
    expect(certainlyNotDone(new NoAnswerError('socket hang up'))).to.equal(false);
    expect(certainlyNotDone(new Error('anything'))).to.equal(false);
  });

  it('follow from the status and the first word of a key/value refusal', () => {
    for (const word of ['noLeader', 'notLeader', 'superseded', 'overloaded'])
      expect(certainlyNotDone(new Refusal(503, `${word}: why`)), word).to.equal(true);
    for (const word of ['timedOut', 'isCrashed', 'steppedDown', 'failed', 'stopped', ''])
      expect(certainlyNotDone(new Refusal(503, `${word}: why`)), word).to.equal(false);
    expect([400, 404, 413, 422].map((status) => certainlyNotDone(new Refusal(status, '')))).not.to.include(
      false,
    );
    expect(certainlyNotDone(new Refusal(409, 'staleRequest: x')), 'it may have been done before').to.equal(
      false,
    );
    expect(certainlyNotDone(new Refusal(500, 'noLeader'))).to.equal(false);
    expect([409, 422, 503].map((status) => isFinalRefusal(new Refusal(status, '')))).to.deep.equal([
      true,
      true,
      false,
    ]);
  });

  it('reveal a hook that is disabled', () => {
    expect(isMethodMissing(new RpcFault(-32601, 'no such method'))).to.equal(true);
    expect(isMethodMissing(new RpcFault(-32602, ''))).to.equal(false);
  });

  describe('of real connections', () => {
    /** The error of a call to a server that answers each request like this. */
    async function errorAt(answer: (response: ServerResponse) => void, timeoutMs = 2_000): Promise<unknown> {
      const server = createServer((request, response) => {
        request.resume().on('end', () => answer(response));
      });
      server.listen(0, '127.0.0.1');
      await once(server, 'listening');
      const client = new RpcClient('127.0.0.1', (server.address() as AddressInfo).port);
      try {
        return await client.call('surfstore.ping', [], timeoutMs).catch((error: unknown) => error);
      } finally {
        client.hangUp();
        server.closeAllConnections();
        server.close();
      }
    }

    it('a fault keeps its code and its text', async () => {
      const member = (name: string, value: string): string =>
        `<member><name>${name}</name><value>${value}</value></member>`;
      const members = member('faultCode', '<int>4</int>') + member('faultString', 'steppedDown: x');
      const error = await errorAt((response) =>
        response.end(
          `<methodResponse><fault><value><struct>${members}</struct></value></fault></methodResponse>`,
        ),
      );
      expect(error).to.be.instanceOf(RpcFault).and.deep.include({ code: 4, text: 'steppedDown: x' });
    });

    it('a refused connection means that the call was not sent', async () => {
      const server = createServer().listen(0, '127.0.0.1');
      await once(server, 'listening');
      const { port } = server.address() as AddressInfo;
      server.close();
      await once(server, 'close');
      const client = new RpcClient('127.0.0.1', port);
      const error: unknown = await client.call('surfstore.ping', [], 2_000).catch((e: unknown) => e);
      expect(error).to.be.instanceOf(NotSentError);
    });

    it('a connection that breaks before or during an answer counts as no answer', async () => {
      expect(await errorAt((response) => response.destroy())).to.be.instanceOf(NoAnswerError);
      const torn = errorAt((response) => {
        response.writeHead(200, { 'content-length': 1_000 });
        response.write('<methodResponse><params>', () => response.destroy());
      });
      expect(await torn).to.be.instanceOf(NoAnswerError);
    });

    it('a malformed or late answer counts as no answer', async () => {
      expect(await errorAt((response) => response.end('hello'))).to.be.instanceOf(NoAnswerError);
      expect(await errorAt(() => undefined, 100))
        .to.be.instanceOf(NoAnswerError)
        .and.have.property('message', 'no answer within 0.1 s');
    });
  });
});
