import { batch, computed, signal } from '@preact/signals';
import type { ClusterSample, HealthStatus, Point, ServerView } from '../server/health/sample.js';
import type { StreamState } from './feed.js';
import { roleOf } from './roles.js';
import { followStream } from './stream.js';

/** The newest that the server has told; null before its first word. */
export const sample = signal<ClusterSample | null>(null);
export const points = signal<readonly Point[]>([]);
export const stream = signal<StreamState>({ kind: 'connecting' });
/** The outcome of the last button; null: none was pressed. */
export const outcome = signal<{ readonly text: string; readonly isError: boolean } | null>(null);
/** The servers whose button waits for its answer. */
export const busy = signal<ReadonlySet<number>>(new Set());

export const servers = computed<readonly ServerView[]>(() => sample.value?.servers ?? []);

/** The first line of the page: the word of the server, or that it has none. */
export const verdict = computed<HealthStatus>(() => {
  const { value: state } = stream;
  const told = sample.value;
  const server = told === null ? 'this server' : `server ${told.self}`;
  if (state.kind === 'lost')
    return {
      level: 'down',
      headline: `no word from ${server}`,
      next: 'look from another server; this page keeps trying',
      notes: [`${server} ${state.reason}; what is shown below is the last that it told`],
      warnings: [],
    };
  if (told === null)
    return { level: 'unknown', headline: 'asking the server ...', next: null, notes: [], warnings: [] };
  return told.verdict;
});

/** Whether the hooks exist on all servers that have told of themselves. */
export const hasHooks = computed(() => {
  const told = servers.value.flatMap(({ sample: one }) => one ?? []);
  return told.length > 0 && told.every(({ chaosHooks }) => chaosHooks);
});

/** The server that leads, as far as the samples tell: of several, the one with the highest term. */
export const leader = computed(() => {
  const leading = servers.value.filter((view) => roleOf(view) === 'leader');
  return leading.sort((a, b) => (b.sample?.term ?? 0) - (a.sample?.term ?? 0))[0] ?? null;
});

/** Opens the stream, for good. */
export function follow(): void {
  void followStream((view) =>
    batch(() => {
      stream.value = view.state;
      if (view.sample === null) return;
      sample.value = view.sample;
      // The charts are drawn again for a new point only.
      if (view.points.at(-1)?.atMs !== points.value.at(-1)?.atMs) points.value = view.points;
    }),
  );
}
