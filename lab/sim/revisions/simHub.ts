import type { Defer } from '../../../src/driver/clock.js';
import { WatchHub } from '../../../src/server/revisions/watchHub.js';
import { historyOf } from '../../../src/server/stateMachine/history.js';
import type { Prng } from '../../kit/prng.js';
import type { SimProcess } from '../simServer.js';

/** The production `WatchHub` of a simulated process. */
export class SimHub {
  private static readonly byProcess = new WeakMap<SimProcess, SimHub>();
  readonly watchers: WatchHub;
  /** Whether the hub has scheduled more deliveries. */
  isBusy = false;

  private constructor({ state, host }: SimProcess, random: Prng) {
    const delayMaxMs = random.pick([1, 100]);
    const defer: Defer = (run) => {
      this.isBusy = true;
      return host.after(delayMaxMs * random.next(), () => {
        this.isBusy = false;
        run();
      });
    };
    // Virtual time stands still during an event, so with the host's clock the hub would never yield.
    let workedMs = 0;
    this.watchers = new WatchHub(state, { now: () => (workedMs += random.between(0, 4)) }, defer);
    // Production retains more compacted changes than a run writes, so no watcher would ever fall behind.
    const retainedBytes = random.pick([0, 2_000, Infinity]);
    state.onApplied = () => {
      historyOf(state.keys).retainedBytesMin = retainedBytes;
      this.watchers.applied();
    };
  }

  /** Creates the hub for the first watcher of the process. */
  static of(process: SimProcess, random: Prng): SimHub {
    const hub = SimHub.byProcess.get(process) ?? new SimHub(process, random);
    SimHub.byProcess.set(process, hub);
    return hub;
  }
}
