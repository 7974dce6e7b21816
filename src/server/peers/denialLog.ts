import type { Logger } from 'pino';
import type { NodeId } from '../../raft/types.js';
import type { CertificateProblem } from '../../wire/net/clientCertificate.js';

/** Minimum interval between two identical warnings. */
const REMINDER_MS = 600_000;

/** Maps the error text of a failed peer call to the warning for the operator. */
const MEANINGS: readonly (readonly [RegExp, string])[] = [
  [
    /certificate is not trusted: .*clock/,
    "a peer's certificate is not valid at this time: check the clock of this machine, and the dates of the certificate",
  ],
  [
    /certificate is not trusted: (it is not for|Hostname\/IP does not match)/,
    "a peer's certificate is not trusted for its host: run surfstore certs --renew with the current cluster file, and copy the files to that peer",
  ],
  [
    /certificate is not trusted/,
    "a peer's certificate is not trusted: give all servers the same files of --tls",
  ],
  [/does not speak TLS/, 'a peer has no TLS: start it with --tls, or this server with --allow-plain'],
  [/notAllowed: .*only TLS/, 'a peer accepts only TLS: start this server with --tls'],
  [/notAllowed: /, "a peer does not accept this server's token: give all servers the same file of --tokens"],
];

/**
 * Warns about peers and clients whose tokens or certificates do not match. An unreachable peer is normal whenever a cluster starts,
 * but these failures persist until the operator acts.
 */
export class DenialLog {
  private readonly warnedAt = new Map<string, number>();

  constructor(private readonly log: Pick<Logger, 'warn'>) {}

  /**
   * Records that a message to a peer failed for the given reason.
   * @returns whether the cause was a token or TLS mismatch
   */
  failed(peer: NodeId, reason: string): boolean {
    const [, meaning] = MEANINGS.find(([words]) => words.test(reason)) ?? [];
    if (meaning !== undefined) this.warn(String(peer), { peer, reason }, meaning);
    return meaning !== undefined;
  }

  calledPlainly(address: string): void {
    this.warn(
      address,
      { address },
      'a peer has no TLS, and is called in plain text and without a token: start it with --tls, then remove --allow-plain from all servers',
    );
  }

  /** One warning covers all clients with the same kind of problem, because anybody can connect. */
  refusedClient(address: string | undefined, { kind, name }: CertificateProblem): void {
    this.warn('client', { address, name }, `a client's certificate is refused: ${kind}`);
  }

  private warn(subject: string, fields: object, text: string): void {
    const key = `${subject} ${text}`;
    const now = performance.now();
    if (now - (this.warnedAt.get(key) ?? -Infinity) < REMINDER_MS) return;
    this.warnedAt.set(key, now);
    this.log.warn(fields, text);
  }
}
