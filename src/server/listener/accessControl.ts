import type { Tokens } from '../../config/tokensFile.js';
import { Access } from '../api/access.js';
import { isOpenToWrites } from '../health/alertConditions.js';
import type { ServerMetrics } from '../metrics/serverMetrics.js';
import type { ServerSetup } from '../setup.js';
import { rememberProtection } from './protection.js';

const EXPIRY_CHECK_MS = 1_000;

/** A server's access control, which reloads the token file on changes until it is closed. */
interface AccessControl {
  readonly access: Access;
  close(): void;
}

/** Undefined for a server without tokens. */
export function openAccessControl(setup: ServerSetup, metrics: ServerMetrics): AccessControl | undefined {
  const { tokens, tls, log } = setup;
  const warnIfOpen = (): void => {
    if (isOpenToWrites(setup))
      log.warn('anybody on the network can write: use --tokens, without a * above level read');
  };
  warnIfOpen();
  if (tokens === undefined) return undefined;
  const access = new Access(tokens, metrics.requestsByToken(), log);
  const warn = ({ warnings }: Tokens): void => warnings.forEach((warning) => log.warn(warning));
  warn(tokens.current);
  if (tls === undefined && tokens.current.hasSecrets)
    log.warn('tokens travel in plain text, so the network can read them: add --tls');
  // Open streams and waiting calls of a token end when it expires.
  let checkedAt = Date.now();
  const expiries = setInterval(() => {
    const now = Date.now();
    if (tokens.current.lines.some(({ expiresAt = 0 }) => expiresAt > checkedAt && expiresAt <= now))
      access.reconsider();
    checkedAt = now;
  }, EXPIRY_CHECK_MS).unref();
  const stopWatching = tokens.watch({
    changed: (current) => {
      access.reconsider();
      log.info('the file of tokens has changed: the new tokens are in use');
      warn(current);
      warnIfOpen();
      rememberProtection(setup).catch((error: unknown) =>
        log.error({ err: error }, 'the data directory cannot record that it needs --tokens'),
      );
    },
    unusable: (reason) =>
      log.error({ reason }, 'the file of tokens is not usable: the old tokens stay in use'),
  });
  const close = (): void => {
    clearInterval(expiries);
    stopWatching();
  };
  return { access, close };
}
