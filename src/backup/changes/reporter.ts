// The follower's messages about failures that it waits out.
import { BlockStoreFullError } from '../../server/blocks/blockStore.js';
import { messageOf } from '../../util/errors.js';

export const WARN_EVERY_MS = 60_000;

export interface Output {
  readonly print: (line: string) => void;
  readonly warn: (line: string) => void;
}

/** Takes a failure, with the names of the files that it affects; or undefined after a success. */
export type Report = (error: unknown, files?: string) => void;

/** Prints a failure that keeps recurring once a minute, and its end. */
export function reporter(doing: string, signal: AbortSignal, to: Output): Report {
  let warnedAt = -Infinity;
  let isFailing = false;
  return (error, files) => {
    if (signal.aborted) return;
    if (error === undefined && isFailing) to.print(`able to ${doing} again`);
    isFailing &&= error !== undefined;
    if (error === undefined || performance.now() - warnedAt < WARN_EVERY_MS) return;
    warnedAt = performance.now();
    isFailing = true;
    const effect = files === undefined ? '' : `; until then, moments with ${files} cannot be restored`;
    to.warn(`warning: cannot ${doing}, and will try again: ${reasonOf(error)}${effect}`);
  };
}

function reasonOf(error: unknown): string {
  if (error instanceof BlockStoreFullError) return 'its disk is nearly full';
  const text = messageOf(error);
  return text.includes('EACCES') ? `${text}; give the directory back to this user with chown -R` : text;
}
