import type { ComponentChildren, JSX } from 'preact';
import { useEffect, useRef } from 'preact/hooks';
import uPlot from 'uplot';
import type { Point } from '../protocol/sample.js';
import { clockTime, rate, whole } from './format.js';
import { duration } from '../util/format.js';
import { leader, points, sample, servers } from './store.js';

const HEIGHT = 170;
/** The charts span at least this much time, even if there is less data. */
const SPAN_SECONDS_MIN = 60;
/** The possible distances between two labels of the time axis. */
const LABEL_SECONDS = [15, 30, 60, 120, 300];

interface Line {
  readonly name: string;
  /** The name of a CSS variable. */
  readonly colour: string;
  readonly dash?: number[];
  readonly valueOf: (point: Point) => number | null;
}

/** The line colour of each server, by id. The ring shows at most ten servers. */
const serverColours = Array.from({ length: 10 }, (_, id) => `--line-${id}`);

export function Charts(): JSX.Element {
  const ids = servers.value.map(({ id }) => id);
  const seconds = (value: number): string => duration(value);
  return (
    <div class="charts">
      <Chart
        title="Throughput, per second"
        lines={[
          { name: 'writes', colour: '--line-0', valueOf: ({ writes }) => writes },
          { name: 'reads', colour: '--line-1', dash: [5, 3], valueOf: ({ reads }) => reads },
          { name: 'waiting calls', colour: '--line-2', dash: [2, 3], valueOf: ({ waiting }) => waiting },
        ]}
        text={rate}
      />
      <Chart
        title="Write latency"
        lines={[
          { name: 'p50', colour: '--line-0', valueOf: ({ p50Ms }) => p50Ms },
          { name: 'p99', colour: '--line-3', dash: [5, 3], valueOf: ({ p99Ms }) => p99Ms },
        ]}
        text={seconds}
      />
      <Chart
        key={ids.join(' ')}
        title="Event-loop lag"
        lines={ids.map((id) => ({
          name: `server ${id}`,
          colour: serverColours[id % serverColours.length] ?? '--line-0',
          ...(id % 2 === 1 ? { dash: [5, 3] } : {}),
          valueOf: ({ eventLoopMs }) => eventLoopMs[id] ?? null,
        }))}
        text={seconds}
      />
    </div>
  );
}

function Chart({
  title,
  lines,
  text,
}: {
  readonly title: string;
  readonly lines: readonly Line[];
  readonly text: (value: number) => string;
}): JSX.Element {
  const place = useRef<HTMLDivElement>(null);
  const chart = useRef<uPlot | null>(null);
  const data = dataOf(points.value, lines);
  const newest = useRef(data);
  newest.current = data;

  useEffect(() => {
    const { current: element } = place;
    if (element === null) return undefined;
    const draw = (): void => {
      chart.current?.destroy();
      chart.current = new uPlot(optionsOf(element, lines, text), newest.current, element);
    };
    draw();
    const scheme = matchMedia('(prefers-color-scheme: dark)');
    scheme.addEventListener('change', draw);
    const observer = new ResizeObserver(() =>
      chart.current?.setSize({ width: element.clientWidth, height: HEIGHT }),
    );
    observer.observe(element);
    return () => {
      scheme.removeEventListener('change', draw);
      observer.disconnect();
      chart.current?.destroy();
      chart.current = null;
    };
  }, [lines.length]);
  useEffect(() => chart.current?.setData(data), [points.value]);

  const last = points.value.at(-1);
  const values = lines.map(({ name, colour, dash, valueOf }) => {
    const value = last === undefined ? null : valueOf(last);
    return { name, colour, isDashed: dash !== undefined, value: value === null ? '–' : text(value) };
  });
  return (
    <section class="card chart" aria-label={title}>
      <h2>{title}</h2>
      <ul class="keys">
        {values.map(({ name, colour, isDashed, value }) => (
          <li key={name}>
            <span
              class={isDashed ? 'swatch dashed' : 'swatch'}
              style={{ borderTopColor: `var(${colour})` }}
            />
            {name} <strong>{value}</strong>
          </li>
        ))}
      </ul>
      <div class="plot" ref={place} aria-hidden="true" />
    </section>
  );
}

function dataOf(all: readonly Point[], lines: readonly Line[]): uPlot.AlignedData {
  const moments = all.map(({ atMs }) => atMs / 1000);
  return [moments, ...lines.map(({ valueOf }) => all.map(valueOf))] as uPlot.AlignedData;
}

function optionsOf(
  element: HTMLElement,
  lines: readonly Line[],
  text: (value: number) => string,
): uPlot.Options {
  const colour = (name: string): string => resolved(element, name);
  const axis = { stroke: colour('--muted'), font: '11px system-ui, sans-serif', ticks: { show: false } };
  const grid = { stroke: colour('--line'), width: 1 };
  return {
    width: element.clientWidth,
    height: HEIGHT,
    // A time label at the right edge extends beyond the edge by half its width.
    padding: [null, 36, null, null],
    legend: { show: false },
    cursor: { y: false, points: { size: 6 }, drag: { x: false, y: false } },
    scales: {
      x: { time: true, range: (_chart, min, max) => [Math.min(min, max - SPAN_SECONDS_MIN), max] },
      y: { range: (_chart, _min, max) => [0, max > 0 ? max * 1.15 : 1] },
    },
    axes: [
      {
        ...axis,
        grid: { show: false },
        space: 80,
        incrs: LABEL_SECONDS,
        size: 28,
        values: (_chart, values) => values.map((value) => clockTime(value * 1000)),
      },
      { ...axis, grid, size: 58, space: 34, values: (_chart, values) => values.map((value) => text(value)) },
    ],
    series: [
      {},
      ...lines.map(({ colour: name, dash }) => ({
        stroke: colour(name),
        width: 1.75,
        points: { show: false },
        ...(dash === undefined ? {} : { dash }),
      })),
    ],
  };
}

/** Resolves a CSS colour variable for the current light or dark theme, because a canvas cannot use variables. */
function resolved(element: HTMLElement, name: string): string {
  const probe = document.createElement('span');
  probe.style.color = `var(${name})`;
  element.append(probe);
  const { color } = getComputedStyle(probe);
  probe.remove();
  return color;
}

/** The figures that an operator looks at first. */
export function Figures(): JSX.Element {
  const last = points.value.at(-1);
  const latency = sample.value?.latency ?? null;
  const { calls, oldest } = waitingOf();
  const state = (leader.value ?? servers.value.find((view) => view.sample !== null))?.sample ?? null;
  return (
    <section class="figures" aria-label="Figures">
      <Figure name="Writes" value={`${rate(last?.writes)}/s`} />
      <Figure name="Reads" value={`${rate(last?.reads)}/s`} />
      <Figure
        name="Write p50"
        value={latency === null ? '–' : duration(latency.p50Ms)}
        note={latency === null ? 'no writes' : `p99: ${duration(latency.p99Ms)}`}
      />
      <Figure
        name="Waiting calls"
        value={whole(calls)}
        note={calls === 0 ? '' : oldest}
        isBad={calls > 0 && leader.value === null}
      />
      <Figure name="Files" value={state === null ? '–' : whole(state.files)} />
      <Figure name="Keys" value={state === null ? '–' : whole(state.keys)} />
    </section>
  );
}

function Figure({
  name,
  value,
  note,
  isBad = false,
}: {
  readonly name: string;
  readonly value: string;
  readonly note?: ComponentChildren;
  readonly isBad?: boolean;
}): JSX.Element {
  return (
    <div class={isBad ? 'card figure bad' : 'card figure'}>
      <span class="figure-name">{name}</span>
      <span class="figure-value">{value}</span>
      <span class="figure-note">{note}</span>
    </div>
  );
}

function waitingOf(): { readonly calls: number; readonly oldest: string } {
  let calls = 0;
  let oldestMs = -1;
  let oldest = 'for a leader';
  for (const { id, sample: told, failure } of servers.value) {
    if (told === null || failure !== null) continue;
    calls += told.waiting.calls;
    if (told.waiting.oldestMs === null || told.waiting.oldestMs <= oldestMs) continue;
    oldestMs = told.waiting.oldestMs;
    oldest = `oldest: ${duration(oldestMs)}, a ${told.waiting.oldestIsWrite ? 'write' : 'read'} on server ${id}`;
  }
  return { calls, oldest };
}
