import { allMutations } from './data/index.js';
import type { Mutation } from './mutation.js';

// The core mutations that the model checker cannot find. The mutations of membership (`mb`) are not classified.

/** These break neither safety nor eventual commit. They were classified from their text, before any search was run. */
export const harmless: Readonly<Record<string, string>> = {
  'costs time, messages or memory':
    't04a t06 t09a t09b t50 t51a t55a t55b t55c t55d t55e t55f t55g t55h c06 c07 c12 k01 k02 s05 s16 s29 ' +
    's51 s52 s53 s55 s60 s61 s62 s76 s77 q04 q06 q08 q41 aw01 aw02 aw03 aw04 aw05 aw06 aw08 aw09',
  'makes elections slower, or more frequent':
    't19a t21a t21b t22a t22b t25 t30 t31 f01 f02 f03 f07 f08 f09 s12a s12b s15 s30 s54 ' +
    'q01 q02 q03 q11 q12 q13 q15 q16 q42 q43 q44 q46',
  'makes a leadership transfer fail, slow or needless; a leader remains or is elected':
    'ho04 ho05 ho06 ho07 ho08 ho09 ho10 ho11 ho12 ho13',
  'changes when a call is answered, but not with what': 't37 c08 c13 s02 s03a s03b s28 q07',
  'demotes a voter to learner, which is promoted again': 'q45 q59',
  'removes a redundant guard': 't16a t35b t42a t48a s58 s59 q09 q28',
  'removes a guard against messages that no correct server sends': 'c05 s06 s14 s56',
};

/** These were expected to do harm, and were not found. Each has the argument why there is nothing to find. */
export const harmlessByArgument: Readonly<Record<string, string>> = {
  // Only a leader of a later term makes a follower drop an entry, so one that has come back is of an earlier term than
  // the follower's. `stableIndex` decides a commit only for an entry of the present term: in a conditional commit, and
  // in a leader's count. Acknowledgements wait for their batch, not for `stableIndex`. What is applied too early is
  // committed anyway.
  'calls an entry of an earlier term durable too early': 't48b s31',
  // The entry reached a majority in its own term, this follower's log included. The follower's later votes compare with
  // that log, and leave only after the entry is durable. So every later leader holds it: the commit is true.
  'commits an entry that is committed': 'c03',
  // Each chunk names its own snapshot, and the follower begins again when that changes. While a majority needs this
  // follower nothing is committed, so no newer snapshot is taken, and the transfer ends.
  'restarts a transfer': 's40',
  // Raft lets any server take a higher term at any moment. The message is still refused.
  'costs an election': 'q22',
};

/** These do harm, but only after something that the model checker's model does not have. They count as not found. */
export const beyondTheModel: Readonly<Record<string, string>> = {
  'two histories, as after the loss of a majority': 'q27',
  'a read that a follower confirms': 'aw12 aw13 aw14 aw15',
  'a second cluster with directories of its own': 'mv09 mv10 mv11',
};

export function idsIn(groups: Readonly<Record<string, string>>): string[] {
  return Object.values(groups).flatMap((ids) => ids.split(' '));
}

export const coreMutations = allMutations.filter(({ edits }) =>
  edits.some(({ file }) => file.startsWith('src/raft/')),
);

/** The mutations that the model checker is run against. */
export const explorable: readonly Mutation[] = coreMutations.filter(
  ({ id }) => ![...idsIn(harmless), ...idsIn(harmlessByArgument)].includes(id),
);
