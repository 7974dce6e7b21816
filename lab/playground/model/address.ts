import { effect, signal } from '@preact/signals';
import type { Replay } from '../../kit/runRecord.js';
import { readTraceLink, TRACE_PREFIX } from '../../explore/traceLink.js';
import { canPageReplay, readRunLink, RUN_PREFIX } from '../../sim/runLink.js';
import { unpack } from '../../sim/unpackLink.js';
import { recordingOfTrace } from './explored.js';
import { FREE_PLAY, type PageModel } from './model.js';
import { MOMENT_PREFIX, POSITION_MAX, readLink } from './permalink.js';
import { tour } from '../lessons/tour.js';

/** The least time between two writes of the address: browsers refuse a page that writes it too often. */
const PAUSED_GAP_MS = 350;
const PLAYING_GAP_MS = 5000;
const DONE_KEY = 'raft-stories-done';

/** The ids of the stories that were ended in this browser. */
export const storiesDone = signal<readonly string[]>(stored());

function stored(): string[] {
  try {
    return localStorage.getItem(DONE_KEY)?.split(' ') ?? [];
  } catch {
    // Storage may be switched off; the list then lasts as long as the page.
    return [];
  }
}

function markDone(id: string): void {
  if (storiesDone.peek().includes(id)) return;
  storiesDone.value = [...new Set([...stored(), ...storiesDone.peek(), id])];
  try {
    localStorage.setItem(DONE_KEY, storiesDone.peek().join(' '));
  } catch {
    // As above.
  }
}

/**
 * Keeps the URL in step with the page. Each run is one entry in the browser's history, which is updated as it proceeds.
 */
export class Address {
  /** The run that the current entry belongs to, and its latest moment while that is not written yet. */
  private shown: unknown;
  private unwritten: (() => Promise<string>) | undefined;
  private timer: ReturnType<typeof setTimeout> | undefined;
  private isSlow = false;
  private writing = Promise.resolve();
  /** The number of addresses that were opened, and whether one is being opened. */
  private opened = 0;
  private isOpening = true;

  /** @param replay the run that the chaos monkey has written into this copy of the page; see `chaos/report/replay.ts` */
  constructor(
    private readonly model: PageModel,
    private readonly replay: string | undefined,
  ) {
    effect(() => this.follow());
    window.addEventListener('hashchange', () => void this.open());
    void this.open();
  }

  /** Puts the link of this moment into the clipboard, where that is allowed. */
  async share(): Promise<void> {
    this.model.pause();
    await this.flush();
    const copied = await Promise.resolve()
      .then(() => navigator.clipboard.writeText(location.href))
      .then(
        () => 'The link is copied.',
        () => 'The link is in the address bar.',
      );
    const elsewhere = ' On another computer, put its part from # on behind the address of raft.html there.';
    this.model.notice.value = this.isTooLong
      ? 'This run is too long for a link.'
      : copied + (location.protocol === 'file:' ? elsewhere : '');
  }

  private get isTooLong(): boolean {
    return !this.model.isRecorded && this.model.world.position > POSITION_MAX;
  }

  private async open(): Promise<void> {
    const { model, replay } = this;
    const { hash } = location;
    this.opened += 1;
    const { opened, shown } = this;
    this.isOpening = true;
    this.unwritten = undefined;
    try {
      if (replay !== undefined && (hash.length < 2 || hash.startsWith(MOMENT_PREFIX))) {
        const atMs = Number(hash.slice(MOMENT_PREFIX.length)) * 1000;
        model.openReplay((await unpack(replay)) as Replay, atMs || 0);
      } else if (hash.startsWith(RUN_PREFIX)) {
        const run = await readRunLink(hash);
        if (!canPageReplay(run.plan))
          throw new Error(
            'This page cannot replay a run with the condition "etcd". Use surfstore sim --open LINK.',
          );
        // The page can be used while the run is played; a run that the user leaves never ends.
        const ended = model.openRun(run);
        this.shown = run;
        this.isOpening = false;
        await ended;
      } else if (hash.startsWith(TRACE_PREFIX))
        model.openRecording(recordingOfTrace(await readTraceLink(hash), hash));
      else if (hash.length >= 2) model.openMoment(await readLink(hash));
      else if (storiesDone.peek().includes(tour.id)) model.open(FREE_PLAY);
      else model.tell(tour);
    } catch (error) {
      this.shown = shown;
      model.notice.value = error instanceof Error ? error.message : String(error);
    }
    if (opened === this.opened) this.isOpening = false;
  }

  private follow(): void {
    const { link, story, run, recording, history } = this.model;
    const isPlaying = this.model.isPlaying.value;
    const shown = run ?? recording ?? history;
    if (story?.isEnded === true) markDone(story.story.id);
    if (this.isOpening) this.shown = shown;
    if (this.isOpening || this.isTooLong) return;
    if (shown !== this.shown) {
      void this.flush();
      this.shown = shown;
      this.write(link, 'pushState');
      return;
    }
    this.unwritten = link;
    if (this.timer !== undefined && this.isSlow === isPlaying) return;
    clearTimeout(this.timer);
    this.isSlow = isPlaying;
    this.timer = setTimeout(() => void this.flush(), isPlaying ? PLAYING_GAP_MS : PAUSED_GAP_MS);
  }

  private flush(): Promise<void> {
    clearTimeout(this.timer);
    this.timer = undefined;
    if (this.unwritten !== undefined) this.write(this.unwritten, 'replaceState');
    this.unwritten = undefined;
    return this.writing;
  }

  /** Links take time to make. They are written in order, and not over an address that was opened meanwhile. */
  private write(link: () => Promise<string>, how: 'pushState' | 'replaceState'): void {
    const { opened } = this;
    const made = link();
    this.writing = this.writing
      .then(async () => {
        const hash = await made;
        if (opened === this.opened) window.history[how](null, '', hash);
      })
      .catch(() => {
        this.model.notice.value = 'This browser does not let the page keep its state in the address.';
      });
  }
}
