// A browser and a cluster for the scripts that take pictures or measure a page. Both need `npm run build` first.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { chromium } from 'playwright-core';
import { freePorts } from '../dist/src/wire/net/freePorts.js';

export const raftPage = new URL('../dist/web/raft.html', import.meta.url).href;
const program = join(import.meta.dirname, '..', 'dist', 'src', 'cli', 'main.js');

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
 * Starts servers on free ports, calls `use` with their addresses and their processes, and stops them afterwards. It does
 * not wait for a leader.
 */
export async function withCluster({ size, isDurable = false }, use) {
  const ports = await freePorts(size);
  const folder = mkdtempSync(join(tmpdir(), 'surfstore-cluster-'));
  const config = join(folder, 'cluster.txt');
  writeFileSync(
    config,
    `M: ${size}\n${ports.map((port, id) => `metadata${id}: localhost:${port}\n`).join('')}`,
  );
  const flagsOf = (id) => [
    '--log-level',
    'error',
    ...(isDurable ? ['--data-dir', join(folder, `data${id}`)] : []),
  ];
  const processes = ports.map((_, id) =>
    spawn(process.execPath, [program, 'server', config, String(id), ...flagsOf(id)], {
      stdio: ['ignore', 'ignore', 'inherit'],
    }),
  );
  const exits = processes.map((child) => once(child, 'exit'));
  try {
    return await use(
      ports.map((port, id) => ({ id, host: 'localhost', port })),
      processes,
    );
  } finally {
    for (const child of processes) {
      // A stopped process would not see the next signal.
      child.kill('SIGCONT');
      child.kill('SIGTERM');
    }
    await Promise.all(exits);
    rmSync(folder, { recursive: true });
  }
}
