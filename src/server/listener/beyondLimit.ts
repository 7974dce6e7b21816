import type { HttpCall } from '../../wire/http/httpCall.js';
import type { ServerRequest } from '../../wire/http/message.js';
import { errorTable } from '../../protocol/errors.js';
import { serializeFault, XmlRpcFault, type XmlRpcServerOptions } from '../../wire/xmlrpc/index.js';
import { addHeaders } from './addedHeaders.js';
import { TOO_MANY_CONNECTIONS, type ConnectionLimit } from './connectionLimit.js';

/** The pages that supervisors, load balancers and operators ask for, and the dashboard. */
const MONITOR_PATH = /^\/(?:|livez|readyz|leader|version|metrics|admin\/status|ui|ui\/.*)$/;
const STREAM_PATH = '/ui/events';

/** The calls of `surfstore status`, and those that the status page and the dashboard of another server make. */
const MONITOR_METHOD =
  /^(?:surfstore\.)?(?:status|trace|sample|logTail|isLeader|isCrashed|crash|restore|makeUnreachableFrom)$/i;
/** None of them is longer, so a longer call is refused unread. */
const MONITOR_CALL_BYTES_MAX = 2048;

/** Whether the head shows that the body is no longer than the call of a monitor. */
export function isShortCall({ headers }: ServerRequest): boolean {
  return (
    Number(headers['content-length']) <= MONITOR_CALL_BYTES_MAX && headers['content-encoding'] === undefined
  );
}

const RETRY = { 'Retry-After': '1' };

/**
 * Decides on requests that come while clients hold all connections. Monitors are answered: a supervisor would mistake a
 * refusal for a dead server, and an operator needs them most just then. Every answer closes its connection.
 */
export class BeyondLimit {
  constructor(
    private readonly limit: ConnectionLimit,
    private readonly xmlrpc: XmlRpcServerOptions,
  ) {}

  /**
   * Whether the request goes on to its surface; otherwise it is refused here, in the format of that surface. An XML-RPC
   * call must go on with {@link xmlrpcFor}.
   */
  admits(call: HttpCall, isXmlRpc: boolean): boolean {
    const { connection, path, request } = call;
    addHeaders(call.reply, { Connection: 'close' });
    const mayBeMonitor = isXmlRpc
      ? isShortCall(request)
      : MONITOR_PATH.test(path) &&
        this.limit.admitsMonitor(connection, path === STREAM_PATH ? 'stream' : 'probe');
    if (mayBeMonitor) return true;
    this.limit.refuse(connection);
    if (isXmlRpc && request.method === 'POST')
      call.send(200, 'text/xml', serializeFault(errorTable.overloaded.code, TOO_MANY_CONNECTIONS), RETRY);
    else call.text(503, TOO_MANY_CONNECTIONS, RETRY);
    return false;
  }

  /** The XML-RPC surface with the methods of monitors alone. */
  xmlrpcFor({ connection, reply }: HttpCall): XmlRpcServerOptions {
    return {
      ...this.xmlrpc,
      dispatch: (methodName, params, context) => {
        if (MONITOR_METHOD.test(methodName) && this.limit.admitsMonitor(connection, 'probe'))
          return this.xmlrpc.dispatch(methodName, params, context);
        this.limit.refuse(connection);
        addHeaders(reply, RETRY);
        throw new XmlRpcFault(errorTable.overloaded.code, TOO_MANY_CONNECTIONS);
      },
    };
  }
}
