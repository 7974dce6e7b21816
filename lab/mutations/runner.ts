import { runKiller, type Verdict } from './killer.js';
import type { Mutation } from './mutation.js';
import { Workspace } from './workspace.js';

/** The result of one mutation. */
export interface Result {
  readonly mutation: Mutation;
  readonly verdict: Verdict;
  readonly seconds: number;
}

/** The options of a run. */
export interface RunOptions {
  readonly mutations: readonly Mutation[];
  /** Mutations that are tried at the same time. */
  readonly jobs: number;
  /** The parts of the tree that are copied. @default all that the tests need */
  readonly paths?: readonly string[];
  /** Called with each result as it comes. */
  readonly onResult?: (result: Result) => void;
}

/**
 * Runs the killer of each mutation on a mutated copy of the working tree, and each killer once on an unchanged copy.
 *
 * @returns the results in the order in which they came
 * @throws Error when a killer fails on the unchanged tree; OutdatedMutation when an edit does not apply
 */
export async function runMutations({ mutations, jobs, paths, onResult }: RunOptions): Promise<Result[]> {
  const waiting = [...mutations];
  const checkedKillers = new Set<string>();
  const results: Result[] = [];
  const work = async (): Promise<void> => {
    const copy = new Workspace(paths);
    try {
      for (let mutation = waiting.shift(); mutation !== undefined; mutation = waiting.shift()) {
        const killer = JSON.stringify(mutation.killer);
        if (!checkedKillers.has(killer)) {
          checkedKillers.add(killer);
          await requirePass(copy, mutation);
        }
        const result = await tryMutation(copy, mutation);
        results.push(result);
        onResult?.(result);
      }
    } finally {
      copy.remove();
    }
  };
  await Promise.all(Array.from({ length: jobs }, work));
  return results;
}

/** A mutation that keeps its tests from loading has shown nothing about them. */
export function isKilled({ verdict }: Result): boolean {
  return verdict.kind === 'failed';
}

async function tryMutation(copy: Workspace, mutation: Mutation): Promise<Result> {
  const startedAt = performance.now();
  const verdict = await copy.withMutation(mutation, () => runKiller(mutation.killer, copy.directory));
  return { mutation, verdict, seconds: (performance.now() - startedAt) / 1000 };
}

async function requirePass({ directory }: Workspace, { id, killer }: Mutation): Promise<void> {
  const verdict = await runKiller(killer, directory);
  if (verdict.kind !== 'passed')
    throw new Error(`the killer of ${id} fails on the unchanged tree: ${killer.file}: ${verdict.by}`);
}
