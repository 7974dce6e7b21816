import { expect } from 'chai';
import type { Action } from '../../../lab/playground/model/actions.js';
import { PageModel } from '../../../lab/playground/model/model.js';
import { readLink } from '../../../lab/playground/model/permalink.js';
import { leaderIn } from '../../../lab/playground/model/script.js';
import { entryLabel } from '../../../src/server/stateMachine/entry/label.js';
import { showUntil, storyAt } from './storySteps.js';

const leaderOf = (model: PageModel): number => leaderIn(model.world)?.id ?? -1;
const holdersOf = (model: PageModel, label: string): number =>
  model.world.views().filter(({ log }) => log.some((entry) => entryLabel(entry) === label)).length;
const stops = (...servers: number[]): Action[] => servers.map((server) => ({ kind: 'stop', server }));

describe('a reader who departs from a story', () => {
  it('exercise 2: whenever the leader is stopped, its entry vanishes or the step stays due', () => {
    const outcomes = new Set<number | undefined>();
    for (let delay = 0; delay < 8; delay += 1) {
      const model = storyAt('q2', 5);
      const leader = leaderOf(model);
      for (let step = 0; step < delay; step += 1) model.step();
      const isTooLate = model.setback !== undefined;
      model.act(...stops(leader));
      outcomes.add(model.story?.done);
      expect(model.story?.done, 'the page has said so before the stop').to.equal(isTooLate ? 5 : 6);
      if (model.story?.done === 5) {
        expect(model.setback).to.contain('Too late');
        model.retryStep();
        expect(model.setback).to.equal(undefined);
      }
      expect(holdersOf(showUntil(model, 10), 'x=2'), `after ${delay} steps`).to.equal(0);
    }
    expect([...outcomes]).to.have.members([5, 6]);
  });

  for (const id of ['q3', 'q5']) {
    it(`${id}: three stopped followers do not count, and a link to that moment can go back too`, async () => {
      const first = storyAt(id, 1);
      first.act(...stops(...[1, 2, 3].map((step) => (leaderOf(first) + step) % 5)));
      const model = new PageModel(() => undefined);
      model.openMoment(await readLink(await first.link()));
      expect(model.story?.done).to.equal(1);
      expect(model.setback).to.contain('leader still runs');
      model.retryStep();
      expect(model.world.views().filter(({ condition }) => condition !== 'running')).to.deep.equal([]);
      expect(leaderIn(showUntil(model, 3).world)).to.equal(undefined);
    });
  }

  it('exercise 3: the terms do not count as risen once all servers are stopped', () => {
    const model = storyAt('q3', 2);
    const running = model.world.views().filter(({ condition }) => condition === 'running');
    model.act(...stops(...running.map(({ id }) => id)));
    expect(model.story?.done).to.equal(2);
    expect(model.setback).to.contain(`does not ask you to stop server ${running[0]?.id}`);
  });

  it('exercise 3: a leader that is stopped as the fourth server, and resumed, does not count', () => {
    const model = storyAt('q3', 1);
    const leader = leaderOf(model);
    for (const step of [1, 2, 3, 0]) model.act(...stops((leader + step) % 5));
    model.act({ kind: 'start', server: leader });
    expect(model.story?.done).to.equal(1);
    expect(model.setback).to.contain(`does not ask you to resume server ${leader}`);
    model.retryStep();
    expect(showUntil(model, 3).world.views()[leader]?.condition).to.equal('stopped');
  });

  it('exercise 2: another write does not make up for a leader that was not stopped in time', () => {
    const model = storyAt('q2', 5);
    const server = leaderOf(model);
    while (holdersOf(model, 'x=2') < 5) model.step();
    model.act({ kind: 'request', server });
    model.act(...stops(server));
    expect(model.story?.done).to.equal(5);
    expect(model.setback).to.contain(`does not ask you to write to server ${server}`);
    model.retryStep();
    expect(model.story?.done, 'the first figure stays saved').to.equal(5);
    expect(holdersOf(showUntil(model, 10), 'x=2')).to.equal(0);
  });

  for (const done of [0, 1, 2, 3, 5, 6, 7, 8, 9]) {
    it(`exercise 2: a follower that is stopped at step ${done + 1} is named, and a retry undoes that`, () => {
      const model = storyAt('q2', done);
      const follower = model.world
        .views()
        .findIndex((view) => view.condition === 'running' && view.role !== 'leader');
      model.act(...stops(follower));
      expect(model.setback).to.contain(`does not ask you to stop server ${follower}`);
      model.retryStep();
      expect(model.story?.done).to.equal(done);
      expect(holdersOf(showUntil(model, 10), 'x=3')).to.equal(5);
    });
  }

  it('a step counts only in the branch in which it was done', () => {
    const model = storyAt('q3', 1);
    model.act(...stops((leaderOf(model) + 1) % 5), { kind: 'pause', server: leaderOf(model) });
    model.retryStep();
    showUntil(model, 2).goTo(0);
    expect(model.story?.done).to.equal(1);
    expect(model.setback).to.contain('pause server');
    model.goTo(1);
    expect(model.story?.done).to.equal(2);
    expect(model.setback).to.equal(undefined);
  });

  it('exercise 2: neither a read nor a refused write is taken for the write', () => {
    const model = storyAt('q2', 1);
    const server = leaderOf(model);
    model.act({ kind: 'read', server });
    expect(model.story?.done).to.equal(1);
    model.act({ kind: 'request', server });
    model.act({ kind: 'read', server }, { kind: 'request', server: (server + 1) % 5 });
    expect(holdersOf(showUntil(model, 3), 'x=1')).to.equal(5);
  });

  for (const move of ['toggle', 'step', 'toMessage', 'toElection'] as const) {
    it(`the tour holds time against ${move} while it waits for an action`, () => {
      const model = storyAt('tour', 5);
      const { hash } = model.world;
      model[move]();
      expect(model.isPlaying.value).to.equal(false);
      expect(model.world.hash).to.equal(hash);
      expect(model.notice.value).to.contain('Click server 1, then Stop.');
    });
  }

  it('the tour passes no screen on the way to the next election', () => {
    const model = storyAt('tour', 0);
    model.toElection();
    model.toElection();
    expect(model.world.hash).to.equal(storyAt('tour', 1).world.hash);
  });

  it('a figure that is due keeps its moment against actions and the slider', () => {
    const model = storyAt('q2', 4);
    const { hash, position } = model.world;
    model.act(...stops(leaderOf(model)));
    expect(model.world.hash).to.equal(hash);
    expect(model.notice.value).to.contain('Save the figure first');
    model.seek(position + 200);
    expect(model.world.hash).to.equal(hash);
  });
});

describe('the film of a bug', () => {
  it('highlights nothing under a caption, which is not the sentence of an event', () => {
    const model = new PageModel(() => undefined);
    model.showBug('reads-alone', true);
    model.skip();
    expect(model.caption).to.contain('still believes that it leads');
    expect(model.highlighted).to.equal(undefined);
    model.seek(model.world.position - 1);
    expect(model.caption).to.equal(undefined);
    expect(model.highlighted).to.deep.equal(model.line).and.not.equal(undefined);
  });
});
