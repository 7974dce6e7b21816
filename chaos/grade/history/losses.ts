// Finds versions that are gone. A low version alone proves no loss, because a server may lag and a read may be stale. But
// entries are applied in the order of the log, and an update that is sent after a version was committed follows it in
// every log. So a server that has applied such a later update, and lacks the version, has lost it.
import {
  contentIn,
  isAnsweredMap,
  isHook,
  isSameVersion,
  reportsMissingByFault,
  updatesIn,
  versionIn,
} from './answers.js';
import type { FileVersion, Update } from './answers.js';
import type { Call } from './callHistory.js';

/** A committed version, and the calls that prove that a server lacks it. */
export interface Loss {
  readonly lost: FileVersion;
  /** The acknowledged update that was sent afterwards, and that the server has applied. */
  readonly later: Update;
  /** The call that showed the later update. A map shows it together with the lower version. */
  readonly showsLater: Call;
  readonly showsLower: FileVersion;
  /** Whether a leader lacks the version. If only a follower does, the cluster may still have it. */
  readonly isAtLeader: boolean;
}

/** An acknowledged update, and a call that gives the same version another hash list. */
interface Replacement {
  readonly lost: Update;
  readonly by: Call;
}

/** The first proof of loss for each version that was acknowledged or shown, and for leaders and followers each. */
export function findLosses(calls: readonly Call[]): Loss[] {
  const updates = updatesIn(calls);
  const acknowledged = updates.filter(({ outcome }) => outcome === 'applied');
  const shown = updates.flatMap(({ file, version }) => {
    const call = calls.find((each) => version > 0 && versionIn(each, file) === version);
    return call === undefined ? [] : [{ call, file, version }];
  });
  const isFaultMissing = reportsMissingByFault(calls);
  return [...acknowledged, ...shown].flatMap((lost) => {
    const losses = findLossesOf(lost, calls, updates, isFaultMissing);
    return [true, false].flatMap((isAtLeader) => losses.find((loss) => loss.isAtLeader === isAtLeader) ?? []);
  });
}

export function findReplacement(calls: readonly Call[]): Replacement | undefined {
  const updates = updatesIn(calls);
  const maps = calls.filter(isAnsweredMap);
  for (const lost of updates.filter(({ outcome }) => outcome === 'applied')) {
    const { file, version } = lost;
    const rivals = updates.filter((other) => isSameVersion(other, lost) && other.content !== lost.content);
    const showsRival = (map: Call): boolean =>
      versionIn(map, file) === version && rivals.some(({ content }) => content === contentIn(map, file));
    const by = rivals.find(({ outcome }) => outcome === 'applied')?.call ?? maps.find(showsRival);
    if (by !== undefined) return { lost, by };
  }
  return undefined;
}

function findLossesOf(
  lost: FileVersion,
  calls: readonly Call[],
  updates: readonly Update[],
  isFaultMissing: boolean,
): Loss[] {
  const isLater = ({ call }: Update): boolean => call.invokedAt > lost.call.returnedAt;
  // If an earlier call asked for the same version, that version does not prove that the later call was applied.
  const isOnlyLater = (update: Update): boolean =>
    updates.every((other) => !isSameVersion(other, update) || isLater(other));
  return calls.flatMap((call) => {
    const version =
      call.invokedAt > lost.call.returnedAt ? versionIn(call, lost.file, isFaultMissing) : undefined;
    if (version === undefined || version >= lost.version) return [];
    const sameState = isAnsweredMap(call) ? [call] : callsBeforeWithoutCrash(call, calls);
    return updates
      .filter((later) => later.outcome === 'applied' && later.version > 0 && isOnlyLater(later))
      .flatMap((later) => {
        const showsLater = sameState.find((each) => versionIn(each, later.file) === later.version);
        if (showsLater === undefined) return [];
        const isAtLeader = isAnsweredMap(call) || later.call.server === call.server;
        return [{ lost, later, showsLater, showsLower: { call, file: lost.file, version }, isAtLeader }];
      });
  });
}

/** The earlier calls of the same method to the same server, back to its last crash, after which it may replay its log. */
function callsBeforeWithoutCrash(call: Call, calls: readonly Call[]): Call[] {
  const own = calls.filter(({ server }) => server === call.server);
  const hooks = own.filter((hook) => isHook(hook) && hook.invokedAt <= call.returnedAt);
  // A hook that was not answered may take effect at any time.
  const since = Math.max(...hooks.map((hook) => (hook.reply?.kind === 'value' ? hook.returnedAt : Infinity)));
  return own.filter(
    ({ method, invokedAt, returnedAt }) =>
      method === call.method && invokedAt > since && returnedAt < call.invokedAt,
  );
}
