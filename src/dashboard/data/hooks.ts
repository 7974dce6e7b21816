import { computed } from '@preact/signals';
import { useEffect, useRef, useState } from 'preact/hooks';
import { messageOf } from '../../util/errors.js';
import { isLimited } from '../permissions.js';
import { ownSample, stream } from '../store.js';
import { call, UnknownOutcomeError } from './calls.js';

/** Limits the traffic for a large value: the next refresh waits 1 ms for this many characters. */
const CHARS_PER_MS = 1_000;
/** Without the stream of samples, the page reads again at this interval. */
const POLL_MS = 1_000;
const RETRY_MS = 2_000;

/** Changes whenever the server's files and keys may have changed. */
const stateVersion = computed(() => `${stream.value.kind} ${ownSample.value?.lastApplied ?? 0}`);

interface Live<Value> {
  /** The path that `value` was read from. The previous path's value remains until the new one has arrived. */
  readonly path?: string;
  readonly value?: Value;
  /** When `value` arrived, by `performance.now`. */
  readonly atMs?: number;
  readonly problem?: string | undefined;
}

/**
 * Reads JSON from the server, and again whenever the server has applied new entries. The stream of samples reports
 * that, so no tab holds a connection of its own for a long poll.
 * @param pauseMs the shortest time between two reads
 */
export function useLive<Value>(path: string, pauseMs = 0): Live<Value> {
  const [live, setLive] = useState<Live<Value>>({});
  useEffect(() => {
    const controller = new AbortController();
    const { signal } = controller;
    let wake = (): void => undefined;
    const stop = stateVersion.subscribe(() => wake());
    const follow = async (): Promise<void> => {
      while (!signal.aborted) {
        const changed = new Promise<void>((resolve) => (wake = resolve));
        try {
          const text = await (await call(path, { signal })).text();
          signal.throwIfAborted();
          setLive({ path, value: JSON.parse(text) as Value, atMs: performance.now() });
          await Promise.all([
            isLimited.value ? sleep(POLL_MS) : changed,
            sleep(pauseMs + text.length / CHARS_PER_MS),
          ]);
        } catch (error) {
          if (controller.signal.aborted) return;
          setLive((before) => ({ ...before, problem: messageOf(error) }));
          await sleep(RETRY_MS);
        }
      }
    };
    void follow();
    return () => {
      controller.abort();
      stop();
    };
  }, [path]);
  return live;
}

interface Action {
  readonly isRunning: boolean;
  readonly problem: string | null;
  /** Does nothing while the previous work is running. A disabled button would lose the keyboard focus. */
  readonly run: (failure: string, work: () => Promise<void>) => void;
}

/** The state of the work that a button starts. */
export function useAction(): Action {
  const [isRunning, setRunning] = useState(false);
  const [problem, setProblem] = useState<string | null>(null);
  const isStarted = useRef(false);
  const run: Action['run'] = (failure, work) => {
    if (isStarted.current) return;
    isStarted.current = true;
    setRunning(true);
    setProblem(null);
    void work()
      .catch((error: unknown) =>
        setProblem(error instanceof UnknownOutcomeError ? error.message : `${failure}: ${messageOf(error)}`),
      )
      .finally(() => {
        isStarted.current = false;
        setRunning(false);
      });
  };
  return { isRunning, problem, run };
}

function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}
