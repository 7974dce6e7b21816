import type { Mutation } from './mutation.js';
import { inOrderFor, type Suite, type SuiteResult } from './suites.js';
import { Workspace } from './workspace.js';

/** The result of one mutation. `suite` is the one that killed it, or the last one that it survived. */
export interface Result {
  readonly mutation: Mutation;
  readonly verdict: SuiteResult;
  readonly suite: string;
  readonly seconds: number;
}

/** The options of a run. */
export interface RunOptions {
  readonly mutations: readonly Mutation[];
  /** In the order of their cost; the first that fails ends a mutation. */
  readonly suites: readonly Suite[];
  /** Mutations that are tried at the same time. */
  readonly jobs: number;
  /** Whether a suite must pass on the unmutated sources, which is checked at its first kill. */
  readonly checksOriginal: boolean;
  /** The parts of the tree that are copied for the suites. @default all that any suite needs */
  readonly paths?: readonly string[];
  /** Called with each result as it comes. */
  readonly onResult?: (result: Result) => void;
}

/**
 * Tries mutations on copies of the working tree.
 *
 * @returns the results in the order of the mutations
 * @throws Error when the unmutated sources fail; OutdatedMutation when an edit does not apply
 */
export async function runMutations(options: RunOptions): Promise<Result[]> {
  const { mutations, suites, onResult } = options;
  const original = Workspace.ofTree(options.paths);
  try {
    const unchecked = new Set(options.checksOriginal ? suites : []);
    const results = new Array<Result>(mutations.length);
    let next = 0;
    const work = async (): Promise<void> => {
      const copy = original.copy();
      try {
        for (let at = next++; at < mutations.length; at = next++) {
          const mutation = mutations[at];
          if (mutation === undefined) return;
          const result = await tryMutation(copy, mutation, suites);
          const killer = suites.find(({ name }) => name === result.suite && isKilled(result));
          if (killer !== undefined && unchecked.delete(killer)) await requireGreen(copy, killer);
          results[at] = result;
          onResult?.(result);
        }
      } finally {
        copy.remove();
      }
    };
    await Promise.all(Array.from({ length: options.jobs }, work));
    return results;
  } finally {
    original.remove();
  }
}

/** A mutation that keeps a suite from loading has shown nothing about the tests. */
export function isKilled({ verdict }: Result): boolean {
  return verdict.kind === 'failed' || verdict.kind === 'timedOut';
}

async function tryMutation(copy: Workspace, mutation: Mutation, suites: readonly Suite[]): Promise<Result> {
  const startedAt = performance.now();
  const ordered = inOrderFor(mutation, suites);
  const { suite, verdict } = await copy.withMutation(mutation, () =>
    firstFailure(copy, ordered, mutation.id),
  );
  return { mutation, suite, verdict, seconds: (performance.now() - startedAt) / 1000 };
}

async function requireGreen({ directory }: Workspace, { name, run }: Suite): Promise<void> {
  const verdict = await run(directory);
  if (verdict.kind !== 'passed')
    throw new Error(`the unmutated sources fail already, so nothing can be shown: ${name}: ${verdict.by}`);
}

async function firstFailure(
  { directory }: Workspace,
  suites: readonly Suite[],
  mutationId: string,
): Promise<{ suite: string; verdict: SuiteResult }> {
  for (const { name, run } of suites) {
    const verdict = await run(directory, mutationId);
    if (verdict.kind !== 'passed') return { suite: name, verdict };
  }
  return { suite: suites.at(-1)?.name ?? '', verdict: { kind: 'passed' } };
}
