import type { Agent } from 'node:http';
import xmlrpc from 'xmlrpc';
import type { Credentials } from '../../src/wire/net/credentials.js';
import { lookupOptions } from '../../src/wire/net/lookup.js';
import { agentFor, headersFor, isSecure } from './agent.js';
import { errorOfExchange, GaveUpError, NoAnswerError, NOT_ALLOWED, RpcFault } from './outcome.js';

/** A parameter of a call. The package writes whole numbers as int and strings as string. */
export type RpcParameter = string | number | boolean | readonly RpcParameter[];

/** Is told of each call when it is sent. `outcome` is what {@link RpcClient.call} returns. */
export type CallObserver = (
  method: string,
  params: readonly RpcParameter[],
  outcome: Promise<unknown>,
) => void;

/**
 * Calls one server, through npm's `xmlrpc`: an implementation that is not ours, so that a misunderstanding of the
 * protocol shared by our client and server cannot go unnoticed. It keeps its connection; one call at a time.
 */
export class RpcClient {
  private readonly client: xmlrpc.Client;
  private readonly agent: Agent;
  private hangUps = 0;

  constructor(
    host: string,
    port: number,
    credentials?: Credentials,
    private readonly observer?: CallObserver,
  ) {
    const agent = (this.agent = agentFor(credentials));
    // The package passes its options on to `http.request`, including the agent, which its types do not declare.
    const options = {
      host,
      port,
      path: '/RPC2',
      agent,
      headers: headersFor(credentials),
      ...lookupOptions(host),
    };
    this.client = isSecure(agent) ? xmlrpc.createSecureClient(options) : xmlrpc.createClient(options);
  }

  /**
   * @param timeoutMs after this the connection is closed, so the server knows that the caller has gone
   * @throws RpcFault, NotSentError, NoAnswerError
   */
  call(method: string, params: readonly RpcParameter[], timeoutMs: number): Promise<unknown> {
    const { hangUps } = this;
    const outcome = new Promise((resolve, reject) => {
      const timer = setTimeout(() => {
        reject(new GaveUpError(timeoutMs));
        this.hangUp();
      }, timeoutMs);
      // The callback may be called more than once, as when a connection breaks in the middle of an answer: the first
      // call counts.
      this.client.methodCall(method, [...params], (error: unknown, value: unknown) => {
        clearTimeout(timer);
        if (isAbsent(error)) resolve(value);
        else
          reject(hangUps === this.hangUps ? errorOf(error) : new NoAnswerError('the client stopped waiting'));
      });
    });
    this.observer?.(method, params, outcome);
    return outcome;
  }

  /** Closes the connection, which aborts any call in flight. */
  hangUp(): void {
    this.hangUps += 1;
    this.agent.destroy();
  }
}

function isAbsent(error: unknown): boolean {
  return error === null || error === undefined;
}

function errorOf(error: unknown): Error {
  // A server with --tls-only refuses a plain call without reading it, and so not in XML.
  const body = error instanceof Error && 'body' in error ? String(error.body).trim() : '';
  if (body.startsWith('notAllowed: ')) return new RpcFault(NOT_ALLOWED, body);
  if (!(error instanceof Error) || !('faultCode' in error)) return errorOfExchange(error);
  const text = 'faultString' in error ? String(error.faultString) : error.message;
  return new RpcFault(Number(error.faultCode), text);
}
