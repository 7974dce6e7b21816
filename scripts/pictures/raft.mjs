// The Raft page, brought to each moment with its own buttons.
import { join } from 'node:path';
import { SurfStoreClient } from 'surfstore';
import { openPage, raftPage, withBrowser, withCluster } from '../fixtures.mjs';

const screen = { width: 1280, height: 720 };

const press = (page, name) => page.getByRole('button', { name }).first().click();

/** Presses the first button of the story or the film, and skips what it plays. */
async function goOn(page, times) {
  for (let time = 0; time < times; time += 1) {
    await page.locator('.guide > .buttons button').first().click();
    // A short film may be over already.
    await page.getByRole('button', { name: 'Skip ahead' }).evaluateAll((buttons) => buttons[0]?.click());
  }
}

export function takeRaftPage(folder) {
  return withBrowser(async (browser) => {
    const take = (page, name) =>
      page.screenshot({ path: join(folder, `raft-${name}.png`), animations: 'disabled' });
    const page = await openPage(browser, raftPage, screen);
    await goOn(page, 12);
    await take(page, 'tour');
    for (const name of ['Stories', 'A partition', 'Those of the larger side']) await press(page, name);
    await goOn(page, 4);
    await take(page, 'partition');
    for (const name of ['Break it', 'A lost write']) await press(page, name);
    await goOn(page, 2);
    await take(page, 'bug');
    await withCluster({ size: 5 }, async (servers) => take(await takenFrom(browser, servers), 'taken'));
  });
}

/** The page that a dashboard opens after its leader has crashed. */
async function takenFrom(browser, servers) {
  await write(servers, ['a.txt', 'b.txt', 'c.txt']);
  const dashboard = await openPage(browser, `http://localhost:${servers[0].port}/ui/`, screen);
  await dashboard.locator('#verdict', { hasText: 'healthy' }).waitFor();
  await press(dashboard, 'Crash the leader');
  await dashboard.locator('#verdict', { hasText: 'degraded' }).waitFor();
  await write(servers, ['d.txt', 'e.txt']);
  const opened = dashboard.waitForEvent('popup');
  await press(dashboard, 'Look at it in the simulator');
  const page = await opened;
  await page.locator('.taken').waitFor();
  return page;
}

/** The client waits until there is a leader. */
async function write(servers, names) {
  const client = new SurfStoreClient({ servers });
  try {
    for (const name of names) await client.updateFile(name, 1, ['a1']);
  } finally {
    client.close();
  }
}
