import { asExpected } from './asExpected.js';
import { blockedCalls } from './blockedCalls.js';
import { callsAnswered } from './callsAnswered.js';
import type { CheckResult } from '../../lab/kit/runRecord.js';
import { commandSucceeds } from './commandSucceeds.js';
import { LAST_READER, type Check, type RunFacts } from './facts.js';
import { elementsOnce } from './elementsOnce.js';
import { idleTraffic } from './idleTraffic.js';
import { leaderInTime, oneLeaderAtATime, oneLeaderPerTerm } from './leaders.js';
import { linearizable } from './linearizable.js';
import { noMajorityNoAnswer } from './noMajorityNoAnswer.js';
import { nothingLost } from './nothingLost.js';
import { replicasEqual } from './replicasEqual.js';
import { revisionChecks } from './revisions.js';
import { crashedStateUnchanged } from './crashedStateUnchanged.js';
import { withSingleStops } from '../format.js';

/**
 * The results of all applicable checks, in display order. A check is skipped if the scenario has no expectations for
 * it, or if the servers lack the feature that it needs. If the user's command was the only client, there is no history to
 * check.
 */
export function runChecks(facts: RunFacts): CheckResult[] {
  const isOwn = facts.dialect === 'own';
  const { application, operations } = facts;
  const hasNoHistory = application !== undefined && operations.every(({ client }) => client === LAST_READER);
  const skipped: readonly (Check | false)[] = [
    facts.expectations.length === 0 && asExpected,
    !isOwn && elementsOnce,
    isOwn ? oneLeaderAtATime : oneLeaderPerTerm,
    (!isOwn || application !== undefined) && facts.idle === undefined && idleTraffic,
    ...(hasNoHistory
      ? [linearizable, nothingLost, elementsOnce, callsAnswered, noMajorityNoAnswer, blockedCalls]
      : []),
  ];
  const applicable = checks.filter((check) => !skipped.includes(check));
  return [
    ...(application === undefined ? [] : [commandSucceeds(application)]),
    ...applicable.map((check) => check(facts)),
    ...(facts.revisions === undefined ? [] : revisionChecks(facts.revisions)),
  ].map((result) => ({ ...result, summary: withSingleStops(result.summary) }));
}

const checks: readonly Check[] = [
  linearizable,
  nothingLost,
  elementsOnce,
  callsAnswered,
  noMajorityNoAnswer,
  oneLeaderPerTerm,
  oneLeaderAtATime,
  leaderInTime,
  crashedStateUnchanged,
  blockedCalls,
  replicasEqual,
  idleTraffic,
  asExpected,
];
