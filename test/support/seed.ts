import { randomInt } from 'node:crypto';

/** For tests that try other cases in every run, and show this seed in their titles. `.ci/nightly` sets the variable. */
export const SEED = Number(process.env['SURFSTORE_SEED'] ?? randomInt(2 ** 30));
