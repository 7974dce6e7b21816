import { expect } from 'chai';
import { createHash } from 'node:crypto';
import type { Page } from 'playwright-core';
import type { ClusterSample, Hello } from '../../src/protocol/sample.js';
import { axeProblems } from '../lab/playground/raftPage.js';
import { closeBrowser, openPage, openProfile, requireBrowser, translate } from '../support/browser.js';
import { Cluster, LONG_TIMEOUT_MS, slowElections, stopEverything } from '../../lab/cluster/cluster.js';
import { until } from '../../lab/cluster/waiting.js';
import { endProgramsWithTheirTest } from '../../lab/cluster/program.js';

describe('the dashboard in a browser', () => {
  let cluster: Cluster;
  let page: Page;
  /** The requests of the page, and its errors. */
  const requests: string[] = [];
  const problems: string[] = [];

  before(async function () {
    requireBrowser(this);
    cluster = await Cluster.start(3, { flags: slowElections });
    await cluster.leader(LONG_TIMEOUT_MS);
  });
  after(async () => {
    await closeBrowser();
    await stopEverything();
  });

  const at = (server: number): string => `http://localhost:${cluster.port(server)}/ui/`;
  const textOf = async (selector: string): Promise<string> =>
    (await page.locator(selector).textContent()) ?? '';
  /** The headline, once it is like this and the same verdict has these words. */
  const reads = async (pattern: RegExp, words: string | RegExp = ''): Promise<string> => {
    let headline = '';
    let whole = '';
    const isRead = async (): Promise<boolean> => {
      [whole = '', headline = ''] = await page.locator('.verdict, #verdict').allTextContents();
      return (
        pattern.test(headline) && (typeof words === 'string' ? whole.includes(words) : words.test(whole))
      );
    };
    await until(`a verdict like ${String(pattern)} ${String(words)}`, isRead, 15_000).catch(
      (error: unknown) => {
        throw new Error(`${String(error)}, but ${whole}`);
      },
    );
    return headline;
  };
  const press = (name: string | RegExp): Promise<void> => page.getByRole('button', { name }).first().click();

  it('says that all is well, and who leads', async () => {
    const leader = await cluster.leader();
    page = await openPage();
    page.on('request', (request) => requests.push(request.url()));
    page.on('pageerror', (error) => problems.push(error.message));
    page.on('console', (message) => {
      if (message.type() === 'error') problems.push(message.text());
    });
    await page.goto(at((leader + 1) % 3));
    expect(await reads(/^healthy: /)).to.match(
      new RegExp(`^healthy: server ${leader} leads in term \\d+, 3 of 3 answer, tolerates one failure$`),
    );
    expect(await page.locator('.table [role=row]:not(.head)').count()).to.equal(3);
  });

  it('has no axe violations in light and dark mode, on a desktop and on a phone', async () => {
    for (const colorScheme of ['light', 'dark'] as const)
      for (const width of [1360, 390]) {
        await page.emulateMedia({ colorScheme });
        await page.setViewportSize({ width, height: 900 });
        expect(await axeProblems(page), `${colorScheme}, ${width}`).to.deep.equal([]);
        const overflow = await page.evaluate('document.documentElement.scrollWidth - window.innerWidth');
        expect(overflow, `${colorScheme}, ${width}: scrolls sideways`).to.be.at.most(0);
      }
    await page.setViewportSize({ width: 1360, height: 900 });
  });

  it('keeps the health status visible, and leaves space for the reason of an election', async () => {
    await page.setViewportSize({ width: 1024, height: 768 });
    await page.locator('footer').scrollIntoViewIfNeeded();
    expect(await page.evaluate('window.scrollY')).to.be.above(768);
    expect((await page.locator('#verdict').boundingBox())?.y).to.be.within(0, 100);
    expect((await page.locator('.elections td:last-child').first().boundingBox())?.width).to.be.above(400);
    await page.setViewportSize({ width: 1360, height: 900 });
    expect((await page.locator('.chart').first().boundingBox())?.width, 'a third').to.be.above(400);
  });

  it('crashes the leader by its button, sees the new one, and restores the old one, also when it is translated', async () => {
    const old = await cluster.leader();
    await translate(page);
    expect(await page.locator('#verdict font font').count()).to.equal(1);
    const clock = await textOf('.connection');
    await until('the clock goes on', async () => (await textOf('.connection')) !== clock);
    await press('Crash the leader');
    await reads(
      new RegExp(
        `^degraded: server (?!${old})\\d leads in term \\d+, 2 of 3 answer, tolerates no further failure$`,
      ),
      `restore server ${old}`,
    );
    expect(await cluster.call(old, 'isCrashed')).to.equal(true);
    await until('the election is listed', async () =>
      (await textOf('.elections')).includes(`server ${old}, which led term`),
    );
    expect(await textOf('.elections')).to.match(
      new RegExp(`server ${old}, which led term \\d+, was replaced`),
    );
    expect(await textOf('main')).not.to.match(/\blost\b/);
    await press(`restore server ${old}`);
    await reads(/^healthy: /);
    expect(await cluster.call(old, 'isCrashed')).to.equal(false);
  });

  for (const viewport of [
    { width: 375, height: 667 },
    { width: 1360, height: 900 },
  ])
    it(`keeps the fault buttons in place on the first screen while the banner grows, at a width of ${viewport.width}`, async () => {
      await page.setViewportSize(viewport);
      await page.evaluate('scrollTo(0, 0)');
      const boxes = (): Promise<({ y: number; height: number } | null)[]> =>
        Promise.all(
          ['Crash the leader', 'Crash a majority', 'Restore all', 'Heal all'].map((name) =>
            page.getByRole('button', { name }).boundingBox(),
          ),
        );
      const healthy = await boxes();
      for (const box of [...healthy, await page.locator('#verdict').boundingBox()])
        expect(box && box.y + box.height).to.be.within(1, viewport.height);
      await press('Crash the leader');
      await reads(/^degraded: .* 2 of 3 answer/, 'was crashed by its crash hook');
      expect(await boxes()).to.deep.equal(healthy);
      await press('Restore all');
      await reads(/^healthy: /);
      expect(await boxes()).to.deep.equal(healthy);
    });

  for (const viewport of [
    { width: 375, height: 667 },
    { width: 1360, height: 900 },
    { width: 1920, height: 1400 },
  ])
    it(`keeps a server's button under the pointer while the banner grows, at a width of ${viewport.width}`, async () => {
      await page.setViewportSize(viewport);
      const leader = await cluster.leader();
      const button = page.getByRole('button', { name: new RegExp(`^(crash|restore) server ${leader}$`) });
      await page.evaluate('scrollTo(0, 0)');
      await button.scrollIntoViewIfNeeded();
      const top = async (): Promise<number> => (await button.boundingBox())?.y ?? NaN;
      const healthy = await top();
      const untilInPlace = () =>
        until('the button is in place', async () => Math.abs((await top()) - healthy) < 2);
      await button.click();
      await reads(/^degraded: .* 2 of 3 answer/, 'was crashed by its crash hook');
      await untilInPlace();
      await button.click();
      await reads(/^healthy: /);
      await untilInPlace();
    });

  it('crashes a majority after asking, sees a call wait, and restores all', async () => {
    // The second click of a double click confirms nothing, so the question stays.
    await page.getByRole('button', { name: 'Crash a majority' }).dblclick();
    await press(/Calls will wait$/);
    await reads(/^no majority: /);
    const isUp = await Promise.all(
      cluster.ids.map(async (id) => (await cluster.call(id, 'isCrashed')) === false),
    );
    // It waits for a leader.
    const write = fetch(`http://localhost:${cluster.port(isUp.indexOf(true))}/keys/cat?timeout_ms=50000`, {
      method: 'POST',
      headers: { 'Content-Type': 'application/json' },
      body: '{"type":"PUT","value":["meow"]}',
    });
    await reads(/^no majority: 1 call waits$/, /restore one of \d, \d/);
    await press('Restore all');
    await reads(/^healthy: /);
    expect((await write).ok).to.equal(true);
  });

  it('isolates a server and heals it', async () => {
    const other = ((await cluster.leader()) + 1) % 3;
    await press(`isolate server ${other}`);
    await reads(/2 of 3 in touch/, `server ${other} is cut off`);
    const healable = page.getByRole('button', { name: /^heal server/ });
    await until('only its row offers to heal', async () => (await healable.count()) === 1);
    await press('Heal all');
    await reads(/^healthy: /);
  });

  it('opens the cluster state in the Raft page, where the simulation continues', async () => {
    const leader = await cluster.leader();
    const opened = page.waitForEvent('popup');
    await press('Look at it in the simulator');
    const simulator = await opened;
    simulator.on('pageerror', (error) => problems.push(error.message));
    simulator.on('request', (request) => requests.push(request.url()));
    await simulator.getByRole('region', { name: 'Taken from a running cluster' }).waitFor();
    expect(await simulator.locator('.server:has(.body.leader)').getAttribute('data-server')).to.equal(
      String(leader),
    );
    await simulator.keyboard.press(String(leader));
    await simulator.keyboard.press('s');
    await simulator.keyboard.press('e');
    expect(await simulator.locator('.server:has(.body.leader)').getAttribute('data-server')).not.to.equal(
      String(leader),
    );
    expect(await simulator.locator('.light.broken').count()).to.equal(0);
    expect(await axeProblems(simulator)).to.deep.equal([]);
    expect(await cluster.leader(), 'the running cluster notices nothing').to.equal(leader);
    await simulator.close();
  });

  it('shows where the blocks of a file are stored', async () => {
    const block = Buffer.from('a picture');
    const hash = createHash('sha256').update(block).digest('hex');
    const stored = await fetch(`http://localhost:${cluster.port(0)}/blocks/${hash}`, {
      method: 'PUT',
      body: block,
    });
    expect(stored.headers.get('surfstore-copies')).to.equal('2');
    await cluster.call(await cluster.leader(), 'updatefile', ['photos/fox.jpg', 1, [hash]]);
    await page.getByRole('link', { name: 'Files', exact: true }).click();
    await page.getByRole('link', { name: 'photos/' }).click();
    await page.getByRole('link', { name: 'fox.jpg' }).click();
    const blocks = page.getByRole('region', { name: 'Where each block is stored' });
    await blocks.waitFor();
    expect(await blocks.getByRole('img', { name: 'stored' }).count()).to.equal(2);
    await page.getByRole('link', { name: 'Cluster', exact: true }).click();
  });

  it('starts the chaos monkey, shows its progress, and offers its report when it is stopped', async () => {
    await page.getByText('Run the chaos monkey').click();
    await page.getByLabel('Scenario').selectOption('rolling-leaders');
    // It must not end by itself before it is called back.
    await page.getByLabel('Seconds').selectOption('300');
    await page.locator('.chaos').getByRole('button', { name: 'Start' }).click();
    const outcome = (): Promise<string> => textOf('.chaos .outcome');
    await until(
      'its progress',
      async () => /^rolling-leaders: \d+ s, [1-9]\d* operations/.test(await outcome()),
      25_000,
    );
    await page.locator('.chaos').getByRole('button', { name: 'Stop' }).click();
    await until('its verdict', async () => (await outcome()).startsWith('rolling-leaders: passed'), 25_000);
    expect(await page.locator('.chaos .checks li').allTextContents()).to.include('✓ PASS linearizable');
    expect(await axeProblems(page)).to.deep.equal([]);
    const opened = page.waitForEvent('popup');
    await page.getByRole('link', { name: 'The report' }).click();
    const report = await opened;
    report.on('pageerror', (error) => problems.push(error.message));
    await report.getByRole('heading', { name: 'What happened' }).waitFor();
    await report.getByRole('button', { name: '2×' }).click();
    expect(await report.getByRole('button', { name: '2×' }).getAttribute('aria-pressed')).to.equal('true');
    await report.setViewportSize({ width: 390, height: 800 });
    const [word, what] = await Promise.all(
      ['word', 'what'].map((part) => report.locator(`.verdict .${part}`).boundingBox()),
    );
    expect(word?.x, 'the head is one column on a phone').to.equal(what?.x);
    expect(await report.evaluate('document.documentElement.scrollWidth'), 'its width there').to.equal(390);
    await report.close();
    await reads(/^healthy: /);
  });

  it('says that its own server is crashed, and when its process is gone, and comes back with it', async () => {
    const own = cluster.ids.findIndex((id) => page.url().startsWith(at(id)));
    await cluster.crash(own);
    await reads(/^degraded: .* 2 of 3 answer/, `server ${own} was crashed by its crash hook`);
    await page.getByRole('link', { name: 'Files', exact: true }).click();
    await page.getByText(`Server ${own} is not in contact with a majority`).waitFor();
    await page.getByRole('link', { name: 'photos/' }).waitFor();
    await page.getByRole('link', { name: 'Cluster', exact: true }).click();
    await cluster.kill(own);
    await reads(new RegExp(`^no response from server ${own}$`));
    expect(await page.locator('.others a').count()).to.equal(2);
    await cluster.startServer(own);
    await reads(/^healthy: /);
  });

  it('works in eight windows of one browser, which share one stream, whichever of them is closed', async () => {
    const own = cluster.ids.find((id) => !page.url().startsWith(at(id))) ?? 0;
    const profile = await openProfile();
    // Six pages with a stream each would leave no connection for the seventh.
    await profile.addInitScript('delete window.EventSource');
    const windows = await Promise.all(Array.from({ length: 8 }, () => profile.newPage()));
    await Promise.all(windows.map((window) => window.goto(at(own))));
    const allShow = (selector: string, hasText: string): Promise<unknown> =>
      Promise.all(profile.pages().map((window) => window.locator(selector, { hasText }).waitFor()));
    await allShow('#verdict', 'healthy');
    await windows[0]?.locator('footer', { hasText: '1 browser is' }).waitFor();
    await windows[7]?.getByRole('button', { name: 'Crash the leader' }).click();
    // A late event loop also makes it degraded; only the note shows that the crash has arrived.
    await allShow('.verdict.degraded', 'was crashed by its crash hook');
    for (const window of windows.slice(0, -1)) await window.close();
    for (const id of cluster.ids) await cluster.call(id, 'restore');
    await allShow('#verdict', 'healthy');
    await profile.close();
  });

  it('has a stream of its own in a browser without shared workers', async () => {
    const profile = await openProfile();
    await profile.addInitScript('delete window.SharedWorker');
    const window = await profile.newPage();
    await window.goto(at(0));
    await window.locator('#verdict', { hasText: 'healthy' }).waitFor();
    await profile.close();
  });

  it('loads nothing from other origins, and raises no errors', () => {
    expect(requests.filter((url) => !/^http:\/\/localhost:\d+\//.test(url))).to.deep.equal([]);
    // A stream that breaks with its server is no fault of the page.
    expect(problems.filter((text) => !text.includes('net::ERR_'))).to.deep.equal([]);
  });
});

describe('the dashboard with ten viewers', () => {
  after(stopEverything);
  endProgramsWithTheirTest();

  it('sends the other servers at most two requests per second in total, and uses little CPU', async () => {
    const cluster = await Cluster.start(3, { flags: slowElections });
    const watched = ((await cluster.leader(LONG_TIMEOUT_MS)) + 1) % 3;
    const viewers = new AbortController();
    const quiet = await measure(cluster, watched, 2_000);
    const openedAtMs = Date.now();
    const streams = await Promise.all(
      Array.from({ length: 10 }, () =>
        fetch(`http://localhost:${cluster.port(watched)}/ui/events`, { signal: viewers.signal }),
      ),
    );
    const newest = streams.map((reply) => new Newest(reply));
    await until('ten viewers have a verdict', () =>
      newest.every(({ sample }) => sample?.viewers === 10 && sample.verdict.level === 'healthy'),
    );
    const past = newest[0]?.hello?.points ?? [];
    expect(
      past.some(({ atMs }) => atMs < openedAtMs),
      'the charts begin before the first viewer',
    ).to.equal(true);
    const busy = await measure(cluster, watched, 5_000);
    const rates = (newest[0]?.sample?.servers ?? []).map((view) => view.rates?.fromPeers ?? 0);
    viewers.abort();
    console.log(
      `      questions per second: ${quiet.asked.toFixed(1)} without viewers, ${busy.asked.toFixed(1)} with ten; ` +
        `${(100 * quiet.cpu).toFixed(1)} % and ${(100 * busy.cpu).toFixed(1)} % of a core; ` +
        `requests from peers ${rates.map((rate) => rate.toFixed(1)).join(' ')}`,
    );
    expect(quiet.asked).to.equal(0);
    expect(busy.asked).to.be.within(1, 2.2);
    // A busy machine makes everything more expensive; two percent is the aim.
    expect(busy.cpu - quiet.cpu).to.be.below(0.06);
    await until('nobody looks', async () => (await measure(cluster, watched, 600)).asked === 0);
  });
});

interface Costs {
  /** Samples that servers were asked for, per second. */
  readonly asked: number;
  /** A share of one core. */
  readonly cpu: number;
}

/** How often servers are asked for samples, and the CPU time of the one that is viewed. */
async function measure(cluster: Cluster, watched: number, spanMs: number): Promise<Costs> {
  const read = async (): Promise<Costs> => {
    const texts = await Promise.all(
      cluster.ids.map(async (id) => (await fetch(`http://localhost:${cluster.port(id)}/metrics`)).text()),
    );
    const valueIn = (text: string, pattern: RegExp): number => Number(pattern.exec(text)?.[1] ?? 0);
    const samples = /^surfstore_rpc_handled_total\{[^}]*"surfstore\.sample"[^}]*\} (\d+)/m;
    return {
      asked: texts.reduce((sum, text) => sum + valueIn(text, samples), 0),
      cpu: valueIn(texts[watched] ?? '', /^process_cpu_seconds_total ([\d.]+)/m),
    };
  };
  // The span includes both readings, so a slow one cannot raise a rate.
  const startedAt = performance.now();
  const before = await read();
  await new Promise((resolve) => setTimeout(resolve, spanMs));
  const after = await read();
  const seconds = (performance.now() - startedAt) / 1000;
  return { asked: (after.asked - before.asked) / seconds, cpu: (after.cpu - before.cpu) / seconds };
}

/** The newest sample and history of a stream. */
class Newest {
  sample: ClusterSample | undefined;
  hello: Hello | undefined;

  constructor(reply: Response) {
    // The test ends the stream.
    this.follow(reply).catch(() => undefined);
  }

  private async follow(reply: Response): Promise<void> {
    const decoder = new TextDecoder();
    let text = '';
    for await (const chunk of reply.body ?? []) {
      text += decoder.decode(chunk as Uint8Array, { stream: true });
      const events = text.split('\n\n');
      text = events.pop() ?? '';
      for (const event of events) {
        const [, name, data = ''] = /^event: (\w+)\ndata: (.*)$/.exec(event) ?? [];
        if (name === 'sample') this.sample = JSON.parse(data) as ClusterSample;
        if (name === 'hello') this.hello = JSON.parse(data) as Hello;
      }
    }
  }
}
