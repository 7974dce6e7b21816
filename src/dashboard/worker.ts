import { Feed, type FeedView } from './feed.js';

// The shared worker that holds the one stream of a browser. It answers each message of a page with that page's next view.

const feed = new Feed(() => new EventSource('events'));

addEventListener('connect', (event) => {
  const [port] = (event as MessageEvent).ports;
  if (port === undefined) return;
  let seen: FeedView | undefined;
  port.onmessage = async () => {
    seen = await feed.next(seen);
    port.postMessage(seen);
  };
});
