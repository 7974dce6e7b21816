import { writeFileSync } from 'node:fs';
import { expect } from 'chai';
import type { Page } from 'playwright-core';
import { SurfStoreClient } from '../../src/client/index.js';
import { closeBrowser, openProfile, requireBrowser } from '../support/browser.js';
import {
  atEnd,
  Cluster,
  LONG_TIMEOUT_MS,
  slowElections,
  stopEverything,
  temporaryFile,
} from '../../lab/cluster/cluster.js';
import { surfstore } from '../../lab/cluster/program.js';
import { until } from '../../lab/cluster/waiting.js';

const PEER = 's3cret-of-the-servers';
const ADMIN = 's3cret-of-the-operator';
const LAPTOP = 's3cret-of-the-laptop';
const TOKENS = `peer ${PEER} servers\noperate ${ADMIN} admin\nwrite ${LAPTOP} laptop\n`;

describe('a cluster that gets tokens while it runs', function () {
  this.timeout(5 * LONG_TIMEOUT_MS);

  let cluster: Cluster;

  before(async () => {
    cluster = await Cluster.start(3, { flags: slowElections, durable: true, startMs: LONG_TIMEOUT_MS });
  });
  after(async () => {
    await closeBrowser();
    await stopEverything();
  });

  function ask(id: number, path: string, token?: string, more: RequestInit = {}): Promise<Response> {
    const headers = token === undefined ? {} : { Authorization: `Bearer ${token}` };
    return fetch(`http://127.0.0.1:${cluster.port(id)}${path}`, { headers, ...more });
  }

  function answers(id: number, path: string, status: number, token?: string): Promise<boolean> {
    const isSo = async (): Promise<boolean> => {
      const response = await ask(id, path, token);
      await response.arrayBuffer();
      return response.status === status;
    };
    return until(`server ${id} answers ${path} with ${status}`, isSo, LONG_TIMEOUT_MS);
  }

  it('refuses to start with a file that is not usable: exit code 2, line and reason', async () => {
    const file = temporaryFile('tokens', `${TOKENS}raed ${LAPTOP}\n`);
    const server = surfstore(['server', cluster.configFile, '0', '--in-memory', '--tokens', file]);
    expect(await server.closed).to.equal(2);
    expect(server.stderr).to.include(`${file}:4: a line is "LEVEL TOKEN NAME"`).and.not.include('s3cret');
  });

  it('migrates with "peer *" without a failed write, and requires tokens once that line is removed', async () => {
    const file = temporaryFile('tokens', `${TOKENS}peer *\n`);
    const servers = cluster.ids.map((id) => ({ id, host: '127.0.0.1', port: cluster.port(id) }));
    let version = 0;
    let isEnding = false;
    const without = new SurfStoreClient({ servers, deadlineMs: LONG_TIMEOUT_MS });
    const withToken = new SurfStoreClient({ servers, deadlineMs: LONG_TIMEOUT_MS, token: LAPTOP });
    atEnd(() => [without, withToken].forEach((each) => each.close()));
    let client = without;
    const write = async (): Promise<void> => {
      expect(await client.updateFile('file', version + 1, ['h'])).to.equal(true);
      version += 1;
    };
    const keepWriting = async (): Promise<void> => {
      while (!isEnding) await write();
    };
    const writesGoOn = (): Promise<boolean> => {
      // The write in flight may have been sent before the last change.
      const goal = version + 2;
      return until('writes go on', () => version >= goal, LONG_TIMEOUT_MS);
    };
    const goOver = async (): Promise<void> => {
      for (const id of cluster.ids) {
        cluster.process(id).signal('SIGTERM');
        await cluster.process(id).closed;
        await cluster.startServer(id, [...slowElections, '--tokens', file]);
        await answers(id, '/readyz', 200);
        await writesGoOn();
      }
      client = withToken;
      await writesGoOn();
      writeFileSync(file, TOKENS);
      for (const id of cluster.ids) {
        const hasRead = (): boolean => cluster.process(id).stderr.includes('the new tokens are in use');
        await until(`server ${id} has read the file`, hasRead, LONG_TIMEOUT_MS);
        expect((await ask(id, '/keys')).status).to.equal(401);
      }
      await writesGoOn();
    };
    await Promise.all([keepWriting(), goOver().finally(() => (isEnding = true))]);
    // Servers forward reads and blocks to each other with their own token.
    const block = '/blocks/2d711642b726b04401627ca9fbac32f5c8530fb1903cc4db02258717921a4881';
    expect((await ask(0, block, LAPTOP, { method: 'PUT', body: 'x' })).status).to.equal(201);
    for (const id of cluster.ids) for (const path of ['/keys', block]) await answers(id, path, 200, LAPTOP);
  });

  describe('has a dashboard', () => {
    before(function () {
      requireBrowser(this);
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
      await until(
        'it is crashed',
        async () => (await cluster.call(1, 'isCrashed')) === true,
        LONG_TIMEOUT_MS,
      );
      await page.getByRole('button', { name: 'restore server 1' }).click();
      await page.getByText(/^healthy: /).waitFor();
      await page.getByText('Run the chaos monkey').click();
      await page.getByLabel('Scenario').selectOption('rolling-leaders');
      await page.getByLabel('Seconds').selectOption('300');
      await page.locator('.chaos').getByRole('button', { name: 'Start' }).click();
      await page.getByText(/^rolling-leaders: \d+ s, [1-9]\d* operations/).waitFor();
      await page.locator('.chaos').getByRole('button', { name: 'Stop' }).click();
      await page.getByRole('link', { name: 'The report' }).waitFor();
      for (const report of ['chaos.html', 'replay.html'])
        expect(await (await ask(0, `/ui/${report}`, LAPTOP)).text()).not.to.include('s3cret');
    });
  });

  it('has written no token into a log', () => {
    expect(cluster.stderr).to.include('remove \\"peer *').and.not.include('s3cret');
  });
});
