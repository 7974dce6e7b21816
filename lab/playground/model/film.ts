import { History, type PlacedAction } from './history.js';
import { bugDemoFor } from '../lessons/bugDemos.js';
import { Script, type Caption } from './script.js';
import { withoutBug, type WorldSetup } from './setup.js';
import type { Scene } from './view.js';
import { lineAt, NOTABLE, KEY_EVENT } from './narration.js';

/** A part of a run that is known in advance and plays automatically, such as a bug demo or a step of a story. */
export interface Film {
  readonly end: number;
  /** It stops at each of these, and says them in place of the events. */
  readonly captions: readonly Caption[];
}

/** Simulated milliseconds per millisecond: while votes or entries travel, while only heartbeats do, and while nothing does. */
const BUSY_PACE = 0.08;
const BEAT_PACE = 0.2;
const IDLE_PACE = 0.5;
/** The time to take in a sentence, and more for each of its characters. */
const GLANCE_MS = 600;
const CHAR_MS = 18;
/** Correct servers are shown this much later than the broken ones, so that one sees what they make of it. */
const AFTERMATH_MS = 520;

/** Fast where nothing happens. */
export function paceOf({ flights }: Scene): number {
  const moving = flights.filter(({ heldMs }) => heldMs === null);
  if (moving.length === 0) return IDLE_PACE;
  return moving.every(({ message }) => message.type.startsWith('heartbeat')) ? BEAT_PACE : BUSY_PACE;
}

/** How long time stands still for the sentence of this very moment, in real time. */
export function readingMs(scene: Scene, hasLogs: boolean): number {
  if (scene.events.at(-1)?.position !== scene.position) return 0;
  const line = lineAt(scene, false, hasLogs);
  if (line?.event?.position !== scene.position) return 0;
  if (line.weight >= KEY_EVENT) return GLANCE_MS + CHAR_MS * line.text.length;
  return line.weight === NOTABLE ? GLANCE_MS : 0;
}

/** Runs the demo of a bug to its end: on servers with the bug, or with the same actions on correct servers. */
export function filmOf(bug: string, isPlanted: boolean): { history: History; film: Film; start: number } {
  const demo = bugDemoFor(bug);
  const isScripted = isPlanted || demo.isTimedByServers === true;
  const script = new Script(
    new History(isScripted && !isPlanted ? withoutBug(demo.setup) : { ...demo.setup, bug }),
    true,
  );
  demo.play(script);
  const played = script.history;
  const history = isScripted ? played : corrected(played.setup, played.actions, played.world.position);
  const end = history.world.position;
  const last = { position: end, text: isPlanted ? demo.harm : demo.instead };
  return {
    history,
    film: { end, captions: isPlanted ? [...script.captions, last] : [last] },
    start: script.filmStart,
  };
}

/** The same actions, up to a position, in servers without the bug. */
export function corrected(setup: WorldSetup, actions: readonly PlacedAction[], position: number): History {
  const history = new History(
    withoutBug(setup),
    actions.filter(({ at }) => at <= position),
  );
  history.seek(position);
  new Script(history).wait(AFTERMATH_MS);
  return history;
}
