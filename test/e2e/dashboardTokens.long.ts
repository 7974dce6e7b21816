import { expect } from 'chai';
import type { Page } from 'playwright-core';
import { closeBrowser, openProfile, requireBrowser } from '../support/browser.js';
import {
  Cluster,
  LONG_TIMEOUT_MS,
  slowElections,
  stopEverything,
  temporaryFile,
} from '../../lab/cluster/cluster.js';
import { until } from '../../lab/cluster/waiting.js';

const ADMIN = 's3cret-of-the-operator';
const LAPTOP = 's3cret-of-the-laptop';
const TOKENS = `peer s3cret-of-the-servers servers\noperate ${ADMIN} admin\nwrite ${LAPTOP} laptop\n`;

describe('a cluster with tokens has a dashboard', () => {
  let cluster: Cluster;

  before(async function () {
    requireBrowser(this);
    const flags = [...slowElections, '--tokens', temporaryFile('tokens', TOKENS)];
    cluster = await Cluster.start(3, { flags });
  });
  after(async () => {
    await closeBrowser();
    await stopEverything();
  });

  /** @param way the token is typed when the browser asks for it, or stands in the address */
  async function dashboardFor(password: string, way: 'typed' | 'in the address'): Promise<Page> {
    const profile = await openProfile(
      way === 'typed' ? { httpCredentials: { username: 'me', password } } : {},
    );
    const page = await profile.newPage();
    page.setDefaultTimeout(LONG_TIMEOUT_MS);
    await page.goto(`http://${way === 'typed' ? '' : `me:${password}@`}localhost:${cluster.port(0)}/ui/`);
    await page.getByText(/^healthy: .* 3 of 3 answer/).waitFor();
    return page;
  }

  it('whose buttons say what they need', async () => {
    const page = await dashboardFor(LAPTOP, 'in the address');
    const links = await page.evaluate<string>('[document.URL, ...document.links].join(" ")');
    expect(links).to.include('/metrics').and.not.include('@');
    await page.getByRole('button', { name: 'crash server 1' }).click();
    await page.getByText('needs a token of level operate; laptop has write').waitFor();
    await page.context().close();
  });

  it('whose buttons and monkey work for an operator', async () => {
    const page = await dashboardFor(ADMIN, 'typed');
    await page.getByRole('button', { name: 'crash server 1' }).click();
    await until('it is crashed', async () => (await cluster.call(1, 'isCrashed')) === true, LONG_TIMEOUT_MS);
    await page.getByRole('button', { name: 'restore server 1' }).click();
    await page.getByText(/^healthy: /).waitFor();
    await page.getByText('Run the chaos monkey').click();
    await page.getByLabel('Scenario').selectOption('rolling-leaders');
    await page.getByLabel('Seconds').selectOption('300');
    await page.locator('.chaos').getByRole('button', { name: 'Start' }).click();
    await page.getByText(/^rolling-leaders: \d+ s, [1-9]\d* operations/).waitFor();
    await page.locator('.chaos').getByRole('button', { name: 'Stop' }).click();
    await page.getByRole('link', { name: 'The report' }).waitFor();
    const headers = { Authorization: `Bearer ${LAPTOP}` };
    for (const report of ['chaos.html', 'replay.html']) {
      const response = await fetch(`http://127.0.0.1:${cluster.port(0)}/ui/${report}`, { headers });
      expect(await response.text())
        .to.include('<html')
        .and.not.include('s3cret');
    }
  });

  it('which writes no token into a log', () => {
    expect(cluster.stderr).not.to.include('s3cret');
  });
});
