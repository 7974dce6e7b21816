import { readFileSync } from 'node:fs';
import { gzipSync } from 'node:zlib';
import { expect } from 'chai';
import type { Page } from 'playwright-core';
import { History } from '../../../lab/playground/model/history.js';
import { readLink, type LinkedMoment } from '../../../lab/playground/model/permalink.js';
import { translate, chromiumPath } from '../../support/browser.js';
import { allConditions, type Condition } from '../../../lab/sim/conditions.js';
import { generatePlan } from '../../../lab/sim/generatePlan.js';
import { checkClientHistory } from '../../../lab/sim/historyCheck.js';
import { runPlan } from '../../../lab/sim/run.js';
import { linkToRun } from '../../../lab/sim/runLink.js';
import { differingRuns } from './chromiumRuns.js';
import { simulateBug } from './failingRuns.js';
import { axeProblems, behind, button, RaftPage } from './raftPage.js';
import { SEED } from '../../support/seed.js';

const GZIPPED_MAX = 250 * 1024;

/** Waits until the page has written such a moment into its address. */
async function addressHas(page: Page, holds: (moment: LinkedMoment) => boolean): Promise<void> {
  for (;;) {
    const { href, hash } = new URL(page.url());
    if (hash !== '' && holds(await readLink(hash))) return;
    await page.waitForURL((url) => url.href !== href);
  }
}

describe('the Raft page', function () {
  this.timeout(240_000);
  const raft = new RaftPage();
  let hasBrowser = false;

  before(async () => {
    hasBrowser = await raft.begin();
  });
  after(() => raft.end());

  it('is one small file that needs no other', () => {
    const html = readFileSync(raft.file);
    expect(gzipSync(html).length).to.be.below(GZIPPED_MAX);
    expect(html.toString()).not.to.match(/<(?:script|link|img)[^>]*(?:src|href)="(?!data:)/);
  });

  it('gets a link from the simulator for a run with history', async () => {
    const { stdout } = await simulateBug('early-answer', '--with', 'history', '--no-shrink');
    expect(stdout).to.contain('VIOLATION').and.contain('#s1.');
  });

  describe('in Chromium', () => {
    beforeEach(function () {
      if (!hasBrowser) this.skip();
    });
    afterEach(() => expect(raft.errors).to.deep.equal([]));

    it('opens the moment of a link, and says so when a link is corrupt', async () => {
      const page = await raft.freePlay();
      await page.keyboard.press('e');
      for (const key of ['2', 'r', 's', 'ArrowRight', 'ArrowRight', 'ArrowLeft'])
        await page.keyboard.press(key);
      const state = await page.locator('.clock').getAttribute('title');
      await page.getByRole('button', { name: 'Link to this moment' }).click();
      await page.locator('.notice', { hasText: 'part from # on' }).waitFor();
      const link = await page.evaluate<string>('location.href');
      await page.goto('about:blank');
      await page.goto(link);
      await page.locator(`.clock[title="${state}"]`).waitFor();
      const { position, actions, ...setup } = await readLink(new URL(link).hash);
      const here = new History(setup, actions);
      here.seek(position);
      expect(state, 'the same state in Chromium and in Node.js').to.equal(`state ${here.world.hash}`);
      await page.goto('about:blank');
      await page.goto(link.slice(0, -6));
      await page.locator('.notice', { hasText: 'damaged' }).waitFor();
      await page.close();
    });

    it('keeps its text correct when the browser translates the page', async () => {
      const texts: (string | null)[] = [];
      for (const isTranslated of [false, true]) {
        const page = await raft.freePlay();
        for (const key of ['e', '2', 'r', 'e', 'R', 'e']) {
          if (isTranslated) expect(await translate(page)).to.be.above(5);
          await page.keyboard.press(key);
        }
        await page.locator('.verdict', { hasText: 'leads in term' }).waitFor();
        texts.push(await page.locator('#page').textContent());
        await page.close();
      }
      expect(texts[1]).to.equal(texts[0]);
    });

    it('drops a message by keyboard, and holds one by touch', async () => {
      const page = await raft.freePlay({ viewport: { width: 390, height: 844 }, hasTouch: true });
      for (const key of ['e', 'm']) await page.keyboard.press(key);
      const chosen = await page.locator('.flight.selected').getAttribute('data-message');
      await page.keyboard.press('d');
      expect(await page.locator(`.flight[data-message="${chosen}"]`).count()).to.equal(0);
      const flight = page.locator('.flight').last();
      await flight.locator('.flight-grip').tap({ force: true });
      await button(page, 'Hold').tap();
      await page.locator('.flight.held').waitFor();
      expect(await page.evaluate('document.documentElement.scrollWidth')).to.be.at.most(390);
      await page.close();
    });

    it('plays the film of a bug, stops at its caption, and ends beside the same run without it', async () => {
      const page = await raft.freePlay();
      await behind(page, 'Break it', 'A stale read');
      await button(page, 'Show me').click();
      await page.locator('.narration.turn', { hasText: 'still believes that it leads' }).waitFor();
      expect(await page.locator('.light.holds').count()).to.equal(6);
      await page.keyboard.press('Space');
      await page.locator('.comparison .broken', { hasText: 'Linearizable' }).waitFor();
      expect(await page.locator('.call.differs .told b').allInnerTexts()).to.deep.equal([
        'x is not there',
        'waits',
      ]);
      expect(await page.locator('.call.wrong .told b').allInnerTexts()).to.deep.equal(['x is not there']);
      expect(await page.locator('[data-client=B] .wrong').textContent()).to.equal('✗ no x');
      expect(await axeProblems(page)).to.deep.equal([]);
      await button(page, 'The same without the bug').click();
      await page.locator('.narration.turn', { hasText: 'client B waits' }).waitFor();
      expect(await page.locator('.guide').textContent())
        .to.contain('on correct servers')
        .and.contain('A leader reads without asking');
      expect(await page.locator('.broken').count()).to.equal(0);
      await page.close();
    });

    it('shows the violation of a failing seed of the simulator by the link that it prints', async () => {
      const page = await raft.freePlay();
      const { link, stdout } = await simulateBug('vote-before-disk');
      await page.goto('about:blank');
      await page.goto(`${raft.address}${link}`);
      await page.locator('.light.broken', { hasText: 'Election Safety' }).waitFor();
      const shown = await page.locator('.broken-text').innerText();
      expect(stdout, 'the same words').to.contain(shown.replace('✗ ', ''));
      expect(await axeProblems(page)).to.deep.equal([]);
      await button(page, 'Why?').click();
      await page.locator('.why', { hasText: 'must never be' }).waitFor();
      await page.keyboard.press('ArrowLeft');
      await page.locator('.light.broken').waitFor({ state: 'detached' });
      await page.keyboard.press('A');
      await page.locator('.notice', { hasText: 'nothing can be done to it' }).waitFor();
      await page.getByRole('button', { name: 'To its end' }).click();
      await page.locator('.light.broken').waitFor();
      await page.getByRole('button', { name: 'The same without the bug' }).click();
      await page.locator('p', { hasText: 'Nothing is broken' }).waitFor();
      expect(await page.locator('.light.broken').count()).to.equal(0);
      await page.getByRole('button', { name: 'Link to this moment' }).click();
      await page.waitForURL(/#s1\./);
      await page.getByRole('button', { name: 'New servers' }).click();
      await page.getByRole('region', { name: 'Where to begin' }).waitFor();
      await page.close();
    });

    it('replays runs of the simulator as Node.js does', async () => {
      const sets: (readonly Condition[])[] = [
        ['revisions', 'levels'],
        ['revisions', 'members'],
        allConditions.filter((condition) => condition !== 'history' && condition !== 'etcd'),
        ['history'],
      ];
      for (const [index, conditions] of sets.entries()) {
        const plan = generatePlan(index + 1, { conditions, chaosMs: 8_000 });
        const { traceHash } = await runPlan(plan, { checkHistory: checkClientHistory });
        const page = await raft.open({}, raft.address + (await linkToRun({ plan })));
        await page.getByRole('button', { name: 'To its end' }).waitFor();
        expect(await page.locator('.clock').getAttribute('title'), conditions.join()).to.equal(
          `state ${traceHash}`,
        );
        expect(await page.locator('p', { hasText: 'Nothing is broken' }).count()).to.equal(1);
        await page.close();
      }
    });

    it('says that it cannot replay a run with etcd transactions', async () => {
      const plan = generatePlan(1, { conditions: ['etcd'] });
      const page = await raft.open({}, raft.address + (await linkToRun({ plan })));
      await page.locator('.notice', { hasText: 'cannot replay a run with the condition "etcd"' }).waitFor();
      await page.close();
    });

    it('keeps story, step and guess over a reload, Back, and a link that is sent', async () => {
      const page = await raft.freePlay();
      const isAt = (tab: Page, text: string): Promise<void> =>
        tab.locator('.story', { hasText: text }).waitFor();
      await behind(page, 'Stories', 'A deposed leader');
      await button(page, 'The old value').click();
      for (let step = 0; step < 3; step += 1) await button(page, 'Show me this step').click();
      await isAt(page, 'Step 4 of 6');
      await button(page, 'More').click();
      expect(
        await page.getByRole('combobox', { name: /^Servers/ }).isDisabled(),
        'the story has its own',
      ).to.equal(true);
      await button(page, 'Close').click();
      await behind(page, 'Break it', 'A lost write');
      await addressHas(page, ({ bug }) => bug === 'early-answer');
      await page.goBack();
      await isAt(page, 'Step 4 of 6');
      const saving = page.waitForEvent('download');
      // The second click must not do the next step.
      await button(page, 'Save deposed_read.png').dblclick();
      expect((await saving).suggestedFilename()).to.equal('deposed_read.png');
      await addressHas(page, ({ story }) => story?.marks.length === 4);
      await page.reload();
      await isAt(page, 'Step 5 of 6');
      await button(page, 'Send this step').click();
      await page.locator('.notice', { hasText: 'The link is' }).waitFor();

      const other = await raft.open({}, await page.evaluate<string>('location.href'));
      for (let step = 0; step < 2; step += 1) await button(other, 'Show me this step').click();
      await isAt(other, 'You expected “The old value”. What happened: “Nothing, for now”');
      await other.getByRole('button', { name: 'It cannot know' }).click();
      await isAt(other, 'Right.');
      await other.goto(raft.address);
      await button(other, 'Stories').click();
      await other.locator('[data-story=read]', { hasText: '✓ done' }).waitFor();
      await Promise.all([page.close(), other.close()]);
    });

    it('begins an exercise for a reader who plays without a guess', async () => {
      const page = await raft.open();
      await behind(page, 'Stories', '1 · The first leader');
      await button(page, '▶ Play').click();
      await page.locator('.prediction-result', { hasText: /^What happened: “One times out first/ }).waitFor();
      await page.close();
    });

    it('lets the last challenge be won by clicks, with a bug', async () => {
      const page = await raft.open();
      const on = async (server: number, choice: string): Promise<void> => {
        await page.locator(`[data-server="${server}"] .name`).click();
        await page.locator(`[data-choice="${choice}"]`).click();
      };
      await behind(page, 'Stories', 'The last challenge');
      await page.getByRole('combobox', { name: 'Bug' }).selectOption('keeps-conflicts');
      await on(0, 'Cut off');
      await on(0, 'Write');
      await behind(page, 'More', 'Next election');
      await on(0, 'Heal its links');
      await button(page, '▶ Play').click();
      await page.locator('.story', { hasText: 'You did it' }).waitFor();
      await page.locator('#correct-logs').waitFor();
      await page.close();
    });

    it('moves the focus into the menu of a server, and back when it closes', async () => {
      const page = await raft.freePlay();
      await page.locator('[data-server="3"]').press('Enter');
      expect(await page.locator(':focus').getAttribute('data-choice')).to.equal('Write');
      await page.keyboard.press('Escape');
      expect(await page.locator(':focus').getAttribute('data-server')).to.equal('3');
      await page.close();
    });

    for (const viewport of [
      { width: 1280, height: 720 },
      { width: 390, height: 844 },
    ]) {
      it(`shows votes, clients, five logs and a menu that covers no server, at a width of ${viewport.width}`, async () => {
        const page = await raft.open({ viewport });
        const boxOf = (
          selector: string,
        ): Promise<{ top: number; bottom: number; left: number; right: number }> =>
          page.evaluate(`document.querySelector('${selector}').getBoundingClientRect().toJSON()`);
        await behind(page, 'Stories', '3 · Two of five');
        await button(page, 'They do nothing').click();
        for (let step = 1; step <= 3; step += 1) {
          await button(page, 'Show me this step').click();
          await page.locator('.progress', { hasText: `Step ${step + 1} of` }).waitFor();
        }
        expect(await page.locator('.tally').textContent()).to.equal('2 votes, needs 3');
        expect(await page.locator('.vote-dots .given').count()).to.equal(2);
        expect((await boxOf('.logs')).bottom).to.be.at.most((await boxOf('footer')).top);

        await button(page, 'Why?').click();
        await page.locator('.why').waitFor();
        await page.keyboard.press('Escape');
        await page.locator('.why').waitFor({ state: 'detached' });

        await button(page, 'Skip it').click();
        await page.locator('[data-server="1"]').click();
        await page.locator('.menu summary').click();
        const menu = await boxOf('.menu');
        for (const other of [await boxOf('.ring'), await boxOf('.guide')])
          expect(menu.top >= other.bottom || menu.left >= other.right).to.equal(true);
        await page.locator('[data-choice=Write]').click();
        expect(await page.locator('[data-client=A] .travels').textContent()).to.equal('refused');
        await page.close();
      });
    }

    it('goes back to another branch by the keyboard', async () => {
      const page = await raft.freePlay();
      for (const key of ['e', 'ArrowLeft', 'ArrowLeft', '0', 's', 'e']) await page.keyboard.press(key);
      expect(await page.locator('.future').count()).to.equal(2);
      await page.keyboard.press('Escape');
      await page.locator('.futures summary').press('Enter');
      await page.keyboard.press('Tab');
      await page.keyboard.press('Enter');
      expect(await page.locator('.body.down').count()).to.equal(0);
      await page.close();
    });

    it('comes to the same states in Chromium and in Node.js, forwards and scrubbed', async function () {
      if (chromiumPath === undefined) return this.skip();
      console.log(`      SURFSTORE_SEED=${SEED}`);
      expect(await differingRuns(SEED, 20)).to.deep.equal([]);
    });

    it('passes the accessibility checks of axe, in light and dark mode', async () => {
      const page = await raft.freePlay();
      for (const key of ['e', '0', 'r']) await page.keyboard.press(key);
      expect(await axeProblems(page)).to.deep.equal([]);
      await page.emulateMedia({ colorScheme: 'dark' });
      await page.keyboard.press('Escape');
      await behind(page, 'Stories', '3 · Two of five');
      expect(await axeProblems(page)).to.deep.equal([]);
      for (const dialogName of ['Stories', 'More']) {
        await button(page, dialogName).click();
        expect(await axeProblems(page), dialogName).to.deep.equal([]);
        await button(page, 'Close').click();
      }
      await page.close();
    });
  });
});
