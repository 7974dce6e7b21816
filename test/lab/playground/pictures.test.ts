import { expect } from 'chai';
import { filmOf } from '../../../lab/playground/model/film.js';
import { History } from '../../../lab/playground/model/history.js';
import { PageModel } from '../../../lab/playground/model/model.js';
import { linkTo, readLink } from '../../../lab/playground/model/permalink.js';
import { Script } from '../../../lab/playground/model/script.js';
import { stories } from '../../../lab/playground/lessons/stories.js';
import type { Story } from '../../../lab/playground/lessons/storyParts.js';
import { StoryRun } from '../../../lab/playground/lessons/storyRun.js';
import { tour } from '../../../lab/playground/lessons/tour.js';
import type { Scene } from '../../../lab/playground/model/view.js';
import { entryLabel } from '../../../src/server/stateMachine/entry/label.js';

/** The picture under the first step whose heading or text begins with these words. */
function pictureAt(story: Story | undefined, words: string): Scene {
  if (story === undefined) throw new Error('there is no such story');
  const history = new History(story.setup);
  story.open?.(new Script(history));
  const run = new StoryRun(story);
  const wanted = story.steps.findIndex((step) =>
    ('heading' in step ? step.heading : step.text).startsWith(words),
  );
  expect(wanted, words).to.be.above(0);
  while (run.done < wanted) {
    if (story === tour && !run.isWaiting) history.next();
    expect(run.showStep(history)).to.equal(true);
  }
  return history.world;
}

/** By server, how its log shows x=1. */
function copiesIn(scene: Scene): string[] {
  return scene.views().map(({ log, commitIndex }) => {
    const entry = log.find((each) => entryLabel(each) === 'x=1');
    return entry === undefined ? 'none' : entry.index <= commitIndex ? 'solid' : 'dotted';
  });
}

const votesIn = (scene: Scene): (number | undefined)[] => scene.views().map(({ votes }) => votes?.length);
const storyOf = (wanted: string): Story | undefined => stories.find(({ id }) => id === wanted);

async function opened(link: string): Promise<PageModel> {
  const model = new PageModel(() => undefined);
  model.openMoment(await readLink(link));
  return model;
}

describe('the pictures of the Raft page show what its sentences say', () => {
  it('the tour has one copy, then two, and then a refused vote', () => {
    expect(copiesIn(pictureAt(tour, 'One copy'))).to.deep.equal(['dotted', 'none', 'none']);
    expect(copiesIn(pictureAt(tour, 'Stored on a majority'))).to.deep.equal(['solid', 'none', 'solid']);
    const refused = pictureAt(tour, 'No vote for a log');
    expect(refused.events.findLast(({ kind }) => kind === 'ballot')).to.nested.include({
      server: 2,
      'record.refusal': 'olderLog',
    });
    expect(votesIn(refused)).to.deep.equal([undefined, 1, undefined]);
  });

  it('a candidate without a majority has two votes', () => {
    expect(votesIn(pictureAt(storyOf('q3'), 'Save')).filter(Boolean)).to.deep.equal([2]);
    expect(votesIn(pictureAt(storyOf('split'), 'Save'))).to.deep.equal([2, 2, undefined, undefined]);
  });

  it('the film of figure 8 erases a committed entry with the bug, and keeps it without', async () => {
    const { world, setup, actions } = filmOf('commits-old-terms', true).history;
    expect(copiesIn(world)).to.deep.equal(['solid', 'none', 'none', 'none', 'none']);
    const correct = copiesIn(filmOf('commits-old-terms', false).history.world);
    expect(correct.map((copy) => copy !== 'none')).to.deep.equal([true, true, true, true, false]);
    const linked = await opened(await linkTo({ ...setup, actions, position: world.position }));
    expect(linked.world.hash).to.equal(world.hash);
  });

  for (const [bug, wrong] of [
    ['early-answer', ['x=1', 'read x']],
    ['reads-alone', ['read x']],
    ['forgets-sessions', ['read x']],
  ] as const) {
    it(`${bug}: only the wrong answers are marked`, () => {
      const marked = (isPlanted: boolean): string[] => {
        const { world } = filmOf(bug, isPlanted).history;
        return world.calls.all.filter((call) => world.isWrong(call)).map(({ label }) => label);
      };
      expect(marked(true)).to.deep.equal(wrong);
      expect(marked(false)).to.deep.equal([]);
    });
  }

  it('a link into the tour of a released version opens the same screen', async () => {
    const { world, story, isTouring } = await opened(
      '#v1.FcxBCoMwEAXQu_z1L0zSWCe5SpiFUBGpVUgMRcS7F98BXtYXn3R03kXmrOLZUSjGrBrpKWY8UfetHEgn5jcS9q0VEN-hfCpSDj4ydJGh76niqBKoqryD-zViamOtSA9HDGv9jQVpbctyXfYH',
    );
    expect(world.hash).to.equal('df60b500601a4a80');
    expect(story?.step).to.include({ heading: 'The write has survived' });
    expect(isTouring).to.equal(true);
  });

  it('a link into an older film opens the same state, without the captions of the new film', async () => {
    const { world, topic } = await opened(
      '#v1.fZBBCoMwEEXvkvUvZDKZxHqAXkLc1JYiVCzVrop3L2oMk013j0fm8UnjCAIC2eqMprHwsC0aqgICLFxmV3jOzIX3mXWHig4przva687uIwR2azovaY3zATGt3Ln0nJkL7zN75anokPK6o73u7H6l1TILSMCiOCiOiqvELl0ef8p87JPqoBh5vQmiOCiOiV167cFbNUZJy8i6HVt8zfXzMLXpxmHo5-k0Pm-n-f4eJgMzj6--M_W_J_106Z-Dqef3574s7Q8',
    );
    expect(world.hash).to.equal('0ac306009cf9a02c');
    expect(topic).to.deep.equal({ bug: 'commits-old-terms', isFilm: false });
  });
});
