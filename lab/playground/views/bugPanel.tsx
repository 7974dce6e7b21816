import type { JSX } from 'preact';
import { bugOf } from '../../sim/bugs.js';
import { Prose } from '../../../src/dashboard/prose.js';
import { Answers } from './clients.js';
import { Button, FilmButtons } from './controls.js';
import { corrected, filmOf } from '../model/film.js';
import { Logs } from './logs.js';
import type { PageModel } from '../model/model.js';
import { properties } from '../model/reasons.js';
import { bugDemoFor } from '../lessons/bugDemos.js';
import type { BrokenRule, Scene } from '../model/view.js';

/** The run of correct servers is played once for each violation. */
const counterparts = new WeakMap<BrokenRule, Scene>();

/** The bug in words, and its film. */
export function BugPanel({ model }: { model: PageModel }): JSX.Element | null {
  const { topic, setup, world, film } = model;
  if (topic === undefined) return null;
  const bug = bugOf(topic.bug);
  const isPlanted = setup.bug !== undefined;
  const isSeen = film === undefined && (topic.isFilm || world.violation !== undefined);
  return (
    <section class={`card guide ${topic.isFilm ? 'film' : ''}`} aria-label="Bug">
      <h2>{isPlanted ? 'A bug in every server' : 'The same actions on correct servers, without this bug'}</h2>
      <p class="question">
        <Prose text={bug.title} />
      </p>
      <p class="about">
        <Prose text={bug.text} /> <i class="quiet">Raft, section {bug.section}.</i>
      </p>
      {isPlanted && !isSeen && film === undefined && (
        <p class="about">
          <b>Watch it, or try it yourself:</b> <Prose text={bugDemoFor(bug.id).text} />
        </p>
      )}
      <div class="buttons">
        <FilmButtons
          model={model}
          label={isPlanted ? (isSeen ? 'Show me again' : 'Show me') : 'With the bug'}
          primary={!isSeen}
          press={() => model.showBug(bug.id, true)}
        />
        {isPlanted && isSeen && <Button label="The same without the bug" press={() => model.withoutBug()} />}
      </div>
    </section>
  );
}

/** Whether this is the moment at which a bug has come to light in a world of this page. */
export function isCompared({ world, history, story, topic, isAtFilmEnd }: PageModel): boolean {
  if (history?.setup.bug === undefined || world.violation === undefined) return false;
  if (story !== undefined) return story.isEnded;
  if (topic?.isFilm === true) return isAtFilmEnd;
  return world.events.findLast(({ kind }) => kind === 'broken')?.position === world.position;
}

/** Logs and answers side by side: with the bug, and after the same actions without it. */
export function Comparison({ model }: { model: PageModel }): JSX.Element | null {
  const { world, history, topic } = model;
  const { violation } = world;
  if (history === undefined || violation === undefined) return null;
  const correct =
    counterparts.get(violation) ??
    (topic?.isFilm === true
      ? filmOf(topic.bug, false).history
      : corrected(history.setup, history.actions, world.position)
    ).world;
  counterparts.set(violation, correct);
  const columns = Math.max(
    3,
    ...[world, correct].flatMap((scene) => scene.views().map(({ log }) => log.length)),
  );
  const broken = properties.find(({ id }) => id === violation.property);
  const instead = topic?.isFilm === true ? bugDemoFor(topic.bug).instead : 'Nothing is broken.';
  const sides = [
    ['logs', 'broken', '✗ With the bug', `Broken: ${broken?.name ?? ''} (${broken?.text ?? ''}).`, world],
    ['correct-logs', 'holds', '✓ Without it, same actions', instead, correct],
  ] as const;
  return (
    <section class="comparison" aria-label="With the bug and without it">
      {sides.map(([id, look, heading, text, scene]) => (
        <div key={id} class={`card ${look}`}>
          <h2>{heading}</h2>
          <Logs id={id} views={scene.views()} columns={columns} />
          <Answers scene={scene} other={scene === world ? correct : world} />
          <p>
            <Prose text={text} />
          </p>
        </div>
      ))}
    </section>
  );
}
