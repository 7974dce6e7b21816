import { Counter, type Metric, type Registry } from 'prom-client';

/** Milliseconds from any fixed origin. */
export type Now = () => number;

/** A counter with its labels. */
export interface CheapCounter {
  /** @param by 1 by default */
  inc(by?: number): void;
}

/** A histogram with its labels; in seconds. */
export interface CheapHistogram {
  observe(seconds: number): void;
}

/** The metrics for one kind of call or request: counts by outcome, and the latency of those that were answered. */
export interface Series {
  readonly countOf: (outcome: string) => CheapCounter;
  readonly durations: CheapHistogram;
}

/** The constant properties of a metric. */
interface Description {
  readonly name: string;
  readonly help: string;
  readonly labelNames?: readonly string[];
}

/*
 * prom-client hashes a metric's labels on every update, which costs more than most of the operations counted here. So
 * these classes only add to a number, and pass the totals to prom-client at each scrape.
 */

/**
 * A prom-client counter with cheap updates. Callers get each label combination, from a bounded set, once and keep it.
 */
export class CheapCounters {
  private readonly tallies = new Map<string, { count: number; readonly labels: Record<string, string> }>();
  private readonly labelNames: readonly string[];

  constructor({ name, help, labelNames = [] }: Description, registry: Registry) {
    this.labelNames = labelNames;
    const { tallies } = this;
    new Counter({
      name,
      help,
      labelNames: [...labelNames],
      registers: [registry],
      collect() {
        this.reset();
        for (const { labels, count } of tallies.values()) this.inc(labels, count);
      },
    });
  }

  /** The counter for these label values, given in the order of the label names. */
  labels(...values: readonly string[]): CheapCounter {
    const tally = this.tallies.get(keyOf(values)) ?? { count: 0, labels: labelsOf(this.labelNames, values) };
    this.tallies.set(keyOf(values), tally);
    return {
      inc: (by = 1) => {
        tally.count += by;
      },
    };
  }

  /** Drops the series in which a label has this value. */
  remove(label: string, value: string): void {
    removeFrom(this.tallies, label, value);
  }
}

interface HistogramSeries {
  readonly labels: Record<string, string>;
  /** The non-cumulative count of each bucket. The last is for values above the highest bound. */
  readonly counts: number[];
  sum: number;
}

interface Sample {
  readonly metricName: string;
  readonly labels: Record<string, string | number>;
  readonly value: number;
}

/** A histogram with cheap updates that can be registered with prom-client. */
export class TallyHistogram {
  readonly type = 'histogram';
  readonly aggregator = 'sum';
  readonly name: string;
  readonly help: string;
  private readonly labelNames: readonly string[];
  private readonly series = new Map<string, HistogramSeries>();

  /** @param bounds the upper bounds of the buckets, ascending, in seconds */
  constructor(
    { name, help, labelNames = [] }: Description,
    private readonly bounds: readonly number[],
    registry: Registry,
  ) {
    this.name = name;
    this.help = help;
    this.labelNames = labelNames;
    // A registry uses only the members defined here, but its type accepts only the library's own classes.
    registry.registerMetric(this as unknown as Metric);
  }

  /** The histogram for these label values, given in the order of the label names. */
  labels(...values: readonly string[]): CheapHistogram {
    const { bounds } = this;
    const series = this.series.get(keyOf(values)) ?? {
      labels: labelsOf(this.labelNames, values),
      counts: Array.from({ length: bounds.length + 1 }, () => 0),
      sum: 0,
    };
    this.series.set(keyOf(values), series);
    return {
      observe: (seconds) => {
        let bucket = 0;
        while (bucket < bounds.length && seconds > (bounds[bucket] ?? Infinity)) bucket += 1;
        series.counts[bucket] = (series.counts[bucket] ?? 0) + 1;
        series.sum += seconds;
      },
    };
  }

  /** Drops the series in which a label has this value. */
  remove(label: string, value: string): void {
    removeFrom(this.series, label, value);
  }

  get(): Promise<object> {
    const { name, help, type, aggregator } = this;
    const values = [...this.series.values()].flatMap((series) => this.samplesOf(series));
    return Promise.resolve({ name, help, type, aggregator, values });
  }

  /** Prometheus buckets are cumulative. */
  private samplesOf({ labels, counts, sum }: HistogramSeries): Sample[] {
    let total = 0;
    const buckets = counts.map((count, bucket) => {
      total += count;
      const le = this.bounds[bucket] ?? '+Inf';
      return { metricName: `${this.name}_bucket`, labels: { ...labels, le }, value: total };
    });
    return [
      ...buckets,
      { metricName: `${this.name}_sum`, labels, value: sum },
      { metricName: `${this.name}_count`, labels, value: total },
    ];
  }
}

function removeFrom(
  series: Map<string, { readonly labels: Record<string, string> }>,
  label: string,
  value: string,
): void {
  for (const [key, { labels }] of series) if (labels[label] === value) series.delete(key);
}

function keyOf(values: readonly string[]): string {
  return values.join('\n');
}

function labelsOf(names: readonly string[], values: readonly string[]): Record<string, string> {
  return Object.fromEntries(names.map((name, position) => [name, values[position] ?? '']));
}

/** Memoizes `make`. Nothing is evicted, so the names must come from a bounded set. */
export function onceForEach<Name extends string | number, T>(make: (name: Name) => T): (name: Name) => T {
  const made = new Map<Name, T>();
  return (name) => {
    const found = made.get(name);
    if (found !== undefined) return found;
    const item = make(name);
    made.set(name, item);
    return item;
  };
}
