import type { Package } from '../etcd/installation.js';
import type { FlagName, Flags, Settings } from './flags.js';

/** A case of the runner. */
export interface Benchmark<Own = Partial<Flags>> {
  readonly about: string;
  readonly defaults: Partial<Flags>;
  /** The flags that have no default. */
  readonly optional?: readonly FlagName[];
  /** The runs of `--smoke`, as changes to the defaults. */
  readonly smoke: readonly Partial<Own>[];
  /** Other people's programs, which the runner installs. */
  needs?(settings: Own): readonly Package[];
  /** Prints the figures. The runner stops whatever was started. @throws Error if a call or a check fails */
  run(settings: Own): Promise<void>;
}

/** Lets the compiler check that a case declares the flags which it reads. */
export function defineBenchmark<Given extends FlagName, Optional extends FlagName = never>(
  benchmark: NoInfer<Benchmark<Settings<Given, Optional>>> & {
    readonly defaults: Pick<Flags, Given>;
    readonly optional?: readonly Optional[];
  },
): Benchmark {
  return benchmark;
}
