import type { Request } from './requests.js';
import { etcdEvents, historyEvents, revisionEvents } from './revisions/revisionClient.js';
import type { RunResult } from './run.js';

/** The summary of a number of runs. */
export class Summary {
  simulatedMs = 0;
  private runs = 0;
  private elections = 0;
  private messages = 0;
  private snapshots = 0;
  private installed = 0;
  private events = 0;
  private operations = 0;
  private searched = 0;
  private stalls = 0;
  private hasHistory = false;
  private hasEtcd = false;
  private readonly changes = new Map<string, number>();
  private readonly conditions = { slowSyncs: 0, limited: 0 };
  private readonly liveness = { runs: 0, connectedMs: 0, probes: 0 };
  private readonly clients = { repeats: 0, repeatedAndDone: 0, routed: 0, opened: 0, expired: 0 };
  private readonly servers = new Map<string, number>();
  private readonly faults = new Map<string, number>();
  private readonly outcomes = new Map<string, number>();
  /** Undefined if no run had the condition `revisions`. */
  private revisions: Map<string, number> | undefined;
  private readonly violations = new Map<string, number[]>();
  private readonly startedAt = performance.now();

  add({
    plan,
    violation,
    simulatedMs,
    counts,
    clientCounts,
    livenessCounts,
    revisionCounts,
    operations,
    traceEvents,
    historyResult,
  }: RunResult): void {
    this.runs += 1;
    this.hasHistory ||= plan.revisions?.history !== undefined;
    this.hasEtcd ||= plan.revisions?.history?.etcd !== undefined;
    this.simulatedMs += simulatedMs;
    this.elections += counts.elections;
    this.messages += counts.messages;
    this.snapshots += counts.snapshots;
    this.installed += counts.installed;
    this.events += traceEvents;
    this.stalls += counts.stalls;
    for (const [kind, times] of counts.changes) count(this.changes, kind, times);
    this.operations += operations.length;
    if (historyResult === 'searched') this.searched += 1;
    this.clients.repeats += clientCounts.repeats;
    this.clients.repeatedAndDone += clientCounts.repeatedAndDone;
    this.clients.routed += clientCounts.routed;
    this.clients.opened += clientCounts.opened;
    this.clients.expired += clientCounts.expired;
    if (plan.syncMs !== undefined) this.conditions.slowSyncs += 1;
    if (plan.network.bytesPerSecond !== undefined) this.conditions.limited += 1;
    if (plan.isLivenessJudged === true) this.liveness.runs += 1;
    this.liveness.connectedMs += livenessCounts.connectedMs;
    this.liveness.probes += livenessCounts.probes;
    count(this.servers, String(plan.servers));
    for (const [kind, times] of counts.faults) count(this.faults, kind, times);
    for (const { request, outcome } of operations) count(this.outcomes, outcomeName(request.kind, outcome));
    if (revisionCounts !== undefined) {
      this.revisions ??= new Map();
      for (const [event, times] of revisionCounts) count(this.revisions, event, times);
    }
    if (violation !== null) {
      this.violations.set(violation.rule, [...(this.violations.get(violation.rule) ?? []), plan.seed]);
    }
  }

  oneLine(): string {
    return `${this.hours()} cluster-hours, ${this.elections} elections, ${this.operations} operations, ${this.violated()} violations`;
  }

  text(): string {
    const wallMs = performance.now() - this.startedAt;
    const lines = [
      `runs               ${this.runs} (servers: ${list(this.servers)})`,
      `simulated          ${this.hours()} cluster-hours in ${(wallMs / 1000).toFixed(1)} s, ${(this.simulatedMs / wallMs).toFixed(0)} times real time`,
      `events             ${this.events} (${this.messages} messages, ${this.elections} elections)`,
      `snapshots          ${this.snapshots} taken, ${this.installed} installed or loaded`,
      `faults             ${list(this.faults)}`,
      `membership changes ${list(this.changes) || 'none'}`,
      `slow disks, links  ${this.conditions.slowSyncs} runs with slow disks, ${this.conditions.limited} with limited bandwidth`,
      `liveness           checked in ${this.liveness.runs} runs, ${hours(this.liveness.connectedMs)} h with a connected majority, ${this.liveness.probes} probes`,
      `excused stalls     ${this.stalls} (a configuration lost a majority of its disks)`,
      `operations         ${this.operations} (${list(this.outcomes)})`,
      `sent to any server ${this.clients.routed} attempts`,
      `write retries      ${this.clients.repeats} attempts; ${this.clients.repeatedAndDone} writes were answered after an attempt with an unknown outcome`,
      `sessions           ${this.clients.opened} opened, ${this.clients.expired} found expired`,
      ...this.revisionLines(),
      `histories          ${this.runs - this.violated()} linearizable, ${this.searched} of them in an order other than the log order`,
      `violations         ${this.violated()}`,
      ...[...this.violations].map(([rule, seeds]) => `  ${rule}: seeds ${seeds.slice(0, 20).join(' ')}`),
    ];
    return lines.join('\n');
  }

  /** Lists every event, so that one that never happened shows as 0. */
  private revisionLines(): string[] {
    const { revisions } = this;
    if (revisions === undefined) return [];
    return Object.entries<readonly string[]>({
      ...revisionEvents,
      ...(this.hasHistory && historyEvents),
      ...(this.hasEtcd && etcdEvents),
    }).map(
      ([title, events]) =>
        title.padEnd(19) + events.map((event) => `${revisions.get(event) ?? 0} ${event}`).join(', '),
    );
  }

  private hours(): string {
    return hours(this.simulatedMs);
  }

  private violated(): number {
    return [...this.violations.values()].reduce((sum, seeds) => sum + seeds.length, 0);
  }
}

const names: Readonly<Record<Request['kind'], string>> = {
  update: 'update',
  readMap: 'read',
  kvPut: 'put',
  kvAppend: 'append',
  kvDelete: 'delete',
  kvGet: 'get',
};

function outcomeName(kind: Request['kind'], outcome: RunResult['operations'][number]['outcome']): string {
  const name = names[kind];
  switch (outcome?.kind) {
    case 'updated':
      return `${name} ${outcome.applied ? 'applied' : 'refused'}`;
    case 'read':
    case 'got':
      return `${name} answered`;
    case 'written':
      return `${name} done`;
    case 'removed':
      return `${name} ${outcome.existed ? 'done' : 'not found'}`;
    case 'failed':
    case 'unknown':
      return `${name} ${outcome.kind}`;
    case undefined:
      return `${name} unanswered`;
  }
}

function hours(ms: number): string {
  return (ms / 3_600_000).toFixed(2);
}

function count(counts: Map<string, number>, name: string, times = 1): void {
  counts.set(name, (counts.get(name) ?? 0) + times);
}

function list(counts: ReadonlyMap<string, number>): string {
  return [...counts]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([name, times]) => `${name} ${times}`)
    .join(', ');
}
