// How servers and commands speak of memory.

/** Rounds up to whole MiB. */
export function toMiB(bytes: number): number {
  return Math.ceil(bytes / 2 ** 20);
}

/** The warning for a limit or budget that cannot fit. */
export function largerHeapText(servers: string, neededMiB: number): string {
  return (
    `the heap of ${servers} is too small for a full store and full histories: ` +
    `set NODE_OPTIONS=--max-old-space-size=${neededMiB}, or lower the budgets or --state-bytes-max`
  );
}
