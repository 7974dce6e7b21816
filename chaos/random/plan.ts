import { majorityOf } from '../../src/raft/config.js';
import type { Prng } from '../../lab/kit/prng.js';
import type { ServerId } from '../../lab/kit/runRecord.js';
import type { Step } from '../scenarios/scenario.js';

interface PlanOptions {
  readonly servers: number;
  readonly seconds: number;
  /** The faults to choose from. Each of them is undone. */
  readonly faults: readonly RandomFault[];
  /**
   * The largest number of servers that are down, or cut off from a majority, at a time; undefined: a minority, and now and
   * then a majority on purpose.
   */
  readonly atMostDown: number | undefined;
  /** Whether the run begins with a crash of the leader, so that even a short run has a failover. */
  readonly crashesLeaderFirst?: boolean;
}

/**
 * Generates the steps of a random run: one fault after another, with time to recover in between. The same seed gives
 * the same steps; when a step says `leader`, which server that is depends on the run.
 */
export function generateSteps(prng: Prng, options: PlanOptions): Step[] {
  const generator = new StepGenerator(prng, options);
  const faults = options.faults.filter((fault) => generator.isAllowed(fault));
  const steps: Step[] = [];
  if (faults.length === 0) return steps;
  if (options.crashesLeaderFirst === true && faults.includes('leader')) steps.push(...LEADER_CRASH);
  for (let seconds = 0; seconds < options.seconds;) {
    const faultSteps = [...generator.stepsFor(prng.pick(faults)), generator.pause(1, 2.5)];
    steps.push(...faultSteps);
    seconds += faultSteps.reduce((sum, step) => sum + ('wait' in step ? step.wait : 0), 0);
  }
  return steps;
}

class StepGenerator {
  private readonly all: readonly ServerId[];
  private readonly minority: number;
  /** The most servers that one fault may take down. */
  private readonly downMax: number;

  constructor(
    private readonly prng: Prng,
    private readonly options: PlanOptions,
  ) {
    this.all = Array.from({ length: options.servers }, (_, server) => server);
    this.minority = options.servers - majorityOf(options.servers);
    this.downMax = Math.min(options.atMostDown ?? this.minority, options.servers);
  }

  /** Whether this fault stays within the number of servers that may be down. */
  isAllowed(fault: RandomFault): boolean {
    const { servers, atMostDown } = this.options;
    switch (fault) {
      case 'majority':
        return atMostDown === undefined || atMostDown > this.minority;
      case 'bridge':
        // With an even number of servers, the smaller half and the bridge are not a majority.
        return servers >= 4 && this.downMax >= (servers % 2 === 0 ? this.minority : 1);
      case 'partition':
        return servers >= 2 && this.downMax >= 1;
      case 'isolate':
      case 'one-way':
      case 'flaky':
        return servers >= 2 && this.downMax >= 1;
      case 'crash':
      case 'leader':
      case 'kill':
      case 'pause':
        return this.downMax >= 1;
    }
  }

  pause(least: number, most: number): Step {
    return { wait: this.prng.between(Math.round(least * 10), Math.round(most * 10)) / 10 };
  }

  stepsFor(fault: RandomFault): Step[] {
    switch (fault) {
      case 'crash':
        return this.oneByOne(
          this.someServers(),
          (server) => ({ crash: server }),
          (server) => ({ restore: server }),
        );
      case 'kill':
        return this.oneByOne(
          this.someServers(),
          (server) => ({ kill: server }),
          (server) => ({ start: server }),
        );
      case 'pause':
        return this.oneByOne(
          this.someServers(),
          (server) => ({ pause: server }),
          (server) => ({ resume: server }),
        );
      case 'leader':
        return this.leaders();
      case 'majority':
        return this.noMajority();
      case 'partition':
        return this.partition();
      case 'isolate':
        return [{ isolate: this.prng.chance(0.7) ? 'leader' : this.anyServer() }, this.pause(1, 4), heal];
      case 'one-way':
        return [this.oneWay(), this.pause(1, 3), heal];
      case 'bridge':
        return [{ bridge: this.anyServer() }, this.pause(2, 4), heal];
      case 'flaky':
        return this.flaky();
    }
  }

  /** Servers go down one after another, and come back in a different order. */
  private oneByOne(
    servers: readonly ServerId[],
    begin: (server: ServerId) => Step,
    end: (server: ServerId) => Step,
  ): Step[] {
    return [
      ...servers.flatMap((server) => [begin(server), this.pause(0.1, 0.8)]),
      this.pause(0.5, 3),
      ...this.prng.shuffle(servers).flatMap((server) => [end(server), this.pause(0.1, 0.5)]),
    ];
  }

  private leaders(): Step[] {
    const count = this.prng.between(1, this.downMax);
    const crashes = Array.from({ length: count }, (): Step[] => [{ crash: 'leader' }, this.pause(1, 2.5)]);
    return [...crashes.flat(), { restore: 'all' }];
  }

  private noMajority(): Step[] {
    const most = Math.min(this.options.atMostDown ?? this.options.servers, this.options.servers);
    const count = this.prng.between(this.minority + 1, most);
    const servers = this.prng.shuffle(this.all).slice(0, count);
    const crashes = servers.map((server): Step => ({ crash: server }));
    return [...crashes, this.pause(2, 4), { restore: 'all' }, this.pause(1, 2)];
  }

  private partition(): Step[] {
    const small = this.someServers();
    const large = this.all.filter((server) => !small.includes(server));
    return [{ partition: [large, small] }, this.pause(1, 4), heal];
  }

  private oneWay(): Step {
    const one = this.prng.chance(0.5) ? 'leader' : this.anyServer();
    return { oneWay: this.prng.chance(0.5) ? { deaf: one, from: 'all' } : { deaf: 'all', from: one } };
  }

  private flaky(): Step[] {
    const times = this.prng.between(3, 6);
    return Array.from({ length: times }, (): Step[] => {
      const one = this.anyServer();
      const other = this.anyServer();
      const cut: Step =
        one === other || this.prng.chance(0.3) ? { isolate: one } : { oneWay: { deaf: one, from: other } };
      return [cut, this.pause(0.1, 0.7), heal, this.pause(0.1, 0.4)];
    }).flat();
  }

  /** From one server to as many as may be down. */
  private someServers(): ServerId[] {
    return this.prng
      .shuffle(this.all)
      .slice(0, this.prng.between(1, this.downMax))
      .sort((a, b) => a - b);
  }

  private anyServer(): ServerId {
    return this.prng.pick(this.all);
  }
}

const heal: Step = { heal: 'links' };

/** The first wait lets the clients write something that the crash could lose. */
const LEADER_CRASH: readonly Step[] = [
  { wait: 0.5 },
  { crash: 'leader' },
  { wait: 1.5 },
  { restore: 'all' },
  { wait: 1 },
];

/** The faults of random mode, as typed after `--faults`. */
export const randomFaults = [
  'crash',
  'leader',
  'majority',
  'partition',
  'isolate',
  'one-way',
  'bridge',
  'flaky',
  'kill',
  'pause',
] as const;
export type RandomFault = (typeof randomFaults)[number];

/** Faults of processes, which need `--managed`. */
export const processFaults: readonly RandomFault[] = ['kill', 'pause'];

/** Faults of links, which need servers with `makeUnreachableFrom`. */
export const linkFaults: readonly RandomFault[] = ['partition', 'isolate', 'one-way', 'bridge', 'flaky'];

export function isRandomFault(text: string): text is RandomFault {
  return randomFaults.some((fault) => fault === text);
}
