import { actionText, type Action } from '../model/actions.js';
import type { History } from '../model/history.js';
import type { LinkedStory } from '../model/permalink.js';
import { leaderIn } from '../model/script.js';
import type { Story, StoryMemory, StoryStep } from './storyParts.js';
import { World } from '../model/world.js';

/** The attempts of a step that is shown, and the events of each. */
const DEMO_ATTEMPTS = 50;
const DEMO_EVENTS = 150;

/** The guess of a reader who began without one. */
export const NO_GUESS = -1;

/** The moment at which a step was done. */
interface Mark {
  readonly position: number;
  readonly memory: StoryMemory;
}

/** The reader's progress in a lesson. Until the lesson has ended, going back in time makes its steps due again. */
export class StoryRun {
  /** The number of steps that are done at this moment. */
  done = 0;
  guess: number | null;
  /** The answer to the check at the end. */
  answer: number | null = null;
  /** Where each step was done, also those that lie ahead again. */
  private marks: Mark[] = [];
  /** A step counts only in the branches of the history in which it was done. */
  private readonly marksByBranch = new Map<number, readonly Mark[]>();

  constructor(readonly story: Story) {
    this.guess = story.prediction === undefined ? NO_GUESS : null;
  }

  /**
   * Replays the history up to the last step that the link has done. A link holds only the position of each step, which
   * several steps may share, so each step takes just as many of the actions there as it needs.
   */
  static resumed(story: Story, { marks, guess, answer }: LinkedStory, history: History): StoryRun {
    const run = new StoryRun(story);
    const world = new World(history.setup);
    for (const position of marks.slice(0, story.steps.length)) {
      while (world.position < position || (run.figure === undefined && !run.isStepDone(world))) {
        const next = history.actions[world.performed.length];
        if (next !== undefined && next.at <= world.position) world.perform(next.action);
        else if (world.position < position) world.next();
        else break;
      }
      run.finish(world);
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
      if (!this.isStepDone(world) || this.setbackIn(world) !== undefined) return;
      this.finish(world);
    }
  }

  /** Why the step that is due cannot count, if the run has departed from the story. */
  setbackIn(world: World): string | undefined {
    const { step, memory } = this;
    if (step === undefined || 'figure' in step) return undefined;
    const checked = this.story.isExercise === true ? world.performed.slice(memory.actions) : [];
    const stray = checked.find(
      ({ action, isHarmless }) => !isHarmless && step.asksFor?.(action, memory) !== true,
    );
    return stray === undefined
      ? step.setback?.(world, memory)
      : `This step does not ask you to ${actionText(stray.action)}, and the rest of the exercise would show something else.`;
  }

  /** Goes back to the moment at which the step became due, and undoes all actions since then. */
  retry(history: History): void {
    history.undoFrom(this.markOf(this.done - 1) ?? 0, this.memory.actions);
    this.fork();
  }

  /** Keeps the steps that are done in the current branch, for a return to it. */
  keepBranch(branch: number): void {
    this.marksByBranch.set(branch, [...this.marks]);
  }

  enterBranch(branch: number): void {
    if (this.isEnded) return;
    this.marks = [...(this.marksByBranch.get(branch) ?? [])];
    this.done = this.marks.length;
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
    const { position, performed } = history.world;
    // Actions that lie ahead are those that the reader has gone back from.
    if (history.actions.length > performed.length) history.undoFrom(position, performed.length);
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
    return this.marks[this.done - 1]?.memory ?? { leader: -1, term: 0, calls: 0, actions: 0 };
  }

  private isStepDone(world: World): boolean {
    const { step } = this;
    return step !== undefined && 'isDone' in step && step.isDone(world, this.memory);
  }

  private finish(world: World): void {
    const { memory } = this;
    // The first leader stays the one that the story is about.
    const first = memory.leader === -1 ? leaderIn(world) : undefined;
    const { id: leader, term } = first ?? { id: memory.leader, term: memory.term };
    this.fork();
    this.marks.push({
      position: world.position,
      memory: { leader, term, calls: world.calls.all.length, actions: world.performed.length },
    });
    this.done += 1;
  }
}
