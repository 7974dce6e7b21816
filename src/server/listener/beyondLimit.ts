import type { HttpCall } from '../../wire/http/httpCall.js';
import type { ServerRequest } from '../../wire/http/message.js';
import { errorTable } from '../../protocol/errors.js';
import { serializeFault, XmlRpcFault, type XmlRpcServerOptions } from '../../wire/xmlrpc/index.js';
import { addHeaders } from '../api/addedHeaders.js';
import { TOO_MANY_CONNECTIONS, type ConnectionLimit } from './connectionLimit.js';

/** The paths that supervisors, load balancers and operators use for monitoring, including the dashboard. */
const MONITOR_PATH = /^\/(?:|livez|readyz|leader|version|metrics|admin\/status|ui|ui\/.*)$/;
const STREAM_PATH = '/ui/events';

/** The calls of `surfstore status`, and those that the status page and the dashboard of another server make. */
const MONITOR_METHOD =
  /^(?:surfstore\.)?(?:status|trace|sample|logTail|isLeader|isCrashed|crash|restore|makeUnreachableFrom)$/i;
/** No monitoring call is longer than this, so a longer call is rejected without being read. */
const MONITOR_CALL_BYTES_MAX = 2048;

/** Whether the headers show that the body is short enough to be a monitoring call. */
export function isShortCall({ headers }: ServerRequest): boolean {
  return (
    Number(headers['content-length']) <= MONITOR_CALL_BYTES_MAX && headers['content-encoding'] === undefined
  );
}

const RETRY = { 'Retry-After': '1' };

/**
 * Handles requests that arrive while the client connection limit is reached. Health checks and other monitoring
 * requests are still served: a supervisor would mistake a rejection for a dead server, and operators need them most
 * during an overload. Every response closes its connection.
 */
export class BeyondLimit {
  constructor(
    private readonly limit: ConnectionLimit,
    private readonly xmlrpc: XmlRpcServerOptions,
    private readonly servesEtcd = false,
  ) {}

  /**
   * Whether the request may proceed to its API. If not, this method has rejected it in that API's format. An XML-RPC
   * call must be handled with {@link xmlrpcFor}.
   */
  admits(call: HttpCall, isXmlRpc: boolean): boolean {
    const { connection, path, request } = call;
    addHeaders(call.reply, { Connection: 'close' });
    const mayBeMonitor = isXmlRpc
      ? isShortCall(request)
      : (MONITOR_PATH.test(path) || (this.servesEtcd && path === '/health')) &&
        this.limit.admitsMonitor(connection, path === STREAM_PATH ? 'stream' : 'probe');
    if (mayBeMonitor) return true;
    this.limit.refuse(connection);
    if (isXmlRpc && request.method === 'POST')
      call.send(200, 'text/xml', serializeFault(errorTable.overloaded.code, TOO_MANY_CONNECTIONS), RETRY);
    else call.text(503, TOO_MANY_CONNECTIONS, RETRY);
    return false;
  }

  /** An XML-RPC handler that allows only the monitoring methods. */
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
