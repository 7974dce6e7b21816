import type { Socket } from 'node:net';
import { systemClock, systemDefer, type Clock, type Defer } from '../../node/clock.js';

/** The longest that a connection waits for those that arrive behind it. */
const HOLD_MS_MAX = 50;

/**
 * Lets a crowd of new connections in before any of them is served.
 *
 * Node accepts one connection per turn of the event loop (since libuv 1.45), and each client that is served makes the
 * turns longer. When all clients come to a new leader at once, the last of them would wait for as many busy turns as
 * there are clients. So while every turn brings a further connection, the new ones are not read. The first of a crowd
 * is never held.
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
    } else if (this.held.push(socket) === 1) this.heldSince = this.clock.now();
  }

  /** Serves the connections that are held. */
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
