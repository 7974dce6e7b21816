import { mediaTypeOf, type Refusal, type ServerRequest } from '../../wire/http/message.js';

/** Checks that apply to every API: rejects a request without Host, and JSON that was posted to the XML-RPC path. */
export function misdirected(request: ServerRequest, path: string): Refusal | undefined {
  return withoutHost(request) ?? jsonWithoutPath(request, path);
}

const ENTITY_TAG_CONDITIONS = ['if-match', 'if-none-match'];
const PRECONDITIONS = ['if-unmodified-since', ...ENTITY_TAG_CONDITIONS];

/**
 * RFC 9110, section 13: a conditional write must not be done unless its condition is known to hold. The PUT of a block
 * is exempt, because it stores the block under its hash and so overwrites nothing.
 * @param hasEntityTags whether the route evaluates `If-Match` and `If-None-Match`
 */
export function unsupportedPrecondition(
  { method, headers }: ServerRequest,
  hasEntityTags: boolean,
): Refusal | undefined {
  if (method !== 'POST' && method !== 'DELETE' && (method !== 'PUT' || !hasEntityTags)) return undefined;
  const header = PRECONDITIONS.find((name) => headers[name] !== undefined);
  if (header === undefined || (hasEntityTags && ENTITY_TAG_CONDITIONS.includes(header))) return undefined;
  const reason =
    `Conditional writes are not supported here with the header ${header}, so this request was not executed. ` +
    'Use If-Match or If-None-Match at /values/KEY, /files/NAME or /keys/KEY, or a transaction.';
  return { status: 400, reason };
}

/** RFC 9112, section 3.2. */
function withoutHost({ headers, httpVersion }: ServerRequest): Refusal | undefined {
  if (httpVersion !== '1.1' || headers.host !== undefined) return undefined;
  return { status: 400, reason: 'A request of HTTP/1.1 needs the header Host.' };
}

/** HTTP clients normalize dot segments, so a request for `/keys/..` arrives as `/`. */
function jsonWithoutPath({ method, headers }: ServerRequest, path: string): Refusal | undefined {
  if (method !== 'POST' || (path !== '/' && path !== '/RPC2')) return undefined;
  if (mediaTypeOf(headers) !== 'application/json') return undefined;
  const reason =
    'Calls here are XML-RPC. JSON goes to /messages or /keys/KEY; "." and ".." cannot be keys, because HTTP clients ' +
    'treat them as relative path segments.';
  return { status: 400, reason };
}
