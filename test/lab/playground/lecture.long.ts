import { expect } from 'chai';
import type { Page } from 'playwright-core';
import { behind, button, RaftPage } from './raftPage.js';

const PROJECTOR = { width: 1280, height: 720 };
const LESSON_MS = 120_000;
/** The time that a teacher needs to find a button and to press it. */
const CLICK_MS = 3000;

/** Each is opened from a dialog, and ends with a sentence in the narration. */
const lessons = [
  ['Stories', 'A split vote', '3 of 4, a majority. It leads term'],
  ['Stories', 'A partition', 'Entry 3 is now in the logs of servers 0, 1, 2, 3 and 4'],
  ['Stories', 'Log repair', 'deleted its two uncommitted entries'],
  ['Stories', 'Figure 8', 'server 4 overwrites it'],
  ['Break it', 'A lost write', 'client A was told that x=1 is done, but client B reads that x is not there'],
] as const;

/** The panels that reach beyond the screen or beyond their column. */
function cutOffPanels(page: Page): Promise<string[]> {
  return page.evaluate<
    string[]
  >(`[...document.querySelectorAll('.ring, .narration, .guide, .logs, .told-list')]
    .filter((panel) => panel.getBoundingClientRect().bottom > document.querySelector('footer').offsetTop)
    .map((panel) => panel.getAttribute('class'))
    .concat(document.documentElement.scrollHeight > innerHeight ? ['the page'] : [])`);
}

describe('a lecture with a projector', function () {
  this.timeout(240_000);
  const raft = new RaftPage();

  before(async function () {
    if (!(await raft.begin())) this.skip();
  });
  after(() => raft.end());

  for (const [dialogName, title, words] of lessons) {
    it(`shows “${title}” in two minutes by clicks alone, with everything on the screen`, async () => {
      const page = await raft.freePlay({ viewport: PROJECTOR });
      await button(page, 'Present').click();
      await behind(page, dialogName, title);
      if (dialogName === 'Stories') await page.locator('.check button').first().click();
      let clicks = 5;
      const end = page.locator('.prediction-result, .comparison');
      const onward = page.getByRole('button', { name: /^(?:Show me|Show me this step|Go on|Skip it)$/ });
      for (;;) {
        await onward.or(end).first().waitFor();
        if ((await end.count()) > 0) break;
        expect(await cutOffPanels(page)).to.deep.equal([]);
        await onward.click();
        clicks += 1;
      }
      expect(await page.locator('.narration').innerText()).to.contain(words);
      const filmMs = await page.evaluate<number>('filmMs');
      console.log(`      ${clicks} clicks, and ${filmMs / 1000} s of film`);
      expect(filmMs, 'there was something to watch').to.be.above(3000);
      expect(filmMs + clicks * CLICK_MS).to.be.below(LESSON_MS);
      await page.close();
      expect(raft.errors).to.deep.equal([]);
    });
  }
});
