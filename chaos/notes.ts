import type { SeenStatus } from './calls/answers.js';
import type { RunMs, ServerId } from '../lab/kit/runRecord.js';

/** An observation that the scenario recorded for the evaluation. */
export type Note =
  | {
      readonly kind: 'statuses';
      readonly at: RunMs;
      readonly title: string;
      readonly about: string;
      /** By server; undefined: it gave none. */
      readonly statuses: readonly (SeenStatus | undefined)[];
    }
  | {
      readonly kind: 'call';
      readonly at: RunMs;
      /** For example `put "a"`. */
      readonly call: string;
      readonly outcome: string;
      /** The server that was asked last. */
      readonly server: ServerId | null;
    };

/** Whether an expectation of the scenario was met. */
export interface ExpectationResult {
  readonly at: RunMs;
  readonly isMet: boolean;
  /** For example "a new leader within 5 s: server 2 after 812 ms". */
  readonly text: string;
}
