import { isAtLeast, UNRESTRICTED } from '../../../config/tokensFile.js';
import { errorOf } from '../../../util/errors.js';
import { inSlices } from '../../../util/slices/inSlices.js';
import { FREE_REPLY_BYTES } from '../../../wire/replyMemory.js';
import { errorKindOf, errorTable, ServiceError } from '../../../protocol/errors.js';
import type { Sliced } from '../../../util/slices/sliced.js';
import {
  type CallContext,
  type Dispatch,
  FAULT_CODES,
  type ParsedValue,
  serializeValuePieces,
  XmlRpcFault,
  type XmlRpcValue,
} from '../../../wire/xmlrpc/index.js';
import type { WaitKind } from '../../admission/waitPolicy.js';
import { type Access, isAudited, levelOf } from '../access.js';
import { noteOf } from '../notes.js';
import { type FaultTranslator, type Method, invalidParams, method, requiredOf, usage } from './method.js';
import { anyArray, text } from './validate.js';
import { tokenItemsOf } from '../../peers/forwardedTokens.js';

/** Other spellings in the assignment's prose, without prefix and in lower case. */
const ALIASES: ReadonlyMap<string, string> = new Map([
  ['getfileinfo', 'getfileinfomap'],
  ['getversion', 'tester_getversion'],
]);

const PREFIX = 'surfstore.';

/** All unknown methods share one metrics label, because clients can send any name. */
const UNKNOWN = 'unknown';

/**
 * Finds and calls methods by name. The prefix `surfstore.` may be left out and letter case does not matter:
 * clients of this assignment differ in both.
 */
export class XmlRpcApi implements MethodDirectory {
  readonly methods: readonly Method[];
  private readonly byKey = new Map<string, Method>();
  /** The multicalls and batches that have made a call other than a read. */
  private readonly writing = new WeakSet<CallContext>();

  constructor(
    methods: readonly Method[],
    private readonly faults: FaultTranslator,
    private readonly access?: Access,
  ) {
    this.methods = [...methods, ...introspectionMethods(() => this)];
    for (const item of this.methods) this.byKey.set(keyOf(item.name), item);
  }

  find(name: string): Method {
    const found = this.byKey.get(keyOf(name));
    if (found === undefined) throw notFound(name);
    return found;
  }

  waitKindOf(name: string): WaitKind | undefined {
    return this.byKey.get(keyOf(name))?.waitsAs;
  }

  /** Handles a top-level call. It is counted under its method name; a multicall counts as one call. */
  readonly dispatch: Dispatch = (name, params, call) => {
    const found = this.byKey.get(keyOf(name));
    call.begin('xmlrpc', found?.name ?? UNKNOWN);
    if (found !== undefined) return this.invoke(found, params, call);
    const verdict = this.access?.check(call, 'prefix read', 'this call');
    throw this.faults.translate(verdict instanceof ServiceError ? verdict : notFound(name));
  };

  /** @throws XmlRpcFault, at once or as a rejection */
  readonly call: Dispatch = (name, params, call) => {
    const found = this.find(name);
    if (isAtLeast(levelOf(found.needs), 'write')) this.writing.add(call);
    return this.invoke(found, params, call);
  };

  /** Clients expect HTTP 503 for a request that is refused before it is parsed. */
  readonly requestFault = (error: unknown): XmlRpcFault | undefined =>
    error instanceof ServiceError && error.kind !== 'overloaded' ? this.faultOf(error) : undefined;

  /** After a write, the error itself would tell the client that nothing was done. */
  readonly waitFault = (error: unknown, call: CallContext): XmlRpcFault | undefined => {
    if (!(error instanceof ServiceError)) return undefined;
    const lost = `the calls were made, but their results are lost: ${error.explanation}`;
    return this.faultOf(this.writing.has(call) ? new ServiceError('timedOut', lost) : error);
  };

  private invoke(
    method: Method,
    params: ParsedValue[],
    call: CallContext,
  ): XmlRpcValue | Promise<XmlRpcValue> {
    const translate = (error: unknown): never => {
      throw this.faults.translate(error);
    };
    const verdict = this.access?.check(call, method.needs, method.name) ?? UNRESTRICTED;
    if (verdict instanceof ServiceError) return translate(verdict);
    if (isAudited(method.needs) || method.isAudited === true) {
      const shown = params
        .slice(0, method.parameters.length)
        .map((each) => (typeof each === 'object' ? '...' : each));
      this.access?.audit(verdict, `${method.name}(${shown.join(', ')})`, noteOf(call), call.connection);
    }
    try {
      const result = method.invoke(params, call, verdict);
      return result instanceof Promise ? result.catch(translate) : result;
    } catch (error) {
      return translate(error);
    }
  }

  faultOf(error: unknown): XmlRpcFault {
    const fault = this.faults.translate(error);
    return fault instanceof XmlRpcFault
      ? fault
      : new XmlRpcFault(FAULT_CODES.INTERNAL_ERROR, 'internal error');
  }
}

function keyOf(name: string): string {
  const lower = name.toLowerCase();
  const key = lower.startsWith(PREFIX) ? lower.slice(PREFIX.length) : lower;
  return ALIASES.get(key) ?? key;
}

function notFound(name: string): XmlRpcFault {
  return new XmlRpcFault(
    FAULT_CODES.METHOD_NOT_FOUND,
    `there is no method ${shorten(name)}; system.listMethods lists those there are`,
  );
}

function shorten(name: string): string {
  return JSON.stringify(name.length > 80 ? `${name.slice(0, 80)}...` : name);
}

/** The maximum number of calls in one multicall. */
const MULTICALL_MAX = 1000;
/** Once the results exceed this size, the remaining calls are not executed. */
const MULTICALL_BYTES_MAX = 16 * 1024 * 1024;
const MULTICALL = 'system.multicall';
const GET_BLOCK = 'surfstore.getblock';
const UPDATE = 'surfstore.updatefile';
const PROPOSE = 'surfstore.propose';

/** The methods of a service, and the way to call one by any of its names. */
interface MethodDirectory {
  readonly methods: readonly Method[];
  /** @throws XmlRpcFault -32601 with a suggestion */
  find(name: string): Method;
  call(name: string, params: ParsedValue[], context: CallContext): XmlRpcValue | Promise<XmlRpcValue>;
  /** The fault for an error of a call. */
  faultOf(error: unknown): XmlRpcFault;
}

/** The methods built on the dispatch table: the `system.*` methods, and those that make a batch of calls. */
function introspectionMethods(directory: () => MethodDirectory): Method[] {
  return [
    method('system.listMethods', 'prefix read', [], 'array', 'The canonical names of all methods.', () =>
      directory()
        .methods.map(({ name }) => name)
        .sort(),
    ),
    method(
      'system.methodSignature',
      'prefix read',
      [text('name')],
      'array',
      'The signatures of a method: each an array of the type returned and the types of the parameters.',
      ([name]) => {
        const { returns, parameters } = directory().find(name);
        const types = parameters.map(({ type }) => type);
        const least = requiredOf(parameters).length;
        return Array.from({ length: types.length - least + 1 }, (_, more) => [
          returns,
          ...types.slice(0, least + more),
        ]);
      },
    ),
    method('system.methodHelp', 'prefix read', [text('name')], 'string', 'What a method does.', ([name]) => {
      const found = directory().find(name);
      return `${usage(found)} -> ${found.returns}\n${found.help}`;
    }),
    method(
      'system.getCapabilities',
      'prefix read',
      [],
      'struct',
      'The specifications that this server follows.',
      capabilities,
    ),
    method(
      MULTICALL,
      'prefix read',
      [anyArray('calls')],
      'array',
      `Makes up to ${MULTICALL_MAX} calls, one after another. Takes structs {methodName, params}; gives for each ` +
        'call an array with its result, or a struct {faultCode, faultString}. When the results take more than 16 MiB, the ' +
        'calls that are left are not made: overloaded.',
      ([calls], { caller }) => multicall(directory(), calls, caller),
      { waitsAs: 'assignment' },
    ),
    method(
      'surfstore.updatefiles',
      'prefix write',
      [anyArray('updates')],
      'array',
      `Makes up to ${MULTICALL_MAX} calls of ${UPDATE} at the same time, in no order. Takes the parameters of each as an ` +
        'array; gives the results as system.multicall does. When none of them has a result the call ends with the fault ' +
        'of the first, or of the first that may still take effect.',
      ([updates], { caller }) => updateFiles(directory(), updates, caller),
      { waitsAs: 'leader' },
    ),
    method(
      'surfstore.proposeAll',
      'peer',
      [anyArray('proposals')],
      'array',
      `Only for the servers of this cluster: makes up to ${MULTICALL_MAX} calls of ${PROPOSE} at the same time. Takes the ` +
        'parameters of each as an array; gives the results as system.multicall does.',
      async ([proposals], { caller }) =>
        (await callTogether(directory(), PROPOSE, 'proposal', withTokens(proposals, caller), caller)).map(
          resultOf,
        ),
      { waitsAs: 'forwarded' },
    ),
  ];
}

function capabilities(): XmlRpcValue {
  const capability = (specUrl: string, specVersion: number): XmlRpcValue =>
    new Map<string, XmlRpcValue>([
      ['specUrl', specUrl],
      ['specVersion', specVersion],
    ]);
  return new Map([
    ['xmlrpc', capability('http://xmlrpc.com/spec', 1)],
    ['faults_interop', capability('http://xmlrpc-epi.sourceforge.net/specs/rfc.fault_codes.php', 20010516)],
    ['introspection', capability('http://xmlrpc-c.sourceforge.net/xmlrpc-c/introspection.html', 1)],
    ['system.multicall', capability('http://www.xmlrpc.com/discuss/msgReader$1208', 1)],
  ]);
}

async function multicall(
  directory: MethodDirectory,
  calls: readonly ParsedValue[],
  context: CallContext,
): Promise<XmlRpcValue> {
  checkCount(calls);
  const results: XmlRpcValue[] = [];
  let bytes = 0;
  let reservedBytes = 0;
  /** Once this is set, no further call is made. */
  let refusal: unknown;
  for (const item of calls) {
    try {
      const { name, params } = readCall(item);
      const found = directory.find(name);
      if (found.name === MULTICALL) {
        throw new XmlRpcFault(FAULT_CODES.INVALID_REQUEST, 'a multicall cannot hold a multicall');
      }
      if (bytes > MULTICALL_BYTES_MAX)
        refusal ??= new ServiceError(
          'overloaded',
          'the results of this multicall are too large; send the rest in another',
        );
      if (refusal !== undefined) throw errorOf(refusal);
      const result = await directory.call(name, params, context);
      const resultBytes = await inSlices(measure(result));
      bytes += resultBytes;
      // A block counts already, and is encoded as the client reads it.
      if (found.name === GET_BLOCK && result instanceof Uint8Array && result.length > FREE_REPLY_BYTES)
        reservedBytes += resultBytes;
      if (bytes - reservedBytes > FREE_REPLY_BYTES) {
        refusal = await context.ticket.reply.keepResults(bytes - reservedBytes)?.then(
          () => undefined,
          (error: unknown) => error,
        );
        reservedBytes = bytes;
        // Only a read may be refused after it was made.
        if (refusal !== undefined && levelOf(found.needs) === 'read') throw errorOf(refusal);
      }
      results.push([result]);
    } catch (error) {
      results.push(structOf(directory.faultOf(error)));
    }
  }
  return results;
}

/** The size of a result once it is encoded. */
function* measure(result: XmlRpcValue): Sliced<number> {
  if (result instanceof Uint8Array) return Math.ceil(result.length / 3) * 4;
  let bytes = 0;
  for (const piece of serializeValuePieces([result])) {
    if (bytes > 0) yield;
    bytes += Buffer.byteLength(piece);
  }
  return bytes;
}

/** Concurrent proposals are batched in the log, so many of these calls take little longer than one. */
function callTogether(
  directory: MethodDirectory,
  name: string,
  noun: string,
  calls: readonly ParsedValue[],
  context: CallContext,
): Promise<(XmlRpcValue | XmlRpcFault)[]> {
  checkCount(calls);
  return Promise.all(
    calls.map(async (params) => {
      try {
        if (!Array.isArray(params))
          throw invalidParams(`each ${noun} is an array: the parameters of ${name}`);
        return await directory.call(name, params, context);
      } catch (error) {
        return directory.faultOf(error);
      }
    }),
  );
}

/** Gives each proposal its own item of the header, unless one item stands for all. */
function withTokens(proposals: readonly ParsedValue[], context: CallContext): readonly ParsedValue[] {
  const items = tokenItemsOf(context);
  if (items.length < 2) return proposals;
  return proposals.map((params, at) => (Array.isArray(params) ? [...params, items[at] ?? ''] : params));
}

async function updateFiles(
  directory: MethodDirectory,
  updates: readonly ParsedValue[],
  context: CallContext,
): Promise<XmlRpcValue> {
  context.ticket.isBatch = true;
  const outcomes = await callTogether(directory, UPDATE, 'update', updates, context);
  const faults = outcomes.filter((outcome) => outcome instanceof XmlRpcFault);
  // One fault stands for all updates, so it must not deny an update that may take effect.
  const fault = faults.find(mayTakeEffect) ?? faults[0];
  if (fault !== undefined && faults.length === outcomes.length) throw fault;
  return outcomes.map(resultOf);
}

function resultOf(outcome: XmlRpcValue | XmlRpcFault): XmlRpcValue {
  return outcome instanceof XmlRpcFault ? structOf(outcome) : [outcome];
}

function mayTakeEffect({ faultCode }: XmlRpcFault): boolean {
  const kind = errorKindOf(faultCode);
  return kind !== undefined && errorTable[kind].outcome === 'unknown';
}

/** @throws XmlRpcFault */
function checkCount(calls: readonly ParsedValue[]): void {
  if (calls.length > MULTICALL_MAX)
    throw invalidParams(`a multicall may hold ${MULTICALL_MAX} calls, this one holds ${calls.length}`);
}

function structOf({ faultCode, faultString }: XmlRpcFault): XmlRpcValue {
  return new Map<string, XmlRpcValue>([
    ['faultCode', faultCode],
    ['faultString', faultString],
  ]);
}

function readCall(item: ParsedValue): { name: string; params: ParsedValue[] } {
  const name = item instanceof Map ? item.get('methodName') : undefined;
  const params = item instanceof Map ? (item.get('params') ?? []) : undefined;
  if (typeof name !== 'string' || !Array.isArray(params)) {
    throw invalidParams('each call of a multicall is a struct {string methodName, array params}');
  }
  return { name, params };
}
