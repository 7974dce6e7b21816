import { batch, computed, signal } from '@preact/signals';
import type { ClusterSample, HealthStatus, Point, ServerView } from '../protocol/sample.js';
import type { StreamState } from './feed.js';
import { roleOf } from './roles.js';
import { followStream } from './stream.js';
import { completeCommands, printableWord } from '../config/advice.js';

/** The latest sample from the server, or null before the first one arrives. */
export const sample = signal<ClusterSample | null>(null);
export const points = signal<readonly Point[]>([]);
export const stream = signal<StreamState>({ kind: 'connecting' });
/** The outcome of the last button press, or null if no button was pressed. */
export const outcome = signal<{ readonly text: string; readonly isError: boolean } | null>(null);
/** The servers for which an action is in flight. */
export const busy = signal<ReadonlySet<number>>(new Set());

export const servers = computed<readonly ServerView[]>(() => sample.value?.servers ?? []);

/** The latest sample of the server that serves this page. */
export const ownSample = computed(
  () => servers.value.find(({ id }) => id === sample.value?.self)?.sample ?? null,
);

/** The message, with this server in each command that it recommends. Commands cannot use the path prefix of a proxy. */
export function withCluster(text: string): string {
  const thisServer = servers.peek().find(({ id }) => id === sample.peek()?.self);
  const address = location.pathname.startsWith('/ui/')
    ? location.origin
    : (thisServer?.address ?? 'HOST:PORT');
  return completeCommands(text, { word: printableWord(address), isFile: false });
}

/** The health status for the first line of the page: the server's, or a notice that the server does not answer. */
export const health = computed<HealthStatus>(() => {
  const { value: state } = stream;
  const told = sample.value;
  const server = told === null ? 'this server' : `server ${told.self}`;
  if (state.kind === 'lost')
    return {
      level: 'down',
      headline: `no response from ${server}`,
      next: 'open the dashboard of another server; this page keeps retrying',
      notes: [`${server} ${state.reason}; what is shown below is its last report`],
      warnings: [],
    };
  if (told === null)
    return {
      level: 'unknown',
      headline: 'connecting to the server ...',
      next: null,
      notes: [],
      warnings: [],
    };
  const { next, notes, warnings } = told.verdict;
  return {
    ...told.verdict,
    next: next && withCluster(next),
    notes: notes.map(withCluster),
    warnings: warnings.map(withCluster),
  };
});

/** Whether the fault hooks are enabled on all servers that have answered. */
export const hasHooks = computed(() => {
  const told = servers.value.flatMap(({ sample: one }) => one ?? []);
  return told.length > 0 && told.every(({ chaosHooks }) => chaosHooks);
});

/** The server that leads, as far as the samples tell: of several, the one with the highest term. */
export const leader = computed(() => {
  const leading = servers.value.filter((view) => roleOf(view) === 'leader');
  return leading.sort((a, b) => (b.sample?.term ?? 0) - (a.sample?.term ?? 0))[0] ?? null;
});

/** Opens the stream and keeps it open. */
export function follow(): void {
  void followStream((view) =>
    batch(() => {
      stream.value = view.state;
      if (view.sample === null) return;
      sample.value = view.sample;
      // The charts are drawn again for new points only.
      if (view.points.at(-1)?.atMs !== points.value.at(-1)?.atMs) points.value = view.points;
    }),
  );
}
