import { Socket } from 'node:net';
import { expect } from 'chai';
import { ConnectionBatch } from '../../../src/server/listener/connectionBatch.js';
import { until } from '../../../lab/cluster/waiting.js';
import { closeListeners, listenerOf, linesOf, listen, socketTo } from './listeners.js';

/** An event loop whose turns the test makes. */
class Loop {
  readonly sockets: Socket[] = [];
  /** The connections that are served, by the order of their arrival. */
  readonly served: number[] = [];
  nowMs = 0;
  private readonly atEnd: (() => void)[] = [];
  readonly batch = new ConnectionBatch(
    (socket) => this.served.push(this.sockets.indexOf(socket)),
    (run) => {
      this.atEnd.push(run);
      return () => undefined;
    },
    { now: () => this.nowMs },
  );

  get isAsleep(): boolean {
    return this.atEnd.length === 0;
  }

  /** One turn for each character: `c` brings a connection. */
  turns(pattern: string, turnMs = 1): number[] {
    for (const turn of pattern) {
      if (turn === 'c') {
        const socket = new Socket();
        this.sockets.push(socket);
        this.batch.add(socket);
      }
      this.nowMs += turnMs;
      for (const run of this.atEnd.splice(0)) run();
    }
    return this.served;
  }
}

describe('api: connections that arrive together', () => {
  afterEach(closeListeners);

  it('serves a connection at once when the previous event loop iteration accepted none', () => {
    const loop = new Loop();
    expect(loop.turns('c')).to.deep.equal([0]);
    expect(loop.turns('-c')).to.deep.equal([0, 1]);
  });

  it('defers the rest of a burst until an event loop iteration accepts no more, and then sleeps', () => {
    const loop = new Loop();
    expect(loop.turns('cccc')).to.deep.equal([0]);
    expect(loop.turns('-')).to.deep.equal([0, 1, 2, 3]);
    expect(loop.isAsleep).to.equal(true);
  });

  it('holds none for more than 50 ms, however many follow', () => {
    const loop = new Loop();
    expect(loop.turns('ccccc', 10)).to.have.lengthOf(1);
    expect(loop.turns('c', 10)).to.have.lengthOf(6);
    expect(loop.turns('cccc', 10)).to.have.lengthOf(6);
    expect(loop.turns('c', 10)).to.have.lengthOf(11);
  });

  it('serves each connection once when it is flushed, and none that was cut meanwhile', () => {
    const loop = new Loop();
    loop.turns('cccc');
    loop.sockets[2]?.destroy();
    loop.batch.flush();
    expect(loop.turns('-')).to.deep.equal([0, 1, 3]);
  });

  it('answers all clients of a real burst, and closes the connections of those that disconnected without sending anything', async () => {
    const front = listenerOf({ lines: linesOf((line) => Promise.resolve(line)) });
    const port = await listen(front);
    const answers = new Set<string>();
    const sockets = Array.from({ length: 110 }, (_, client) =>
      socketTo(port)
        .end(client < 100 ? `[${client}]\n` : '')
        .on('data', (bytes) => answers.add(bytes.toString())),
    );
    await until('all connections are closed', () => sockets.every(({ closed }) => closed));
    expect(answers.size).to.equal(100);
  });
});
