import { setTimeout as sleep } from 'node:timers/promises';
import { atEnd } from '../../lab/cluster/cluster.js';
import { type ProxyConnection, TcpProxy } from '../../lab/kit/processes/tcpProxy.js';

/** A proxy whose connections share one rate in each direction. */
export interface SlowLine {
  readonly proxy: TcpProxy;
  readonly address: string;
  /** The bytes that have entered the line. */
  readonly bytes: { up: number; down: number };
  /** Silences the one connection that carries the next transaction. */
  dropNextUpload(): void;
}

/** Puts its own port into the server's status, so that no client discovers a way around it. Both have five digits. */
class OnlyRoute extends TcpProxy {
  dropsUpload = false;

  constructor(
    private readonly target: number,
    throttle: (bytes: number, isRequest: boolean) => Promise<void>,
  ) {
    super([target], { throttle });
  }

  protected override filter(chunk: Buffer, _isRequest: boolean, connection: ProxyConnection): Buffer {
    if (this.dropsUpload && chunk.includes('POST /transactions')) {
      this.dropsUpload = false;
      connection.hold();
    }
    return Buffer.from(chunk.toString('latin1').replaceAll(`:${this.target}"`, `:${this.port}"`), 'latin1');
  }
}

/** Chunks pass in the order of their arrival, so a connection is silent while the others have their turns. */
export async function slowLine(port: number, bytesPerSecond: number): Promise<SlowLine> {
  const bytes = { up: 0, down: 0 };
  const freeAt = { up: 0, down: 0 };
  const throttle = (length: number, isRequest: boolean): Promise<void> => {
    const direction = isRequest ? 'up' : 'down';
    const now = performance.now();
    bytes[direction] += length;
    freeAt[direction] = Math.max(now, freeAt[direction]) + (1_000 * length) / bytesPerSecond;
    return sleep(freeAt[direction] - now, undefined, { ref: false });
  };
  const proxy = new OnlyRoute(port, throttle);
  await proxy.listen();
  atEnd(() => proxy.close());
  return {
    proxy,
    address: `127.0.0.1:${proxy.port}`,
    bytes,
    dropNextUpload: () => void (proxy.dropsUpload = true),
  };
}

/** Declares tests that spend their time waiting, and therefore all run at once. */
export function concurrently(cases: Readonly<Record<string, () => Promise<void>>>): void {
  const results = new Map<string, Promise<void>>();
  before(() => {
    for (const [title, run] of Object.entries(cases)) results.set(title, run());
    void Promise.allSettled(results.values());
  });
  for (const title of Object.keys(cases)) it(title, () => results.get(title));
}
