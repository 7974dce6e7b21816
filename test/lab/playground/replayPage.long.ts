import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { expect } from 'chai';
import { replayPage } from '../../../chaos/report/replay.js';
import { failingRecord } from '../../chaos/support/sampleRecords.js';
import { axeProblems, behind, RaftPage } from './raftPage.js';

describe('a run of the chaos monkey on the Raft page', function () {
  this.timeout(240_000);

  it('is one file that plays in a browser, and leads to the answers that prove a fault', async function () {
    const raft = new RaftPage();
    try {
      if (!(await raft.begin())) this.skip();
      const file = join(raft.folder, 'replay.html');
      writeFileSync(file, replayPage(readFileSync(raft.file, 'utf8'), failingRecord()));
      const page = await raft.open({}, `${pathToFileURL(file).href}#at=14.5`);
      await page.locator('.clock', { hasText: '14.50 s' }).waitFor();
      expect(await page.locator('.light.broken').count()).to.equal(2);
      expect(await page.locator('.body').count()).to.equal(5);
      expect(await axeProblems(page)).to.deep.equal([]);
      await page.getByRole('button', { name: 'Go to the answers that prove it' }).click();
      await page.locator('.clock', { hasText: '19.8' }).waitFor();
      await page.locator('.told-list', { hasText: 'read notes.txt' }).waitFor();
      await page.locator('#timeline').click({ position: { x: 300, y: 60 } });
      const there = await page.locator('.clock').innerText();
      expect(Number.parseFloat(there)).to.be.within(25, 35);
      await page.getByRole('button', { name: 'Link to this moment' }).click();
      await page.waitForURL(({ hash }) => hash === `#at=${Number.parseFloat(there).toFixed(2)}`);
      await page.getByRole('button', { name: '▶ Play' }).click();
      await page.locator('.clock').filter({ hasNotText: there }).waitFor();
      const saving = page.waitForEvent('download');
      await behind(page, 'More', 'Figure (SVG)');
      expect(readFileSync(await (await saving).path(), 'utf8')).to.contain('5 real servers');
      await page.getByRole('button', { name: 'New servers' }).click();
      await page.getByRole('region', { name: 'Where to begin' }).waitFor();
      expect(raft.errors).to.deep.equal([]);
    } finally {
      await raft.end();
    }
  });
});
