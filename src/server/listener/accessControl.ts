import type { Tokens } from '../../config/tokensFile.js';
import { Access } from '../api/access.js';
import { isOpenToWrites } from '../health/alertConditions.js';
import type { ServerMetrics } from '../metrics/serverMetrics.js';
import type { ServerSetup } from '../setup.js';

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
  if (tls === undefined) log.warn('tokens travel in plain text, so the network can read them: add --tls');
  const close = tokens.watch({
    changed: (current) => {
      access.reconsider();
      log.info('the file of tokens has changed: the new tokens are in use');
      warn(current);
      warnIfOpen();
    },
    unusable: (reason) =>
      log.error({ reason }, 'the file of tokens is not usable: the old tokens stay in use'),
  });
  return { access, close };
}
