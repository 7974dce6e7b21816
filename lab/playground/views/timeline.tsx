import type { JSX } from 'preact';
import { seconds } from '../../../src/dashboard/format.js';
import { termColour } from './termColour.js';
import { type Action, serverVerbs } from '../model/actions.js';
import { clientName } from '../model/calls.js';
import { onActivation } from './controls.js';
import type { Branch } from '../model/history.js';
import type { PageModel } from '../model/model.js';
import type { Frame } from '../model/recording.js';
import type { ServerPicture } from '../model/view.js';

const WIDTH = 560;
const LEFT = 34;
const TOP = 22;
const ROW = 26;
const HEIGHT = 18;
/** A word or a number is written where it has room. */
const LETTER = 7.5;
/** The axis has at most this many figures. */
const TICKS_MAX = 9;
const tickSteps = [100, 200, 500, 1000, 2000, 5000, 10_000, 30_000, 60_000, 300_000, 600_000, 3_600_000];

/** A stretch in which a server was the same. */
interface Stretch extends Pick<ServerPicture, 'condition' | 'role' | 'term'> {
  readonly fromMs: number;
}

interface Lane {
  readonly stretches: Stretch[];
  /** When some of what was sent to it was kept from it, in turns: since when, until when. */
  readonly cutMs: number[];
}

const known = new WeakMap<readonly Frame[], readonly Lane[]>();

/** A recorded run at a glance: who led, who campaigned, who was down and who was cut off. A click goes to that moment. */
export function Timeline({ model }: { model: PageModel }): JSX.Element | null {
  const { recording } = model;
  if (recording === undefined) return null;
  const { frames } = recording;
  const endMs = Math.max(1, frames.at(-1)?.atMs ?? 0);
  const x = (ms: number): number => LEFT + (ms / endMs) * (WIDTH - LEFT);
  const lanes = lanesOf(frames);
  const bottom = TOP + lanes.length * ROW;
  const now = x(model.shownMs).toFixed(1);
  return (
    <section class="card" aria-label="The whole run">
      <h2>The whole run</h2>
      <svg
        id="timeline"
        class="timeline"
        viewBox={`0 0 ${WIDTH} ${bottom}`}
        role="img"
        aria-label={`The whole run of ${seconds(endMs, 0)}, a lane for each server`}
        onClick={({ currentTarget, clientX }) => {
          const { left, width } = currentTarget.getBoundingClientRect();
          const share = (((clientX - left) / width) * WIDTH - LEFT) / (WIDTH - LEFT);
          model.pause();
          model.seek(recording.positionAt(share * endMs));
        }}
      >
        {ticksTo(endMs).map((ms) => (
          <text key={ms} class="tick" x={x(ms)} y="12">
            {ms / 1000} s
          </text>
        ))}
        {lanes.map(({ stretches, cutMs }, id) => (
          <g key={id} transform={`translate(0 ${TOP + id * ROW})`}>
            <text class="who" x="8" y="14">
              {id}
            </text>
            {stretches.map((stretch, place) => {
              const from = x(stretch.fromMs);
              const width = x(stretches[place + 1]?.fromMs ?? endMs) - from;
              return <Piece key={place} {...stretch} from={from} width={Math.max(1, width)} />;
            })}
            {cutMs.length > 0 && <path class="cut-line" d={cutPath(cutMs, endMs, x)} />}
          </g>
        ))}
        <path class="now" d={`M${now} ${TOP - 4}V${bottom}`} />
      </svg>
    </section>
  );
}

/** A leader fills its lane, a candidate half of it, and a follower is a line. */
function Piece(props: Stretch & { readonly from: number; readonly width: number }): JSX.Element {
  const { condition, role, term, from, width } = props;
  const word = condition === 'running' ? (role === 'leader' ? String(term) : '') : condition;
  const height = condition !== 'running' || role === 'leader' ? HEIGHT : role === 'follower' ? 4 : HEIGHT / 2;
  const look = condition === 'running' ? role : 'down';
  return (
    <g class={`piece ${look}`} style={{ color: termColour(term) }}>
      <rect x={from} y={(HEIGHT - height) / 2} width={width} height={height} />
      {word !== '' && word.length * LETTER < width && (
        <text x={from + width / 2} y="13.5">
          {word}
        </text>
      )}
    </g>
  );
}

function cutPath(cutMs: readonly number[], endMs: number, x: (ms: number) => number): string {
  return cutMs
    .map((ms, turn) => (turn % 2 === 0 ? `M${x(ms)} ${HEIGHT + 3}H${x(cutMs[turn + 1] ?? endMs)}` : ''))
    .join('');
}

function lanesOf(frames: readonly Frame[]): readonly Lane[] {
  const found = known.get(frames);
  if (found !== undefined) return found;
  const lanes: Lane[] = (frames[0]?.servers ?? []).map(() => ({ stretches: [], cutMs: [] }));
  let last: Frame | undefined;
  for (const frame of frames) {
    if (frame.servers === last?.servers && frame.cut === last.cut) continue;
    last = frame;
    const deaf = new Set([...frame.cut].map((link) => Number(link.split(' ')[1])));
    lanes.forEach(({ stretches, cutMs }, id) => {
      const is = frame.servers[id];
      const was = stretches.at(-1);
      if (is !== undefined && !isSame(was, is)) stretches.push({ ...pick(is), fromMs: frame.atMs });
      if (deaf.has(id) !== (cutMs.length % 2 === 1)) cutMs.push(frame.atMs);
    });
  }
  known.set(frames, lanes);
  return lanes;
}

function pick({ condition, role, term }: ServerPicture): Omit<Stretch, 'fromMs'> {
  return { condition, role, term };
}

function isSame(was: Stretch | undefined, is: ServerPicture): boolean {
  return was?.condition === is.condition && was.role === is.role && was.term === is.term;
}

function ticksTo(endMs: number): number[] {
  const step = tickSteps.find((each) => endMs / each <= TICKS_MAX) ?? endMs;
  return Array.from({ length: Math.floor(endMs / step) }, (_, place) => (place + 1) * step).filter(
    (ms) => ms < endMs * 0.98,
  );
}

const FORKS_WIDTH = 520;
const FORKS_ROW = 22;
const FORKS_LEFT = 10;
const FORKS_LABEL = 150;

/** An action in a few words. */
function actionWords(action: Action): string {
  if ('message' in action) return `${action.kind} message ${action.message}`;
  if ('from' in action) return `${action.kind} ${action.from} → ${action.to}`;
  const { kind } = action;
  if (kind === 'request' || kind === 'read' || kind === 'session' || kind === 'retry')
    return `${clientName(action.client ?? 0)}: ${kind} at ${action.server}`;
  return `${serverVerbs[kind]} ${action.server}`;
}

/** The futures that were seen, as a tree: a click goes back to the end of one. */
export function Forks({ model }: { model: PageModel }): JSX.Element | null {
  const { branches, world } = model;
  if (branches.length < 2) return null;
  const longest = Math.max(1, ...branches.map(({ end }) => end));
  const x = (position: number): number =>
    FORKS_LEFT + (position / longest) * (FORKS_WIDTH - FORKS_LABEL - FORKS_LEFT);
  const rowOf = new Map(branches.map(({ id }, row) => [id, row]));
  const y = (id: number): number => (rowOf.get(id) ?? 0) * FORKS_ROW + FORKS_ROW / 2;
  return (
    <details class="card futures">
      <summary>Other futures: {branches.length - 1}</summary>
      <p class="quiet">You went back and did something else. A click returns to what you saw before.</p>
      <svg
        class="forks"
        viewBox={`0 0 ${FORKS_WIDTH} ${branches.length * FORKS_ROW}`}
        role="group"
        aria-label="The futures that were seen"
      >
        {branches.map((branch) => (
          <BranchLine
            key={branch.id}
            branch={branch}
            y={y(branch.id)}
            from={x(branch.forkAt)}
            to={x(branch.end)}
            parentY={branch.parent === null ? null : y(branch.parent)}
            choose={() => model.goTo(branch.id)}
          />
        ))}
        {branches
          .filter(({ isCurrent }) => isCurrent)
          .map(({ id }) => (
            <circle key="here" class="here" cx={x(world.position)} cy={y(id)} r="5" />
          ))}
      </svg>
    </details>
  );
}

function BranchLine(props: {
  branch: Branch;
  y: number;
  from: number;
  to: number;
  parentY: number | null;
  choose: () => void;
}): JSX.Element {
  const { branch, y, from, to, parentY } = props;
  const first = branch.actions.find(({ at }) => at >= branch.forkAt);
  const words = branch.parent === null ? 'the first' : first === undefined ? '' : actionWords(first.action);
  return (
    <g
      class={`future ${branch.isCurrent ? 'current' : ''}`}
      role="button"
      tabindex={0}
      aria-pressed={branch.isCurrent}
      aria-label={`future ${branch.id + 1}: ${words}`}
      onClick={props.choose}
      onKeyDown={onActivation(props.choose)}
    >
      <rect class="future-grip" x="0" y={y - FORKS_ROW / 2} width={FORKS_WIDTH} height={FORKS_ROW} />
      {parentY !== null && <path d={`M${from.toFixed(1)} ${parentY}V${y}`} />}
      <path d={`M${from.toFixed(1)} ${y}H${Math.max(from + 6, to).toFixed(1)}`} />
      <text x={Math.max(from + 6, to) + 10} y={y + 4}>
        {words}
      </text>
    </g>
  );
}
