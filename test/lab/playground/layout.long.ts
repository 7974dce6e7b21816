import { expect } from 'chai';
import type { Page } from 'playwright-core';
import { EXERCISES, stories } from '../../../lab/playground/lessons/stories.js';
import { behind, button, RaftPage } from './raftPage.js';

/** The labels of servers that a message would touch anywhere on a link. */
function labelsOnLinks(page: Page): Promise<string[]> {
  return page.evaluate<string[]>(`{
    const points = [...document.querySelectorAll('.wire')].flatMap((wire) =>
      Array.from({ length: 50 }, (_, step) =>
        wire.getPointAtLength((wire.getTotalLength() * step) / 50).matrixTransform(wire.getScreenCTM())));
    const radius = 12 * document.querySelector('.ring').getScreenCTM().a;
    [...document.querySelectorAll('.server .name, .server .vote')].filter((label) => {
      const { left, right, top, bottom } = label.getBoundingClientRect();
      return points.some(({ x, y }) => x > left - radius && x < right + radius && y > top - radius && y < bottom + radius);
    }).map((label) => label.textContent).filter(Boolean);
  }`);
}

/** The pixels by which the logs extend beneath the controls. */
function hiddenHeight(page: Page): Promise<number> {
  return page.evaluate<number>(
    `scrollY + document.querySelector('.logs').getBoundingClientRect().bottom -
      document.querySelector('footer').getBoundingClientRect().top`,
  );
}

/** For each message in flight, its classes and the server that its arrowhead points at. */
function arrowheads(page: Page): Promise<string[]> {
  return page.evaluate<string[]>(`[...document.querySelectorAll('.flight')].map((flight) => {
    const inverse = flight.querySelector('.direction').getScreenCTM().inverse();
    const target = [...document.querySelectorAll('.server')].find((server) => {
      const { x, y } = new DOMPoint().matrixTransform(server.getScreenCTM()).matrixTransform(inverse);
      return x > 0 && Math.abs(y) < 1;
    });
    return [...flight.querySelector('.message').classList, 'to', target?.dataset.server].join(' ');
  })`);
}

describe('the layout of the exercises', function () {
  this.timeout(240_000);
  const raft = new RaftPage();

  before(async function () {
    if (!(await raft.begin())) this.skip();
  });
  after(() => raft.end());

  it('points heartbeats and replies at their receivers, and explains the highlight', async () => {
    const page = await raft.freePlay();
    await page.keyboard.press('e');
    const leader = await page.locator('.server:has(.body.leader)').getAttribute('data-server');
    const followers = ['0', '1', '2', '3', '4'].filter((id) => id !== leader);
    const seen = new Set<string>();
    for (let step = 0; step < 40; step += 1) {
      await page.keyboard.press('ArrowRight');
      for (const arrowhead of await arrowheads(page)) if (arrowhead.includes('beat')) seen.add(arrowhead);
    }
    expect([...seen]).to.have.members([
      `message beat hollow to ${leader}`,
      ...followers.map((id) => `message beat to ${id}`),
    ]);
    expect(await page.locator('.legend li:has(.highlight)').innerText()).to.equal('in the current sentence');
    expect(
      await page.evaluate(`getComputedStyle(document.querySelector('.legend .highlight')).backgroundColor`),
    ).to.equal(await page.evaluate(`getComputedStyle(document.querySelector('.server .lit')).fill`));
    await page.close();
  });

  it('narrates the commit of an entry on the followers while it plays', async () => {
    const page = await raft.freePlay();
    await page.keyboard.press('e');
    await page.evaluate(`void (window.sentence = new Promise((resolve) => new MutationObserver(() => {
      if (document.querySelectorAll('.entry.committed').length === 5)
        resolve(document.querySelector('.narration p').textContent);
    }).observe(document.body, { subtree: true, attributes: true })))`);
    await page.keyboard.press('Space');
    expect(await page.evaluate('window.sentence')).to.equal(
      'Entry 1 is now marked as committed on servers 0, 1, 2, 3 and 4.',
    );
    await page.close();
  });

  for (const viewport of [
    { width: 1280, height: 720 },
    { width: 375, height: 667 },
  ]) {
    it(`shows all logs and keeps labels clear of messages at every step, at a width of ${viewport.width}`, async () => {
      const page = await raft.open({ viewport });
      for (const { title, steps } of stories.slice(0, EXERCISES)) {
        await behind(page, 'Stories', title);
        await page.locator('.check button').first().click();
        for (const [index, step] of steps.entries()) {
          await page.locator('.progress', { hasText: `Step ${index + 1} of` }).waitFor();
          expect(await labelsOnLinks(page), step.text).to.deep.equal([]);
          expect(await hiddenHeight(page), step.text).to.be.at.most(0);
          await button(page, 'figure' in step ? 'Skip it' : 'Show me this step').click();
        }
      }
      await page.getByText('Differences from figure 2').click();
      await page.getByText('A new leader appends a no-op.').waitFor();
      await page.close();
    });
  }
});
