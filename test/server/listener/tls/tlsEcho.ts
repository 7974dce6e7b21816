import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Worker } from 'node:worker_threads';

const CONNECTIONS = 0;
const ANSWERS = 1;

const SERVER = `
const { workerData: { files, counts }, parentPort } = require('node:worker_threads');
const server = require('node:https').createServer(files, (request, response) =>
  request.resume().on('end', () =>
    response.end('ok', () => {
      Atomics.add(counts, ${ANSWERS}, 1);
      Atomics.notify(counts, ${ANSWERS});
    }),
  ),
);
server.on('connection', () => Atomics.add(counts, ${CONNECTIONS}, 1));
server.listen(0, '127.0.0.1', () => parentPort.postMessage(server.address().port));
`;

/** An HTTPS server in another thread, which answers while the thread of the test is blocked. */
export class TlsEcho {
  private constructor(
    private readonly worker: Worker,
    private readonly counts: Int32Array,
    readonly port: number,
    readonly ca: string,
  ) {}

  static async start(folder: string): Promise<TlsEcho> {
    const read = (name: string): string => readFileSync(join(folder, name), 'utf8');
    const counts = new Int32Array(new SharedArrayBuffer(8));
    const files = { cert: read('tls.crt'), key: read('tls.key') };
    const worker = new Worker(SERVER, { eval: true, execArgv: [], workerData: { files, counts } });
    const [port] = (await once(worker, 'message')) as [number];
    return new TlsEcho(worker, counts, port, read('ca.crt'));
  }

  get connections(): number {
    return Atomics.load(this.counts, CONNECTIONS);
  }

  /** A request on a new connection cannot be answered meanwhile, so the wait is limited. */
  blockUntilAnswered(answers: number): void {
    Atomics.wait(this.counts, ANSWERS, answers - 1, 200);
  }

  close(): Promise<number> {
    return this.worker.terminate();
  }
}
