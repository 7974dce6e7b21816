import { commonNameText, type Principal } from '../../../config/tokensFile.js';
import type { Exchange } from '../../../wire/grpc/exchange.js';
import type { GrpcError } from '../../../wire/grpc/status.js';
import {
  type CertificateProblem,
  certifiedNameOf,
  invalidCertificateOf,
} from '../../../wire/net/clientCertificate.js';
import { type Access, levelOf, meets, type Needs, retains, tokenIn } from '../access.js';
import { etcdError } from './errors.js';
import type { EtcdMethod, EtcdParts } from './method.js';
import type { TokenProblem } from '../tokenHolders.js';

/** The password is one of our tokens, and is also the result, which is therefore valid on every server and after restarts. */
export function authenticateMethod({ header }: EtcdParts, access: Access | undefined): EtcdMethod {
  return {
    name: 'Auth/Authenticate',
    paths: ['auth/authenticate'],
    needs: 'open',
    run: async ({ password }: { readonly password: string }) => {
      if (access === undefined) throw etcdError('noAuthentication');
      const failure = access.find(password) === 'unknown' ? await access.catchUp() : undefined;
      if (failure !== undefined) throw failure;
      if (typeof access.find(password) === 'object') return { header: header(), token: password };
      access.countAs(undefined);
      throw etcdError('wrongPassword');
    },
  };
}

/** Counts and authorizes a call. Open methods ignore an unknown token, because clients send it while they log in again. */
export function admit(access: Access, found: Principal | TokenProblem, needs: Needs): Principal | GrpcError {
  const principal = typeof found === 'string' ? undefined : found;
  access.countAs(principal);
  if (needs === 'open') return principal ?? access.current.everybody;
  return principal !== undefined && meets(principal, needs) ? principal : refusalOf(access, principal);
}

/** The error for a call in progress that has lost a permission since it was admitted. */
export function revocationOf(
  access: Access,
  exchange: Exchange,
  needs: Needs,
  admitted: Principal,
): GrpcError | undefined {
  const found = holderOf(access, exchange);
  const principal = typeof found === 'string' ? undefined : found;
  return needs === 'open' || retains(principal, admitted, levelOf(needs))
    ? undefined
    : refusalOf(access, principal);
}

/** Why the certificate of a client that has been refused did not count; undefined if there is none, or if it did. */
export function certificateProblemOf(
  { current }: Access,
  { connection }: Exchange,
): CertificateProblem | undefined {
  const name = certifiedNameOf(connection);
  if (name === undefined) return invalidCertificateOf(connection);
  return current.certified.has(name)
    ? undefined
    : { kind: 'its name has no cert: line in the file of --tokens', name: commonNameText(name) };
}

/** A token takes precedence over a certificate. */
export function holderOf(access: Access, { metadata, connection }: Exchange): Principal | TokenProblem {
  const { current } = access;
  const { authorization, token = authorization?.includes(' ') === true ? tokenIn(metadata) : authorization } =
    metadata;
  if (token !== undefined) return access.find(String(token));
  return access.certifiedHolderOf(connection) ?? current.everybody;
}

function refusalOf({ current }: Access, principal: Principal | undefined): GrpcError {
  if (principal === undefined) return etcdError('invalidToken');
  return etcdError(principal === current.everybody ? 'noUser' : 'permissionDenied');
}
