import type { JSX } from 'preact';
import { Prose } from '../../../src/dashboard/prose.js';
import type { PageModel } from '../model/model.js';
import { MessageSign, signOf, type Sign } from './ring.js';

/** By the setup of a run, the signs that it has shown, under their words. */
const seen = new WeakMap<object, Map<string, Sign>>();

function wordsFor({ shape, hollow, no, pre }: Sign): string {
  if (shape === 'vote' && pre) return 'PreVote';
  if (shape === 'vote') return hollow ? (no ? 'vote refused' : 'vote granted') : 'RequestVote';
  if (hollow) return no ? 'rejection' : 'reply';
  return { append: 'AppendEntries', beat: 'heartbeat', snapshot: 'InstallSnapshot' }[shape];
}

/** The signs of the messages that have occurred, and the meaning of the highlight. */
export function Legend({ model, hasHighlight }: { model: PageModel; hasHighlight: boolean }): JSX.Element {
  const { setup, world } = model;
  const signs = seen.get(setup) ?? new Map<string, Sign>();
  seen.set(setup, signs);
  for (const sign of world.flights.map(({ message }) => signOf(message)))
    if (!signs.has(wordsFor(sign))) signs.set(wordsFor(sign), sign);
  return (
    <ul class="legend" aria-label="Signs of the picture">
      {[...signs].map(([text, sign]) => (
        <li key={text}>
          <svg viewBox="-12 -12 24 24" aria-hidden="true">
            <MessageSign {...sign} />
          </svg>
          <Prose text={text} />
        </li>
      ))}
      {hasHighlight && (
        <li key="highlight">
          <span class="sample highlight" />
          <Prose text="in the current sentence" />
        </li>
      )}
    </ul>
  );
}
