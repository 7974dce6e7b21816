import type { TLSSocketOptions } from 'node:tls';
import { flawOf, type TlsFiles } from '../../config/tlsFiles.js';
import { expiresSoon, expiryText, renewalAdvice } from '../../health/certificateNotes.js';
import { DenialLog } from '../peers/denialLog.js';
import type { Credentials } from '../../wire/net/credentials.js';
import type { TlsOffer } from './tlsSwitch.js';
import type { ServerSetup } from '../setup.js';

const REMINDER_MS = 24 * 60 * 60 * 1000;

/** How this server offers TLS; undefined without `--tls`. */
export function tlsOfferOf({ tls, tokens, options }: ServerSetup): TlsOffer | undefined {
  if (tls === undefined) return undefined;
  const socketOptions = (): TLSSocketOptions => ({
    // HTTP/2 serves only gRPC, so a client that offers both versions must get HTTP/1.
    ...(options.etcd && { ALPNProtocols: ['http/1.1', 'http/1.0', 'h2'] }),
    ...((tokens?.current.certified.size ?? 0) > 0 && {
      secureContext: tls.current.verifyingContext(),
      requestCert: true,
      rejectUnauthorized: false,
    }),
  });
  return {
    context: () => tls.current.context,
    options: socketOptions,
    isRequired: !options.allowPlain,
  };
}

/**
 * The TLS settings for calls to peers. With `--allow-plain`, peers that have no TLS are called in plaintext, so that a
 * running cluster can enable or disable TLS one server at a time.
 */
export function trustOf({ tls, options, log }: ServerSetup): Pick<Credentials, 'ca' | 'onPlain'> {
  if (tls === undefined) return {};
  const denials = new DenialLog(log);
  return {
    ca: () => tls.current.ca,
    onPlain: options.allowPlain ? (address) => denials.calledPlainly(address) : undefined,
  };
}

/** Reloads the `--tls` files when they change, logs the certificate in use, and warns daily near its end. Returns a function that stops this. */
export function followTlsFiles({ tls, server, log }: ServerSetup): () => void {
  if (tls === undefined) return () => undefined;
  const warnOfExpiry = (): void => {
    const { endsAt, authorityEndsAt } = tls.current;
    const now = Date.now();
    if (expiresSoon(endsAt, now))
      log.warn(`the certificate ${expiryText(endsAt, now)}: ${renewalAdvice(authorityEndsAt, now)}`);
  };
  const report = async (files: TlsFiles, text: string): Promise<void> => {
    log.info({ serial: files.serial, endsAt: new Date(files.endsAt).toISOString() }, text);
    warnOfExpiry();
    const flaw = await flawOf(files, server.host);
    if (flaw !== undefined)
      log.warn({ reason: flaw.reason }, 'peers and clients will probably refuse the certificate');
  };
  void report(tls.current, 'TLS is offered');
  const reminders = setInterval(warnOfExpiry, REMINDER_MS).unref();
  const stopWatching = tls.watch({
    changed: (files) => void report(files, 'the files of --tls have changed: new connections use them'),
    unusable: (reason) =>
      log.error({ reason }, 'the files of --tls cannot be used: the earlier ones stay in use'),
  });
  return () => {
    clearInterval(reminders);
    stopWatching();
  };
}
