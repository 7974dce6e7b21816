import { expect } from 'chai';
import { choicesIn, take } from '../../../lab/explore/actions.js';
import { changedInPlace, treatments } from '../../../lab/explore/fields.js';
import { budgetOf, modelWith, type ClusterModel } from '../../../lab/explore/model.js';
import { copyOf, fieldsIn } from '../../../lab/explore/objects.js';
import { StateSpace, type HostState } from '../../../lab/explore/space.js';
import { startOf } from '../../../lab/explore/starts.js';
import { Prng } from '../../../lab/kit/prng.js';

const everything = {
  terms: 2,
  timeouts: 3,
  heartbeats: 4,
  entries: 2,
  reads: 1,
  snapshots: 1,
  handovers: 2,
  kills: 1,
  losses: 1,
  duplicates: 1,
  stalls: 1,
};

/** The steps of hosts on a few random runs with every kind of action. */
function walk(changes: Partial<ClusterModel>): {
  space: StateSpace;
  fields: Set<string>;
  states: HostState[];
} {
  const space = new StateSpace(modelWith({ ...everything, ...changes }));
  const start = startOf(space);
  const random = new Prng(1);
  const fields = new Set(fieldsIn(start.history.safety));
  for (let run = 0; run < 3; run += 1) {
    const cluster = start.copy();
    let budget = budgetOf(space.model);
    for (let step = 0; step < 40; step += 1) {
      const choices = choicesIn(cluster, budget, Infinity);
      if (choices.length === 0) break;
      const choice = random.pick(choices);
      take(cluster, choice);
      budget -= choice.cost;
    }
  }
  const states = Array.from({ length: space.hosts.size }, (_, id) => space.hosts.at(id));
  for (const state of states) for (const field of fieldsIn(space.hostIn(state).core ?? {})) fields.add(field);
  return { space, fields, states };
}

/** All objects within a value, each with the name of a field that holds it. */
function objectsIn(value: unknown, name = '', found = new Map<object, string>()): Map<object, string> {
  if (typeof value !== 'object' || value === null || found.has(value)) return found;
  found.set(value, name);
  const parts =
    value instanceof Map ? [...value.values()].map((item) => [name, item] as const) : Object.entries(value);
  for (const [field, part] of parts) objectsIn(part, field, found);
  return found;
}

describe('model checker: the fields of a state', () => {
  let walked: ReturnType<typeof walk>;
  before(() => (walked = walk({ start: 'compacted', twin: true })));

  it('has a treatment in lab/explore/fields.ts for every field of the core and of the checks, and for no other field', () => {
    const listed = Object.entries(treatments).flatMap(([type, table]) =>
      Object.keys(table).map((name) => `${type}.${name}`),
    );
    const inMemory = walk({ start: 'leader', forgetful: true, kills: 0, wipes: 1 });
    expect([...new Set([...walked.fields, ...inMemory.fields])].sort()).to.deep.equal(listed.sort());
  });

  it('shares no object between a core and its copy that a step changes', () => {
    const { space, states } = walked;
    const steps = states.flatMap((state) => [...state.steps.values()].map(({ input }) => ({ state, input })));
    expect(steps).to.have.length.above(100);
    for (const { state, input } of steps) {
      const original = space.hostIn(state);
      const copy = copyOf(original);
      const own = objectsIn(original.core);
      const shared = [...objectsIn(copy.core)].filter(([object]) => own.has(object));
      expect(shared.filter(([, name]) => changedInPlace.has(name))).to.deep.equal([]);
      expect(shared.filter(([object]) => object instanceof Map || object instanceof Set)).to.deep.equal([]);
      // A change of a frozen object throws.
      for (const [object] of shared) Object.freeze(object);
      copy.perform(input);
    }
  });
});
