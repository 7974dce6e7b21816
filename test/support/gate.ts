import { once } from 'node:events';
import { createServer, request, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';

type Verdict = 'pass' | 'hold' | 'refuse';

/** A proxy that can hold back the answer to a request, or refuse the request as an overloaded server would. */
export class Gate {
  judge: (path: string, body: string) => Verdict = () => 'pass';
  /** The held requests whose client still waits. */
  readonly held = new Set<ServerResponse>();
  stopped = 0;
  private readonly server = createServer((incoming, response) => {
    void buffer(incoming).then(
      (body) => {
        const { method, url: path = '', headers } = incoming;
        const verdict = this.judge(path, body.toString());
        if (verdict === 'refuse')
          response.writeHead(503).end('overloaded: try again later', () => this.stopped++);
        else {
          const upstream = request(
            { port: this.target, host: 'localhost', method, path, headers },
            (answer) => {
              if (verdict === 'pass') answer.pipe(response.writeHead(answer.statusCode ?? 0, answer.headers));
              else answer.resume();
            },
          );
          upstream.on('error', () => undefined).end(body);
          response.on('close', () => this.held.delete(response) && upstream.destroy());
          if (verdict === 'pass') return;
          this.held.add(response);
          this.stopped += 1;
        }
      },
      () => undefined,
    );
  });

  constructor(private readonly target: number) {}

  get port() {
    return (this.server.address() as AddressInfo).port;
  }

  async listen() {
    await once(this.server.listen(0, '127.0.0.1'), 'listening');
    return this;
  }

  close() {
    this.server.close().closeAllConnections();
  }
}
