import type { CheckResult } from '../../lab/kit/runRecord.js';
import { counted } from '../../src/util/format.js';
import type { RunFacts } from './facts.js';
import { duration } from '../format.js';

/** Whether all expectations of the scenario were met. Not run for a scenario without expectations. */
export function asExpected({ expectations }: RunFacts): CheckResult {
  const name = 'the story goes as expected';
  const details = expectations.map(
    ({ at, isMet, text }) => `${duration(at)}: ${isMet ? 'yes' : 'NO'}: ${text}`,
  );
  const wrong = expectations.filter(({ isMet }) => !isMet);
  if (wrong.length > 0) {
    const summary = `${wrong.length} of ${counted(expectations.length, 'expectation')} failed: ${wrong[0]?.text ?? ''}.`;
    return { name, verdict: 'fail', summary, details };
  }
  return {
    name,
    verdict: 'pass',
    summary: `${expectations.length} of ${counted(expectations.length, 'expectation')} met.`,
    details,
  };
}
