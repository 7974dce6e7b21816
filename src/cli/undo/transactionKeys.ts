import { InvalidArgumentError, Option } from 'commander';
import { BATCH_STEPS } from '../../revert/steps.js';
import { parseCount } from '../shared/command.js';

/** The flag with which an import or a revert writes in parts. @param whole what is one transaction without the flag */
export function transactionKeysOption(whole: string): Option {
  return new Option(
    '--transaction-keys <count>',
    `write in parts of at most this many keys, even ${whole}; use 128 or fewer while the cluster is mirrored to etcd`,
  ).argParser((text) => {
    if (parseCount(text) <= BATCH_STEPS) return Number(text);
    throw new InvalidArgumentError(`Write a whole number from 1 to ${BATCH_STEPS}.`);
  });
}
