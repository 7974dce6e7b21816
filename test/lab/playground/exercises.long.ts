import { readFileSync } from 'node:fs';
import { expect } from 'chai';
import type { BrowserContextOptions, Download, Locator, Page } from 'playwright-core';
import { tour } from '../../../lab/playground/lessons/tour.js';
import { axeProblems, behind, button, RaftPage } from './raftPage.js';

/** More steps of the Tab key than there are places to stop at. */
const TABS_MAX = 120;

/** A user who operates the page in one way only. */
interface Hand {
  readonly options: BrowserContextOptions;
  press(page: Page, target: Locator): Promise<void>;
}

/** Presses Tab until this has the focus: what cannot be reached like that is not accessible to all users. */
async function tabTo(page: Page, target: Locator): Promise<void> {
  await target.waitFor();
  for (let tabs = 0; tabs < TABS_MAX; tabs += 1) {
    if ((await target.and(page.locator(':focus')).count()) > 0) return;
    await page.keyboard.press('Tab');
  }
  throw new Error('the Tab key does not lead there');
}

const mouse: Hand = { options: {}, press: (_page, target) => target.click() };
const hands: Readonly<Record<string, Hand>> = {
  mouse,
  touch: {
    options: { viewport: { width: 390, height: 844 }, hasTouch: true },
    press: (_page, target) => target.tap(),
  },
  keyboard: {
    options: {},
    press: async (page, target) => {
      await tabTo(page, target);
      await page.keyboard.press('Enter');
    },
  },
};

interface DrawnEntry {
  readonly index: number;
  readonly term: number;
  readonly label: string;
  /** It has a solid border. */
  readonly isCommitted: boolean;
}

/** A figure as its reader sees it. */
interface Figure {
  /** By server, as in `S3 term 2 leader voted for S3`. */
  readonly servers: readonly string[];
  readonly logs: readonly (readonly DrawnEntry[])[];
}

/** The story that is told on a page, and its reader, who does what it asks for. */
class Reader {
  constructor(
    private readonly page: Page,
    private readonly hand: Hand,
  ) {}

  async press(name: string): Promise<void> {
    await this.hand.press(this.page, button(this.page, name));
  }

  async begin(title: string, guess: string): Promise<void> {
    await this.press('Stories');
    await this.press(title);
    await this.press(guess);
    await this.page.getByRole('combobox', { name: 'Speed' }).selectOption('1');
  }

  /** Lets time pass; it stops by itself where the story asks for something. */
  async playTo(due: string): Promise<void> {
    await this.press('▶ Play');
    await this.page.locator('.story', { hasText: due }).waitFor();
  }

  playToEnd(): Promise<void> {
    return this.playTo('All steps are done');
  }

  async on(server: number, name: string): Promise<void> {
    await this.hand.press(this.page, this.page.locator(`.server[data-server="${server}"]`));
    await this.hand.press(this.page, this.page.locator(`[data-choice="${name}"]`));
  }

  /** The server that leads the highest term. */
  async leader(): Promise<number> {
    const found = await this.page.locator('.server:has(.body.leader)').all();
    const labels = await Promise.all(found.map((server) => server.getAttribute('aria-label')));
    const termIn = (label: string | null): number => Number(/term (\d+)/.exec(label ?? '')?.[1] ?? -1);
    const [newest] = labels.sort((a, b) => termIn(b) - termIn(a));
    return Number(/\d+/.exec(newest ?? '')?.[0] ?? -1);
  }

  /** Saves the figure that is due, and reads the same moment from one that can be read. */
  async save(name: string): Promise<Figure> {
    const png = await this.download(() => this.press(`Save ${name}`));
    expect(png.suggestedFilename()).to.equal(name);
    const bytes = readFileSync(await png.path());
    expect(bytes.subarray(1, 4).toString()).to.equal('PNG');
    expect([bytes.readUInt32BE(16), bytes.readUInt32BE(20)], 'large enough to print').to.deep.equal([
      2560, 1440,
    ]);
    return this.figure();
  }

  async figure(): Promise<Figure> {
    return readFigure(await this.svg());
  }

  async svg(): Promise<string> {
    const svg = await this.download(() => behind(this.page, 'More', 'Figure (SVG)'));
    return readFileSync(await svg.path(), 'utf8');
  }

  private async download(press: () => Promise<void>): Promise<Download> {
    const saving = this.page.waitForEvent('download');
    await press();
    return saving;
  }
}

function readFigure(svg: string): Figure {
  const [, ...logs] = svg.split('data-log=');
  return {
    servers: [...svg.matchAll(/data-server="\d+"[^>]* aria-label="([^"]*)"/g)].map(([, label = '']) => label),
    logs: logs.map((log) =>
      [...log.matchAll(entryPattern)].map(([, index, border, term, label = '']) => ({
        index: Number(index),
        term: Number(term),
        label,
        isCommitted: border === 'none',
      })),
    ),
  };
}

/** A box with its term and its label. */
const entryPattern =
  /data-entry="(\d+)"[^]*?<rect[^>]* stroke-dasharray="([^"]*)"[^]*?<\/tspan>(\d+)<\/text><text[^>]*>([^<]*)<\/text>/g;

const termsOf = ({ servers }: Figure): number[] =>
  servers.map((label) => Number(/term (\d+)/.exec(label)?.[1]));
const isDown = (label: string | undefined): boolean => label?.includes(' stopped') === true;

/** Each exercise of the assignment's first task, and the two beside them, to its end. */
const exercises: Readonly<Record<string, (reader: Reader) => Promise<void>>> = {
  '1 · The first leader': async (reader) => {
    await reader.begin('1 · The first leader', 'All ask at once');
    await reader.playToEnd();
    const { servers } = await reader.figure();
    expect(servers.filter((label) => label.includes(' leader'))).to.have.length(1);
  },

  '2 · The leader stops': async (reader) => {
    await reader.begin('2 · The leader stops', 'It is committed later');
    await reader.playTo('Send a request to the leader');
    const old = await reader.leader();
    await reader.on(old, 'Write');
    await reader.playTo('Send the leader a new request');
    await reader.on(old, 'Write');
    const first = await reader.save('task1_q2_1.PNG');
    const lost = first.logs[old]?.at(-1);
    expect(lost, 'the new entry is on the leader, with a dotted border').to.include({ isCommitted: false });
    const before = first.logs[old]?.slice(0, -1) ?? [];
    expect(before.map(({ isCommitted }) => isCommitted)).to.deep.equal(before.map(() => true));
    const others = first.logs.filter((_, server) => server !== old);
    expect(others, 'the others have all before it, committed').to.deep.equal(others.map(() => before));

    await reader.on(old, 'Stop');
    await reader.playTo('Send the new leader a request');
    const next = await reader.leader();
    expect(next).not.to.equal(old);
    await reader.on(next, 'Write');
    await reader.on(old, 'Resume');
    await reader.playTo('Save the figure');
    const { logs } = await reader.save('task1_q2_2.PNG');
    const log = logs[next] ?? [];
    expect(logs, 'all five logs are the same').to.deep.equal(logs.map(() => log));
    expect(log.every(({ isCommitted }) => isCommitted)).to.equal(true);
    expect(log.slice(0, before.length), 'nothing committed has changed').to.deep.equal(before);
    expect(
      log.some(({ label }) => label === lost?.label),
      'the entry of the old leader is gone',
    ).to.equal(false);
    expect(log.at(-1)?.term).to.be.above(lost?.term ?? Infinity);
  },

  '3 · Two of five': async (reader) => {
    await reader.begin('3 · Two of five', 'One of them leads');
    await reader.playTo('Stop the leader and two more');
    const leader = await reader.leader();
    const down = [0, 1, 2].map((step) => (leader + step) % 5);
    const [term = 0] = termsOf(await reader.figure());
    for (const server of down) await reader.on(server, 'Stop');
    await reader.playTo('Save the figure');
    const first = await reader.save('task1_q3_1.PNG');
    expect(first.servers.map(isDown)).to.deep.equal([0, 1, 2, 3, 4].map((id) => down.includes(id)));
    expect(
      first.logs.map(([entry]) => entry?.isCommitted),
      'the past is safe',
    ).to.deep.equal(first.logs.map(() => true));
    const up = termsOf(first).filter((_, server) => !down.includes(server));
    expect(Math.min(...up), 'the terms have risen').to.be.at.least(term + 3);
    expect(
      first.servers.some((label) => label.includes(' leader')),
      'in vain',
    ).to.equal(false);
    for (const server of down) await reader.on(server, 'Resume');
    await reader.playTo('Save the figure');
    const second = await reader.save('task1_q3_2.PNG');
    expect(second.servers.filter((label) => label.includes(' leader'))).to.have.length(1);
    expect(new Set(termsOf(second)).size, 'all are in the term of the new leader').to.equal(1);
    expect(Math.max(...termsOf(second))).to.be.above(Math.max(...up) - 1);
  },

  '4 · Cut off, not stopped': async (reader) => {
    await reader.begin('4 · Cut off, not stopped', 'Never');
    await reader.playTo('Cut the leader off');
    const old = await reader.leader();
    await reader.on(old, 'Cut off');
    await reader.on(old, 'Write');
    await reader.playTo('Send the new leader a request');
    const { servers } = await reader.figure();
    expect(
      servers.filter((label) => label.includes(' leader')),
      'two lead, in two terms',
    ).to.have.length(2);
    await reader.on(await reader.leader(), 'Write');
    await reader.playTo('Heal the links');
    await reader.on(old, 'Heal its links');
    await reader.playToEnd();
    const { logs } = await reader.figure();
    expect(logs).to.deep.equal(logs.map(() => logs[old]));
  },

  '5 · Two of five, as shipped': async (reader) => {
    await reader.begin('5 · Two of five, as shipped', 'Nothing');
    await reader.playTo('Stop the leader and two more');
    const leader = await reader.leader();
    const down = [0, 1, 2].map((step) => (leader + step) % 5);
    for (const server of down) await reader.on(server, 'Stop');
    const before = termsOf(await reader.figure());
    await reader.playTo('Resume all servers');
    expect(termsOf(await reader.figure()), 'without a majority no term rises').to.deep.equal(before);
    for (const server of down) await reader.on(server, 'Resume');
    await reader.playToEnd();
  },
};

describe('the exercises, played to their ends in Chromium', function () {
  this.timeout(360_000);
  const raft = new RaftPage();

  before(async function () {
    if (!(await raft.begin())) this.skip();
  });
  after(() => raft.end());

  it('a step that has gone wrong says so, and its button leads back', async () => {
    const page = await raft.open();
    const reader = new Reader(page, mouse);
    await reader.begin('3 · Two of five', 'One of them leads');
    await reader.playTo('Stop the leader and two more');
    const leader = await reader.leader();
    for (const step of [1, 2, 3]) await reader.on((leader + step) % 5, 'Stop');
    expect(await page.locator('.story').innerText()).to.contain('The leader still runs');
    await reader.on(leader, 'Stop');
    await reader.on(leader, 'Resume');
    expect(await page.locator('.story').innerText())
      .to.contain(`does not ask you to resume server ${leader}`)
      .and.contain('Step 2 of');
    await reader.press('Go back and try again');
    expect((await reader.figure()).servers.filter(isDown)).to.deep.equal([]);
    await page.close();
  });

  it('a figure is the same in dark mode, which stays on', async () => {
    const page = await raft.freePlay();
    const reader = new Reader(page, mouse);
    await page.keyboard.press('e');
    const light = await reader.svg();
    await page.emulateMedia({ colorScheme: 'dark' });
    const background = (): Promise<string> =>
      page.evaluate('getComputedStyle(document.body).backgroundColor');
    const dark = await background();
    expect(await reader.svg()).to.equal(light);
    expect(await background()).to.equal(dark);
    await page.close();
  });

  it('the figure of a run with a bug names the bug', async () => {
    const page = await raft.freePlay();
    await behind(page, 'Break it', 'A stale read');
    expect(await new Reader(page, mouse).svg())
      .to.contain('Raft, with the bug “A leader reads without asking”')
      .and.not.contain('as in the paper');
    await page.close();
  });

  for (const [way, hand] of Object.entries(hands)) {
    it(`the first five minutes by ${way}, from the first screen on`, async () => {
      const page = await raft.open(hand.options);
      const reader = new Reader(page, hand);
      const shown = async (): Promise<number[]> =>
        Promise.all(['.logs', '.clients', '.verdict'].map((panel) => page.locator(panel).count()));
      expect(await page.getByRole('button').count(), 'three servers, two ways on, and the stories').to.equal(
        6,
      );
      for (const [screen, { text }] of tour.steps.entries()) {
        await page.locator('.progress', { hasText: `Step ${screen + 1} of` }).waitFor();
        expect(await shown()).to.deep.equal([Number(screen >= 4), Number(screen >= 5), 0]);
        expect(await page.getByRole('slider').count(), 'a way to leave the moment of a screen').to.equal(0);
        if (way === 'touch' && screen % 10 === 0) expect(await axeProblems(page)).to.deep.equal([]);
        const choice = /then (.*)\.$/.exec(text)?.[1];
        if (choice === undefined) await reader.press(`▶ ${text}`);
        else
          await reader.on(
            Number(await page.locator('.server:has(.due)').getAttribute('data-server')),
            choice,
          );
      }
      await page.locator('.story', { hasText: 'Two leaders do no harm' }).waitFor();
      expect(await page.locator('.told b').allInnerTexts()).to.deep.equal(['done', 'unknown', 'done']);
      await page.close();
      expect(raft.errors).to.deep.equal([]);
    });

    for (const [title, perform] of Object.entries(exercises)) {
      it(`“${title}” by ${way}`, async () => {
        const page = await raft.open(hand.options);
        await perform(new Reader(page, hand));
        await page.locator('.progress', { hasText: 'All steps are done' }).waitFor();
        await page.close();
        expect(raft.errors).to.deep.equal([]);
      });
    }
  }
});
