import { expect } from 'chai';
import type { Browser } from 'playwright-core';
import { Cluster, LONG_TIMEOUT_MS, stopEverything } from '../../lab/cluster/cluster.js';
import { launchBrowser, requireBrowser } from '../support/browser.js';

describe('a browser, with a server that has no flags', function () {
  this.timeout(3 * LONG_TIMEOUT_MS);
  let browser: Browser | undefined;
  before(function () {
    requireBrowser(this);
  });
  after(async () => {
    await browser?.close();
    await stopEverything();
  });

  it('shows the dashboard under a local name, and lets a page under a foreign name neither read nor write', async () => {
    const { cluster } = await Cluster.startWithLeader(1, { inProcess: true });
    browser = await launchBrowser(['--host-resolver-rules=MAP rebound.example 127.0.0.1']);
    const page = await browser.newPage();
    const statusesUnder = async (host: string): Promise<number[]> => {
      // Any page of that origin stands for the one that was loaded before its name was rebound.
      await page.goto(`http://${host}:${cluster.port(0)}/livez`);
      return page.evaluate(`(async () => {
        const posing = { 'Sec-Surfstore-Client': '1', 'Surfstore-Recipient': '0', 'User-Agent': '', Range: 'bytes=0-' };
        const call = '<methodCall><methodName>getfileinfomap</methodName></methodCall>';
        return [
          await fetch('/values/k', { method: 'PUT', body: 'x' }),
          await fetch('/values/k'),
          await fetch('/admin/status', { headers: posing }),
          await fetch('/RPC2', { method: 'POST', body: call, headers: { 'Content-Type': 'text/xml' } }),
        ].map(({ status }) => status);
      })()`);
    };
    expect(await statusesUnder('rebound.example')).to.deep.equal([421, 421, 421, 421]);
    for (const host of ['localhost', '127.0.0.1']) {
      expect(Math.max(...(await statusesUnder(host)))).to.be.below(300);
      await page.goto(`http://${host}:${cluster.port(0)}/ui/`);
      await page
        .getByText(/healthy/i)
        .first()
        .waitFor();
    }
  });
});
