import type { JSX } from 'preact';
import type { NodeId } from '../../../src/raft/types.js';
import { Prose } from '../../../src/dashboard/prose.js';
import { partition, type Action } from '../model/actions.js';
import { choicesFor, serverOf, type Choice } from '../model/choices.js';
import { Button } from './controls.js';
import type { PageModel } from '../model/model.js';
import type { Selection } from '../model/permalink.js';
import { messageFields, messageName } from '../model/messageText.js';

const headings = { ask: 'Ask it', harm: 'Harm it', repair: 'Repair' } as const;

/** Closes the menu, and gives the focus back to its server. */
export function closeMenu(model: PageModel): void {
  if (document.activeElement?.closest('.menu'))
    document.querySelector<SVGElement>('.server.selected')?.focus();
  model.selection.value = null;
}

function reveal(menu: HTMLElement | null): void {
  // Preact attaches the element before it has its content.
  queueMicrotask(() => menu?.scrollIntoView({ block: 'nearest' }));
}

/** The things to do to what is selected, below the instruction; on a phone, a sheet at the bottom. */
export function Menu({ model }: { model: PageModel }): JSX.Element | null {
  const selection = model.selection.value;
  if (selection === null) return null;
  const choices = choicesFor(model);
  const act = (actions: readonly Action[]): void => {
    closeMenu(model);
    model.act(...actions);
  };
  const buttonsOf = (wanted: string): JSX.Element[] =>
    choices
      .filter(({ group }) => group === wanted)
      .map((choice) => <ChoiceButton key={choice.label} choice={choice} act={act} />);
  const isFree = !model.isTouring && !model.isRecorded;
  return (
    <section class="menu card" ref={reveal} aria-label="What is selected">
      <div class="title">
        <h2>{titleOf(selection)}</h2>
        <button class="plain" aria-label="Close the menu" onClick={() => closeMenu(model)}>
          ✕
        </button>
      </div>
      <p class="quiet">
        <Prose text={aboutSelection(model, selection, choices.length > 0)} />
      </p>
      {Object.entries(headings).map(([group, heading]) => {
        const buttons = buttonsOf(group);
        return (
          buttons.length > 0 && (
            <div key={group} role="group" aria-label={heading}>
              {isFree && selection.kind === 'server' && (
                <div class="row">
                  <h3>{heading}</h3>
                  {group === 'ask' && <ClientChoice model={model} />}
                </div>
              )}
              <div class="choices">{buttons}</div>
            </div>
          )
        );
      })}
      {isFree && selection.kind === 'server' && (
        <details key={selection.id}>
          <summary>More</summary>
          <div class="choices">{buttonsOf('more')}</div>
          <Others
            model={model}
            but={selection.id}
            label="Cut off together with"
            choose={(other) => act(partition('cut', [selection.id, other], model.setup.servers))}
          />
          <Others
            model={model}
            but={selection.id}
            label="Its link to"
            choose={(other) => {
              model.selection.value = {
                kind: 'link',
                from: Math.min(selection.id, other),
                to: Math.max(selection.id, other),
              };
            }}
          />
        </details>
      )}
      {selection.kind === 'message' && (
        <Button label="Next" hint="key m" press={() => model.selectMessage()} />
      )}
    </section>
  );
}

function ChoiceButton(props: { choice: Choice; act: (actions: readonly Action[]) => void }): JSX.Element {
  const { label, hint, key, actions } = props.choice;
  return (
    <button data-choice={label} title={key && `key ${key}`} onClick={() => props.act(actions)}>
      <Prose text={label} />{' '}
      {hint !== undefined && (
        <small>
          <Prose text={hint} />
        </small>
      )}
    </button>
  );
}

function ClientChoice({ model }: { model: PageModel }): JSX.Element {
  return (
    <>
      <span class="quiet">as client</span>
      {model.world.calls.clients.map(({ id, name }) => (
        <button
          key={id}
          aria-label={`as client ${name}`}
          aria-pressed={id === model.client}
          onClick={() => (model.chosenClient.value = id)}
        >
          {name}
        </button>
      ))}
    </>
  );
}

function Others(props: {
  model: PageModel;
  but: NodeId;
  label: string;
  choose: (other: NodeId) => void;
}): JSX.Element {
  const { model, but, label, choose } = props;
  return (
    <div class="row">
      <span>{label}</span>
      {model.world.views().map(
        ({ id }) =>
          id !== but && (
            <button key={id} aria-label={`${label} ${id}`} onClick={() => choose(id)}>
              {id}
            </button>
          ),
      )}
    </div>
  );
}

function titleOf(selection: Selection): string {
  if (selection.kind === 'server') return `Server ${selection.id}`;
  return selection.kind === 'link'
    ? `Link ${selection.from} – ${selection.to}`
    : `Message ${selection.number}`;
}

function aboutSelection(model: PageModel, selection: Selection, hasChoices: boolean): string {
  if (selection.kind === 'message') return aboutMessage(model, selection.number);
  if (model.isTouring) {
    const due = serverOf(model.dueAction);
    if (hasChoices) return '';
    return due === undefined
      ? 'Nothing to do here yet: the blue button goes on.'
      : `This step needs server ${due}.`;
  }
  const view = selection.kind === 'server' ? model.world.views()[selection.id] : undefined;
  if (view === undefined) return '';
  const { id, condition, lastIndex, durable, commitIndex, lastApplied } = view;
  if (model.replay !== undefined)
    return `${model.replay.servers[id]?.address ?? ''}, committed up to entry ${commitIndex}`;
  if (condition === 'halted') return 'Halted: it broke a rule of Raft, and was ended on the spot.';
  return `Entries: ${lastIndex} in its log, ${durable} on disk, ${commitIndex} committed, ${lastApplied} applied`;
}

function aboutMessage({ world }: PageModel, number: number): string {
  const flight = world.flights.find((each) => each.number === number);
  if (flight === undefined) return 'It is no longer in flight.';
  const { message, heldMs, isCopy } = flight;
  const route = `from ${message.from} to ${message.to}${heldMs === null ? '' : ', held'}`;
  return `${isCopy ? 'Copy of the ' : ''}${messageName(message)} ${route} (${messageFields(message)})`;
}
