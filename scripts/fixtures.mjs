// A browser and a cluster for the scripts that take pictures or measure a page. Both need `npm run build` first.
import { chromium } from 'playwright-core';
import { tsImport } from 'tsx/esm/api';

export const raftPage = new URL('../dist/web/raft.html', import.meta.url).href;

/** Calls `use` with the Chromium of the system, and closes it afterwards. */
export async function withBrowser(use) {
  const browser = await chromium.launch({
    executablePath: process.env.CHROMIUM ?? '/usr/bin/chromium',
    args: ['--no-sandbox', '--disable-gpu', '--disable-background-networking', '--disable-component-update'],
  });
  try {
    return await use(browser);
  } finally {
    await browser.close();
  }
}

export async function openPage(browser, url, { dark = false, width = 1280, height = 900 } = {}) {
  const tab = await browser.newPage({ colorScheme: dark ? 'dark' : 'light', viewport: { width, height } });
  await tab.goto(url);
  return tab;
}

/**
 * Starts servers on free ports, calls `use` with their addresses and their processes, and kills them afterwards. A
 * cluster in memory may not have a leader yet when `use` is called.
 */
export async function withCluster({ size, isDurable = false }, use) {
  const { Cluster, stopEverything } = await tsImport('../lab/cluster/cluster.ts', import.meta.url);
  let cluster;
  try {
    cluster = await Cluster.start(size, { flags: ['--log-level', 'error'], durable: isDurable });
    const servers = cluster.ports.map((port, id) => ({ id, host: 'localhost', port }));
    return await use(servers, cluster.programs);
  } finally {
    await stopEverything();
    process.stderr.write(cluster?.stderr ?? '');
  }
}
