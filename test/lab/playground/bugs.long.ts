import { expect } from 'chai';
import { bugs } from '../../../lab/sim/bugs.js';
import { History } from '../../../lab/playground/model/history.js';
import { filmOf, readingMs } from '../../../lab/playground/model/film.js';
import { bugDemoFor, bugDemos } from '../../../lab/playground/lessons/bugDemos.js';
import { Script } from '../../../lab/playground/model/script.js';

describe('bugs that are planted in the servers', () => {
  it('all have a demo and a unique id', () => {
    const ids = bugs.map(({ id }) => id);
    expect(new Set(ids).size).to.equal(ids.length);
    expect(Object.keys(bugDemos).sort()).to.deep.equal([...ids].sort());
  });

  for (const { id, property } of bugs) {
    it(`${id}: its demo violates "${property}", and is harmless to servers without the bug`, () => {
      const { history: broken, film, start } = filmOf(id, true);
      // The film of figure 8 also has a caption that sets the scene.
      const stops = id === 'commits-old-terms' ? 3 : 2;
      expect(film.captions, 'its film stops at the turn, and at the end').to.have.length(stops);
      expect(broken.world.violation?.property, broken.world.violation?.text).to.equal(property);
      const again = new History(broken.setup, broken.actions);
      again.seek(broken.world.position);
      expect(again.world.hash, 'the same by its actions alone').to.equal(broken.world.hash);
      expect(filmOf(id, false).history.world.violation, 'the same actions').to.equal(undefined);
      const correct = new History(bugDemoFor(id).setup);
      bugDemoFor(id).play(new Script(correct));
      expect(correct.world.violation, 'the whole demo').to.equal(undefined);
      let sentences = 0;
      again.seek(start);
      for (; again.world.position < (film.captions.at(-2)?.position ?? 0); again.next())
        if (readingMs(again.world, true) > 0) sentences += 1;
      expect(sentences, 'sentences before the turn').to.be.at.most(12);
    });
  }
});
