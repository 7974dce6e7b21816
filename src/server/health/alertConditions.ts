import { isAtLeast, type AccessLevel } from '../../config/tokensFile.js';
import { isGrantedAnywhere } from '../../util/grants.js';
import { isLoopbackOnly } from '../process/listenAddresses.js';
import type { ReplicaBlocks } from '../replica/replicaBlocks.js';
import type { AlertConditions } from '../../protocol/sample.js';
import type { Replica } from '../replica/replica.js';
import type { RestartCheck } from './restartCheck.js';
import type { ServerSetup } from '../setup.js';

/**
 * Collects the conditions that may need an operator's attention. Evaluated on each call, because tokens and
 * certificates can change at run time.
 */
export function alertConditionsOf(
  setup: ServerSetup,
  { state, levels, elections, checksums }: Pick<Replica, 'state' | 'levels' | 'elections' | 'checksums'>,
  blocks: Pick<ReplicaBlocks, 'concerns'>,
  restart: RestartCheck,
): AlertConditions {
  const { tokens, tls, options } = setup;
  return {
    ...blocks.concerns(),
    restartProblems: restart.problems,
    hasOpenHooks: hasOpenHooks(setup),
    isOpenToWrites: isOpenToWrites(setup),
    acceptsPlainTokens: tokens !== undefined && !options.tlsOnly && isOnNetwork(setup),
    guessableTokenLines: tokens?.current.guessableLines ?? [],
    certificateEndsAtMs: tls?.current.endsAt ?? null,
    checksums: state.results.sums,
    differingPeers: checksums.differing,
    recentLeadersLost: elections.recent().filter(({ isHandedOver }) => !isHandedOver).length,
    clusterLevel: state.level.current,
    fencedPeers: levels.fencedPeers,
    isRetentionUnmet: isRetentionUnmet(state.files.history),
    retentionAtRisk: (['files', 'keys'] as const).filter((of) => isRetentionAtRisk(state[of].history)),
  };
}

type History = Replica['state']['files' | 'keys']['history'];

/** Once half of the budget is used, the rate of the newer half of the changes predicts how long the whole budget lasts. */
function isRetentionAtRisk(history: History): boolean {
  const { bytes, medianRevision = 0, retention } = history;
  if (isRetentionUnmet(history)) return true;
  if (2 * bytes <= retention.bytesMax) return false;
  const halfMs = Math.max(0, Date.now() - (history.timeOf(medianRevision) ?? Infinity));
  return (2 * halfMs * retention.bytesMax) / bytes < retention.forMs;
}

function isRetentionUnmet(history: History): boolean {
  const { compactedByBudget, forMs, compactionRevision } = history.retention;
  const nowMs = Date.now();
  return compactedByBudget && Math.max(0, nowMs - (history.timeOf(compactionRevision) ?? nowMs)) < forMs;
}

export function hasOpenHooks(setup: ServerSetup): boolean {
  return setup.options.chaosHooks && mayAnybody(setup, 'operate');
}

export function isOpenToWrites(setup: ServerSetup): boolean {
  const grants = setup.tokens?.current.everybody.grants ?? [];
  return mayAnybody(setup, 'write') || (isGrantedAnywhere(grants, 'write') && isOnNetwork(setup));
}

/** Whether remote callers have this permission without a token. */
function mayAnybody(setup: ServerSetup, level: AccessLevel): boolean {
  return isAtLeast(setup.tokens?.current.everybody.level ?? 'peer', level) && isOnNetwork(setup);
}

function isOnNetwork({ server, options }: ServerSetup): boolean {
  return !isLoopbackOnly(server.host, options.bind);
}
