import { signal } from '@preact/signals';
import type { JSX } from 'preact';
import type { ClusterLogs, ServerView } from '../protocol/sample.js';
import { duration } from '../util/format.js';
import { startFrom } from './fromCluster.js';
import { linkToStart } from '../protocol/pageLinks.js';
import { Crown, RoleShape } from './roleShape.js';
import { request } from './request.js';
import { roleOf, roleShapes, roleWords } from './roles.js';
import { leader, sample, servers } from './store.js';

const HEIGHT = 420;
const RADIUS = 148;
/** With this many servers or more, the servers are drawn smaller, in a narrower ring, with their labels outside it. */
const MANY = 8;
const RADIUS_OF_MANY = 132;
const WIDTH_OF_MANY = 540;
/** A follower that the leader has not heard from for this long is drawn without a link. */
const SILENT_MS = 1_500;

interface Place {
  readonly x: number;
  readonly y: number;
}

/**
 * Draws the servers in a ring: each role by shape, label and colour, the links that carry heartbeats, and the elapsed
 * part of each election timeout.
 */
export function Ring(): JSX.Element {
  const views = servers.value;
  const places = new Map(views.map(({ id }, position) => [id, placeOf(position, views.length)]));
  const areMany = views.length >= MANY;
  const width = areMany ? WIDTH_OF_MANY : HEIGHT;
  const lead = leader.value;
  const term = lead?.sample?.term ?? null;
  return (
    <section class="card ring" aria-labelledby="ring-title">
      <h2 id="ring-title">Servers</h2>
      <svg viewBox={`${-width / 2} ${-HEIGHT / 2} ${width} ${HEIGHT}`} role="img" aria-label={spoken(views)}>
        <circle class="orbit" cy={-6} r={radiusOf(views.length)} />
        {lead !== null && views.map((view) => link(view, lead, places))}
        {cuts(views).map(([from, to]) => cutLine(places.get(from), places.get(to)))}
        {views.map((view) => (
          <Node key={view.id} view={view} place={places.get(view.id) ?? { x: 0, y: 0 }} areMany={areMany} />
        ))}
        {views.length > 1 && (
          <text class="term" y="-2">
            {term === null ? 'no leader' : `term ${term}`}
          </text>
        )}
        {views.length > 1 && lead !== null && (
          <text class="term-note" y="18">
            {`server ${lead.id} leads`}
          </text>
        )}
      </svg>
      <p class="legend">
        The arc around a server shows the elapsed part of its election timeout. A line joins the leader to
        each follower that responds; a dashed red line is a cut link.
      </p>
      <SimulatorButton />
    </section>
  );
}

function Node({
  view,
  place,
  areMany,
}: {
  readonly view: ServerView;
  readonly place: Place;
  readonly areMany: boolean;
}): JSX.Element {
  const size = areMany ? 24 : 32;
  const role = roleOf(view);
  const timer = timerOf(view);
  const isSelf = view.id === sample.value?.self;
  return (
    <g transform={`translate(${place.x} ${place.y})`} class={`node ${role}`}>
      <circle class="clear" r={size + 9} />
      {timer !== null && <circle class="timer-track" r={size + 9} />}
      {timer !== null && (
        <circle
          class="timer"
          r={size + 9}
          pathLength={100}
          stroke-dasharray={`${(timer * 100).toFixed(1)} 100`}
          transform="rotate(-90)"
        />
      )}
      <RoleShape shape={roleShapes[role]} size={size} class={`shape ${role}`} />
      {roleShapes[role] === 'leader' && <Crown size={size} />}
      <text class="id" y={areMany ? 7 : 3}>
        {view.id}
      </text>
      {!areMany && (
        <text class="node-term" y="17">
          {view.sample === null ? '' : `term ${view.sample.term}`}
        </text>
      )}
      <text class="word" {...(areMany ? outside(place, size) : { y: size + 26 })}>
        {isSelf ? `${roleWords[role]} · here` : roleWords[role]}
      </text>
    </g>
  );
}

/** The part of the election timeout that had passed; null where no timer runs. */
function timerOf(view: ServerView): number | null {
  const role = roleOf(view);
  const { sample: told } = view;
  if (told === null || (role !== 'follower' && role !== 'candidate') || told.electionTimeoutMs === 0)
    return null;
  return Math.min(1, told.electionElapsedMs / told.electionTimeoutMs);
}

function link(view: ServerView, lead: ServerView, places: ReadonlyMap<number, Place>): JSX.Element | null {
  const from = places.get(lead.id);
  const to = places.get(view.id);
  const role = roleOf(view);
  const isHeard = view.contactMs !== null && view.contactMs < SILENT_MS;
  if (
    view.id === lead.id ||
    roleShapes[role] !== 'follower' ||
    !isHeard ||
    from === undefined ||
    to === undefined
  )
    return null;
  const isBehind = (view.lag?.entries ?? 0) > 0;
  return (
    <line
      key={`link-${view.id}`}
      class={isBehind ? 'link behind' : 'link'}
      x1={from.x}
      y1={from.y}
      x2={to.x}
      y2={to.y}
    />
  );
}

/** Each pair of servers of which at least one was told to ignore the other. */
function cuts(views: readonly ServerView[]): (readonly [number, number])[] {
  const pairs = new Map<string, readonly [number, number]>();
  for (const { id, sample: told } of views)
    for (const other of told?.unreachableFrom ?? []) {
      const pair = [Math.min(id, other), Math.max(id, other)] as const;
      pairs.set(pair.join(' '), pair);
    }
  return [...pairs.values()];
}

function cutLine(from: Place | undefined, to: Place | undefined): JSX.Element | null {
  if (from === undefined || to === undefined) return null;
  return (
    <line key={`cut-${from.x}-${to.x}-${to.y}`} class="cut" x1={from.x} y1={from.y} x2={to.x} y2={to.y} />
  );
}

function radiusOf(size: number): number {
  if (size === 1) return 0;
  return size >= MANY ? RADIUS_OF_MANY : RADIUS;
}

function placeOf(position: number, size: number): Place {
  const radius = radiusOf(size);
  const angle = (2 * Math.PI * position) / size - Math.PI / 2;
  const round = (value: number): number => Math.round(value * 10) / 10;
  return { x: round(radius * Math.cos(angle)), y: round(radius * Math.sin(angle) - 6) };
}

/** The position of a server's label, outside the ring because there is no space between neighbours. */
function outside({ x, y }: Place, size: number): { x: number; y: number; style: { textAnchor: string } } {
  const distance = Math.hypot(x, y) || 1;
  const away = size + 15;
  const side = Math.abs(x) < size ? 'middle' : x > 0 ? 'start' : 'end';
  return { x: (x / distance) * away, y: (y / distance) * (away + 6) + 5, style: { textAnchor: side } };
}

/** A description of the picture for screen readers. */
function spoken(views: readonly ServerView[]): string {
  return views
    .map((view) => {
      const term = view.sample === null ? '' : ` in term ${view.sample.term}`;
      const lastHeard = view.contactMs === null ? '' : `, heard ${duration(view.contactMs)} ago`;
      return `server ${view.id}: ${roleWords[roleOf(view)]}${term}${lastHeard}`;
    })
    .join('; ');
}

/** A fixed seed for the simulation, so that the same cluster state always leads to the same run. */
const SEED = 1;

type Look =
  | { readonly kind: 'none' | 'asking' }
  | { readonly kind: 'ready'; readonly link: string }
  | { readonly kind: 'failed'; readonly text: string };

const look = signal<Look>({ kind: 'none' });

/** A link that opens the interactive Raft page in the current state of this cluster. */
async function simulatorLink(): Promise<string> {
  const reply = await request('logs');
  if (!reply.ok) throw new Error((await reply.text()).trim());
  const start = startFrom((await reply.json()) as ClusterLogs);
  if (start === undefined) throw new Error('no server returned its log');
  return `raft.html${await linkToStart(start, SEED)}`;
}

async function open(): Promise<void> {
  look.value = { kind: 'asking' };
  try {
    const link = await simulatorLink();
    look.value = { kind: 'ready', link };
    // A browser may block the popup if the request took long. The page also shows the link for that case.
    window.open(link, '_blank');
  } catch (error) {
    look.value = { kind: 'failed', text: error instanceof Error ? error.message : String(error) };
  }
}

/** Opens the interactive Raft page with the logs, terms, votes, commit indices and roles of these servers. */
function SimulatorButton(): JSX.Element {
  const now = look.value;
  return (
    <div class="simulator">
      <div class="buttons">
        <button type="button" disabled={now.kind === 'asking'} onClick={() => void open()}>
          Look at it in the simulator
        </button>
        <a href="raft.html">Raft in your browser</a>
      </div>
      <p class={now.kind === 'failed' ? 'outcome error' : 'outcome'} role="status">
        {now.kind === 'asking' && 'fetching the log tail of each server …'}
        {now.kind === 'failed' && `the logs could not be fetched: ${now.text}`}
        {now.kind === 'ready' && (
          <>
            taken: <a href={now.link}>this state in the simulator</a>
          </>
        )}
      </p>
    </div>
  );
}
