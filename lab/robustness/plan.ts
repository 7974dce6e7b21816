import { shellWord } from '../../src/util/shellWord.js';
import type { dataKinds } from './full/dataKinds.js';

/** Guarantees that hold only under some faults, so that a scenario must ask for them. */
export const expectations = ['quiet-sync', 'unbroken-lock', 'unbroken-watches'] as const;

/** The parts of the condition `full` that a plan can leave out, to learn which of them causes a violation. */
export const optionalParts = ['health', 'backup'] as const;

/** Everything that determines one run, apart from its timing. Each member is a flag of the command, which explains it. */
export interface Plan {
  readonly workloads: readonly string[];
  readonly faults: readonly string[];
  readonly during: readonly string[];
  readonly expect: readonly (typeof expectations)[number][];
  readonly rounds: number;
  readonly seconds: number;
  readonly servers: number;
  readonly clients: number;
  readonly transactions: number;
  readonly files: number;
  readonly dataMib: number;
  readonly snapshotEntries: number;
  readonly pauseMs: number;
  readonly syncMs: number;
  readonly mbit: number;
  readonly disksMs: readonly number[];
  readonly linksMs: readonly number[];
  readonly handshakes: number;
  readonly flags: readonly string[];
  readonly secure: boolean;
  readonly inMemory: boolean;
  readonly proxies: boolean;
  readonly full?: keyof typeof dataKinds | undefined;
  readonly without: readonly (typeof optionalParts)[number][];
  readonly history: number;
  readonly heap?: number | undefined;
  readonly memory?: number | undefined;
  readonly filled: boolean;
  readonly from?: string | undefined;
  readonly main?: string | undefined;
  readonly seed: number;
}

export const defaultPlan: Plan = {
  workloads: ['files'],
  faults: [],
  during: [],
  expect: [],
  rounds: 1,
  seconds: 0,
  servers: 3,
  clients: 4,
  transactions: 0,
  files: 60,
  dataMib: 2,
  snapshotEntries: 300,
  pauseMs: 30,
  syncMs: 0,
  mbit: 0,
  disksMs: [],
  linksMs: [],
  handshakes: 1_000,
  flags: [],
  secure: false,
  inMemory: false,
  proxies: false,
  without: [],
  history: 1_024,
  filled: false,
  seed: 1,
};

/** The flags of `npm run check -- robustness` that run this plan. */
export function flagsOf(plan: Partial<Plan>, defaults: Partial<Plan> = defaultPlan): string[] {
  return Object.entries(plan).flatMap(([name, value]) => {
    const isDefault = String(value) === String(defaults[name as keyof Plan]);
    if (value === undefined || (isDefault && name !== 'seed' && name !== 'workloads')) return [];
    const flag = `--${name.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`;
    return value === true ? [flag] : [flag, String(value)];
  });
}

/** The shell command for these flags of the harness. */
export function commandOf(args: readonly string[]): string {
  return `npm run check -- robustness ${args.map(shellWord).join(' ')}`;
}
