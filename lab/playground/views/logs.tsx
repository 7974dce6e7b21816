import { computed } from '@preact/signals';
import type { JSX } from 'preact';
import type { Entry } from '../../../src/raft/types.js';
import { entryLabel } from '../../../src/server/stateMachine/entry/label.js';
import { termColour } from './termColour.js';
import { isPhone } from './controls.js';
import type { ServerPicture } from '../model/view.js';
import type { NarrationLine } from '../model/narration.js';

/** The size of a cell, and the positions of its texts. A phone has one line per cell, so that five logs fit. */
const grid = computed(() =>
  isPhone.value
    ? { cell: 76, rowHeight: 28, baseline: 18, termAt: { x: 15, y: 18 }, labelAt: { x: 47, y: 18 } }
    : { cell: 54, rowHeight: 46, baseline: 28, termAt: { x: 25, y: 19 }, labelAt: { x: 25, y: 35 } },
);
const HEAD = 24;
const LEFT = 62;
/** Room for the contents of the state machine. */
const RIGHT = 62;
/** The least and the most columns; longer logs are shown from the end. */
const COLUMNS_MIN = 4;
const COLUMNS_MAX = 9;
const COLUMNS_ON_PHONE = 6;
/** Characters of a label that fit into its box. */
const LABEL_SHOWN = 7;
/** Characters of a label in its tooltip. */
const TOLD_CHARS = 200;
const labels = new WeakMap<Entry, string>();
/** A longer label is narrowed to the width of its box. */
const LABEL_FITS = 5;
const LABEL_WIDTH = 42;

interface LogsProps {
  readonly id: string;
  readonly views: readonly ServerPicture[];
  readonly isRecorded?: boolean;
  /** Whether the leader's match index and next index are marked. */
  readonly hasPointers?: boolean;
  /** Its servers are lit, or their entry if it speaks of one. */
  readonly line?: NarrationLine | undefined;
  /** @default as many as the longest log needs */
  readonly columns?: number;
}

/** The logs of all servers side by side: what is committed has a solid border, what is not a dotted one. */
export function Logs(props: LogsProps): JSX.Element {
  const { views, isRecorded = false, hasPointers = false, line } = props;
  const { cell, rowHeight, baseline } = grid.value;
  const longest = Math.max(...views.map(({ log }) => log.length));
  const most = isPhone.value ? COLUMNS_ON_PHONE : COLUMNS_MAX;
  const columns = Math.min(most, props.columns ?? Math.max(COLUMNS_MIN, longest));
  const first = Math.max(1, longest - columns + 1);
  const width = LEFT + columns * cell + RIGHT;
  const height = HEAD + views.length * rowHeight + 4;
  const indexes = Array.from({ length: columns }, (_, column) => first + column);
  const spoken = views.map(
    ({ id, log, commitIndex }) => `server ${id}: ${log.length} entries, ${commitIndex} committed`,
  );
  return (
    <svg
      id={props.id}
      style={{ '--height': height }}
      preserveAspectRatio="xMinYMin"
      class="logs"
      viewBox={`0 0 ${width} ${height}`}
      role="img"
      aria-label={`Logs. ${spoken.join('; ')}`}
    >
      <text class="index" x={LEFT - 28} y={16}>
        entry
      </text>
      {indexes.map((index, column) => (
        <text class="index" x={LEFT + column * cell + cell / 2 - 2} y={16}>
          {index}
        </text>
      ))}
      <text class="index" x={LEFT + columns * cell + RIGHT / 2} y={16}>
        value
      </text>
      {views.map((view, row) => (
        <g class="log" data-log={view.id} transform={`translate(0 ${HEAD + row * rowHeight})`}>
          {line?.servers.includes(view.id) === true && <Lit column={(line.entry ?? 0) - first} />}
          <text class={`who ${view.condition}`} x={LEFT - 10} y={baseline}>
            {(view.hasLed ?? view.role === 'leader') ? '♛ ' : view.condition === 'running' ? '' : '✕ '}S
            {view.id}
          </text>
          {indexes.map((index, column) =>
            index < view.firstIndex ? null : <Cell view={view} index={index} x={LEFT + column * cell} />,
          )}
          <SnapshotBlock view={view} first={first} />
          {hasPointers && <Pointers view={view} views={views} first={first} columns={columns} />}
          <text class="state-value" x={LEFT + columns * cell + RIGHT / 2} y={baseline}>
            {isRecorded ? appliedWords(view) : valueWords(view)}
          </text>
        </g>
      ))}
    </svg>
  );
}

/** Behind an entry, or behind the name of the server. */
function Lit({ column }: { column: number }): JSX.Element {
  const { cell, rowHeight } = grid.value;
  const [x, width] = column < 0 ? [2, LEFT - 6] : [LEFT + column * cell - 4, cell + 4];
  return <rect class="lit" x={x} y={-1} width={width} height={rowHeight} rx="8" />;
}

/** The one value that clients of a world write. */
function valueWords({ value }: ServerPicture): string {
  return value === undefined ? '–' : `x=${JSON.stringify(value)}`;
}

/** Clients of the simulator write much; up to which entry that has come stands for it. */
function appliedWords({ lastApplied }: ServerPicture): string {
  return lastApplied === 0 ? '–' : `to ${lastApplied}`;
}

function Cell({ view, index, x }: { view: ServerPicture; index: number; x: number }): JSX.Element {
  const { cell, rowHeight, termAt, labelAt } = grid.value;
  const entry = view.log[index - 1];
  if (entry === undefined)
    return <rect class="empty" x={x} y={3} width={cell - 4} height={rowHeight - 8} rx="4" />;
  const isCommitted = index <= view.commitIndex;
  const isOnDisk = index <= view.durable;
  const label = labelOf(entry);
  const told = toldOf(entry, label);
  return (
    <g
      class={`entry ${isCommitted ? 'committed' : 'uncommitted'} ${isOnDisk ? '' : 'in-memory'}`}
      style={{ color: termColour(entry.term) }}
      data-entry={index}
    >
      <rect x={x + 1} y={4} width={cell - 6} height={rowHeight - 10} rx="4" />
      <text class="entry-term" x={x + termAt.x} y={termAt.y}>
        <tspan class="term-word">{isPhone.value ? 't' : 'term '}</tspan>
        {entry.term}
      </text>
      <text
        class="entry-label"
        x={x + labelAt.x}
        y={labelAt.y}
        {...(label.length > LABEL_FITS ? { textLength: LABEL_WIDTH, lengthAdjust: 'spacingAndGlyphs' } : {})}
      >
        {short(label)}
      </text>
      {told !== undefined && <title>{told}</title>}
    </g>
  );
}

/** More than the label says, as a tooltip. */
function toldOf({ kind }: Entry, label: string): string | undefined {
  if (kind === 'noop') return 'no-op: a new leader begins its term with an empty entry';
  if (kind === 'configuration') return 'a configuration: the servers that vote from here on';
  if (kind === 'cluster') return 'the first leader’s no-op, which also gives the cluster an id';
  return label.length > LABEL_SHOWN ? label : undefined;
}

/** Reading a command again for each picture would take long where values are large. */
function labelOf(entry: Entry): string {
  const known = labels.get(entry);
  if (known !== undefined) return known;
  // For a student, the bootstrap entry is just another no-op.
  const label = entry.kind === 'cluster' ? 'no-op' : entryLabel(entry);
  const told = label.length > TOLD_CHARS ? `${label.slice(0, TOLD_CHARS)}…` : label;
  labels.set(entry, told);
  return told;
}

function short(label: string): string {
  return label.length > LABEL_SHOWN ? `${label.slice(0, LABEL_SHOWN - 1)}…` : label;
}

/** The entries that only the snapshot still holds. */
function SnapshotBlock({ view, first }: { view: ServerPicture; first: number }): JSX.Element | null {
  const { cell, rowHeight, baseline } = grid.value;
  const cells = view.firstIndex - first;
  if (cells <= 0) return null;
  return (
    <g class="snapshot-block">
      <rect x={LEFT + 1} y={4} width={cells * cell - 6} height={rowHeight - 10} rx="4" />
      <text class="entry-label" x={LEFT + (cells * cell) / 2 - 2} y={baseline}>
        {cells < 2 ? `to ${view.firstIndex - 1}` : `snapshot to ${view.firstIndex - 1}`}
      </text>
    </g>
  );
}

/** The leader's progress of each follower: a dot under the match index, a triangle under the next one. */
function Pointers(props: {
  view: ServerPicture;
  views: readonly ServerPicture[];
  first: number;
  columns: number;
}): JSX.Element | null {
  const { cell, rowHeight } = grid.value;
  const leader = props.views
    .filter(({ role, condition }) => role === 'leader' && condition === 'running')
    .sort((a, b) => b.term - a.term)[0];
  const peer = leader?.peers.find(({ id }) => id === props.view.id);
  if (peer === undefined) return null;
  const x = (index: number): number => LEFT + (index - props.first) * cell + cell / 2 - 2;
  const isShown = (index: number): boolean => index >= props.first && index < props.first + props.columns;
  return (
    <>
      {isShown(peer.match) && <circle class="match" cx={x(peer.match)} cy={rowHeight - 3} r="2.8" />}
      {isShown(peer.next) && (
        <path
          class="next"
          d="M-4.5 4L0 -4L4.5 4Z"
          transform={`translate(${x(peer.next)} ${rowHeight - 3})`}
        />
      )}
    </>
  );
}
