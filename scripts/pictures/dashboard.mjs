// Starts five servers, writes to them, crashes the leader by the button, and takes a picture of the dashboard.
import { setTimeout as sleep } from 'node:timers/promises';
import { SurfStoreClient } from 'surfstore';
import { openPage, withBrowser, withCluster } from '../fixtures.mjs';

export function takeDashboard(path, window) {
  return withCluster({ size: 5, isDurable: true }, async (servers) => {
    const client = new SurfStoreClient({ servers });
    let isWriting = true;
    try {
      while (!(await hasLeader(client))) await sleep(100);
      const writers = ['paris', 'lisbon', 'oslo'].map((city) => write(client, city, () => isWriting));
      await withBrowser(async (browser) => {
        const tab = await openPage(browser, `http://localhost:${servers[1].port}/ui/`, window);
        await crashLeader(tab);
        await tab.screenshot({ path, fullPage: true });
      });
      isWriting = false;
      await Promise.all(writers);
    } finally {
      isWriting = false;
      client.close();
    }
  });
}

/** The waits fill the plots. */
async function crashLeader(tab) {
  const verdict = tab.locator('#verdict');
  await verdict.filter({ hasText: 'healthy' }).waitFor();
  await sleep(45_000);
  await tab.getByRole('button', { name: 'Crash the leader' }).click();
  await verdict.filter({ hasText: 'degraded' }).waitFor();
  await sleep(30_000);
  // The verdict follows the window, and belongs at the top of the picture.
  await tab.evaluate('scrollTo(0, 0)');
}

function hasLeader(client) {
  return client.findLeader().then(
    () => true,
    () => false,
  );
}

/** Updates the photos of one city, one after another. */
async function write(client, city, shouldContinue) {
  for (let number = 0; shouldContinue(); number += 1) {
    const name = `photos/${city}/${String(number % 40).padStart(4, '0')}.jpg`;
    await client
      .updateFile(name, Math.floor(number / 40) + 1, ['a1', 'b2', 'c3'].slice(number % 3))
      .catch(() => undefined);
    await sleep(15 + 10 * Math.sin(number / 90));
  }
}
