import { inWords } from '../subject/reply.js';
import { Excerpt } from '../timeline/excerpt.js';
import type { TimedCall, Timeline } from '../timeline/timeline.js';
import { contentIn, isAnsweredMap, versionIn } from './answers.js';
import type { Call } from './callHistory.js';

/** The calls that prove a failure. */
export interface Evidence {
  /** The calls that contradict each other. */
  readonly contradicting: readonly Call[];
  /** Further calls that are needed to see the contradiction. */
  readonly supporting?: readonly Call[];
  /** The files that are shown of a map. */
  readonly files: readonly string[];
}

export function excerptOf({ contradicting, supporting = [], files }: Evidence, timeline: Timeline): Excerpt {
  const timed = (call: Call): TimedCall[] => {
    const found = timeline.calls[call.id];
    if (found === undefined) return [];
    const { answer } = found;
    return [
      answer && isAnsweredMap(call) ? { ...found, answer: { ...answer, text: mapText(call, files) } } : found,
    ];
  };
  return new Excerpt(timeline, {
    calls: [...contradicting, ...supporting].flatMap(timed),
    marked: contradicting.flatMap(timed),
  });
}

function mapText(map: Call, files: readonly string[]): string {
  const entryText = (file: string): string => {
    const content = contentIn(map, file);
    return content === undefined
      ? `no ${inWords(file)}`
      : `${inWords(file)}: [${versionIn(map, file) ?? 0}, ${content}]`;
  };
  return `a map with ${[...new Set(files)].map(entryText).join(' and ')}`;
}
