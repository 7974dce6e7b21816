import { expect } from 'chai';
import { stories } from '../../../lab/playground/lessons/stories.js';
import { tour } from '../../../lab/playground/lessons/tour.js';
import { PageModel } from '../../../lab/playground/model/model.js';

/** Lets the page do the steps of its story until this many are done. */
export function showUntil(model: PageModel, done: number): PageModel {
  for (let step = model.story?.done ?? 0; step < done; step += 1) {
    if (model.story?.done !== step) continue;
    if (model.story.figure === undefined) {
      model.showStep();
      model.skip();
    } else model.figureSaved();
  }
  expect(model.story?.done).to.equal(done);
  return model;
}

export function storyAt(id: string, done: number): PageModel {
  const story = [tour, ...stories].find((each) => each.id === id);
  if (story === undefined) throw new Error(`there is no story ${id}`);
  const model = new PageModel(() => undefined);
  model.tell(story);
  model.guess(0);
  return showUntil(model, done);
}
