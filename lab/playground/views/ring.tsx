import type { ComponentChildren, JSX } from 'preact';
import { majorityOf } from '../../../src/raft/config.js';
import { counted } from '../../../src/util/format.js';
import { roleNames } from '../../../src/raft/output.js';
import type { Message } from '../../../src/raft/types.js';
import { Crown, RoleShape } from '../../../src/dashboard/roleShape.js';
import { termColour } from './termColour.js';
import { serverOf } from '../model/choices.js';
import { isPhone, onActivation } from './controls.js';
import type { PageModel } from '../model/model.js';
import { RingClients } from './ringClients.js';
import { labelPlaceOf, layoutOf, placeOf, type Point } from './ringLayout.js';
import type { Flight, ServerPicture } from '../model/view.js';
import type { NarrationLine } from '../model/narration.js';

const BODY = 43;
const TIMER = 54;

function placeOfFlight(
  { message, leftMs, arrivesMs, heldMs }: Flight,
  count: number,
  shownMs: number,
): Point {
  const from = placeOf(message.from, count);
  const to = placeOf(message.to, count);
  const nowMs = heldMs ?? shownMs;
  const share = arrivesMs <= leftMs ? 1 : Math.min(1, Math.max(0, (nowMs - leftMs) / (arrivesMs - leftMs)));
  // Both ends stay clear of the circles of the servers.
  const length = Math.hypot(to.x - from.x, to.y - from.y) || 1;
  const margin = (76 * layoutOf(count).scale) / length;
  const way = margin + share * (1 - 2 * margin);
  return { x: from.x + (to.x - from.x) * way, y: from.y + (to.y - from.y) * way };
}

/**
 * The servers in a ring, the messages between them, and their timers. Servers that the narration names are highlighted.
 */
export function Ring({ model, line }: { model: PageModel; line: NarrationLine | undefined }): JSX.Element {
  const { world } = model;
  const views = world.views();
  const { width, height } = layoutOf(views.length);
  const due = model.isTouring && model.film === undefined ? serverOf(model.dueAction) : undefined;
  return (
    <svg
      id="ring"
      class="ring"
      viewBox={`0 0 ${width} ${height}`}
      role="group"
      aria-label="The servers of the cluster"
    >
      <Links model={model} count={views.length} />
      <g aria-hidden="true">
        {world.flights.map((flight) => (
          <MessageInFlight
            key={flight.number}
            flight={flight}
            count={views.length}
            model={model}
            isLit={flight.leftMs === line?.atMs && flight.message.from === line.servers[0]}
          />
        ))}
      </g>
      <RingClients model={model} />
      {views.map((view) => (
        <Server
          key={view.id}
          view={view}
          model={model}
          isLit={line?.servers.includes(view.id) === true}
          isDue={view.id === due}
        />
      ))}
    </svg>
  );
}

function Links({ model, count }: { model: PageModel; count: number }): JSX.Element {
  const { world } = model;
  const pairs: JSX.Element[] = [];
  const selected = model.selection.value;
  for (let a = 0; a < count; a += 1) {
    for (let b = a + 1; b < count; b += 1) {
      const from = placeOf(a, count);
      const to = placeOf(b, count);
      const cuts = Number(world.isCut(a, b)) + Number(world.isCut(b, a));
      const isSelected = selected?.kind === 'link' && selected.from === a && selected.to === b;
      const state = cuts === 2 ? 'cut' : cuts === 1 ? 'half-cut' : 'whole';
      const slow = oneWay(world.isSlow(a, b), world.isSlow(b, a), a, b);
      const lossy = oneWay(world.isLossy(a, b), world.isLossy(b, a), a, b);
      const ends = { x1: from.x, y1: from.y, x2: to.x, y2: to.y };
      // The middle of the ring belongs to the clients, so the marks of a diagonal stand nearer to one end.
      const share = b - a === 1 || b - a === count - 1 ? 0.5 : 0.71;
      const mark = { x: from.x + (to.x - from.x) * share, y: from.y + (to.y - from.y) * share };
      pairs.push(
        <g
          key={`${a}-${b}`}
          class={`link ${state} ${slow === null ? '' : 'slow'} ${lossy === null ? '' : 'lossy'} ${isSelected ? 'selected' : ''}`}
          data-link={`${a}-${b}`}
        >
          <line {...ends} class="wire" />
          <line
            {...ends}
            class="grip"
            onClick={() => (model.selection.value = { kind: 'link', from: a, to: b })}
          />
          {cuts > 0 && (
            <CutMark at={mark} arrow={cuts === 2 ? '' : world.isCut(a, b) ? `${a}→${b}` : `${b}→${a}`} />
          )}
          {(slow ?? lossy) !== null && (
            <text class="link-mark" x={mark.x} y={mark.y + 24}>
              {[slow === null ? '' : `slow ${slow}`, lossy === null ? '' : `lossy ${lossy}`].join(' ').trim()}
            </text>
          )}
        </g>,
      );
    }
  }
  return <g>{pairs}</g>;
}

/** Where something holds: in both directions nothing need be said, in none it is null. */
function oneWay(there: boolean, back: boolean, a: number, b: number): string | null {
  if (there && back) return '';
  if (!there && !back) return null;
  return there ? `${a}→${b}` : `${b}→${a}`;
}

function CutMark({ at: { x, y }, arrow }: { at: Point; arrow: string }): JSX.Element {
  return (
    <g class="cut-mark" transform={`translate(${x} ${y})`}>
      <path d="M-7 -7L7 7M-7 7L7 -7" />
      {arrow !== '' && <text y="-13">{arrow}</text>}
    </g>
  );
}

/** A click or a tap chooses it, and stops time: it will not wait. */
function MessageInFlight(props: {
  flight: Flight;
  count: number;
  model: PageModel;
  isLit: boolean;
}): JSX.Element {
  const { model, flight } = props;
  const { message, heldMs, number, isCopy } = flight;
  const { x, y } = placeOfFlight(flight, props.count, model.shownMs);
  const sign = signOf(message);
  const from = placeOf(message.from, props.count);
  const to = placeOf(message.to, props.count);
  const degrees = (Math.atan2(to.y - from.y, to.x - from.x) * 180) / Math.PI;
  const selection = model.selection.value;
  const isSelected = selection?.kind === 'message' && selection.number === number;
  return (
    <g
      class={`flight ${isSelected ? 'selected' : ''} ${heldMs === null ? '' : 'held'}`}
      data-message={number}
      transform={`translate(${x.toFixed(1)} ${y.toFixed(1)}) scale(${isPhone.value ? 1.1 : 1.35})`}
      style={{ color: termColour(message.term) }}
      onPointerDown={() => model.selectFlight(number)}
    >
      {props.isLit && <circle class="lit" r="17" />}
      <circle class="grip flight-grip" r="16" />
      {isSelected && <circle class="halo" r="17" />}
      {isCopy && (
        <g transform="translate(4 4)" opacity="0.45">
          <MessageSign {...sign} />
        </g>
      )}
      <MessageSign {...sign} />
      <path
        class="direction"
        d="M0 -4.5L4.5 0L0 4.5"
        transform={`rotate(${degrees.toFixed(1)}) translate(${sign.shape === 'beat' ? 7 : 13} 0)`}
      />
      {heldMs !== null && <path class="hold-mark" d="M-3 -22V-13M3 -22V-13" />}
    </g>
  );
}

function Body({ view: { condition, role, hasLed } }: { view: ServerPicture }): JSX.Element {
  const shape =
    condition === 'running' || condition === 'paused' ? role : hasLed === true ? 'leader' : 'down';
  return (
    <RoleShape
      shape={shape}
      size={BODY}
      class={`body ${shape === 'preCandidate' ? 'pre-candidate' : shape}`}
    />
  );
}

/** One dot for each server, filled for each vote that the candidate has received. */
function VoteDots({ votes, count }: { votes: number; count: number }): JSX.Element {
  const gap = Math.min(14, 66 / count);
  return (
    <g class="vote-dots">
      {Array.from({ length: count }, (_, dot) => (
        <circle
          class={dot < votes ? 'given' : ''}
          cx={(dot - (count - 1) / 2) * gap}
          cy="-26"
          r={0.36 * gap}
        />
      ))}
    </g>
  );
}

function Timer({ view }: { view: ServerPicture }): ComponentChildren {
  if (view.condition !== 'running' || view.role === 'leader' || view.timeoutMs === 0) return null;
  const left = Math.max(0, 1 - view.elapsedMs / view.timeoutMs);
  const round = 2 * Math.PI * TIMER;
  return (
    <>
      <circle r={TIMER} class="timer-track" />
      <circle
        r={TIMER}
        class={`timer ${left < 0.25 ? 'short' : ''}`}
        transform="rotate(-90)"
        stroke-dasharray={`${(left * round).toFixed(1)} ${round.toFixed(1)}`}
      />
    </>
  );
}

function Server(props: {
  view: ServerPicture;
  model: PageModel;
  isLit: boolean;
  isDue: boolean;
}): JSX.Element {
  const { view, model, isLit, isDue } = props;
  const count = model.setup.servers;
  const { scale } = layoutOf(count);
  const { x, y } = placeOf(view.id, count);
  const selection = model.selection.value;
  const isSelected = selection?.kind === 'server' && selection.id === view.id;
  const word =
    view.condition === 'running'
      ? roleNames[view.role]
      : view.condition === 'paused'
        ? `${roleNames[view.role]}, paused`
        : view.condition === 'halted'
          ? `✗ ${view.hasLed === true ? 'leader, ' : ''}halted`
          : view.condition;
  const { votes, votedFor } = view;
  const tally =
    votes &&
    `${counted(votes.length, view.role === 'candidate' ? 'vote' : 'pre-vote')}, needs ${majorityOf(count)}`;
  const voted = tally ?? (votedFor === null ? '' : `voted for S${votedFor}`);
  // Of a real server nobody knows its vote; its log is not drawn, so this is how far it is committed.
  const below = model.replay === undefined ? voted : `committed: ${view.commitIndex}`;
  const nameAt = labelPlaceOf(view.id, count, 0);
  const voteAt = labelPlaceOf(view.id, count, 1);
  const aside = nameAt.isAside ? 'aside' : '';
  const select = (): void => {
    model.selection.value = isSelected ? null : { kind: 'server', id: view.id };
  };
  return (
    <g
      class={`server ${view.condition} ${isSelected ? 'selected' : ''}`}
      data-server={view.id}
      transform={`translate(${x.toFixed(1)} ${y.toFixed(1)}) scale(${scale.toFixed(3)})`}
      style={{ color: termColour(view.term) }}
      tabindex={0}
      role="button"
      aria-expanded={isSelected}
      aria-label={`S${view.id} term ${view.term} ${word} ${below}`.trim()}
      onClick={select}
      onKeyDown={onActivation(() => {
        select();
        // Preact draws the menu in the microtask before this one.
        queueMicrotask(() => document.querySelector<HTMLElement>('.menu [data-choice]')?.focus());
      })}
    >
      <circle r="63" class={isLit ? 'lit' : 'grip'} />
      {aside !== '' && <rect class="grip" y="-24" width="80" height="48" />}
      {(isSelected || isDue) && <circle r="63" class={`halo ${isSelected ? '' : 'due'}`} />}
      <Timer view={view} />
      <Body view={view} />
      {votes && <VoteDots votes={votes.length} count={count} />}
      <text class="id" y={votes ? 6 : 0}>
        S{view.id}
      </text>{' '}
      <text class="term" y={votes ? 26 : 20}>
        term {view.term}
      </text>{' '}
      <text class={`name ${aside}`} x={nameAt.x} y={nameAt.y}>
        {word}
      </text>{' '}
      <text class={`vote ${aside} ${votes ? 'tally' : ''}`} x={voteAt.x} y={voteAt.y}>
        {below}
      </text>
      {view.condition === 'paused' && <path class="pause-mark" d="M36 -54V-38M44 -54V-38" />}
      {(view.hasLed ?? view.role === 'leader') && <Crown size={BODY} />}
    </g>
  );
}

/** A message is told apart by its shape; an answer is hollow, one that says no has a bar. */
export interface Sign {
  readonly shape: MessageShape;
  readonly hollow: boolean;
  readonly no: boolean;
  readonly pre: boolean;
}

type MessageShape = 'vote' | 'append' | 'beat' | 'snapshot';

export function signOf(message: Message): Sign {
  return {
    shape: shapeOf(message),
    hollow: isAnswer(message),
    no: saysNo(message),
    pre: message.type.startsWith('preVote'),
  };
}

function shapeOf(message: Message): MessageShape {
  switch (message.type) {
    case 'preVote':
    case 'preVoteResponse':
    case 'requestVote':
    case 'requestVoteResponse':
      return 'vote';
    case 'appendEntries':
      return message.entries.length > 0 ? 'append' : 'beat';
    case 'installSnapshot':
    case 'installSnapshotResponse':
      return 'snapshot';
    case 'appendEntriesResponse':
    case 'heartbeat':
    case 'heartbeatResponse':
    case 'refusal':
      return 'beat';
  }
}

function isAnswer({ type }: Message): boolean {
  return type === 'refusal' || type.endsWith('Response');
}

function saysNo(message: Message): boolean {
  if (message.type === 'refusal') return true;
  if ('granted' in message) return !message.granted;
  return message.type === 'appendEntriesResponse' && !message.success;
}

export function MessageSign({ shape, hollow, no, pre }: Sign): JSX.Element {
  const paths: Readonly<Record<MessageShape, string>> = {
    vote: 'M0 -10L9.5 7H-9.5Z',
    append: 'M-9 -7H9V7H-9Z',
    beat: 'M-5 0A5 5 0 1 0 5 0A5 5 0 1 0 -5 0Z',
    snapshot: 'M-10 -10H10V10H-10ZM-5 -5H5V5H-5Z',
  };
  return (
    <g class={`message ${shape} ${hollow ? 'hollow' : ''} ${pre ? 'pre' : ''} ${no ? 'no' : ''}`}>
      <path d={paths[shape]} />
      {no && <path class="bar" d="M-8 8L8 -8" />}
    </g>
  );
}
