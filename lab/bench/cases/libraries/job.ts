/** One measurement. The programs that make the calls get it as JSON, and print their calls per second. */
export interface Job {
  /** One of our clients, or a counterpart. */
  readonly library: string;
  /** The checkout whose client is measured. */
  readonly tree: string;
  readonly feature: string;
  /** The size of each value. */
  readonly bytes: number;
  /** The number of concurrent callers, which share one client. */
  readonly tasks: number;
  readonly seconds: number;
  /** If above 0, this many calls are measured, without a warm-up. */
  readonly coldCalls: number;
  /** The leader comes first. A counterpart calls only the leader. */
  readonly addresses: readonly string[];
  /** Our clients log in with the token, and etcd's with the certificate. */
  readonly tls: Readonly<Record<'ca' | 'cert' | 'key' | 'token', string>> | undefined;
}

export const LISTED_KEYS = 100;
const WARM_UP_MS = 300;

/** Repeats the steps concurrently, and returns the calls per second. */
export async function rateOf(steps: readonly (() => Promise<unknown>)[], job: Job): Promise<number> {
  const repeat = async (isDone: (calls: number, ms: number) => boolean): Promise<number> => {
    const beganAt = performance.now();
    let calls = 0;
    await Promise.all(
      steps.map(async (step) => {
        do await step();
        while (!isDone((calls += 1), performance.now() - beganAt));
      }),
    );
    return (1000 * calls) / (performance.now() - beganAt);
  };
  if (job.coldCalls > 0) return repeat((calls) => calls >= job.coldCalls);
  await repeat((_calls, ms) => ms >= WARM_UP_MS);
  return repeat((_calls, ms) => ms >= 1000 * job.seconds);
}
