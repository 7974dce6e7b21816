import type { Socket } from 'node:net';
import { systemClock, systemDefer, type Clock, type Defer } from '../../driver/clock.js';
import { sliceQueue } from '../../util/slices/sliceQueue.js';

/** The longest that a new connection is deferred while more connections arrive. */
const HOLD_MS_MAX = 50;

/**
 * Accepts a burst of new connections before serving them. Node accepts one connection per event loop iteration (since
 * libuv 1.45), and each client being served makes the iterations longer. When all clients reconnect to a new leader at
 * once, the last would wait for as many busy iterations as there are clients. So new connections are not read as long
 * as every iteration accepts another one. The first connection of a burst is never deferred.
 */
export class ConnectionBatch {
  private readonly held: Socket[] = [];
  private heldSince = 0;
  private isCrowd = false;
  private hasArrived = false;

  constructor(
    private readonly serve: (socket: Socket) => void,
    private readonly endOfTurn: Defer = systemDefer,
    private readonly clock: Pick<Clock, 'now'> = systemClock,
  ) {}

  /** @param socket accepted with `pauseOnConnect` */
  add(socket: Socket): void {
    this.hasArrived = true;
    if (!this.isCrowd) {
      this.isCrowd = true;
      this.endOfTurn(this.afterTurn);
      this.admit(socket);
      return;
    }
    sliceQueue.shortenTurn();
    if (this.held.push(socket) === 1) this.heldSince = this.clock.now();
  }

  /** Serves the deferred connections. */
  flush(): void {
    for (const socket of this.held.splice(0)) this.admit(socket);
  }

  private readonly afterTurn = (): void => {
    this.isCrowd = this.hasArrived;
    this.hasArrived = false;
    if (!this.isCrowd || this.clock.now() - this.heldSince >= HOLD_MS_MAX) this.flush();
    if (this.isCrowd) this.endOfTurn(this.afterTurn);
  };

  private admit(socket: Socket): void {
    if (socket.destroyed) return;
    this.serve(socket);
    socket.resume();
  }
}
