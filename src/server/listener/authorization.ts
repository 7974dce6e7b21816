import type { AccessLevel } from '../../config/tokensFile.js';
import { errorTable, type ServiceError } from '../../protocol/errors.js';
import type { HttpCall } from '../../wire/http/httpCall.js';
import { serializeFault, XmlRpcFault, type XmlRpcServerOptions } from '../../wire/xmlrpc/index.js';
import type { Access } from './access.js';
import { isShortCall } from './beyondLimit.js';
import type { RequestLevels, Route } from '../api/surfaces.js';

/**
 * Lets a request in, or refuses it, by its head alone: a long body of a refused request is never held. XML-RPC
 * calls and JSON messages say in their bodies what they want, so their surfaces check again.
 */
export class Authorization {
  /** @param peerHeader lifts the limits of bodies and connections, so only peers may send it */
  constructor(
    private readonly access: Access,
    private readonly peerHeader: string,
  ) {}

  /**
   * Whether a request goes on to its route or page; otherwise it is answered here.
   *
   * @param target undefined when nothing lives at its path
   */
  admits(call: HttpCall, target: Pick<Route, 'needs' | 'claimsPeer'> | undefined): boolean {
    const { path, request } = call;
    const listed = target === undefined ? [] : requestsAt(target.needs, path);
    const found = listed.find(({ method }) => method === (call.isRead ? 'GET' : request.method));
    const error =
      this.enter(call, target?.claimsPeer?.(call) === true) ??
      this.access.check(call, found?.needs ?? 'read', found?.name ?? 'this request');
    if (error !== undefined) {
      call.begin('gate', 'refused');
      this.access.refuse(call, error.message);
      return false;
    }
    if (found !== undefined || target === undefined || this.access.allows(request.headers, 'peer'))
      return true;
    // The route is not asked: it may do something that was given no level.
    const allowed = listed.map(({ method }) => (method === 'GET' ? 'GET, HEAD' : method)).join(', ');
    if (allowed === '') call.text(404, 'Nothing lives here.');
    else call.text(405, `This path is asked with ${allowed}.`, { Allow: allowed });
    return false;
  }

  /** The XML-RPC surface for this request; undefined when it is refused here. */
  xmlrpcFor(call: HttpCall, xmlrpc: XmlRpcServerOptions): XmlRpcServerOptions | undefined {
    const { access } = this;
    const { code } = errorTable.notAllowed;
    const error =
      this.enter(call, false) ??
      access.check(call, isShortCall(call.request) ? 'open' : 'read', 'a call without a short, plain body');
    if (error !== undefined) {
      call.begin('gate', 'refused');
      access.markRefused(call, error.message);
      call.send(access.statusFor(call), 'text/xml', serializeFault(code, error.message));
      return undefined;
    }
    if (call.request.headers.authorization !== undefined) return xmlrpc;
    return {
      ...xmlrpc,
      dispatch: (methodName, params, context) => {
        try {
          return xmlrpc.dispatch(methodName, params, context);
        } catch (fault) {
          if (fault instanceof XmlRpcFault && fault.faultCode === code)
            access.markRefused(call, fault.faultString);
          throw fault;
        }
      },
    };
  }

  /** Counts the request. @returns the error of one that claims to come from a peer, and does not */
  private enter(call: HttpCall, claimsPeer: boolean): ServiceError | undefined {
    const { headers } = call.request;
    this.access.count(headers);
    if (!claimsPeer && headers[this.peerHeader] === undefined) return undefined;
    return this.access.check(call, 'peer', 'a request in the name of a server');
  }
}

interface ListedRequest {
  /** Such as `GET /keys/*`. */
  readonly name: string;
  readonly method: string;
  readonly pattern: string;
  readonly needs: AccessLevel;
}

const tables = new WeakMap<RequestLevels, readonly ListedRequest[]>();

/** The requests that are listed under the longest pattern that fits the path. */
function requestsAt(levels: RequestLevels, path: string): ListedRequest[] {
  const table = tables.get(levels) ?? tableOf(levels);
  const best = table.find(({ pattern }) =>
    pattern.endsWith('*') ? path.startsWith(pattern.slice(0, -1)) : path === pattern,
  );
  return table.filter(({ pattern }) => pattern === best?.pattern);
}

function tableOf(levels: RequestLevels): readonly ListedRequest[] {
  const table = Object.entries(levels)
    .map(([name, needs]) => {
      const [method = '', pattern = ''] = name.split(' ');
      return { name, method, pattern, needs };
    })
    .sort((one, other) => other.pattern.length - one.pattern.length);
  tables.set(levels, table);
  return table;
}
