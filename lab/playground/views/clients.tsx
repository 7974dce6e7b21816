import type { JSX } from 'preact';
import { clientName } from '../model/calls.js';
import type { PageModel } from '../model/model.js';
import { seconds } from '../../../src/dashboard/format.js';
import { CALLS_SHOWN_MS, CALLS_TOLD, type CallPicture, type Scene } from '../model/view.js';

const WIDTH = 560;
const HEIGHT = 26;
/** A call that is answered at once can be seen, too. */
const LEAST = 5;
/** The width of a letter; the label of a call is left out where the next one begins within it. */
const LETTER = 6.6;
const LABEL_MIN = 46;
/** A longer answer would cover the other calls of its lane, so the read is labelled with its question. */
const ANSWER_LETTERS_MAX = 24;

export const outcomeWords: Readonly<Record<CallPicture['outcome'], string>> = {
  waiting: 'waits',
  done: 'done',
  refused: 'refused',
  unknown: 'unknown',
};

/** The answers to the last calls; in a recorded run, which has many, also a lane of bars for each client. */
export function Clients({ model }: { model: PageModel }): JSX.Element | null {
  const { world, isRecorded } = model;
  const { all, clients } = world.calls;
  if (isRecorded ? clients.length === 0 : all.length === 0 || !model.has('clients')) return null;
  const proof =
    model.replay?.checks.flatMap(({ verdict, operations = [] }) => (verdict === 'fail' ? operations : [])) ??
    [];
  // The simulator does not say which answers break its rule, so none is shown as correct.
  const isDoubted = isRecorded && world.violation !== undefined;
  return (
    <section
      class={`card clients ${model.replay === undefined ? '' : 'named'} ${isDoubted ? 'doubted' : ''}`}
      aria-label="Clients"
    >
      <h2>Clients</h2>
      {isRecorded &&
        clients.map(({ id, name }) => (
          <div key={id} class="lane">
            <b class="chip">{name}</b>
            <LaneTime
              model={model}
              calls={all.filter(({ client }) => client === id)}
              name={name}
              proof={proof}
            />
          </div>
        ))}
      <Answers scene={world} proof={proof} />
    </section>
  );
}

/** The class that colours a call. @param proof the numbers of the calls that show a failed check */
export function lookOf(call: CallPicture, scene: Scene, proof: readonly number[] = []): string {
  const isWrong = call.outcome === 'done' && (proof.includes(call.number) || scene.isWrong?.(call) === true);
  return isWrong ? 'wrong' : call.outcome;
}

/** @param other answers that it does not have are marked */
export function Answers(props: { scene: Scene; other?: Scene; proof?: readonly number[] }): JSX.Element {
  const { scene, other = scene, proof } = props;
  const { all, clients } = scene.calls;
  const differs = ({ number, text }: CallPicture): boolean =>
    other !== scene && other.calls.all[number - 1]?.text !== text;
  return (
    <ul class="told-list" aria-label="What they were told">
      {all.slice(-CALLS_TOLD).map((call) => (
        <li
          key={call.number}
          class={`call ${lookOf(call, scene, proof)} ${differs(call) ? 'differs' : ''}`}
          title={call.text}
        >
          <b class="chip">{clients[call.client]?.name ?? clientName(call.client)}</b>
          <span>
            {call.label}
            {call.server !== null && ` → S${call.server}`}
          </span>
          <span class="told">
            {lookOf(call, scene, proof) === 'wrong' && (
              <span class="broken" role="img" aria-label="wrong answer">
                ✗{' '}
              </span>
            )}
            <b>{call.outcome === 'done' && call.kind === 'read' ? call.text : outcomeWords[call.outcome]}</b>{' '}
            <small>{remarkOn(call, scene.nowMs)}</small>
          </span>
        </li>
      ))}
    </ul>
  );
}

function remarkOn({ outcome, kind, text, atMs, endMs }: CallPicture, nowMs: number): string {
  if (outcome === 'unknown' && kind === 'write') return 'done or not?';
  if (outcome === 'refused' || outcome === 'unknown') return text.replace(/^\w+: /, '');
  return `${outcome === 'done' ? 'after' : 'for'} ${seconds((endMs ?? nowMs) - atMs)}`;
}

function LaneTime(props: {
  model: PageModel;
  calls: readonly CallPicture[];
  name: string;
  proof: readonly number[];
}): JSX.Element {
  const { model, calls, name, proof } = props;
  const end = Math.max(CALLS_SHOWN_MS, model.shownMs);
  const x = (ms: number): number => ((ms - end + CALLS_SHOWN_MS) / CALLS_SHOWN_MS) * WIDTH;
  const shown = calls.filter(({ endMs }) => endMs === null || endMs > end - CALLS_SHOWN_MS);
  return (
    <svg
      class="lane-time"
      viewBox={`0 0 ${WIDTH} ${HEIGHT}`}
      role="img"
      aria-label={`calls of client ${name}`}
    >
      <path class="lane-line" d={`M0 ${HEIGHT / 2}H${x(model.shownMs).toFixed(1)}`} />
      {shown.map((call, index) => {
        const from = Math.max(0, x(call.atMs));
        const showsAnswer =
          call.kind === 'read' && call.outcome === 'done' && call.text.length <= ANSWER_LETTERS_MAX;
        const label = showsAnswer ? call.text : call.label;
        const room = Math.max(LABEL_MIN, label.length * LETTER);
        const to = Math.max(from + LEAST, x(call.endMs ?? model.shownMs));
        const isInside = to - from > room;
        const labelAt = isInside ? from + 4 : to + 3;
        const following = shown[index + 1];
        const hasRoom = following === undefined || x(following.atMs) - labelAt > room;
        return (
          <g key={call.number} class={`call-bar ${lookOf(call, model.world, proof)}`}>
            <rect x={from} y="5" width={to - from} height={HEIGHT - 10} rx="5" />
            {hasRoom && (
              <text
                class={isInside ? 'inside' : 'behind'}
                x={Math.min(labelAt, WIDTH - room)}
                y={HEIGHT / 2 + 4}
              >
                {label}
              </text>
            )}
          </g>
        );
      })}
    </svg>
  );
}
