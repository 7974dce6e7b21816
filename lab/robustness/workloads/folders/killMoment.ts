import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import type { Prng } from '../../../kit/prng.js';

/** The system calls by which a step of a client is recognized from outside, and their names on other processors. */
const steps = {
  rename: '?rename,?renameat,?renameat2',
  link: '?link,?linkat',
  unlink: '?unlink,?unlinkat',
  mkdir: '?mkdir,?mkdirat',
  setTimes: 'utimensat',
  sync: 'fsync',
  /** To files, and from thread to thread: a file system call has completed, and the client does not know it yet. */
  write: 'write',
  /** To servers, and of several pieces to a file. */
  send: 'writev',
  /** Each wait for what comes next. */
  wait: '?epoll_wait,epoll_pwait',
} as const;

type StepKind = keyof typeof steps;
const stepKinds = Object.keys(steps) as StepKind[];

/** When a client is killed. */
export type KillMoment =
  | { readonly kind: 'time'; readonly afterMs: number }
  /** Before it takes its nth step of this kind. */
  | { readonly kind: StepKind; readonly step: number };

/** Why clients cannot be killed at a step; undefined when they can. */
export function whyNoSteps(): string | undefined {
  if (process.platform !== 'linux') return `strace is for Linux, not for ${process.platform}`;
  const { status, error, stderr } = spawnSync('strace', ['-f', '-qq', '-o', '/dev/null', 'true'], {
    encoding: 'utf8',
  });
  return status === 0 ? undefined : (error?.message ?? stderr).trim();
}

/** Picks random moments within the duration of a sync, which it estimates from earlier syncs. */
export class KillMoments {
  private readonly lengths = new Map<StepKind, number>();
  private lengthMs = 1_500;

  /** @param hasSteps whether clients can be killed at a step */
  constructor(
    private readonly prng: Prng,
    private readonly hasSteps: boolean,
  ) {}

  next(): KillMoment {
    const { prng } = this;
    const kind = this.hasSteps && prng.chance(0.8) ? prng.pick(stepKinds) : 'time';
    if (kind === 'time') return { kind, afterMs: prng.between(1, this.lengthMs) };
    return { kind, step: prng.between(1, this.lengthOf(kind)) };
  }

  /** A sync was killed: it might have had more steps than this. */
  killed(moment: KillMoment): void {
    if (moment.kind === 'time') return;
    this.lengths.set(moment.kind, Math.max(this.lengthOf(moment.kind), Math.ceil(1.3 * moment.step)));
  }

  /** A sync was not killed: its moment would have come later. Another one may have more to do. */
  outlived(moment: KillMoment, tookMs: number, log: string): void {
    if (moment.kind === 'time') this.lengthMs = Math.round(tookMs);
    else this.lengths.set(moment.kind, Math.max(stepsIn(log), Math.round(this.lengthOf(moment.kind) / 2)));
  }

  private lengthOf(kind: StepKind): number {
    return this.lengths.get(kind) ?? 8;
  }
}

/** The command with which another one is killed at a step; what it did is written to a log. */
export function killedAtStep(moment: KillMoment, log: string): readonly string[] {
  if (moment.kind === 'time') return [];
  const calls = steps[moment.kind];
  const filters = ['-e', `trace=${calls}`, '-e', `inject=${calls}:signal=SIGKILL:when=${moment.step}`];
  return ['strace', '-f', '-qq', '-s', '60', '-o', log, ...filters];
}

/** The steps of the busiest thread: each thread counts its own. */
function stepsIn(log: string): number {
  const counts = new Map<string, number>();
  for (const line of textOf(log).split('\n')) {
    const thread = /^(\d+) +\w+\(/.exec(line)?.[1];
    if (thread !== undefined) counts.set(thread, (counts.get(thread) ?? 0) + 1);
  }
  return Math.max(1, ...counts.values());
}

/** The call before which the client was killed, as far as can be seen: its threads end at the same moment. */
export function lastStep(log: string): string {
  const ends = textOf(log)
    .split('\n')
    .filter((line) => line.endsWith(' = ?'));
  const complete = ends.find((line) => !line.includes('resumed>'));
  return (complete ?? ends.at(-1) ?? '').replace(/^\d+ +(?:<\.\.\. )?/, '').replace(/\s+= \?$/, '');
}

function textOf(log: string): string {
  return existsSync(log) ? readFileSync(log, 'utf8') : '';
}
