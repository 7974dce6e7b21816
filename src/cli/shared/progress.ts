import { Presets, SingleBar, type Options } from 'cli-progress';
import type { Progress } from '../../util/concurrency.js';

/** A progress bar on stderr that leaves nothing behind when it stops. */
export function progressBar(options: Options): SingleBar {
  return new SingleBar(
    { stream: process.stderr, clearOnComplete: true, fps: 8, ...options },
    Presets.shades_classic,
  );
}

/**
 * Runs a long operation. If stderr is a terminal, shows the label at once, and a bar when the total is known.
 *
 * @param unit what the operation counts, in the plural
 */
export async function withProgress<Result>(
  label: string,
  unit: string,
  action: (progress: Progress) => Promise<Result>,
): Promise<Result> {
  if (!process.stderr.isTTY) return action(() => undefined);
  const bar = progressBar({
    // The cursor and the wrapping of lines are left alone, because Ctrl-C would end the process without restoring them.
    linewrap: true,
    format: ({ barCompleteString = '', barIncompleteString = '' }, { value, total, progress }) => {
      if (total === 0) return value === 0 ? `${label} ...` : `${label}: ${value} ${unit}`;
      const filled = barCompleteString.slice(0, Math.round(progress * BAR_COLUMNS));
      return `${label} ${(filled + barIncompleteString).slice(0, BAR_COLUMNS)} ${value}/${total} ${unit}`;
    },
  });
  bar.start(0, 0);
  try {
    return await action((done, total) => {
      bar.setTotal(total);
      bar.update(done);
    });
  } finally {
    bar.stop();
  }
}

const BAR_COLUMNS = 30;
