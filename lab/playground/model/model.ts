import { computed, signal } from '@preact/signals';
import type { Replay } from '../../kit/runRecord.js';
import { linkToRun, type LinkedRun } from '../../sim/runLink.js';
import { seconds } from '../../../src/dashboard/format.js';
import type { Action } from './actions.js';
import { corrected, filmOf, paceOf, readingMs, type Film } from './film.js';
import { type Branch, History } from './history.js';
import { linkTo, MOMENT_PREFIX, type LinkedMoment, type Selection, type Topic } from './permalink.js';
import { bugDemoFor } from '../lessons/bugDemos.js';
import { recordRun } from './recorder.js';
import { Recording } from './recording.js';
import { recordingOf } from './replayed.js';
import { Script } from './script.js';
import { type Speed, speeds, type WorldSetup } from './setup.js';
import { stories } from '../lessons/stories.js';
import type { Story } from '../lessons/storyParts.js';
import { NO_GUESS, StoryRun } from '../lessons/storyRun.js';
import { challenge, firstTour, tour } from '../lessons/tour.js';
import { isElection, type Scene } from './view.js';
import { lineAt, playedLineAt, type NarrationLine } from './narration.js';

/** Free play begins with the rules that lectures teach. */
export const FREE_PLAY: WorldSetup = { seed: 1, servers: 5, mode: 'paper' };

const SLOW_SPEED = 0.1;
/** Replays of real runs show no messages, so they play at full speed. */
const REAL_SPEED = 1;

/** The most events in one frame, so that the page answers at any speed. */
const FRAME_EVENTS_MAX = 2500;
/** Checkpoints are made in the time that frames leave, and in slices while nothing plays. */
const CHECKPOINT_EVENTS_PER_FRAME = 120;
const CHECKPOINT_EVENTS_PER_SLICE = 1000;
/** At a higher speed the frames need their time for themselves. */
const CHECKPOINT_SPEED_MAX = 0.5;
/** The most changes that one step passes over because there is nothing to say about them. */
const SILENT_STEPS_MAX = 20;

/** A run, and the story or bug demo that belongs to it. */
interface ShownRun {
  readonly history: History | Recording;
  readonly story?: StoryRun | undefined;
  readonly topic?: Topic | undefined;
  readonly film?: Film | undefined;
}

/**
 * The state of the page. It shows either an interactive simulation or a read-only recording. Histories and lessons
 * change in place; `version` counts their changes, and every getter reads it.
 */
export class PageModel {
  readonly isPlaying = signal(false);
  /** `auto` is fast where nothing happens, and waits while a sentence is read. */
  readonly speed = signal<Speed | 'auto'>('auto');
  readonly selection = signal<Selection | null>(null);
  /** The client that the user has chosen to ask as. */
  readonly chosenClient = signal<number | null>(null);
  /** A message to the user, such as a search that found nothing. */
  readonly notice = signal('');
  /** How often another run was shown, or asked for. */
  shows = 0;
  private readonly version = signal(0);
  private held: ShownRun = { history: new History(FREE_PLAY) };
  /** The user goes step by step, and is told of every message. */
  private isStepping = false;
  /** The moment that is drawn lies between two events: messages fly smoothly. */
  private drawnMs = 0;
  /** Real time that must pass before the run goes on. */
  private restMs = 0;
  /** Counts the times that playing began: the frames of an earlier time end. */
  private plays = 0;
  private isBuildingCheckpoints = false;

  /** A new object after each change, whatever has changed. */
  private readonly now = computed(() => ({ version: this.version.value, ...this.held }));

  /** @param onNextFrame calls back once, with the time in milliseconds, before the browser draws */
  constructor(private readonly onNextFrame: (draw: (nowMs: number) => void) => void) {}

  get world(): Scene {
    return this.now.value.history.world;
  }

  get setup(): WorldSetup {
    return this.now.value.history.setup;
  }

  get story(): StoryRun | undefined {
    return this.now.value.story;
  }

  get topic(): Topic | undefined {
    return this.now.value.topic;
  }

  /** The film that has not come to its end. */
  get film(): Film | undefined {
    const { film } = this.now.value;
    return film !== undefined && this.world.position < film.end ? film : undefined;
  }

  /** Whether this is the last moment of the film of a bug. */
  get isAtFilmEnd(): boolean {
    return this.now.value.film?.end === this.world.position;
  }

  /** The words of a film or of a story for this very moment. */
  get caption(): string | undefined {
    const { position } = this.world;
    const said = this.now.value.film?.captions.find((caption) => caption.position === position);
    return said?.text ?? this.story?.captionAt(position);
  }

  get line(): NarrationLine | undefined {
    const hasLogs = this.has('logs');
    return this.isStepping ? lineAt(this.world, true, hasLogs) : playedLineAt(this.world, hasLogs);
  }

  /** The sentence whose servers and entry are highlighted: none while a caption stands in its place. */
  get highlighted(): NarrationLine | undefined {
    return this.caption === undefined ? this.line : undefined;
  }

  /** How the run has departed from its story, if it has. */
  get setback(): string | undefined {
    return this.history && this.story?.setbackIn(this.history.world);
  }

  /** Whether the tour leads, which allows one action at a time. */
  get isTouring(): boolean {
    return this.story?.story.id === tour.id && !this.story.isEnded;
  }

  /** The first action of the story's step that is due. */
  get dueAction(): Action | undefined {
    return this.history && this.story?.demoIn(this.history.world)[0];
  }

  /** The client that asks: the chosen one, or the one that the story speaks of. */
  get client(): number {
    const due = this.dueAction;
    return this.chosenClient.value ?? (due !== undefined && 'client' in due ? due.client : 0);
  }

  /** The last position that was seen. */
  get end(): number {
    return this.now.value.history.end;
  }

  /** The history of the world that is shown; undefined when it is a recorded run. */
  get history(): History | undefined {
    const { history } = this.now.value;
    return history instanceof History ? history : undefined;
  }

  /** The recorded run that is shown; undefined when it is a world of this page. */
  get recording(): Recording | undefined {
    const { history } = this.now.value;
    return history instanceof Recording ? history : undefined;
  }

  /** Whether it is a run that is over: it can be looked at, and nothing can be done to it. */
  get isRecorded(): boolean {
    return this.recording !== undefined;
  }

  /** The run of the simulator that is shown, if it is one. */
  get run(): LinkedRun | undefined {
    return this.recording?.run;
  }

  /** The run of real servers that is shown, if it is one. */
  get replay(): Replay | undefined {
    return this.recording?.replay;
  }

  /** The futures that were seen, the first one first; a run that is over has just the one. */
  get branches(): readonly Branch[] {
    return this.history?.branches ?? [];
  }

  get shownMs(): number {
    return this.isPlaying.value ? Math.min(this.drawnMs, this.world.nowMs) : this.world.nowMs;
  }

  /** Makes the part of an address after `#` that opens this moment, also when the page has gone on by then. */
  get link(): () => Promise<string> {
    const { run, history, story, topic } = this;
    const { position, nowMs } = this.world;
    const selection = this.selection.value;
    if (run !== undefined) return () => linkToRun({ ...run, position });
    const recorded = this.recording?.link ?? `${MOMENT_PREFIX}${(nowMs / 1000).toFixed(2)}`;
    if (history === undefined) return () => Promise.resolve(recorded);
    const moment = {
      ...history.setup,
      position,
      actions: history.actions,
      ...(selection && { selection }),
      ...(story && { story: story.linked }),
      ...(topic && { topic }),
    };
    return () => linkTo(moment);
  }

  /** Whether the reader has been introduced to a panel. */
  has(panel: 'logs' | 'clients'): boolean {
    const { story } = this;
    return story === undefined || story.done >= (story.story.reveals?.[panel] ?? 0);
  }

  /** New servers, without a story. */
  open(setup: WorldSetup): void {
    const { bug } = setup;
    this.show({ history: new History(setup), topic: bug === undefined ? undefined : { bug, isFilm: false } });
  }

  /** @throws Error when the link names a story that this page does not have */
  openMoment({ position, actions, selection, story: linked, topic, ...setup }: LinkedMoment): void {
    const told = [tour, firstTour, ...stories, challenge].find(
      ({ id, edition = 1 }) => id === linked?.id && edition === (linked.edition ?? 1),
    );
    if (linked !== undefined && told === undefined)
      throw new Error(`this link is for the story “${linked.id}”, which this version does not have`);
    const history = new History(setup, actions);
    const story = told && linked && StoryRun.resumed(told, linked, history);
    const filmed = topic?.isFilm === true ? filmOf(topic.bug, setup.bug !== undefined) : undefined;
    // The film of an older version may have other actions, which today's captions would not describe.
    const film =
      filmed?.history.actions.map(({ at }) => at).join() === actions.map(({ at }) => at).join()
        ? filmed.film
        : undefined;
    const planted =
      setup.bug === undefined || told !== undefined ? undefined : { bug: setup.bug, isFilm: false };
    history.seek(position);
    this.show({ history, story, film, topic: topic ? { ...topic, isFilm: film !== undefined } : planted });
    this.selection.value = selection ?? null;
  }

  /** Plays a run of the simulator, records it, and shows how it ended, or the moment of its link. */
  async openRun(run: LinkedRun): Promise<void> {
    this.pause();
    this.shows += 1;
    const { shows } = this;
    const recording = await recordRun(run, (nowMs) => {
      if (this.shows !== shows) return false;
      this.notice.value = `The simulator plays seed ${run.plan.seed}: ${seconds(nowMs, 1)} so far`;
      return true;
    });
    if (this.shows !== shows) return;
    if (run.position !== undefined) recording.seek(run.position);
    this.show({ history: recording });
  }

  /** Shows a trace of the model checker, at its end. */
  openRecording(recording: Recording): void {
    this.show({ history: recording });
  }

  /** Shows a run of real servers, at a moment of it. */
  openReplay(replay: Replay, atMs: number): void {
    const recording = recordingOf(replay);
    recording.seek(recording.positionAt(atMs));
    this.show({ history: recording });
  }

  /** Begins a story in its own world. @param bug planted in its servers */
  tell(story: Story, bug?: string): void {
    const history = new History({ ...story.setup, ...(bug !== undefined && { bug }) });
    story.open?.(new Script(history));
    this.show({ history, story: new StoryRun(story) });
  }

  /** The same story or the same servers, from the beginning. */
  startAnew(): void {
    if (this.story === undefined) this.open(this.setup);
    else this.tell(this.story.story, this.setup.bug);
  }

  /** A world with this bug in it, in which nothing has happened. */
  plant(bug: string): void {
    this.open({ ...bugDemoFor(bug).setup, bug });
  }

  /** Plays the film of a bug, or the same actions in correct servers. */
  showBug(bug: string, isPlanted: boolean): void {
    const { history, film, start } = filmOf(bug, isPlanted);
    history.seek(start);
    this.show({ history, film, topic: { bug, isFilm: true } });
    this.roll();
  }

  /** The same in servers without the bug: the same actions at the same positions, or the same plan. */
  withoutBug(): void {
    const { run, history, topic } = this;
    if (run !== undefined) void this.openRun({ plan: run.plan });
    else if (topic?.isFilm === true) this.showBug(topic.bug, false);
    else if (history !== undefined)
      this.show({ history: corrected(history.setup, history.actions, history.world.position), topic });
  }

  /** Plays the step of the story that is due as a film. */
  showStep(): void {
    const { history, story } = this;
    if (history === undefined || story === undefined) return;
    const { done } = story;
    if (story.markOf(done) === undefined && !story.isWaiting) this.leaveMark(history);
    const { position } = history.world;
    if (story.markOf(done) === undefined) story.showStep(history);
    const end = story.markOf(done);
    history.seek(position);
    story.moveTo(position);
    this.notice.value =
      end === undefined ? 'This step cannot come true from here. Go back, or start anew.' : '';
    this.selection.value = null;
    this.isStepping = false;
    if (end === undefined || end === position) {
      this.pause();
      return;
    }
    this.held = { ...this.held, film: { end, captions: [] } };
    this.roll();
  }

  /** To the next stop of the film. */
  skip(): void {
    const stop = this.nextStop();
    if (stop !== undefined) this.seek(stop);
  }

  /** To the beginning of the step before the one that is due. */
  previousStep(): void {
    const { story } = this;
    if (story === undefined) return;
    const position = story.markOf(story.done - 2) ?? 0;
    story.moveTo(position);
    this.seek(position);
  }

  /** Undoes what has led to a setback. */
  retryStep(): void {
    const { history, story } = this;
    if (history === undefined || story === undefined) return;
    story.retry(history);
    this.show({ history, story });
  }

  guess(guess: number): void {
    if (this.story !== undefined) this.story.guess = guess;
    this.changed();
  }

  answer(answer: number): void {
    if (this.story !== undefined) this.story.answer = answer;
    this.changed();
  }

  /** The figure that the story asks for is saved. */
  figureSaved(): void {
    if (this.history !== undefined) this.story?.saved(this.history.world);
    this.notice.value = '';
    this.changed();
  }

  act(...actions: readonly Action[]): void {
    const { history, story, topic, isTouring } = this;
    if (history === undefined) {
      this.notice.value = 'This run is over: it can be looked at, and nothing can be done to it.';
      return;
    }
    if (this.isHeldForFigure()) return;
    const done = story?.done;
    this.begin();
    story?.fork();
    this.leaveMark(history);
    for (const action of actions) history.act(action);
    this.held = { history, story, topic: topic && { ...topic, isFilm: false } };
    this.restMs = 0;
    this.changed();
    if (story?.done !== done) this.chosenClient.value = null;
    else if (isTouring) this.showStep();
  }

  goTo(branch: number): void {
    const { history, story, topic } = this;
    if (history === undefined || this.isHeldForFigure()) return;
    history.goTo(branch);
    story?.enterBranch(history.branch);
    this.held = { history, story, topic: topic && { ...topic, isFilm: false } };
    this.selection.value = null;
    this.pause();
  }

  /** Chooses the next message in flight, in the order in which they were sent. */
  selectMessage(): void {
    const { flights } = this.world;
    const selection = this.selection.value;
    const last = selection?.kind === 'message' ? selection.number : 0;
    const next = flights.find(({ number }) => number > last) ?? flights[0];
    if (next === undefined) this.notice.value = 'No message is in flight.';
    else this.selectFlight(next.number);
  }

  /** Chooses a message, and stops time: it will not wait. */
  selectFlight(number: number): void {
    this.pause();
    this.selection.value = { kind: 'message', number };
  }

  /** @param by 0: the usual one */
  changeSpeed(by: -1 | 0 | 1): void {
    const speed = this.speed.value === 'auto' ? SLOW_SPEED : this.speed.value;
    this.speed.value = by === 0 ? usualSpeed(this.held) : (speeds[speeds.indexOf(speed) + by] ?? speed);
  }

  play(): void {
    if (this.isHeldForFigure() || (this.held.film === undefined && this.leaveTimeToTour())) return;
    if (this.isOver) this.seek(0);
    this.begin();
    this.isPlaying.value = true;
    this.drawnMs = this.world.nowMs;
    this.restMs = 0;
    this.plays += 1;
    const { plays } = this;
    this.onNextFrame((now) => this.frame(plays, now, now));
    this.changed();
  }

  pause(): void {
    this.isPlaying.value = false;
    this.changed();
  }

  toggle(): void {
    if (this.isPlaying.value) this.pause();
    else this.play();
  }

  seek(position: number): void {
    this.held.history.seek(position);
    this.isStepping = false;
    this.pause();
  }

  /** To the next moment about which there is something to say. */
  step(): void {
    if (this.isHeldForFigure() || this.leaveTimeToTour()) return;
    this.begin();
    const { history } = this.held;
    if (!this.stepUntilTold(() => history.step()))
      this.notice.value = this.isRecorded
        ? 'The run ends here.'
        : 'Nothing happens any more: all servers are down.';
    this.pause();
  }

  stepBack(): void {
    if (this.isTouring) {
      this.previousStep();
      return;
    }
    const { history } = this.held;
    this.stepUntilTold(() => {
      history.stepBack();
      return history.world.position > 0;
    });
    this.pause();
  }

  /** Goes on until a message arrives. */
  toMessage(): void {
    if (this.leaveTimeToTour()) return;
    const { delivered } = this.world;
    this.goOnUntil((world) => world.delivered > delivered, 2000, 'No message arrives for a long time.');
    this.isStepping = true;
    this.pause();
  }

  /** Goes on until a server is elected. */
  toElection(): void {
    if (this.leaveTimeToTour()) return;
    const known = this.world.events.length;
    const isWon = (world: Scene): boolean => world.events.slice(known).some(isElection);
    this.goOnUntil(isWon, 12_000, 'No election is coming: the leader stays, or no majority is in touch.');
    this.pause();
  }

  private show(shown: ShownRun): void {
    if (usualSpeed(shown) !== usualSpeed(this.held)) this.speed.value = usualSpeed(shown);
    this.isPlaying.value = false;
    this.shows += 1;
    this.held = shown;
    this.isStepping = false;
    this.changed();
    this.notice.value = '';
    this.selection.value = null;
    this.chosenClient.value = null;
  }

  /** The user sets the run going: a story no longer waits for a guess. */
  private begin(): void {
    if (this.story !== undefined) this.story.guess ??= NO_GUESS;
    this.notice.value = '';
    this.isStepping = false;
  }

  /** In the tour an action gets a position of its own, so that the user can go back to the screen before it. */
  private leaveMark(history: History): void {
    const { story } = this;
    if (this.isTouring && story?.markOf(story.done - 1) === history.world.position) history.next();
  }

  /** Plays a film, after time to read what its first action has done. */
  private roll(): void {
    this.play();
    if (this.caption !== undefined) this.pause();
    else if (this.story?.isWaiting !== true) this.restMs = readingMs(this.world, this.has('logs'));
  }

  private nextStop(): number | undefined {
    const { film, world } = this;
    return film?.captions.find(({ position }) => position > world.position)?.position ?? film?.end;
  }

  /** Whether the moment must stay, since a story asks for a figure of it. */
  private isHeldForFigure(): boolean {
    const isHeld = this.story?.figure !== undefined;
    if (isHeld) this.notice.value = 'Save the figure first, or skip it: this moment will pass.';
    return isHeld;
  }

  /**
   * Each screen of the tour describes one moment, so time passes only in the film from one screen to the next.
   *
   * @returns whether the tour leads, and has answered the wish to go on
   */
  private leaveTimeToTour(): boolean {
    const { story } = this;
    if (story === undefined || !this.isTouring) return false;
    if (this.film !== undefined) this.skip();
    else if (story.isWaiting) this.showStep();
    else this.notice.value = `Time waits for you. ${story.step?.text ?? ''}`;
    return true;
  }

  /** @returns false when a move came to nothing */
  private stepUntilTold(move: () => boolean): boolean {
    this.isStepping = true;
    for (let steps = 0; steps < SILENT_STEPS_MAX; steps += 1) {
      if (!move()) return false;
      if (this.isRecorded || this.line?.atMs === this.world.nowMs) break;
    }
    return true;
  }

  /** Stays at this moment, and says why, when it does not come true within `eventsMax` events. */
  private goOnUntil(holds: (world: Scene) => boolean, eventsMax: number, reason: string): void {
    if (this.isHeldForFigure()) return;
    this.begin();
    if (!this.held.history.reach(holds, eventsMax)) this.notice.value = reason;
  }

  /** Whether a recorded run is at its end: a world goes on for ever. */
  private get isOver(): boolean {
    return this.isRecorded && this.world.position === this.end;
  }

  private frame(plays: number, before: number, now: number): void {
    if (!this.isPlaying.value || plays !== this.plays) return;
    const elapsedMs = Math.min(100, now - before);
    const chosen = this.speed.value;
    this.onNextFrame((next) => this.frame(plays, now, next));
    if (chosen === 'auto' && this.restMs > 0) {
      this.restMs -= elapsedMs;
      return;
    }
    const speed = chosen === 'auto' ? paceOf(this.world) : chosen;
    this.drawnMs += elapsedMs * speed;
    if (!this.advance(chosen === 'auto')) this.isPlaying.value = false;
    this.drawnMs = Math.min(this.drawnMs, this.world.nowMs);
    if (speed <= CHECKPOINT_SPEED_MAX) this.history?.buildCheckpoints(CHECKPOINT_EVENTS_PER_FRAME);
    this.changed();
  }

  /** Lets the events of one frame happen. @returns false at a moment at which time must stop */
  private advance(waitsForReader: boolean): boolean {
    const { history, story } = this.held;
    const stop = this.isRecorded ? history.end : this.nextStop();
    const { violation } = history.world;
    const done = story?.done;
    const { setback } = this;
    for (let event = 0; event < FRAME_EVENTS_MAX && history.world.nowMs < this.drawnMs; event += 1) {
      const isSeen = history.next();
      const { world } = history;
      if (history instanceof History) story?.look(history.world);
      if (world.position === stop || world.violation !== violation) return false;
      if (setback === undefined && this.setback !== undefined) return false;
      if (story?.done !== done && (story?.isWaiting !== true || story.story.id === tour.id)) return false;
      this.restMs = waitsForReader && isSeen ? readingMs(world, this.has('logs')) : 0;
      if (this.restMs > 0) break;
    }
    return !this.isOver;
  }

  private changed(): void {
    const { history, story, film } = this.held;
    if (history instanceof History && story !== undefined && story.guess !== null) {
      story.look(history.world);
      story.keepBranch(history.branch);
    }
    if (story?.figure !== undefined) {
      this.isPlaying.value = false;
      // The slider, or a step after going back, may have passed the moment of the figure.
      history.seek(story.markOf(story.done - 1) ?? 0);
    }
    // The film of a step is over once it has been seen; that of a bug can be gone through again.
    if (story !== undefined && film !== undefined && history.world.position >= film.end)
      this.held = { history, story };
    this.version.value += 1;
    if (!this.isBuildingCheckpoints && !this.isPlaying.value) this.buildCheckpoints();
  }

  /** Makes checkpoints while nothing plays. */
  private buildCheckpoints(): void {
    this.isBuildingCheckpoints =
      !this.isPlaying.value && this.history?.buildCheckpoints(CHECKPOINT_EVENTS_PER_SLICE) === true;
    if (this.isBuildingCheckpoints) setTimeout(() => this.buildCheckpoints());
  }
}

/** A recorded run has too many events to wait for each. */
function usualSpeed({ history }: ShownRun): Speed | 'auto' {
  if (history instanceof History) return 'auto';
  return history.replay === undefined ? SLOW_SPEED : REAL_SPEED;
}
