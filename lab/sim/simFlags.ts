import { InvalidArgumentError, Option } from 'commander';
import { bugs } from './bugs.js';
import { allConditions, defaultConditions, type Condition } from './conditions.js';

/** The flag of the simulator and of the scenarios. */
export function conditionsFlag(): Option {
  return new Option(
    '--with <conditions>',
    'optional faults and checks to enable, as a comma-separated list, or "all"',
  )
    .argParser(conditionsNamed)
    .default(defaultConditions, defaultConditions.join());
}

/** @throws InvalidArgumentError */
function conditionsNamed(text: string): readonly Condition[] {
  if (text === 'all') return allConditions;
  return text.split(',').map((name) => {
    const condition = allConditions.find((each) => each === name);
    if (condition === undefined)
      throw new InvalidArgumentError(`Choose from ${allConditions.join(', ')}, or all.`);
    return condition;
  });
}

/** Reads the id of a bug. @throws InvalidArgumentError */
export function bugNamed(text: string): string {
  const ids = bugs.map(({ id }) => id);
  if (!ids.includes(text)) throw new InvalidArgumentError(`Choose from ${ids.join(', ')}.`);
  return text;
}
