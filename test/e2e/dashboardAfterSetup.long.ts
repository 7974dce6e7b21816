import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import type { APIRequestContext, Locator, Page } from 'playwright-core';
import {
  LONG_TIMEOUT_MS,
  slowElections,
  stopEverything,
  temporaryFolder,
} from '../../lab/cluster/cluster.js';
import { freePorts } from '../../lab/cluster/ports.js';
import { surfstore } from '../../lab/cluster/program.js';
import { until } from '../../lab/cluster/waiting.js';
import { closeBrowser, openProfile, requireBrowser } from '../support/browser.js';

const GRANTS = 'write:keys=shop/,write:files=shop/,read:keys=shared/,read:files=shared/';
const ROOTS = { keys: '/values/', files: '/files/' } as const;

describe('the dashboard of a cluster from setup, over TLS and with a token for some prefixes', function () {
  this.timeout(2 * LONG_TIMEOUT_MS);

  let origin: string;
  let admin: APIRequestContext;
  let page: Page;
  const errors: string[] = [];

  before(async function () {
    requireBrowser(this);
    const folder = join(temporaryFolder(), 'cluster');
    const ports = await freePorts(3);
    await surfstore(['setup', folder, ...ports.map((port) => `localhost:${port}`)]).output();
    for (const id of ports.keys()) surfstore(['server', folder, String(id), ...slowElections]);
    await surfstore(['health', folder, '--wait', '2m']).output();
    const password = (await surfstore(['token', 'add', folder, 'shop', GRANTS]).output()).trim();
    const adminToken = /TOKEN=(\w+)/.exec(readFileSync(join(folder, 'admin.env'), 'utf8'))?.[1] ?? '';
    origin = `https://localhost:${ports[0]}`;
    // The browser does not know the cluster's own certificate authority.
    const options = { ignoreHTTPSErrors: true };
    admin = (await openProfile({ ...options, extraHTTPHeaders: { Authorization: `Bearer ${adminToken}` } }))
      .request;
    const profile = await openProfile({ ...options, httpCredentials: { username: 'me', password } });
    profile.setDefaultTimeout(LONG_TIMEOUT_MS);
    profile.on('weberror', (error) => errors.push(error.error().message));
    page = await profile.newPage();
  });
  after(async () => {
    await closeBrowser();
    await stopEverything();
  });
  afterEach(() => expect(errors.splice(0)).to.deep.equal([]));

  async function send(method: string, path: string, data?: string): Promise<string> {
    const reply = await admin.fetch(origin + path, {
      method,
      timeout: LONG_TIMEOUT_MS,
      ...(data !== undefined && { data: Buffer.from(data) }),
    });
    const text = await reply.text();
    expect(reply.ok(), text).to.equal(true);
    return text;
  }
  const button = (name: string | RegExp): Locator => page.getByRole('button', { name, exact: true });
  const link = (name: string): Locator => page.getByRole('link', { name, exact: true }).first();
  const sees = (text: string | RegExp): Promise<void> => page.getByText(text).first().waitFor();
  const lists = (...names: string[]): Promise<boolean> =>
    until(
      `the page lists ${names.join(' ')}`,
      async () => (await page.locator('.listing tbody th').allTextContents()).join() === names.join(),
      LONG_TIMEOUT_MS,
    );

  for (const { of, tab, editor } of [
    { of: 'keys', tab: 'Keys', editor: 'Value' },
    { of: 'files', tab: 'Files', editor: 'Content' },
  ] as const) {
    it(`searches ${of}, edits one, restores a version, finds that in the history, and reverts it`, async () => {
      const name = 'shop/svc37/payment-Zebra-timeout';
      const stored = (): Promise<string> => send('GET', ROOTS[of] + name);
      for (const each of [name, 'shop/other', 'shared/zebra', 'secret/zebra'])
        await send('PUT', ROOTS[of] + each, 'first');

      await page.goto(`${origin}/ui/`);
      await page.locator('header', { hasText: 'token shop' }).waitFor();
      await link(tab).click();
      await lists('shared/', 'shop/');
      await page.getByLabel('Search by name').fill('zEBRA');
      await lists('shared/zebra', name);
      await link('shared/zebra').click();
      await button(/^Download revision/).waitFor();
      expect(await button(/^(Edit|Delete)$/).count(), 'buttons for a read-only name').to.equal(0);
      await link(tab).click();
      await page.getByLabel('Search by name').fill('ment-zeb');
      await link(name).click();

      await button('Edit').click();
      await page.getByRole('textbox', { name: editor }).fill('second');
      await button('Save').click();
      await sees('Saved as revision');
      expect(await stored()).to.equal('second');

      await until(
        'both versions are listed',
        async () => (await button(/^Download revision/).count()) === 2,
        LONG_TIMEOUT_MS,
      );
      await button(/^Restore revision/).click();
      await sees('Restored revision');
      expect(await stored()).to.equal('first');

      await link('History').click();
      await sees('token admin');
      expect(await page.locator('main').innerHTML()).not.to.include('secret');
      await page.getByLabel('Filter by author').fill('SHOP');
      await page.getByText('token admin', { exact: true }).first().waitFor({ state: 'detached' });
      await page.getByLabel('Filter by note').fill('vert to');
      await page
        .getByRole('table', { name: 'Changes', exact: true })
        .getByRole('row', { name: `${of} token shop “revert to` })
        .getByRole('button')
        .first()
        .click();
      await sees('Plan: ');
      await button('Revert').click();
      await sees('Result: 1 restored');
      expect(await stored()).to.equal('second');
    });

    it(`narrows a change of ${of} under several prefixes of the token to the writable one, and reverts that`, async () => {
      const names = ['shared/wide', 'shop/wide', 'secret/wide'];
      const steps = names.map((name) =>
        of === 'keys' ? { key: name, value: 1 } : { file: name, hashlist: [] },
      );
      // The note keeps this change out of the rows of earlier ones.
      const reply = await admin.post(`${origin}/transactions`, {
        data: { steps },
        headers: { 'SurfStore-Note': `wide ${of}` },
      });
      expect(reply.ok(), await reply.text()).to.equal(true);
      await page.goto(`${origin}/ui/`);
      await link('History').click();
      await page.getByLabel('Filter by note').fill(`wide ${of}`);
      const choice = page
        .getByRole('table', { name: 'Changes', exact: true })
        .getByRole('row', { name: `wide ${of}` })
        .getByRole('button');
      await choice.and(button(`Show only shop/: 2 ${of} created`)).click();
      await choice.and(button('Plan a revert: shop/wide created')).click();
      await button('Revert').click();
      await sees('Result: 0 restored, 1 deleted');
      const statuses = await Promise.all(
        names.map(async (name) => (await admin.get(origin + ROOTS[of] + name)).status()),
      );
      expect(statuses).to.deep.equal([200, 404, 200]);
    });
  }
});
