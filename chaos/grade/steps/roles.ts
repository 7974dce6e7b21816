// The rules that hold for a server whatever it was before: follower, candidate or leader. These checks record only
// failures. A role is a phrase such as "a crashed leader".
import { MISSING_VERSION } from '../../calls/answers.js';
import { OWN_CALL_MS } from '../../calls/server.js';
import { listed } from '../../../src/util/format.js';
import { findDenial } from '../history/crashedAnswers.js';
import { rules } from '../history/rules.js';
import { asTruth, asVersion, replyText, type Reply } from '../subject/reply.js';
import { MISSING_FILE, type Subject } from '../subject/subject.js';
import type { RpcHarness } from './rpcHarness.js';
import { limitText } from './starts.js';
import { provedIf, type StepResults } from './step.js';

/** The assertions that `refuses`, `crashes`, `refusesWhileCrashed` and `restores` can fail. */
export const roleIds = [
  'followers-refuse',
  'hooks-form',
  'crash-state',
  'crashed-refuses',
  'restored-answers',
] as const;

/** Fails `next-leader`. A crashed server that has acted as if it were up in this check is named first, as the cause. */
export function failWithoutSuccessor({ cluster }: RpcHarness, results: StepResults, problem: string): void {
  const denial = findDenial(cluster.timeline, cluster.timeline.checkStarts.at(-1));
  if (denial === undefined) {
    results.fail('next-leader', problem);
    return;
  }
  results.recordProofs();
  results.fail('next-leader', `${denial.summary} ${problem}`, { cites: [denial.poll] });
}

/** Checks one server. */
export class RoleChecks {
  constructor(
    private readonly harness: RpcHarness,
    private readonly results: StepResults,
    private readonly server: Subject,
  ) {}

  /** A server that does not lead answers clients with a fault. */
  async refuses(role: string, file = this.harness.newFile()): Promise<void> {
    const { server } = this;
    const ledBefore = await server.leads();
    const found = await this.findUnrefused(role, file);
    if (found === undefined) return;
    const leads = [ledBefore, await server.leads()];
    // A server that has been elected meanwhile is right to answer.
    if (leads.includes(true)) return;
    this.results.fail(
      'followers-refuse',
      found.text,
      provedIf(found.reply.kind === 'value' && !leads.includes(undefined), found.reply),
    );
  }

  /**
   * Crashes the server twice, and asks for its state each time.
   *
   * @returns the first wrong answer, and whether it is wrong whatever was delayed
   */
  async crashes(role: string): Promise<{ readonly text: string; readonly isProved: boolean } | undefined> {
    const { server, results } = this;
    for (const when of ['', ' after a second crash']) {
      const crash = await server.call('crash');
      if (crash.kind !== 'value')
        results.fail(
          'hooks-form',
          `${this.describe('crash', role, crash)}.`,
          provedIf(crash.kind === 'fault', crash),
        );
      for (const [method, expected] of [
        ['isCrashed', true],
        ['isLeader', false],
      ] as const) {
        const reply = await server.call(method);
        if (asTruth(reply) === expected) continue;
        const text = `${this.describe(method, role, reply)}${when}.`;
        const isProved = crash.kind !== 'silent' && reply.kind !== 'silent';
        results.fail('crash-state', text, provedIf(isProved, reply));
        return { text, isProved };
      }
    }
    return undefined;
  }

  /**
   * A crashed server answers clients with a fault, and still tells versions.
   *
   * @param shown a file of which the server showed a version before its crash
   */
  async refusesWhileCrashed(role: string, shown?: string): Promise<void> {
    const { server, results, harness } = this;
    if ((await server.isCrashed()) === false) return;
    const found = await this.findUnrefused(role, harness.newFile(), OWN_CALL_MS * harness.allowance);
    if (found !== undefined)
      results.fail('crashed-refuses', found.text, provedIf(found.reply.kind === 'value', found.reply));
    const reply = await server.call('tester_getversion', [shown ?? MISSING_FILE]);
    if (reply.kind === 'value' || (shown === undefined && asVersion(reply) === MISSING_VERSION)) return;
    results.fail(
      'crashed-refuses',
      `${this.describe('tester_getversion', role, reply)}.`,
      provedIf(reply.kind === 'fault', reply),
    );
  }

  /** Restores the server, which must say so in its next answer. */
  async restores(role: string): Promise<void> {
    const restore = await this.server.call('restore');
    const first = await this.server.call('isCrashed');
    if (restore.kind !== 'value')
      this.results.fail(
        'restored-answers',
        `${this.describe('restore', role, restore)}.`,
        provedIf(restore.kind === 'fault', restore),
      );
    else if (asTruth(first) !== false)
      this.results.fail(
        'restored-answers',
        `Server ${this.server.id}, ${role}, was restored, and the first call after it, isCrashed, gave ${replyText(first)}.`,
        provedIf(first.kind !== 'silent', first),
      );
  }

  /** Waits for a version, and returns whether it came. Its absence is a failure only if another server has it. */
  async catchesUp(role: string, file: string, version: number, withinMs: number): Promise<boolean> {
    const { server, harness } = this;
    if (await server.awaitVersion(file, version, withinMs * harness.allowance)) return true;
    const own = await server.call('tester_getversion', [file]);
    if (asVersion(own) === version) return true;
    const others = await Promise.all(harness.followersOf(server).map((other) => other.version(file)));
    const holder = harness.followersOf(server)[others.indexOf(version)];
    if (holder !== undefined)
      this.results.fail(
        'catches-up',
        `After ${limitText(harness, withinMs)}, ${this.describe(`tester_getversion("${file}")`, role, own)}; the others have versions ${listed(others.map((each) => String(each ?? '?')))}.`,
        {
          rules: [rules.lowerNextIndex, rules.followCommit],
          cites: [own, holder.latest('tester_getversion')],
        },
      );
    return false;
  }

  /** A client's call that did not end in a fault. A result is reported before a missing answer, since it proves more. */
  private async findUnrefused(
    role: string,
    file: string,
    timeoutMs?: number,
  ): Promise<{ readonly text: string; readonly reply: Reply } | undefined> {
    const calls = [
      { method: 'updatefile', reply: await this.server.update(file, 1, ['no'], timeoutMs) },
      { method: 'getfileinfomap', reply: await this.server.map(timeoutMs) },
    ];
    const found =
      calls.find(({ reply }) => reply.kind === 'value') ?? calls.find(({ reply }) => reply.kind === 'silent');
    return (
      found && {
        text: `${this.describe(found.method, role, found.reply)} instead of a fault.`,
        reply: found.reply,
      }
    );
  }

  private describe(call: string, role: string, reply: Reply): string {
    return `${call} at server ${this.server.id}, ${role}, gave ${replyText(reply)}`;
  }
}
