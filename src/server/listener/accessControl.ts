import type { Tokens } from '../../config/tokensFile.js';
import { Access } from '../api/access.js';
import { isOpenToWrites } from '../health/alertConditions.js';
import type { ServerMetrics } from '../metrics/serverMetrics.js';
import type { ServerSetup } from '../setup.js';
import { rememberProtection } from './protection.js';
import { TokenRounds } from '../api/tokenRounds.js';
import type { ReplicatedLog } from '../service/replicatedLog.js';
import type { TokenUses } from '../service/tokenUses.js';
import type { TokenTable } from '../stateMachine/tokenTable.js';

const EXPIRY_CHECK_MS = 1_000;

/** A server's access control, which reloads the token file on changes until it is closed. */
interface AccessControl {
  readonly access: Access;
  close(): void;
}

interface ClusterParts {
  readonly table: TokenTable;
  readonly log: Pick<ReplicatedLog, 'linearizableRead'>;
  readonly uses: TokenUses;
  readonly onFileChanged: () => void;
}

/** Undefined for a server without tokens. */
export function openAccessControl(
  setup: ServerSetup,
  metrics: ServerMetrics,
  cluster: ClusterParts,
): AccessControl | undefined {
  const { tokens, tls, log } = setup;
  const warnIfOpen = (): void => {
    if (isOpenToWrites(setup))
      log.warn('anybody on the network can write: use --tokens, without a * above level read');
  };
  warnIfOpen();
  if (tokens === undefined) return undefined;
  const { table, uses } = cluster;
  const access = new Access(tokens, metrics.requestsByToken(), log, {
    table,
    uses,
    rounds: new TokenRounds(cluster.log),
  });
  // The microtask runs after the step that applies the entry, but before the reads that this step completes and before
  // any watch is served. So the calls of a revoked token end before they can see a later change.
  let isQueued = false;
  table.onChanged = () => {
    if (isQueued) return;
    isQueued = true;
    queueMicrotask(() => {
      isQueued = false;
      access.reconsider();
    });
  };
  const warn = ({ warnings }: Tokens): void => warnings.forEach((warning) => log.warn(warning));
  warn(tokens.current);
  if (tls === undefined && tokens.current.hasSecrets)
    log.warn('tokens travel in plain text, so the network can read them: add --tls');
  // Open streams and waiting calls of a token end when it expires.
  let checkedAt = Date.now();
  const expiries = setInterval(() => {
    const now = Date.now();
    const hasPassed = (atMs = 0): boolean => atMs > checkedAt && atMs <= now;
    let isDue = tokens.current.lines.some(({ expiresAt }) => hasPassed(expiresAt));
    for (const token of table.values()) isDue ||= hasPassed(token.expires_at);
    if (isDue) access.reconsider();
    checkedAt = now;
  }, EXPIRY_CHECK_MS).unref();
  const stopWatching = tokens.watch({
    changed: (current) => {
      access.reconsider();
      cluster.onFileChanged();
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
    void uses.flush();
  };
  return { access, close };
}
