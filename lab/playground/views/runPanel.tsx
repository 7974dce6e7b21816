import type { JSX } from 'preact';
import { statusOf, statusWords, type Replay } from '../../kit/runRecord.js';
import { bugOf } from '../../sim/bugs.js';
import type { Plan } from '../../sim/plan.js';
import { seconds } from '../../../src/dashboard/format.js';
import { Prose } from '../../../src/dashboard/prose.js';
import { counted } from '../../../src/util/format.js';
import { Button } from './controls.js';
import { FREE_PLAY, type PageModel } from '../model/model.js';

/** The run that the simulator played, and how it ended. */
export function RunPanel({ model }: { model: PageModel }): JSX.Element | null {
  const { run, world, end } = model;
  if (run === undefined) return null;
  const { plan, bug: id } = run;
  const bug = id === undefined ? undefined : bugOf(id);
  const isAtEnd = world.position === end;
  return (
    <section class="card bug" aria-label="A run of the simulator">
      <h2>A run of the simulator, seed {plan.seed}</h2>
      <p>
        {partsOf(plan)} The shipped code, played once more from its plan: look at all of it, and go back and
        forth.
      </p>
      {bug !== undefined && (
        <p>
          <b>A bug in every server</b>: {bug.title}. {bug.text} <i>Raft, section {bug.section}.</i>
        </p>
      )}
      <div class="buttons">
        <Button label="From the start" disabled={world.position === 0} press={() => model.seek(0)} />
        <Button label="To its end" primary disabled={isAtEnd} press={() => model.seek(end)} />
        {bug !== undefined && <Button label="The same without the bug" press={() => model.withoutBug()} />}
        <Button label="New servers" press={() => model.open({ ...FREE_PLAY, servers: plan.servers })} />
      </div>
      {isAtEnd && <Ending model={model} />}
    </section>
  );
}

function Ending({ model }: { model: PageModel }): JSX.Element {
  const { violation } = model.world;
  if (violation !== undefined) {
    return (
      <p class="broken-text" role="status">
        ✗ <Prose text={violation.text} />
      </p>
    );
  }
  return (
    <p role="status">
      ✓ Nothing is broken: after all faults had ended, the servers reached the same state, and the clients’
      history is linearizable.
    </p>
  );
}

function partsOf({ servers, clients, faults, chaosMs }: Plan): string {
  const parts = [
    countedOrNo(servers, 'server'),
    countedOrNo(clients.length, 'client'),
    countedOrNo(faults.length, 'fault'),
  ];
  return `${parts.join(', ')}; faults may happen for ${seconds(chaosMs, 1)}.`;
}

function countedOrNo(count: number, noun: string): string {
  return count === 0 ? `no ${noun}s` : counted(count, noun);
}

const signs = { pass: '✓', fail: '✗', unknown: '?', skipped: '–' } as const;
const looks = { pass: 'holds', fail: 'broken', unknown: 'open', skipped: 'quiet' } as const;
const order = ['fail', 'unknown', 'pass', 'skipped'] as const;

/** The scenario that the chaos monkey ran on real servers, and its check results, which apply to the whole run. */
export function ReplayPanel({ model }: { model: PageModel }): JSX.Element | null {
  const { replay, world, end } = model;
  if (replay === undefined) return null;
  const { scenario, shows, servers, startedAt } = replay;
  const checks = replay.checks
    .map((check) => ({ ...check, status: statusOf(check) }))
    .sort((a, b) => order.indexOf(a.status) - order.indexOf(b.status));
  return (
    <section class="card replay" aria-label="A run of real servers">
      <h2>The chaos monkey: {scenario}</h2>
      <p>
        {shows} {servers.length === 1 ? 'A real server' : `${servers.length} real servers`},{' '}
        {new Date(startedAt).toLocaleString()}, as the monkey saw them from outside: it cannot see messages
        and logs.
      </p>
      <div class="buttons">
        <Button label="From the start" disabled={world.position === 0} press={() => model.seek(0)} />
        <Button label="To its end" disabled={world.position === end} press={() => model.seek(end)} />
        <Button label="New servers" press={() => model.open({ ...FREE_PLAY, servers: servers.length })} />
      </div>
      <ul class="lights" aria-label="Check results for the whole run">
        {checks.map(({ name, verdict, status, summary, operations = [] }) => (
          <li key={name} class={`light ${looks[status]}`} title={summary}>
            <span aria-hidden="true">{signs[status]}</span> {name}
            <span class="hidden">
              : {statusWords[status].toLowerCase()}, {summary}
            </span>
            {verdict === 'fail' && <p>{summary}</p>}
            {verdict === 'fail' && operations.length > 0 && (
              <Button
                label="Go to the answers that prove it"
                press={() => goToProof(model, replay, operations)}
              />
            )}
          </li>
        ))}
      </ul>
    </section>
  );
}

/** The moment at which the last of these calls was answered. */
function goToProof(model: PageModel, { calls }: Replay, operations: readonly number[]): void {
  const ends = calls.filter(({ id }) => operations.includes(id)).map(({ endedAt }) => endedAt ?? 0);
  const { recording } = model;
  if (recording !== undefined) model.seek(recording.positionAt(Math.max(...ends)) + 1);
  document.querySelector('.clients')?.scrollIntoView({ block: 'nearest' });
}

/** Where the servers come from, when they were taken from a running cluster. */
export function StartPanel({ model }: { model: PageModel }): JSX.Element | null {
  const { start, servers } = model.setup;
  if (start === undefined) return null;
  const at = new Date(start.atMs).toLocaleString();
  return (
    <section class="card taken" aria-label="Taken from a running cluster">
      <h2>Taken from a running cluster</h2>
      <p>
        Logs, terms, votes, commit indices and roles as they were on {at}. What happens from here on happens
        in this page alone.
        {start.offset > 0 &&
          ` Entry 1 is entry ${start.offset + 1} of the cluster; what is older counts as held by all.`}{' '}
        Files and keys are not taken along: an entry is shown by its name and changes nothing.
        {start.servers.some(({ condition }) => condition === 'stopped') &&
          ' A server that did not answer is stopped, with the log that the leader last knew of.'}
      </p>
      <div class="buttons">
        <Button label="From here again" press={() => model.startAnew()} />
        <Button label="New servers" press={() => model.open({ ...FREE_PLAY, servers })} />
      </div>
    </section>
  );
}
