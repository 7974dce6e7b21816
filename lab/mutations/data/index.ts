import type { Mutation } from '../mutation.js';
import { access } from './access.js';
import { membership } from './membership.js';
import { otherImplementations } from './otherImplementations.js';
import { reads } from './reads.js';
import { sessions } from './sessions.js';
import { storage } from './storage.js';

/** Every mutation. */
export const allMutations: readonly Mutation[] = [
  ...otherImplementations,
  ...access,
  ...reads,
  ...membership,
  ...storage,
  ...sessions,
];
