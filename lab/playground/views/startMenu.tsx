import type { JSX, TargetedMouseEvent } from 'preact';
import { bugs } from '../../sim/bugs.js';
import { Prose } from '../../../src/dashboard/prose.js';
import { storiesDone } from '../model/address.js';
import { Button, settings } from './controls.js';
import { saveFigure } from './figure.js';
import { FREE_PLAY, type PageModel } from '../model/model.js';
import { properties } from '../model/reasons.js';
import type { Mode, WorldSetup } from '../model/setup.js';
import { EXERCISES, stories } from '../lessons/stories.js';
import type { Story } from '../lessons/storyParts.js';
import { challenge, tour } from '../lessons/tour.js';

const { openDialog, isPresenting, hasPointers } = settings;

/** The stories in the list: those that an assignment asks for are found by its words. */
const groups: readonly (readonly [string, readonly Story[]])[] = [
  ['New to Raft?', [tour]],
  ['Task 1: discovering Raft', stories.slice(0, EXERCISES)],
  ['What else happens', stories.slice(EXERCISES)],
  ['Without steps', [challenge]],
];

/** The bugs that a teacher looks for, by the name of their harm. */
const classics = {
  'A lost write': 'early-answer',
  'A stale read': 'reads-alone',
  'Two leaders in one term': 'minority-elects',
  'A committed entry is erased (figure 8)': 'commits-old-terms',
};

const keys = {
  Time: 'space play or pause · ← → step · . next message · e next election · + - n speed',
  'All (as in RaftScope)':
    'C write to the leader · R restart the leader · T the next timeout now · A all time out · B bring all back',
  'Server (0 to 9)':
    'r write · g read · s stop or resume · p pause or continue · c crash or restore · t time out · x cut off · h heal · d drop its messages',
  Link: 'x cut · > < one direction · w slow · l lossy · h heal',
  'Message (m)': 'd drop · h hold or release · u duplicate · f deliver now · Esc close the menu',
};

/** The ways to everything that is not needed right now. */
export function StartMenu({ model }: { model: PageModel }): JSX.Element {
  const opener = (name: typeof openDialog.value & string): JSX.Element => (
    <Button
      label={name}
      press={() => {
        model.pause();
        openDialog.value = name;
      }}
    />
  );
  const isPlain = model.isTouring || isPresenting.value;
  return (
    <nav class="buttons">
      {opener('Stories')}
      {model.isTouring || opener('Break it')}
      {model.isTouring || (
        <button
          class="present-button"
          aria-pressed={isPresenting.value}
          onClick={() => (isPresenting.value = !isPresenting.value)}
        >
          Present
        </button>
      )}
      {isPlain || opener('More')}
      {openDialog.value !== null && (
        <dialog
          ref={showModal}
          aria-label={openDialog.value}
          onClose={({ currentTarget }) => {
            if (currentTarget.isConnected) openDialog.value = null;
          }}
          onClick={closeOnChoice}
        >
          <div>
            <div class="title">
              <h2>{openDialog.value}</h2>
              <button class="plain" aria-label="Close">
                ✕
              </button>
            </div>
            {openDialog.value === 'Stories' ? (
              <Stories model={model} />
            ) : openDialog.value === 'More' ? (
              <More model={model} />
            ) : (
              <Bugs model={model} />
            )}
          </div>
        </dialog>
      )}
    </nav>
  );
}

function showModal(dialog: HTMLDialogElement | null): void {
  if (dialog?.open === false) dialog.showModal();
}

/** Any button closes the dialog, and so does a click beside it. */
function closeOnChoice({ target, currentTarget }: TargetedMouseEvent<HTMLDialogElement>): void {
  if (target !== currentTarget && !(target instanceof Element && target.closest('button') !== null)) return;
  currentTarget.close();
  // The event `close` comes later, when another dialog may be open.
  openDialog.value = null;
}

function Stories({ model }: { model: PageModel }): JSX.Element {
  return (
    <>
      {groups.map(([heading, told]) => (
        <>
          <h3>{heading}</h3>
          <div class="list">
            {told.map((story) => (
              <button key={story.id} data-story={story.id} onClick={() => model.tell(story)}>
                <Prose text={story.title} />{' '}
                {storiesDone.value.includes(story.id) && <b class="holds">✓ done</b>}
              </button>
            ))}
            {told.includes(challenge) && <Button label="Free play" press={() => model.open(FREE_PLAY)} />}
          </div>
        </>
      ))}
    </>
  );
}

function Bugs({ model }: { model: PageModel }): JSX.Element {
  const film = (label: string, id: string): JSX.Element => (
    <button key={id} data-bug={id} onClick={() => model.plant(id)}>
      <Prose text={label} />
    </button>
  );
  return (
    <>
      <p>
        <Prose text="Take one rule out of all servers, and see what it was good for." />
      </p>
      <div class="list classics">{Object.entries(classics).map(([label, id]) => film(label, id))}</div>
      {properties.map(({ id: light, name, text }) => (
        <>
          <h3>
            {name} <small>{text}</small>
          </h3>
          <div class="list">
            {bugs.filter((bug) => bug.property === light).map(({ id, title }) => film(title, id))}
          </div>
        </>
      ))}
    </>
  );
}

function More({ model }: { model: PageModel }): JSX.Element {
  const { servers, mode, seed, bug } = model.setup;
  const change = (part: Partial<WorldSetup>): void =>
    model.open({ servers, mode, seed, ...(bug !== undefined && { bug }), ...part });
  const isTold = model.story !== undefined;
  return (
    <>
      <h3>The cluster {isTold && <small>is set by the story; choose free play to change it</small>}</h3>
      <fieldset class="buttons" disabled={isTold}>
        <label>
          Servers{' '}
          <select
            value={servers}
            onChange={(event) => change({ servers: Number(event.currentTarget.value) })}
          >
            {Array.from({ length: 10 }, (_, index) => (
              <option value={index + 1}>{index + 1}</option>
            ))}
          </select>
        </label>
        <label>
          Rules{' '}
          <select value={mode} onChange={(event) => change({ mode: event.currentTarget.value as Mode })}>
            <option value="paper">as in the paper</option>
            <option value="shipped">as shipped, with pre-votes</option>
          </select>
        </label>
        <label>
          Seed{' '}
          <input
            type="number"
            required
            min="0"
            max={2 ** 32 - 1}
            value={seed}
            onChange={({ currentTarget }) => {
              if (currentTarget.reportValidity()) change({ seed: currentTarget.valueAsNumber });
            }}
          />
        </label>
      </fieldset>
      <h3>This run</h3>
      <div class="buttons">
        <Button label="Start anew" press={() => model.startAnew()} />
        {model.replay === undefined && <Button label="Next message" press={() => model.toMessage()} />}
        <Button label="Next election" press={() => model.toElection()} />
        <Button label="Figure (PNG)" press={() => void saveFigure(model, 'raft.png')} />
        <Button label="Figure (SVG)" press={() => void saveFigure(model, 'raft.svg')} />
        <label>
          <input
            type="checkbox"
            checked={hasPointers.value}
            onChange={() => (hasPointers.value = !hasPointers.value)}
          />{' '}
          Mark the leader’s matchIndex and nextIndex in the logs
        </label>
      </div>
      <h3>Keys</h3>
      {Object.entries(keys).map(([subject, text]) => (
        <p key={subject} class="keys">
          <b>{subject}</b>:{' '}
          {text.split(' · ').map((part) => {
            const [, key, meaning] = /^(\S+(?: \S(?= ))*)(.*)/.exec(part) ?? [];
            return (
              <span>
                <kbd>{key}</kbd>
                {meaning}{' '}
              </span>
            );
          })}
        </p>
      ))}
    </>
  );
}
