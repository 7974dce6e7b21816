import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect } from 'node:net';
import { PassThrough, Duplex } from 'node:stream';
import { connect as connectTls } from 'node:tls';
import { ignore } from '../../../src/wire/net/connections.js';
import { timed } from '../../cluster/waiting.js';
import type { Fault } from './fault.js';

/**
 * Many TLS handshakes reach a leader at once, as when all clients return after a power failure. Each must be answered,
 * the connected clients and a new client behind the burst must be served, and the leader must not change.
 *
 * The burst only sends ClientHello messages. That is the server's costly part, while complete handshakes would cost
 * this process twice as much as the server, which would then never see a queue.
 */
export const handshakes: Fault = {
  isTimed: true,
  planNeeds: { workloads: ['writes'], secure: true },
  prepare: ({ plan }) =>
    plan.secure && plan.during.length === 0 && !plan.full
      ? undefined
      : 'it needs --secure, and excludes --full and --during',
  async inject({ bed: { cluster, plan }, operator, loads, measurements, turn }) {
    const leader = await operator.leader();
    const readTerm = async (): Promise<number> =>
      (await operator.withClient((client) => client.status(leader))).term;
    const term = await readTerm();
    const hello = await clientHello();
    const greet = (): Promise<boolean> => isAnswered(cluster.port(leader), hello);
    loads.takeLongest();
    const [burst, newcomer] = await Promise.all([
      timed(() => Promise.all(Array.from({ length: plan.handshakes }, greet))),
      timed(() => operator.withClient((client) => client.updateFile('newcomer', turn + 1, []))),
    ]);
    await loads.drain();
    const { gapMs, callMs } = loads.takeLongest();
    const times = {
      burst: burst.tookMs,
      newcomer: newcomer.tookMs,
      'gap in writes': gapMs,
      'slowest call': callMs,
    };
    const terms = (await readTerm()) - term;
    measurements.add(`${plan.handshakes} handshakes`, times, terms);
    const unanswered = burst.value.filter((answered) => !answered).length;
    assert.equal(unanswered, 0, `${unanswered} handshakes had no answer`);
    assert.equal(terms, 0, 'the leader lost its leadership');
  },
};

/** The first bytes that Node sends to begin TLS. */
async function clientHello(): Promise<Buffer> {
  const written = new PassThrough();
  const socket = connectTls({ socket: Duplex.from({ writable: written, readable: new PassThrough() }) });
  const [hello] = (await once(written, 'data')) as [Buffer];
  socket.on('error', ignore).destroy();
  return hello;
}

function isAnswered(port: number, hello: Buffer): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect({ host: '127.0.0.1', port }).on('error', ignore);
    socket.write(hello);
    socket.once('close', () => resolve(false));
    socket.once('data', ([type]) => {
      // The answer is a record of the handshake, like the hello, and not an alert.
      resolve(type === hello[0]);
      socket.destroy();
    });
  });
}
