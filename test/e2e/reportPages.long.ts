import { expect } from 'chai';
import type { Page } from 'playwright-core';
import { gradePage } from '../../chaos/grade/output/page.js';
import { renderReport } from '../../chaos/report/index.js';
import { failingRecord } from '../chaos/support/sampleRecords.js';
import { sampleGrade } from '../chaos/grade/support/sample.js';
import { axeProblems } from '../lab/playground/raftPage.js';
import { closeBrowser, openPage, requireBrowser } from '../support/browser.js';

describe('the reports on a phone', function () {
  this.timeout(120_000);

  before(function () {
    requireBrowser(this);
  });
  after(closeBrowser);

  async function onPhone(html: string): Promise<Page> {
    const page = await openPage();
    await page.setViewportSize({ width: 390, height: 844 });
    await page.setContent(html);
    expect(await page.evaluate('document.documentElement.scrollWidth'), 'its width').to.equal(390);
    expect(await axeProblems(page)).to.deep.equal([]);
    return page;
  }

  /** The texts of the inner elements that reach beyond the sides of the outer one. */
  const stickingOut = (page: Page, inner: string, outer: string): Promise<string[]> =>
    page.evaluate<string[]>(`{
      const box = document.querySelector('${outer}').getBoundingClientRect();
      [...document.querySelectorAll('${inner}')].filter((element) => {
        const { left, right } = element.getBoundingClientRect();
        return left < box.left || right > box.right;
      }).map(({ textContent }) => textContent);
    }`);

  it('shows the proof of a failed run on the first screen, with whole labels', async () => {
    const page = await onPhone(renderReport(failingRecord()));
    expect((await page.locator('.explained').boundingBox())?.y).to.be.below(600);
    expect(await page.locator('.history .call').count()).to.equal(3);
    expect(await stickingOut(page, '.history .call', '.history .view')).to.deep.equal([]);
  });

  it("keeps the points of the grader's report in their box", async () => {
    const result = sampleGrade('a group', { 'next-leader': { status: 'fail' } });
    const parts = result.parts.map((part) => ({ ...part, title: 'Fault tolerance of keys' }));
    const page = await onPhone(gradePage({ ...result, parts }));
    expect(await page.locator('.part b').count()).to.equal(2);
    expect(await stickingOut(page, '.part span', '.score')).to.deep.equal([]);
  });
});
