import { isAtLeast, type AccessLevel } from '../../config/tokensFile.js';
import { isGrantedAnywhere } from '../../util/grants.js';
import { isLoopbackOnly } from '../../process/listenAddresses.js';
import type { ReplicaBlocks } from '../replica/replicaBlocks.js';
import type { AlertConditions } from '../../protocol/sample.js';
import type { Replica } from '../replica/replica.js';
import type { RestartCheck } from './restartCheck.js';
import { historiesAtRisk, isRetentionUnmet } from './retentionRisk.js';
import type { ServerSetup } from '../setup.js';

/**
 * Collects the conditions that may need an operator's attention. Evaluated on each call, because tokens and
 * certificates can change at run time.
 */
export function alertConditionsOf(
  setup: ServerSetup,
  replica: Pick<Replica, 'state' | 'levels' | 'elections' | 'checksums' | 'diskLimit' | 'status'>,
  blocks: Pick<ReplicaBlocks, 'concerns'>,
  restart: RestartCheck,
  marks?: { readonly others: readonly string[] },
): Omit<AlertConditions, 'exhaustedBudgets' | 'differingTokenPeers'> {
  const { tokens, tls, options } = setup;
  const { state, levels, elections, checksums, diskLimit } = replica;
  const backup = replica.status.backup?.report;
  return {
    ...blocks.concerns(),
    ...(marks !== undefined && { otherClusters: marks.others }),
    restartProblems: restart.problems,
    hasOpenHooks: hasOpenHooks(setup),
    isOpenToWrites: isOpenToWrites(setup),
    acceptsPlainTokens:
      tokens?.current.hasSecrets === true && (tls === undefined || options.allowPlain) && isOnNetwork(setup),
    guessableTokenLines: tokens?.current.guessableLines ?? [],
    certificateEndsAtMs: tls?.current.endsAt ?? null,
    ...(tls !== undefined && { authorityEndsAtMs: tls.current.authorityEndsAt }),
    checksums: state.results.sums,
    differingPeers: checksums.differing,
    recentLeadersLost: elections.recent().filter(({ isHandedOver }) => !isHandedOver).length,
    clusterLevel: state.level.current,
    fencedPeers: levels.fencedPeers,
    isRetentionUnmet: isRetentionUnmet(state),
    ...(backup !== undefined && { backup }),
    retentionAtRisk: historiesAtRisk(state, diskLimit, replica.status.memory),
  };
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
