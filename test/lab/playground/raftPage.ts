import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { Browser, BrowserContextOptions, Locator, Page } from 'playwright-core';
import { chromiumPath, launchBrowser, NO_CHROMIUM } from '../../support/browser.js';

const root = join(import.meta.dirname, '..', '..', '..');
const axe = readFileSync(join(root, 'node_modules', 'axe-core', 'axe.min.js'), 'utf8');

/** For a page that shares a busy machine; it usually takes a second. */
const WAIT_MS = 120_000;

/**
 * Frames follow each other at once, and each says that a tenth of a second has passed. `filmMs` is then the time that a viewer
 * would have watched, whatever the load of the machine.
 */
const quickFrames = `{
  window.filmMs = 0;
  window.requestAnimationFrame = (draw) => setTimeout(() => draw((window.filmMs += 100)));
}`;

export function button(page: Page, name: string): Locator {
  return page.getByRole('button', { name, exact: true });
}

/** Presses a button behind one of the doors in the header. */
export async function behind(
  page: Page,
  dialogName: 'Stories' | 'Break it' | 'More',
  name: string,
): Promise<void> {
  await button(page, dialogName).click();
  await page.getByRole('dialog').getByRole('button', { name }).first().click();
  await page.getByRole('dialog', { includeHidden: true }).waitFor({ state: 'detached' });
}

/** The Raft page, built for one file of tests, and a browser for it. */
export class RaftPage {
  readonly folder = mkdtempSync(join(tmpdir(), 'raft-page-'));
  readonly file = join(this.folder, 'web', 'raft.html');
  readonly address = pathToFileURL(this.file).href;
  /** Errors in any of its tabs, and every request that would have left the machine. */
  readonly errors: string[] = [];
  private browser: Browser | undefined;

  /** @returns whether there is a browser */
  async begin(): Promise<boolean> {
    execFileSync(process.execPath, [join(root, 'scripts', 'bundle.mjs'), this.folder]);
    if (chromiumPath === undefined) {
      console.log(`      skipped: ${NO_CHROMIUM}`);
      return false;
    }
    this.browser = await launchBrowser();
    return true;
  }

  async end(): Promise<void> {
    await this.browser?.close();
    rmSync(this.folder, { recursive: true });
  }

  async open(options: BrowserContextOptions = {}, address = this.address): Promise<Page> {
    if (this.browser === undefined) throw new Error('there is no browser');
    const page = await this.browser.newPage({
      viewport: { width: 1280, height: 900 },
      colorScheme: 'light',
      ...options,
    });
    page.on('pageerror', (error) => this.errors.push(error.message));
    page.on('request', (request) => {
      if (!/^(?:file|data|blob):/.test(request.url())) this.errors.push(`asks for ${request.url()}`);
    });
    page.setDefaultTimeout(WAIT_MS);
    await page.addInitScript(quickFrames);
    await page.goto(address);
    return page;
  }

  /** Opens the page, and leaves the tour for five servers in free play. */
  async freePlay(options: BrowserContextOptions = {}): Promise<Page> {
    const page = await this.open(options);
    await button(page, 'I know Raft: free play').click();
    return page;
  }
}

export async function axeProblems(page: Page): Promise<string[]> {
  // The policy of the page lets no script in but its own; the debugger is not asked.
  await page.evaluate(axe);
  return page.evaluate(async () => {
    interface Axe {
      run(): Promise<{ violations: { id: string; nodes: { html: string }[] }[] }>;
    }
    const { violations } = await (globalThis as unknown as { axe: Axe }).axe.run();
    return violations.map(({ id, nodes }) => `${id}: ${nodes.map(({ html }) => html).join(' ')}`);
  });
}
