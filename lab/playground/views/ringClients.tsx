import type { JSX } from 'preact';
import { lookOf, outcomeWords } from './clients.js';
import type { PageModel } from '../model/model.js';
import { layoutOf, placeOf, type Point } from './ringLayout.js';
import type { CallPicture } from '../model/view.js';

const ROW = 30;
const CHIP = 42;
const LETTER = 11;
/** The most requests of one client that are drawn while they wait. */
const WAITING_MAX = 3;
/** The distance from the centre of a server at which a request waits, clear of the messages that are leaving. */
const DOOR = 108;
/** With up to three servers, no link passes near that place. */
const NEAR_DOOR = 84;

/**
 * The clients that have made a call, or are about to, in the middle of the ring. A request travels to its server and
 * waits there, and the answer travels back. The list of calls says the same in words.
 */
export function RingClients({ model }: { model: PageModel }): JSX.Element | null {
  const { world, setup, dueAction } = model;
  // A recorded run has too many calls for this, and shows them in lanes.
  if (model.isRecorded) return null;
  const isDue = dueAction?.kind === 'request' || dueAction?.kind === 'read';
  const clients = world.calls.clients
    .map((client) => ({ ...client, calls: world.calls.all.filter((call) => call.client === client.id) }))
    .filter(({ id, calls }) => calls.length > 0 || (isDue && id === model.client));
  const hasAnswers = clients.some(({ calls }) => (calls.at(-1)?.outcome ?? 'waiting') !== 'waiting');
  const { centre, scale } = layoutOf(setup.servers);
  const door = setup.servers <= 3 ? NEAR_DOOR : DOOR;
  const top = centre.y + (setup.servers === 1 ? 180 : 0) - (ROW * (clients.length - 1)) / 2;
  return (
    <g aria-hidden="true">
      {clients.map(({ id, name, calls }, row) => {
        const last = calls.at(-1);
        const answer = last === undefined ? '' : answerOf(last, lookOf(last, world));
        const home = { x: centre.x - (hasAnswers ? 34 : 0), y: top + ROW * row };
        const slot = { x: home.x + (CHIP + widthOf(answer)) / 2, y: home.y };
        const doorOf = ({ server }: CallPicture, queued = 0): Point => {
          const { x, y } = placeOf(server ?? 0, setup.servers);
          const share = (door * scale) / Math.hypot(home.x - x, home.y - y);
          return { x: x + (home.x - x) * share + 14 * queued, y: y + (home.y - y) * share + 20 * queued };
        };
        const waiting = calls.filter(({ outcome }) => outcome === 'waiting').slice(-WAITING_MAX);
        return (
          <g key={id} class="client" data-client={name}>
            {waiting.map((call) => (
              <line x1={home.x} y1={home.y} x2={doorOf(call).x} y2={doorOf(call).y} />
            ))}
            <g transform={`translate(${home.x} ${home.y})`}>
              <rect x={-CHIP / 2} y="-13" width={CHIP} height="26" rx="5" />
              <path d="M-16 8a7 8 0 0 1 14 0ZM-13 -5a4 4 0 1 0 0 -.1Z" />
              <text x="9" y="6">
                {name}
              </text>
            </g>
            {waiting.map((call, queued) => (
              <Token
                key={call.number}
                text={call.label}
                look="waiting"
                from={home}
                to={doorOf(call, queued)}
              />
            ))}
            {last !== undefined && answer !== '' && (
              <Token
                key={-last.number}
                text={answer}
                look={`${lookOf(last, world)} ${last.endMs === last.atMs ? 'at-once' : ''}`}
                from={doorOf(last)}
                to={slot}
              />
            )}
          </g>
        );
      })}
    </g>
  );
}

function answerOf({ outcome, kind, text }: CallPicture, look: string): string {
  if (outcome === 'waiting') return '';
  const words =
    outcome === 'done' && kind === 'read' ? text.replace('x is not there', 'no x') : outcomeWords[outcome];
  return look === 'wrong' ? `✗ ${words}` : words;
}

function widthOf(text: string): number {
  return LETTER * text.length + 16;
}

/** A request or an answer, which moves to its place when it appears. */
function Token({
  text,
  look,
  from,
  to,
}: {
  text: string;
  look: string;
  from: Point;
  to: Point;
}): JSX.Element {
  return (
    <g transform={`translate(${to.x} ${to.y})`}>
      <g class={`travels ${look}`} style={{ '--from': `${from.x - to.x}px ${from.y - to.y}px` }}>
        <rect x={-widthOf(text) / 2} y="-11" width={widthOf(text)} height="22" rx="11" />
        <text y="5">{text}</text>
      </g>
    </g>
  );
}
