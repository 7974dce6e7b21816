import { BENCH_KEY, type Conversation } from './conversation.js';

/** The length of `HTTP/1.1 200`. */
const STATUS_LINE_LENGTH = 12;
const HEAD_END = '\r\n\r\n';

/** How much of a body is checked. */
const BODY_BYTES_CHECKED = 400;

const HASHES = ['a', 'b', 'c'].map((digit) => digit.repeat(64));

/** Requests over HTTP/1.1 on a connection that stays open; a reply is checked for a word that it must contain. */
class HttpConversation implements Conversation {
  private calls = 0;

  /**
   * @param requestOf the request of a call, counted from 1
   * @param expected a part of the status line, or of the beginning of the body, of every good reply
   */
  constructor(
    private readonly requestOf: (call: number) => Buffer,
    private readonly expected: string,
  ) {}

  nextRequest(): Buffer {
    this.calls += 1;
    return this.requestOf(this.calls);
  }

  replyLength(received: Buffer): number | undefined {
    const headEnd = received.indexOf(HEAD_END);
    if (headEnd === -1) return undefined;
    const head = received.toString('latin1', 0, headEnd);
    const length = headEnd + HEAD_END.length + Number(/content-length: (\d+)/i.exec(head)?.[1] ?? 0);
    return received.length < length ? undefined : length;
  }

  takeReply(reply: Buffer): boolean {
    const bodyStart = reply.indexOf(HEAD_END) + HEAD_END.length;
    const status = reply.toString('latin1', 0, STATUS_LINE_LENGTH);
    return `${status}\n${reply.toString('latin1', bodyStart, bodyStart + BODY_BYTES_CHECKED)}`.includes(
      this.expected,
    );
  }
}

/** Updates of one file, each with the next version. */
export function updateFile(name: string): Conversation {
  const hashes = HASHES.map((hash) => `<value><string>${hash}</string></value>`).join('');
  return new HttpConversation((version) => {
    const params =
      `<param><value><string>${name}</string></value></param>` +
      `<param><value><int>${version}</int></value></param>` +
      `<param><value><array><data>${hashes}</data></array></value></param>`;
    return methodCall('surfstore.updatefile', params);
  }, '<boolean>1</boolean>');
}

export function getFileInfoMap(): Conversation {
  const request = methodCall('surfstore.getfileinfomap', '');
  return new HttpConversation(() => request, '<struct>');
}

export function ping(): Conversation {
  const request = methodCall('surfstore.ping', '');
  return new HttpConversation(() => request, '<boolean>1</boolean>');
}

/** Writes a short list under a key: as many characters as the hash list of an update. */
export function putKey(key: string): Conversation {
  const bodyOf = (call: number): string => JSON.stringify({ type: 'PUT', value: [...HASHES, String(call)] });
  return new HttpConversation(
    (call) => post(`/keys/${key}`, 'application/json', bodyOf(call)),
    'HTTP/1.1 204',
  );
}

/** Writes these bytes at `/values`. */
export function putBytes(key: string, bytes: Buffer): Conversation {
  const head = `PUT /values/${key} HTTP/1.1\r\nHost: localhost\r\nContent-Length: ${bytes.length}${HEAD_END}`;
  const request = Buffer.concat([Buffer.from(head), bytes]);
  return new HttpConversation(() => request, 'HTTP/1.1 204');
}

export function getKey(): Conversation {
  const request = Buffer.from(`GET /keys/${BENCH_KEY} HTTP/1.1\r\nHost: localhost\r\n\r\n`);
  return new HttpConversation(() => request, '["');
}

function methodCall(name: string, params: string): Buffer {
  return post(
    '/RPC2',
    'text/xml',
    `<?xml version="1.0"?><methodCall><methodName>${name}</methodName><params>${params}</params></methodCall>`,
  );
}

function post(path: string, contentType: string, body: string): Buffer {
  const head = `POST ${path} HTTP/1.1\r\nHost: localhost\r\nContent-Type: ${contentType}\r\n`;
  return Buffer.from(`${head}Content-Length: ${Buffer.byteLength(body)}${HEAD_END}${body}`);
}
