import { OWN_FOLDER } from '../../protocol/treeNames.js';
import { systemCodeOf, readText, replaceText, unlessRefused, type FileSystem } from './fileSystem.js';

export const DAY_MS = 86_400_000;

const CLOCK_FILE = `${OWN_FOLDER}/clock`;

/** How long the clock must keep running after a reading before that reading is trusted. */
const PROBATION_MS = 3_600_000;
/** The number of jumps that are remembered. */
const JUMPS_MAX = 400;

/** The record in `.surfstore/clock`. */
interface Readings {
  /** A reading that a later one has confirmed. */
  readonly trustedMs: number;
  /** The latest reading, which is not confirmed yet. */
  readonly seenMs: number;
  /** Days from which the clock has jumped ahead, each with the day at which it arrived. */
  readonly jumps: readonly (readonly [from: string, to: string])[];
}

/** The time as the trash knows it. */
export interface TrashClock {
  /**
   * The day under which files are kept now. @throws if the reading could not be recorded: their age would be unknown
   */
  readonly today: () => string;
  /** A lower bound of the real time, even if the clock is ahead now. */
  readonly trustedMs: number;
  /** The latest day that it may really have been when the clock showed this one. */
  readonly latestOf: (day: string) => string;
}

export function dayOf(ms: number): string {
  return new Date(ms).toISOString().slice(0, 10);
}

/**
 * Compares the clock with the readings of earlier syncs, and records it. A clock may be wrong by any amount, as on a
 * machine without a battery, and the times of files are then wrong with it. A jump ahead cannot be told from a long
 * pause, so both are treated alike: files trashed right before it count as trashed at its end.
 *
 * @param savedMs when the last sync wrote the base, for a folder without readings
 */
export async function readTrashClock(files: FileSystem, nowMs: number, savedMs = nowMs): Promise<TrashClock> {
  const text = await unlessRefused(readText(files, CLOCK_FILE));
  const firstMs = Math.min(nowMs, savedMs);
  const readings = withReading(parsed(text) ?? { trustedMs: firstMs, seenMs: firstMs, jumps: [] }, nowMs);
  const next = `${JSON.stringify(readings)}\n`;
  let today = (): string => dayOf(nowMs);
  try {
    if (next !== text) await replaceText(files, CLOCK_FILE, next);
  } catch (error) {
    if (systemCodeOf(error) === '') throw error;
    // Old days are deleted all the same, which may free up space.
    today = () => {
      throw error;
    };
  }
  const jumps = new Map(readings.jumps);
  return { today, trustedMs: readings.trustedMs, latestOf: (day) => jumps.get(day) ?? day };
}

function withReading(readings: Readings, nowMs: number): Readings {
  const { trustedMs, seenMs, jumps } = readings;
  if (nowMs < seenMs) return { trustedMs: Math.min(trustedMs, nowMs), seenMs: nowMs, jumps };
  if (nowMs < seenMs + PROBATION_MS) return readings;
  const days = seenMs - trustedMs > DAY_MS ? new Set([trustedMs, trustedMs + PROBATION_MS].map(dayOf)) : [];
  const added = [...days].map((day) => [day, dayOf(seenMs)] as const);
  return { trustedMs: seenMs, seenMs: nowMs, jumps: [...jumps, ...added].slice(-JUMPS_MAX) };
}

function parsed(text: string | undefined): Readings | undefined {
  try {
    const { trustedMs, seenMs, jumps } = JSON.parse(text ?? '') as Readings;
    // Each of these throws for a member of the wrong type.
    for (const ms of [trustedMs, seenMs]) dayOf(ms + 0);
    return { trustedMs, seenMs, jumps: [...new Map(jumps)] };
  } catch {
    return undefined;
  }
}
