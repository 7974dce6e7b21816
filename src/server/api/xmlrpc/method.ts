import type { Principal } from '../../../config/tokensFile.js';
import type { RequestId } from '../../../protocol/command.js';
import { InputError } from '../../../protocol/inputError.js';
import { counted } from '../../../util/format.js';
import { BlockTooLargeError } from '../../blocks/blockStore.js';
import { blockErrorOf } from '../../blocks/clusterBlocks.js';
import { ServiceError, errorTable, leaderHint } from '../../../protocol/errors.js';
import {
  type CallContext,
  FAULT_CODES,
  type ParsedValue,
  XmlRpcDateTime,
  XmlRpcDouble,
  XmlRpcFault,
  type XmlRpcValue,
} from '../../../wire/xmlrpc/index.js';
import type { WaitKind } from '../../admission/waitPolicy.js';
import type { Members } from '../../peers/members.js';
import type { RequestContext } from '../../service/context.js';
import type { Needs } from '../access.js';
import { noteOf } from '../notes.js';

/** The types of XML-RPC, by the names used in `system.methodSignature`. */
export type TypeName = 'string' | 'int' | 'boolean' | 'base64' | 'array' | 'struct';

/** A parameter: its documented name, its type on the wire, and the check that converts it. */
export interface Parameter<T> {
  readonly name: string;
  readonly type: TypeName;
  /** Whether the parameter may be omitted. If so, all later ones must be optional too. */
  readonly isOptional?: boolean;
  /** Whether the argument is passed in the request context, as its request id. */
  readonly isRequestId?: boolean;
  /** @throws XmlRpcFault -32602 */
  check(value: ParsedValue): T;
}

/** One method of the service: the description that dispatch, validation and introspection share. */
export interface Method {
  /** Canonical name with its prefix, such as `surfstore.updatefile`. */
  readonly name: string;
  /** The permission required to call it. */
  readonly needs: Needs;
  /** The audit log has such calls, besides those that need `operate` or `backup`. */
  readonly isAudited?: true;
  /** How the call waits for memory. @default like any other */
  readonly waitsAs?: WaitKind | undefined;
  readonly parameters: readonly Parameter<unknown>[];
  readonly returns: TypeName;
  readonly help: string;
  /** @throws XmlRpcFault, ServiceError, or rejects with either */
  invoke(
    params: readonly ParsedValue[],
    caller: CallContext,
    principal: Principal,
  ): XmlRpcValue | Promise<XmlRpcValue>;
}

type ArgumentsOf<P extends readonly Parameter<unknown>[]> = {
  [I in keyof P]: P[I] extends Parameter<infer T> ? T : never;
};

/** Describes a method; `run` gets its arguments checked and in order. */
export function method<const P extends readonly Parameter<unknown>[]>(
  name: string,
  needs: Needs,
  parameters: P,
  returns: TypeName,
  help: string,
  run: (
    args: ArgumentsOf<P>,
    context: RequestContext & { readonly caller: CallContext },
  ) => XmlRpcValue | Promise<XmlRpcValue>,
  { waitsAs }: Pick<Method, 'waitsAs'> = {},
): Method {
  const requestAt = parameters.findIndex(({ isRequestId }) => isRequestId === true);
  return {
    name,
    needs,
    waitsAs,
    parameters,
    returns,
    help,
    invoke(params, caller, principal) {
      const least = requiredOf(parameters).length;
      if (params.length < least || params.length > parameters.length) {
        const count = `${least === parameters.length ? '' : `${least} to `}${countOf(parameters.length)}`;
        throw invalidParams(`${usage(this)} takes ${count}, got ${params.length}`);
      }
      const args = params.map((value, position) => parameters[position]?.check(value));
      const request = requestAt < 0 ? undefined : (args[requestAt] as RequestId | undefined);
      return run(args as ArgumentsOf<P>, { principal, caller, request, note: noteOf(caller) });
    },
  };
}

/**
 * How a method is called, such as `surfstore.updatefile(string filename, int version, array hashlist[, string
 * request[, int epoch]])`.
 */
export function usage({ name, parameters }: Pick<Method, 'name' | 'parameters'>): string {
  const texts = parameters.map(({ type, name: label, isOptional }, position) => {
    const text = `${position === 0 ? '' : ', '}${type} ${label}`;
    return isOptional === true ? `[${text}` : text;
  });
  const closing = ']'.repeat(parameters.length - requiredOf(parameters).length);
  return `${name}(${texts.join('')}${closing})`;
}

/** The parameters that no call may leave out. */
export function requiredOf(parameters: Method['parameters']): Method['parameters'] {
  return parameters.filter(({ isOptional }) => isOptional !== true);
}

/** The type of a value as a person would name it. */
export function typeOf(value: ParsedValue): string {
  if (value === null) return 'nil';
  if (Array.isArray(value)) return 'array';
  if (value instanceof Map) return 'struct';
  if (value instanceof Uint8Array) return 'base64';
  if (value instanceof XmlRpcDouble) return 'double';
  if (value instanceof XmlRpcDateTime) return 'dateTime.iso8601';
  if (typeof value === 'string' || typeof value === 'boolean') return typeof value;
  return 'int';
}

function countOf(parameters: number): string {
  if (parameters === 0) return 'no parameters';
  return counted(parameters, 'parameter');
}

/** The fault for a call with invalid arguments. Nothing was done. */
export function invalidParams(explanation: string): XmlRpcFault {
  return new XmlRpcFault(FAULT_CODES.INVALID_PARAMS, explanation);
}

/** Turns the errors of this service into faults with stable codes and words. */
export class FaultTranslator {
  constructor(private readonly members: Pick<Members, 'addressOf'>) {}

  /**
   * The fault for an error of this service; any other error unchanged, which the XML-RPC server reports as internal.
   */
  translate(error: unknown): unknown {
    if (error instanceof ServiceError) return new XmlRpcFault(error.code, this.explain(error));
    const kind = blockErrorOf(error);
    if (kind !== undefined)
      return new XmlRpcFault(errorTable[kind].code, `${errorTable[kind].word}: ${(error as Error).message}`);
    if (error instanceof BlockTooLargeError || error instanceof InputError)
      return invalidParams(error.message);
    return error;
  }

  /** The error message. For `notLeader` it includes the leader's address, if known. */
  private explain(error: ServiceError): string {
    if (error.kind !== 'notLeader') return error.message;
    const leader = error.leader === null ? undefined : this.members.addressOf(error.leader);
    return `${error.message}; ${leader === undefined ? 'no leader is known at the moment' : leaderHint(leader)}`;
  }
}
