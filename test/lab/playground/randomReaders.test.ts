import { expect } from 'chai';
import { Prng } from '../../../lab/kit/prng.js';
import { actionKinds, CLIENTS, type Action } from '../../../lab/playground/model/actions.js';
import { choicesFor, type Choice } from '../../../lab/playground/model/choices.js';
import { PageModel } from '../../../lab/playground/model/model.js';
import { readLink, type Selection } from '../../../lab/playground/model/permalink.js';
import type { Scene, ServerPicture } from '../../../lab/playground/model/view.js';
import { entryLabel } from '../../../src/server/stateMachine/entry/label.js';
import { SEED } from '../../support/seed.js';
import { storyAt } from './storySteps.js';

/** Further readers play until every kind of action has occurred. */
const EXTRA_READERS_MAX = 50;
/** Before each step, a reader makes up to this many random moves. */
const MOVES_MAX = 4;
/** After this many rounds of moves, a reader only presses the button of the story. */
const RANDOM_ROUNDS = 25;

const writesOf = ({ log }: ServerPicture): string[] =>
  log.map((entry) => entryLabel(entry)).filter((label) => label.startsWith('x='));
const runningIn = (scene: Scene): ServerPicture[] =>
  scene.views().filter(({ condition }) => condition === 'running');
const electionsIn = (scene: Scene) => scene.events.filter(({ kind }) => kind === 'elected');

/** The one leader of five running servers. */
function leaderOfAll(scene: Scene): ServerPicture {
  expect(runningIn(scene), 'running servers').to.have.length(5);
  const leaders = runningIn(scene).filter(({ role }) => role === 'leader');
  expect(leaders, 'leaders').to.have.length(1);
  return leaders[0];
}

/** What the assignment asks of each figure. It uses none of the conditions of the exercises. */
const oracles: Readonly<Record<string, (scene: Scene) => void>> = {
  // A request is committed by all nodes; then, in a pause, the leader gets a new one.
  'task1_q2_1.PNG': (scene) => {
    const leader = leaderOfAll(scene);
    const [first, second, ...more] = writesOf(leader);
    expect([typeof first, typeof second, more]).to.deep.equal(['string', 'string', []]);
    for (const view of scene.views()) {
      expect(view.commitIndex, 'all but the new request is committed').to.equal(leader.log.length - 1);
      expect(writesOf(view)).to.deep.equal(view.id === leader.id ? [first, second] : [first]);
    }
  },
  // The leader was stopped, its successor got a request, it was resumed, and all have committed that request.
  'task1_q2_2.PNG': (scene) => {
    const leader = leaderOfAll(scene);
    const old = electionsIn(scene)[0].server;
    const writes = scene.calls.all.filter(({ kind, outcome }) => kind === 'write' && outcome !== 'refused');
    expect(leader.id).not.to.equal(old);
    expect(writes.map(({ server }) => server)).to.deep.equal([old, old, leader.id]);
    const faults = scene.events.filter(({ kind }) => kind === 'fault');
    expect(
      faults.map(({ server }) => server),
      'one stop and one start',
    ).to.deep.equal([old, old]);
    expect(writes[2].atMs).to.be.within(faults[0].atMs, faults[1].atMs);
    for (const view of scene.views()) {
      expect(writesOf(view)).to.deep.equal([writes[0].label, writes[2].label]);
      expect(view.commitIndex).to.equal(view.log.length);
    }
  },
  // The leader and two more are stopped, only two run, and their terms have risen a few times.
  'task1_q3_1.PNG': (scene) => {
    const stopped = scene.views().filter(({ condition }) => condition === 'stopped');
    const leader = stopped.find(({ id }) => id === electionsIn(scene).at(-1)?.server);
    expect([stopped.length, runningIn(scene).length]).to.deep.equal([3, 2]);
    expect(leader, 'the last leader is stopped').not.to.equal(undefined);
    for (const { role, term } of runningIn(scene)) {
      expect(role).not.to.equal('leader');
      expect(term).to.be.at.least(leader.term + 3);
    }
  },
  // All are resumed, and there has been a new election.
  'task1_q3_2.PNG': (scene) => {
    const leader = leaderOfAll(scene);
    expect(leader.term).to.be.at.least(leader.log[0].term + 3);
    for (const view of scene.views())
      expect([view.leader, view.term]).to.deep.equal([leader.id, leader.term]);
  },
};

/** Uses the menus, the controls of time, the branches and the link at random, between the steps of an exercise. */
class RandomReader {
  private model: PageModel;
  readonly saved = new Set<string>();

  constructor(
    id: string,
    private readonly random: Prng,
    private readonly kindsPlayed: Set<Action['kind']>,
  ) {
    this.model = storyAt(id, 0);
  }

  async playToEnd(): Promise<void> {
    for (let round = 0; round < RANDOM_ROUNDS && !this.model.story.isEnded; round += 1) {
      for (let moves = this.random.between(0, MOVES_MAX); moves > 0; moves -= 1) await this.move();
      this.pressButton();
    }
    // One press may lead back. Each of the others must do a step.
    for (let presses = this.model.story.story.steps.length + 1; presses > 0; presses -= 1) this.pressButton();
    expect(this.model.story.isEnded, 'the exercise has ended').to.equal(true);
  }

  /** The one button of the story: it saves the figure, leads back, or shows the step. */
  private pressButton(): void {
    const { model } = this;
    if (model.story === undefined || model.story.isEnded) return;
    const { done, figure, step } = model.story;
    if (figure !== undefined) {
      oracles[figure](model.world);
      this.saved.add(figure);
      model.figureSaved();
    } else if (model.setback !== undefined) {
      model.retryStep();
      expect(model.setback, `a retry of “${step.text}”`).to.equal(undefined);
    } else {
      model.showStep();
      model.skip();
      expect(model.story.done, `the demonstration of “${step.text}”`).to.be.above(done);
    }
  }

  private async move(): Promise<void> {
    const { model, random } = this;
    await random.pick<() => unknown>([
      () => this.choose(),
      () => this.choose(),
      () => this.choose(),
      () => this.choose(model.dueAction?.kind),
      () => this.choose(model.dueAction?.kind),
      () => this.wait(),
      () => this.wait(),
      () => model.toMessage(),
      () => model.stepBack(),
      () => model.seek(random.between(Math.max(0, model.world.position - 100), model.end)),
      () => model.goTo(random.pick(model.branches).id),
      () => this.reload(),
    ])();
  }

  /** Presses an item of a menu: one of the given kind, or else preferably one of a kind that nobody has played yet. */
  private choose(wanted?: Action['kind']): void {
    const { model, random, kindsPlayed } = this;
    model.chosenClient.value = random.between(0, CLIENTS - 1);
    const choices = this.choices();
    const offered = [...new Set(choices.map(({ actions }) => actions[0].kind))];
    const fresh = offered.filter((kind) => !kindsPlayed.has(kind));
    const kind = offered.includes(wanted) ? wanted : random.pick(fresh.length > 0 ? fresh : offered);
    if (model.story.figure === undefined) kindsPlayed.add(kind);
    model.act(...random.pick(choices.filter(({ actions }) => actions[0].kind === kind)).actions);
    // Each of these is offered only after the other, which a retry would undo.
    const opposite = ({ crash: 'restore', pause: 'resume', hold: 'release' } as const)[kind as string];
    if (opposite !== undefined && !kindsPlayed.has(opposite) && model.story.figure === undefined)
      this.choose(opposite);
  }

  private choices(): Choice[] {
    const { model } = this;
    const ids = model.world.views().map(({ id }) => id);
    const selections: Selection[] = [
      ...ids.map((id) => ({ kind: 'server', id }) as const),
      ...ids.flatMap((to) => ids.slice(0, to).map((from) => ({ kind: 'link', from, to }) as const)),
      ...model.world.flights.map(({ number }) => ({ kind: 'message', number }) as const),
    ];
    return selections.flatMap((selection) => {
      model.selection.value = selection;
      return choicesFor(model);
    });
  }

  private wait(): void {
    for (let steps = this.random.pick([1, 3, 10, 40]); steps > 0; steps -= 1) this.model.step();
  }

  private async reload(): Promise<void> {
    const { model } = this;
    this.model = new PageModel(() => undefined);
    this.model.openMoment(await readLink(await model.link()));
    // After a leap and a move back, a step may be true before the moment at which it was ticked. A reload ticks it.
    expect(this.model.story.done, 'steps after a reload').to.be.at.least(model.story.done);
    expect(this.model.setback, 'the setback after a reload').to.equal(model.setback);
  }
}

describe('readers who act at random', () => {
  const kindsPlayed = new Set<Action['kind']>();

  before(() => console.log(`      SURFSTORE_SEED=${SEED}`));

  for (const [place, id] of ['q1', 'q2', 'q3', 'q4', 'q5'].entries()) {
    it(`${id}: every figure shows what the assignment asks for, and every state can go on or go back`, async () => {
      const figures = Object.keys(oracles).filter((name) => name.includes(id));
      const readers = Math.max(1, figures.length);
      for (let count = 0; count < readers; count += 1) {
        const reader = new RandomReader(id, new Prng(SEED).fork(100 * place + count), kindsPlayed);
        await reader.playToEnd();
        expect([...reader.saved]).to.have.members(figures);
      }
    });
  }

  it('play every kind of action', async () => {
    for (let count = 0; count < EXTRA_READERS_MAX && kindsPlayed.size < actionKinds.length; count += 1)
      await new RandomReader('q2', new Prng(SEED).fork(1000 + count), kindsPlayed).playToEnd();
    expect([...kindsPlayed]).to.have.members([...actionKinds]);
  });
});
