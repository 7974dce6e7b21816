import type { Principal } from '../../config/tokensFile.js';
import { errorTable, ServiceError } from '../../protocol/errors.js';
import type { HttpCall } from '../../wire/http/httpCall.js';
import { serializeFault, XmlRpcFault, type XmlRpcServerOptions } from '../../wire/xmlrpc/index.js';
import { type Access, isAudited, refuse, markRefused, meets, type Needs } from '../api/access.js';
import { noteOf } from '../api/notes.js';
import { isShortCall } from './beyondLimit.js';
import type { RequestLevels, Route } from '../api/apis.js';

/**
 * Authorizes a request from its headers alone, so that the body of a rejected request is never buffered. XML-RPC calls
 * and JSON messages name their operation in the body, so those APIs check again.
 */
export class Authorization {
  /** @param peerHeader lifts the body size and connection limits, so only peers may send it */
  constructor(
    private readonly access: Access,
    private readonly peerHeader: string,
  ) {}

  /**
   * The principal of a request that may proceed to its route or page. Undefined if this method has sent the response.
   * @param target undefined if no route or page matches the path
   */
  admit(
    call: HttpCall,
    target: Pick<Route, 'needs' | 'claimsPeer' | 'acceptsCertificate'> | undefined,
  ): Principal | undefined {
    const { path, request } = call;
    const listed = target === undefined ? [] : requestsAt(target.needs, path);
    const found = listed.find(({ method }) => method === (call.isRead ? 'GET' : request.method));
    const certified = target?.acceptsCertificate && found && this.admitCertificate(call, found.needs);
    if (certified !== undefined) return certified;
    const verdict =
      this.enter(call, target?.claimsPeer?.(call) === true) ??
      this.access.check(call, found?.needs ?? 'prefix read', found?.name ?? 'this request');
    if (verdict instanceof ServiceError) {
      call.begin('gate', 'refused');
      refuse(call, verdict);
      return undefined;
    }
    if (found !== undefined && (isAudited(found.needs) || found.needs === 'peer'))
      this.access.audit(verdict, `${found.method} ${path}`, noteOf(call), call.connection);
    if (found !== undefined || target === undefined || this.access.allows(request.headers, 'peer'))
      return verdict;
    // Do not call the route: it might handle a request for which no permission is declared.
    const allowed = listed.map(({ method }) => (method === 'GET' ? 'GET, HEAD' : method)).join(', ');
    if (allowed === '') call.text(404, 'Not found.');
    else call.text(405, `Method not allowed; use ${allowed}.`, { Allow: allowed });
    return undefined;
  }

  /** Calls `proceed` when the request's token can be judged, which is at once unless the token is unknown. */
  whenKnown(call: HttpCall, isXmlRpc: boolean, proceed: () => void): void {
    if (!this.access.mayBeNew(call.request.headers)) {
      proceed();
      return;
    }
    this.access
      .catchUp()
      .then((failure) => {
        if (call.isGone) return;
        if (failure === undefined) {
          proceed();
          return;
        }
        call.begin('gate', 'refused');
        const headers = { Connection: 'close', 'Retry-After': '1' };
        if (isXmlRpc) call.send(200, 'text/xml', serializeFault(failure.code, failure.message), headers);
        else call.text(503, failure.message, headers);
      })
      .catch((error: unknown) => {
        call.internalError(error);
        call.connection.destroy();
      });
  }

  /** The XML-RPC handler for this request; undefined if this method has rejected the request. */
  xmlrpcFor(call: HttpCall, xmlrpc: XmlRpcServerOptions): XmlRpcServerOptions | undefined {
    const { access } = this;
    const { code } = errorTable.notAllowed;
    const verdict =
      this.enter(call, false) ??
      access.check(
        call,
        isShortCall(call.request) ? 'open' : 'prefix read',
        'a call without a short, plain body',
      );
    if (verdict instanceof ServiceError) {
      call.begin('gate', 'refused');
      call.send(markRefused(call, verdict), 'text/xml', serializeFault(code, verdict.message));
      return undefined;
    }
    if (call.request.headers.authorization !== undefined) return xmlrpc;
    const askForToken = (fault: unknown): never => {
      if (fault instanceof XmlRpcFault && fault.faultCode === code)
        markRefused(call, fault, fault.faultString);
      throw fault;
    };
    return {
      ...xmlrpc,
      dispatch: (methodName, params, context) => {
        try {
          const result = xmlrpc.dispatch(methodName, params, context);
          return result instanceof Promise ? result.catch(askForToken) : result;
        } catch (fault) {
          return askForToken(fault);
        }
      },
    };
  }

  /** Counts the request if its client certificate suffices. A token takes precedence. */
  private admitCertificate(
    { request: { headers }, connection }: HttpCall,
    needs: Needs,
  ): Principal | undefined {
    if (headers.authorization !== undefined || headers[this.peerHeader] !== undefined) return undefined;
    const holder = this.access.certifiedHolderOf(connection);
    if (holder === undefined || !meets(holder, needs)) return undefined;
    this.access.countAs(holder);
    return holder;
  }

  /** Counts the request. @returns an error if it claims to come from a peer but lacks the `peer` permission */
  private enter(call: HttpCall, claimsPeer: boolean): ServiceError | undefined {
    const { headers } = call.request;
    this.access.count(headers);
    if (!claimsPeer && headers[this.peerHeader] === undefined) return undefined;
    const verdict = this.access.check(call, 'peer', 'a request that claims to come from a peer');
    return verdict instanceof ServiceError ? verdict : undefined;
  }
}

interface ListedRequest {
  /** Such as `GET /keys/*`. */
  readonly name: string;
  readonly method: string;
  readonly pattern: string;
  readonly needs: Needs;
}

const tables = new WeakMap<RequestLevels, readonly ListedRequest[]>();

/** The requests declared under the longest pattern that matches the path. */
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
