// Authorization. Every operation calls one of these checks before it reads state or proposes a command.
import { type Principal, type AccessLevel, isAtLeast } from '../../config/tokensFile.js';
import { nameOfBytes } from '../../protocol/binaryNames.js';
import { ServiceError } from '../../protocol/errors.js';
import { type NameSpace, CLUSTER_KEY } from '../../protocol/records.js';
import { type Right, isGrantedAnywhere, isGranted, grantText } from '../../util/grants.js';
import { type KeyRange, sharedPrefix, boundsOf } from '../stateMachine/keyRange.js';
import type { RequestContext } from './context.js';

/** A refusal repeats at most this much of a name, and of the caller's permissions. It must fit into a status line. */
const SHOWN_CHARS_MAX = 300;

/** The caller lacks a permission; nothing was done. */
export class PermissionError extends ServiceError {
  /** @param lack such as "this call needs a token of level read" */
  constructor(lack: string, principal: Principal) {
    super('notAllowed', `${lack}; ${principal.name} has ${shortened(permissionsText(principal))}`);
  }
}

/** For an operation on the whole store or on the cluster, which no prefix permits. @throws PermissionError */
export function requireLevel({ principal }: RequestContext, level: AccessLevel): void {
  if (!isAtLeast(principal.level, level))
    throw new PermissionError(`this call needs ${levelText(level, principal)}`, principal);
}

/** For an operation that involves no names, and so needs the right under any one prefix. @throws PermissionError */
export function requireAnyPrefix({ principal }: RequestContext, right: Right, of?: NameSpace): void {
  if (!isAtLeast(principal.level, right) && !isGrantedAnywhere(principal.grants, right, of))
    throw lacking(principal, right, of ?? 'keys', 'PREFIX');
}

/** For the status and the members, which contain no names of files or keys. @throws PermissionError */
export function requireStatus(context: RequestContext): void {
  if (!isGrantedAnywhere(context.principal.grants, 'read')) requireLevel(context, 'monitor');
}

/** For one name, or for a listing or change feed of the names that begin with it. @throws PermissionError */
export function requireName({ principal }: RequestContext, right: Right, of: NameSpace, name: string): void {
  if (!permits(principal, right, of, name)) throw lacking(principal, right, of, name);
}

/** For a range of keys, which must lie within one prefix of the caller. @throws PermissionError */
export function requireRange(context: RequestContext, right: Right, range: KeyRange): void {
  requireName(
    context,
    right,
    'keys',
    range.end === undefined ? range.key : nameOfBytes(sharedPrefix(boundsOf(range))),
  );
}

/**
 * For a listing that is filtered: the parts of `prefix` that the caller may read, as prefixes that do not overlap.
 * @throws PermissionError if the caller has chosen a prefix under which it may read nothing
 */
export function readablePrefixes({ principal }: RequestContext, of: NameSpace, prefix: string): string[] {
  if (permits(principal, 'read', of, prefix)) return [prefix];
  const inside = principal.grants.flatMap((grant) =>
    grant.of === of && grant.prefix.startsWith(prefix) ? grant.prefix : [],
  );
  if (inside.length === 0 && prefix !== '') throw lacking(principal, 'read', of, prefix);
  return [...new Set(inside)].filter(
    (one) => !inside.some((other) => other !== one && one.startsWith(other)),
  );
}

/** Whether the caller lacks the right to this key, but needs the key in order to sync its files. */
export function needsForSync({ principal }: RequestContext, right: Right, key: string): boolean {
  return (
    key === CLUSTER_KEY &&
    !permits(principal, right, 'keys', key) &&
    isGrantedAnywhere(principal.grants, right, 'files')
  );
}

export function permits({ level, grants }: Principal, right: Right, of: NameSpace, name: string): boolean {
  return isAtLeast(level, right) || isGranted(grants, right, of, name);
}

export function permitsAll(principal: Principal, right: Right, keys: Iterable<string>): boolean {
  if (permits(principal, right, 'keys', '')) return true;
  for (const key of keys) if (!isGranted(principal.grants, right, 'keys', key)) return false;
  return true;
}

/** For the keys of a lease. The refusal does not name them, because the caller has not. @throws PermissionError */
export function requireLease({ principal }: RequestContext, right: Right, keys: Iterable<string>): void {
  if (!permitsAll(principal, right, keys))
    throw new PermissionError(`this call needs the permission to ${right} all keys of the lease`, principal);
}

/** Describes the token that this principal would need for a level. */
export function levelText(level: AccessLevel, { grants }: Principal): string {
  const isTooNarrow = (level === 'read' || level === 'write') && isGrantedAnywhere(grants, level);
  return `a token of level ${level}${isTooNarrow ? ' that is not limited to prefixes' : ''}`;
}

/** Names the permission for the folder of the name, which is what an operator would grant. */
function lacking(principal: Principal, right: Right, of: NameSpace, name: string): PermissionError {
  const prefix = name.slice(0, name.lastIndexOf('/') + 1) || name;
  const missing = grantText({ right, of, prefix: prefix.slice(0, SHOWN_CHARS_MAX) });
  return new PermissionError(`this call needs the permission ${shortened(missing)}`, principal);
}

function permissionsText({ level, grants }: Principal): string {
  return [...(level === 'open' && grants.length > 0 ? [] : [level]), ...grants.map(grantText)].join(',');
}

function shortened(text: string): string {
  return text.length > SHOWN_CHARS_MAX ? `${text.slice(0, SHOWN_CHARS_MAX).toWellFormed()}...` : text;
}
