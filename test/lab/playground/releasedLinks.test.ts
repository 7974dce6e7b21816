import { readFileSync } from 'node:fs';
import { expect } from 'chai';
import { History } from '../../../lab/playground/model/history.js';
import { readLink } from '../../../lab/playground/model/permalink.js';
import type { Scene } from '../../../lab/playground/model/view.js';

/**
 * Each link and its final state come from the code of that release, and must not be regenerated. In each run, the leader
 * stops while it writes an entry, and restarts under its successor.
 */
const links = JSON.parse(readFileSync(new URL('releasedLinks.json', import.meta.url), 'utf8')) as Record<
  'release' | 'mode' | 'link' | 'state',
  string
>[];

/** Unlike the hash of a run, this does not change when messages gain a field. */
function stateOf(scene: Scene): string {
  return [
    `${scene.nowMs.toFixed(3)} ms, ${scene.delivered} messages`,
    ...scene
      .views()
      .map(
        ({ role, term, log, commitIndex }) =>
          `${role} ${term} [${log.map((entry) => entry.term).join()}] ${commitIndex}`,
      ),
    scene.calls.all.map(({ outcome }) => outcome).join(),
  ].join('; ');
}

describe('a link that a released version produced', () => {
  for (const { release, mode, link, state } of links) {
    it(`replays the same run as in ${release} (${mode})`, async () => {
      const moment = await readLink(link);
      const history = new History(moment, moment.actions);
      history.seek(moment.position);
      expect(stateOf(history.world)).to.equal(state);
    });
  }
});
