// The same messages over gRPC and through the JSON gateway, so that a test can compare the answers. Nothing is retried.
import { Agent, request as httpRequest } from 'node:http';
import { constants, type IncomingHttpHeaders } from 'node:http2';
import { createInterface } from 'node:readline';
import { atEnd } from '../cluster/cluster.js';
import { framed, onMessages, RawGrpc } from '../cluster/rawGrpc.js';
import { within } from '../cluster/waiting.js';
import { declarationOf, mapScalars, recodeBytes, type Message } from './messages.js';

const ANSWER_MS = 30_000;

/** The responses of one call. An error is the last response. */
class Responses {
  readonly all: Message[] = [];
  hasEnded = false;
  private taken = 0;
  private wake = (): void => undefined;

  constructor(private readonly method: string) {}

  add(message: Message): void {
    this.all.push(recodeBytes(message, 'base64', 'latin1'));
    this.wake();
  }

  /** The next of the responses that match; others are passed over. */
  async next(matches: (message: Message) => boolean = () => true): Promise<Message> {
    for (;;) {
      const message = this.all[this.taken];
      if (message === undefined)
        await within(
          new Promise<void>((resolve) => (this.wake = resolve)),
          ANSWER_MS,
          `a response of ${this.method}`,
        );
      else {
        this.taken += 1;
        if (message.failed !== undefined || matches(message)) return message;
      }
    }
  }
}

export interface Call {
  readonly responses: Responses;
  cancel(): void;
}

export interface GrpcStream extends Call {
  send(request: Message, isLast?: boolean): void;
  /** Stops reading, until the returned function is called. */
  pause(): () => void;
}

export abstract class RawClient {
  /** Begins a call with a single request. */
  abstract begin(method: string, request: Message): Call;

  /** The first response, or the error. */
  call(method: string, request: Message = {}): Promise<Message> {
    return this.begin(method, request).responses.next();
  }
}

export class GrpcClient extends RawClient {
  private readonly connection: RawGrpc;

  constructor(
    port: number,
    private readonly metadata: Readonly<Record<string, string>> = {},
  ) {
    super();
    this.connection = new RawGrpc(port);
  }

  begin(method: string, request: Message): GrpcStream {
    const stream = this.open(method);
    stream.send(request, true);
    return stream;
  }

  open(method: string): GrpcStream {
    const { grpcPath, request, response } = declarationOf(method);
    const responses = new Responses(method);
    const stream = this.connection.open(grpcPath, this.metadata);
    const onStatus = ({ 'grpc-status': code = '0', 'grpc-message': text }: IncomingHttpHeaders): void => {
      if (code !== '0') responses.add({ failed: `${String(code)} ${decodeURIComponent(String(text))}` });
    };
    onMessages(stream, (bytes) => {
      const message = response.toObject(response.decode(bytes), { longs: String, bytes: String });
      responses.add(mapScalars(message, (value) => (value && value !== '0' ? value : undefined)));
    });
    stream
      .on('response', onStatus)
      .on('trailers', onStatus)
      .on('end', () => (responses.hasEnded = true));
    stream.on('error', (error: Error) => responses.add({ failed: error.message }));
    return {
      responses,
      cancel: () => stream.close(constants.NGHTTP2_CANCEL),
      send: (message, isLast = false) => {
        const body = request.encode(request.fromObject(recodeBytes(message, 'latin1', 'base64'))).finish();
        if (isLast) stream.end(framed(body));
        else stream.write(framed(body));
      },
      pause: () => {
        stream.pause();
        return () => void stream.resume();
      },
    };
  }
}

export class GatewayClient extends RawClient {
  private readonly agent = new Agent({ keepAlive: true, timeout: 2_000 });

  constructor(
    private readonly port: number,
    private readonly headers: Readonly<Record<string, string>> = {},
  ) {
    super();
    atEnd(() => this.agent.destroy());
  }

  begin(method: string, message: Message): Call {
    const { agent, port, headers } = this;
    const responses = new Responses(method);
    const fail = (error: Error): void => responses.add({ failed: error.message });
    const path = declarationOf(method).gatewayPath;
    const request = httpRequest(
      { host: '127.0.0.1', port, path, method: 'POST', agent, headers },
      (answer) => {
        createInterface(answer)
          .on('line', (line) => responses.add(gatewayMessage(line, answer.statusCode)))
          .on('close', () => (responses.hasEnded = true))
          .on('error', fail);
      },
    );
    request.on('error', fail).end(JSON.stringify(recodeBytes(message, 'latin1', 'base64')));
    return { responses, cancel: () => void request.destroy() };
  }
}

function gatewayMessage(line: string, status: number | undefined): Message {
  if (!line.startsWith('{')) return { failed: line, status };
  const body = JSON.parse(line) as Message & { readonly result?: Message; readonly error?: string | Message };
  if (body.error === undefined)
    return body.result === undefined ? body : { ...body.result, isStreamed: true };
  const {
    grpc_code: streamCode,
    code = streamCode,
    message,
  } = typeof body.error === 'string' ? body : body.error;
  return { failed: `${String(code)} ${String(message)}`, status, body };
}
