import type { Context } from 'mocha';
import { existsSync } from 'node:fs';
import {
  chromium,
  type Browser,
  type BrowserContext,
  type BrowserContextOptions,
  type Page,
} from 'playwright-core';

/** The Chromium of the system. Its headless shell takes far less CPU time than the whole browser. */
export const chromiumPath = [
  process.env['CHROMIUM'] ?? '',
  '/usr/bin/chromium-headless-shell',
  '/usr/bin/chromium',
  '/usr/bin/chromium-browser',
  '/usr/bin/google-chrome',
].find(existsSync);
export const NO_CHROMIUM = 'there is no Chromium on this machine; CHROMIUM may name its program';

let browser: Browser | undefined;

/** Skips the tests where there is no browser, and says so. */
export function requireBrowser(tests: Context): void {
  if (chromiumPath !== undefined) return;
  console.log(`      skipped: ${NO_CHROMIUM}`);
  tests.skip();
}

export function launchBrowser(flags: readonly string[] = []): Promise<Browser> {
  if (chromiumPath === undefined) throw new Error(NO_CHROMIUM);
  return chromium.launch({
    executablePath: chromiumPath,
    args: [
      '--no-sandbox',
      '--disable-gpu',
      '--disable-background-networking',
      '--disable-component-update',
      ...flags,
    ],
  });
}

/** A page of a browser that {@link closeBrowser} ends. */
export async function openPage(): Promise<Page> {
  return (await openProfile()).newPage();
}

/** Pages of one profile share their connections, as the windows of one user do. */
export async function openProfile(options: BrowserContextOptions = {}): Promise<BrowserContext> {
  browser ??= await launchBrowser();
  return browser.newContext({ viewport: { width: 1360, height: 900 }, ...options });
}

/** Does to each text that may be translated what Chromium's translator does; resolves to the number of texts. */
export function translate(page: Page): Promise<number> {
  return page.evaluate<number>(`{
    const walker = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
    const texts = [];
    while (walker.nextNode()) texts.push(walker.currentNode);
    const allowed = texts.filter(({ data, parentElement: parent }) =>
      data.trim() !== '' && !parent.closest('script') && parent.closest('[translate]')?.translate !== false);
    for (const text of allowed) {
      const [outer, inner] = [document.createElement('font'), document.createElement('font')];
      inner.textContent = text.data;
      outer.append(inner);
      text.replaceWith(outer);
    }
    allowed.length;
  }`);
}

export async function closeBrowser(): Promise<void> {
  await browser?.close();
  browser = undefined;
}
