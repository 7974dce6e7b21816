import { connect } from 'node:net';
import { pipeline } from 'node:stream';
import { messageCall, valuesOf } from '../calls.js';
import { jsonIn, type Connection } from './connection.js';

/** Forwards JSON lines, whose replies come in the order of their messages. */
export function forwardLines({ caller, serverPort, begin, withProxyAddresses }: Connection): void {
  const server = connect({ port: serverPort, host: '127.0.0.1', allowHalfOpen: true, noDelay: true });
  let unanswered = '';
  /** Skips blank lines. The server also answers a message that has no newline. */
  const nextMessage = (): unknown => {
    const [line = ''] = /^[\s\0]*[^\n]*/.exec(unanswered) ?? [];
    unanswered = unanswered.slice(line.length);
    return jsonIn(Buffer.from(line, 'latin1'));
  };
  async function* replies(chunks: AsyncIterable<Buffer>): AsyncIterable<Buffer> {
    let rest = Buffer.alloc(0);
    for await (const chunk of chunks) {
      rest = Buffer.concat([rest, chunk]);
      for (let end = rest.indexOf('\n'); end >= 0; end = rest.indexOf('\n')) {
        const line = rest.subarray(0, end + 1);
        rest = rest.subarray(end + 1);
        const reply = jsonIn(line);
        const call = begin(messageCall(nextMessage()));
        if (!valuesOf(reply, 'code').includes('success')) yield withProxyAddresses(line);
        else if (call.losesAnswer(reply)) return;
        else yield line;
      }
    }
  }
  caller.on('data', (chunk: Buffer) => (unanswered += chunk.toString('latin1'))).pipe(server);
  caller.once('close', () => server.destroy());
  pipeline(server, replies, caller, () => caller.destroy());
}
