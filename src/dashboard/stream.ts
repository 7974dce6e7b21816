import { Feed, type FeedView } from './feed.js';

/** Resolves to the next view that this page has not seen. */
type NextView = () => Promise<FeedView>;

/**
 * A feed produces a new view at least every five seconds. A worker that is silent for this long may have been
 * terminated.
 */
const WORKER_SILENT_MS = 15_000;

/**
 * While the page is visible, shows as many views of the server's stream as the page has time to render.
 *
 * A browser allows six connections per server, and a stream occupies one permanently. Pages therefore do not open
 * streams themselves: a shared worker holds one stream for all of them, on a thread that rendering does not block.
 */
export async function followStream(show: (view: FeedView) => void): Promise<never> {
  const next = sharedFeed();
  for (;;) {
    while (document.hidden)
      await new Promise((resolve) => document.addEventListener('visibilitychange', resolve, { once: true }));
    show(await next());
  }
}

function sharedFeed(): NextView {
  let worker: SharedWorker | undefined;
  let fallback: NextView | undefined;
  const ask = (): Promise<FeedView | undefined> =>
    new Promise((resolve) => {
      worker ??= new SharedWorker('worker.js');
      const silence = setTimeout(() => resolve(undefined), WORKER_SILENT_MS);
      worker.onerror = () => {
        fallback = ownFeed();
        resolve(undefined);
      };
      worker.port.onmessage = ({ data }: MessageEvent<FeedView>) => {
        clearTimeout(silence);
        resolve(data);
      };
      worker.port.postMessage('next');
    });
  return async () => {
    while (fallback === undefined) {
      // It rejects where there is no `SharedWorker`, or where storage is forbidden.
      const view = await ask().catch(() => void (fallback = ownFeed()));
      if (view !== undefined) return view;
      // Connecting again finds the same worker if it still runs, and starts one otherwise.
      worker?.port.close();
      worker = undefined;
    }
    return fallback();
  };
}

/** For browsers that have no shared workers, or refuse to start one. */
function ownFeed(): NextView {
  const feed = new Feed(() => new EventSource('events'));
  let seen: FeedView | undefined;
  return async () => (seen = await feed.next(seen));
}
