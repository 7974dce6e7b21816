import { signal } from '@preact/signals';
import type { JSX } from 'preact';
import { seconds } from '../../../src/dashboard/format.js';
import { Prose } from '../../../src/dashboard/prose.js';
import { Button, settings } from './controls.js';
import { Logs } from './logs.js';
import type { PageModel } from '../model/model.js';
import { properties } from '../model/reasons.js';
import type { ServerState } from '../model/view.js';
import { linesOf, KEY_EVENT, type NarrationLine } from '../model/narration.js';

const EVENTS_SHOWN = 60;
/** The position at which “Why?” was opened: it closes when time moves. */
const whyAt = signal(-1);
const areEventsOpen = signal(false);

export function closeWhy(): void {
  whyAt.value = -1;
}

/** One large sentence about this moment, and the rule behind it. */
export function Narration({
  model,
  line,
}: {
  model: PageModel;
  line: NarrationLine | undefined;
}): JSX.Element {
  const { caption, world, setup } = model;
  const isBroken = line?.event?.kind === 'broken' || (caption !== undefined && world.violation !== undefined);
  const isPlaying = model.isPlaying.value;
  const calm =
    model.isRecorded || setup.start !== undefined
      ? 'Play, or step: this line says what happens.'
      : `${setup.servers === 1 ? 'One server' : `${setup.servers} servers`}, and no leader yet.`;
  const isLogChange = line?.entry !== undefined && line.event === undefined;
  const isOpen = whyAt.value === world.position && !isPlaying && line !== undefined;
  return (
    <section
      class={`narration ${isBroken ? 'broken' : caption === undefined ? '' : 'turn'}`}
      aria-label="What happens"
    >
      {/* At a fixed speed, and while an entry spreads, the sentences come faster than they can be spoken. */}
      <p aria-live={isPlaying && (model.speed.value !== 'auto' || isLogChange) ? 'off' : 'polite'}>
        <Prose
          text={
            caption ??
            line?.text ??
            (world.position > 0 && !model.isRecorded ? 'Time passes, and the timers run.' : calm)
          }
        />
      </p>
      {line !== undefined && (
        <button
          aria-expanded={isOpen}
          onClick={() => {
            whyAt.value = isOpen ? -1 : world.position;
            model.pause();
          }}
        >
          Why?
        </button>
      )}
      {isOpen && (
        <div class="why card">
          {model.isTouring ? <Prose text={line.reason.rule} /> : <Why line={line} />}
        </div>
      )}
    </section>
  );
}

function Why({ line: { reason, event } }: { line: NarrationLine }): JSX.Element {
  return (
    <>
      <p>
        <Prose text={reason.rule} />
      </p>
      {event?.change !== undefined && <Change {...event.change} />}
      <p class="quiet">
        {reason.section.replace(/^(?=section|figure)/, 'Raft paper, ')}. In the source:{' '}
        <code>{reason.file}</code>
      </p>
    </>
  );
}

/** The whole narration, newest first. Each line can show its reason, and links to its moment. */
export function Events({ model }: { model: PageModel }): JSX.Element {
  const { events } = model.world;
  const isOpen = areEventsOpen.value;
  const lines = isOpen ? linesOf(events.slice(-EVENTS_SHOWN), model.setup.servers) : [];
  return (
    <details
      class="card events"
      open={isOpen}
      onToggle={({ currentTarget }) => (areEventsOpen.value = currentTarget.open)}
    >
      <summary>All events</summary>
      <ol reversed aria-label="Events, newest first">
        {lines.reverse().map((line) => (
          <li
            key={`${line.atMs} ${line.text}`}
            class={`event ${line.event?.kind ?? ''} ${line.weight >= KEY_EVENT ? 'turn' : ''}`}
          >
            <details>
              <summary>
                <span class="at">{seconds(line.atMs)}</span>
                <Prose text={line.text} />
              </summary>
              <Why line={line} />
              <Button label="Go to this moment" press={() => model.seek(line.event?.position ?? 0)} />
            </details>
          </li>
        ))}
      </ol>
    </details>
  );
}

const stateWords: Readonly<Record<keyof ServerState, string>> = {
  role: 'role',
  term: 'currentTerm',
  votedFor: 'votedFor',
  commitIndex: 'commitIndex',
  lastIndex: 'log ends at',
};

/** The part of a server's state that an event has changed. */
function Change({ before, after }: { before: ServerState; after: ServerState }): JSX.Element {
  const changed = (Object.keys(stateWords) as (keyof ServerState)[]).filter(
    (key) => before[key] !== after[key],
  );
  return (
    <dl class="change">
      {changed.map((key) => (
        <div key={key}>
          <dt>{stateWords[key]}</dt>
          <dd>
            {before[key] ?? 'nobody'} → <b>{after[key] ?? 'nobody'}</b>
          </dd>
        </div>
      ))}
    </dl>
  );
}

/** The paper's properties as lights. */
export function Lights({ model }: { model: PageModel }): JSX.Element {
  const { violation } = model.world;
  return (
    <section class="lights" aria-label="The five properties of Raft">
      {properties.map(({ id, name, text }) => {
        const isBroken = violation?.property === id;
        return (
          <span key={id} class={`light ${isBroken ? 'broken' : 'holds'}`} title={text}>
            <span aria-hidden="true">{isBroken ? '✗' : '✓'}</span> {name}
            <span class="hidden">: {isBroken ? `broken, ${violation.text}` : `holds, ${text}`}</span>
          </span>
        );
      })}
      {violation?.property === null && (
        <span class="light broken" title={violation.text}>
          <span aria-hidden="true">✗</span> {violation.rule}
          <span class="hidden">: broken</span>
        </span>
      )}
    </section>
  );
}

/** The logs, and the meaning of the signs that they have. */
export function LogsPanel({
  model,
  line,
}: {
  model: PageModel;
  line: NarrationLine | undefined;
}): JSX.Element | null {
  const views = model.world.views();
  const entries = views.flatMap(({ log }) => log.slice(-9));
  if (model.replay !== undefined || !model.has('logs')) return null;
  const hasPointers = settings.hasPointers.value || model.story?.story.id === 'repair';
  const isCommitKnown = entries.length > 0 && model.has('clients');
  const signs = [
    ['committed', 'committed', isCommitKnown],
    ['uncommitted', 'not committed', isCommitKnown],
    ['pale', 'being written to disk', views.some(({ log, durable }) => durable < log.length)],
    ['block', 'in the snapshot', views.some(({ firstIndex }) => firstIndex > 1)],
    ['', 'no-op: a new leader’s empty entry (section 8)', entries.some(({ kind }) => kind !== 'command')],
    ['', '● matchIndex: the log matches up to here', hasPointers],
    ['', '△ nextIndex: the leader sends this entry next', hasPointers],
  ] as const;
  return (
    <section
      class={`card log-card ${views.some(({ log }) => log.length > 4) ? 'long' : ''}`}
      style={{ '--rows': views.length }}
      aria-label="Logs"
    >
      <Logs id="logs" views={views} isRecorded={model.isRecorded} hasPointers={hasPointers} line={line} />
      <ul class="legend" aria-label="Signs of the logs">
        <li>
          <h2>Logs</h2>
        </li>
        {signs.map(
          ([look, text, hasOccurred]) =>
            hasOccurred && (
              <li key={text}>
                {look !== '' && <span class={`sample ${look}`} />}
                <Prose text={text} />
              </li>
            ),
        )}
      </ul>
    </section>
  );
}
