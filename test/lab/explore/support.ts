import { expect } from 'chai';
import { explore, type Exploration } from '../../../lab/explore/explore.js';
import { modelWith, type ClusterModel } from '../../../lab/explore/model.js';
import type { SearchPlan } from '../../../lab/explore/search.js';
import { replayTrace } from '../../../lab/explore/trace.js';
import type { ClusterState } from '../../../lab/explore/cluster.js';

/** A search without a limit of time, so that its result is the same on every machine. */
export function search(model: Partial<ClusterModel>, plan: Partial<SearchPlan> = {}): Promise<Exploration> {
  const limits = { depthMax: Infinity, cpuSecondsMax: Infinity, memoryBytesMax: Infinity, healEvery: 1000 };
  return explore({ model: modelWith({ terms: 0, entries: 0, ...model }), ...limits, ...plan });
}

/** The start of the model, and the state after each move. */
export function statesAlong(model: Partial<ClusterModel>, moves: string): ClusterState[] {
  const { start, lines, broken } = replayTrace(modelWith(model), moves.split(' ').filter(Boolean), false);
  if (broken !== undefined) throw broken;
  return [start, ...lines.map(({ after }) => after)];
}

/** Replaces a method of a class of the core during the tests of the enclosing `describe`. */
export function planted<Owner extends object, Name extends keyof Owner>(
  owner: Owner,
  name: Name,
  bug: Owner[Name],
): void {
  const right = owner[name];
  before(() => (owner[name] = bug));
  after(() => (owner[name] = right));
}

/** Replaces private methods and getters of a class of the core during the tests of the enclosing `describe`. */
export function plantedIn(owner: object, bugs: object): void {
  const right = Object.getOwnPropertyDescriptors(owner);
  before(() => {
    expect(right).to.include.keys(Object.keys(bugs));
    Object.defineProperties(owner, Object.getOwnPropertyDescriptors(bugs));
  });
  after(() => void Object.defineProperties(owner, right));
}
