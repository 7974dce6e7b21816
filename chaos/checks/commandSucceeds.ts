import type { ApplicationRecord, CheckResult, ClientFaultKind } from '../../lab/kit/runRecord.js';
import { counted } from '../../src/util/format.js';
import { FINISH_MS } from '../application/application.js';
import { seconds } from '../format.js';

const LAST_LINES = 10;

const SHELL_HINTS: Readonly<Record<number, string>> = {
  126: ', which the shell uses for a file that cannot be executed: check its permissions',
  127: ', which the shell uses for a program that was not found: check its name and path',
};

/** Whether the command of `--run` exited with 0. A command that never called the cluster has shown nothing. */
export function commandSucceeds(application: ApplicationRecord): CheckResult {
  const { status, calls, output } = application;
  const isUndecided = status === 'interrupted' || (status === 0 && calls === 0);
  return {
    name: 'the command succeeds',
    verdict: isUndecided ? 'unknown' : status === 0 ? 'pass' : 'fail',
    summary: `The command ${endText(application)}. ${trafficText(application)}`,
    details: output.slice(-LAST_LINES).map(({ text }) => text),
  };
}

function endText({ status }: ApplicationRecord): string {
  if (typeof status === 'number') return `exited with ${status}${SHELL_HINTS[status] ?? ''}`;
  if (status === 'interrupted') return 'was stopped, because the run was interrupted';
  if (status === 'timeout')
    return `was stopped, because it was still running ${seconds(FINISH_MS)} after --duration: make it end sooner, or raise --duration`;
  return `was ended by ${status}`;
}

function trafficText({ status, calls, writes, faults }: ApplicationRecord): string {
  if (calls === 0 && status !== 0) return 'It made no call.';
  if (calls === 0)
    return 'It made no call: it must stay in the foreground, and use the addresses in SURFSTORE_CLUSTER or ETCDCTL_ENDPOINTS.';
  const met = (wanted: ClientFaultKind, noun: string): string =>
    counted(faults.filter(({ kind }) => kind === wanted).length, noun);
  return (
    `It made ${counted(calls, 'call')} (${counted(writes, 'successful write')}), and met ` +
    `${met('lost-answer', 'lost answer')}, ${met('cut-watch', 'watch cut')} and ${met('stall', 'stall')}.`
  );
}
