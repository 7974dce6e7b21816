import type { Action } from '../model/actions.js';
import type { History } from '../model/history.js';
import type { LinkedStory } from '../model/permalink.js';
import { leaderIn } from '../model/script.js';
import type { Story, StoryMemory, StoryStep } from './storyParts.js';
import type { World } from '../model/world.js';

/** The attempts of a step that is shown, and the events of each. */
const DEMO_ATTEMPTS = 50;
const DEMO_EVENTS = 150;

/** The guess of a reader who began without one. */
export const NO_GUESS = -1;

/** The reader's progress in a lesson. Until the lesson has ended, going back in time makes its steps due again. */
export class StoryRun {
  /** The number of steps that are done at this moment. */
  done = 0;
  guess: number | null;
  /** The answer to the check at the end. */
  answer: number | null = null;
  /** Where each step was done, also those that lie ahead again. */
  private readonly marks: { readonly position: number; readonly memory: StoryMemory }[] = [];

  constructor(readonly story: Story) {
    this.guess = story.prediction === undefined ? NO_GUESS : null;
  }

  /** Goes through the history up to the last step that the link has done. */
  static resumed(story: Story, { marks, guess, answer }: LinkedStory, history: History): StoryRun {
    const run = new StoryRun(story);
    for (const position of marks.slice(0, story.steps.length)) {
      history.seek(position);
      run.finish(history.world);
    }
    run.guess = guess ?? run.guess;
    run.answer = answer;
    return run;
  }

  get linked(): LinkedStory {
    const marks = this.marks.slice(0, this.done).map(({ position }) => position);
    const { id, edition } = this.story;
    return { id, ...(edition !== undefined && { edition }), marks, guess: this.guess, answer: this.answer };
  }

  get step(): StoryStep | undefined {
    return this.story.steps[this.done];
  }

  get isEnded(): boolean {
    return this.done >= this.story.steps.length;
  }

  /** The name of the figure that is due. */
  get figure(): string | undefined {
    const { step } = this;
    return step !== undefined && 'figure' in step ? step.figure : undefined;
  }

  /** The caption of the figure that is due, or of the one with which the story has just ended. */
  captionAt(position: number): string | undefined {
    const step = this.step ?? this.story.steps.at(-1);
    return step !== undefined && 'figure' in step && this.markOf(this.done - 1) === position
      ? step.caption
      : undefined;
  }

  /** Whether the step that is due needs nothing but time. */
  get isWaiting(): boolean {
    const { step } = this;
    return step !== undefined && 'isDone' in step && step.demo === undefined;
  }

  /** The position at which a step was done. */
  markOf(step: number): number | undefined {
    return this.marks[step]?.position;
  }

  /** Looks whether what is due has come true; no more than `doneMax` steps are done by it. */
  look(world: World, doneMax = Number.POSITIVE_INFINITY): void {
    if (!this.isEnded) this.moveTo(world.position);
    while (this.done < doneMax && this.done === this.marks.length) {
      const { step } = this;
      if (step === undefined || 'figure' in step || !step.isDone(world, this.memory)) return;
      if (this.setbackIn(world) !== undefined) return;
      this.finish(world);
    }
  }

  /** Why the step that is due cannot count, if the run has departed from the story. */
  setbackIn(world: World): string | undefined {
    const { step } = this;
    return step !== undefined && 'setback' in step ? step.setback(world, this.memory) : undefined;
  }

  /** Goes back to the moment at which the step became due, and undoes all actions from that moment on. */
  retry(history: History): void {
    const position = this.markOf(this.done - 1) ?? 0;
    history.undoFrom(position);
    this.moveTo(position - 1);
    this.fork();
  }

  moveTo(position: number): void {
    this.done = this.marks.filter((mark) => mark.position <= position).length;
  }

  /** Another future begins: the steps that lie ahead must come true anew. */
  fork(): void {
    this.marks.length = this.done;
  }

  /** Does the step that is due, and lets time pass until it has come true. @returns whether it has */
  showStep(history: History): boolean {
    const { done } = this;
    for (let attempt = 0; attempt < DEMO_ATTEMPTS && this.done === done; attempt += 1) {
      for (const action of this.demoIn(history.world)) history.act(action);
      history.until((world) => {
        this.look(world, done + 1);
        return this.done > done;
      }, DEMO_EVENTS);
    }
    return this.done > done;
  }

  /** The actions that do the due step; none when it only needs time. */
  demoIn(world: World): readonly Action[] {
    const { step } = this;
    return step !== undefined && 'demo' in step ? step.demo(world, this.memory) : [];
  }

  /** The figure that is due was saved. */
  saved(world: World): void {
    if (this.figure !== undefined) this.finish(world);
  }

  private get memory(): StoryMemory {
    return this.marks[this.done - 1]?.memory ?? { leader: -1, term: 0, calls: 0 };
  }

  private finish(world: World): void {
    const { memory } = this;
    // The first leader stays the one that the story is about.
    const first = memory.leader === -1 ? leaderIn(world) : undefined;
    const { id: leader, term } = first ?? { id: memory.leader, term: memory.term };
    this.fork();
    this.marks.push({ position: world.position, memory: { leader, term, calls: world.calls.all.length } });
    this.done += 1;
  }
}
